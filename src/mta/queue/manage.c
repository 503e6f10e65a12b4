/* Lists queued mail for administrators, and stores their orders. Both use one walk, which reads the
 * index of each shard in order of due time, a page at a time, and visits each group at its current
 * entry. A change writes the group's control row, and then sends a command to the shard's owner,
 * which acts on the order. An attempt that is in progress is not stopped. */

#include "base/clock.h"
#include "base/parallel.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "base/world.h"
#include "format/address_filter.h"
#include "storage/schema/feature_level.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "mta/queue/internal.h"
#include "mta/queue/restore.h"

#define PAGE_NS (2 * NS_PER_S)
#define COMMAND_DOMAINS_MAX KIB(16)
#define PROBED_SLOTS_MIN ((size_t)8)
#define PROBED_SLOTS_MAX ((size_t)128)
#define PROBED_ENTRIES BATCH_LIMIT(128)

struct walk {
	struct op *op;
	struct queue *queue;
	const struct queue_filter *filter;
	/* The item is valid only during the call, unless `keeps_items` is set. */
	struct error *(*visit)(struct walk *walk, struct queue_item *item);
	bool keeps_items;
	size_t room; /* the number of groups that may still be visited */
	uint64_t until_ns;
	/* Keeps a group that is rescheduled during the walk from being visited twice. */
	struct hash_map visited;
	struct buf items;

	enum queue_action action;
	bool is_restore, is_for_login, is_preview;
	struct mutations orders;
	uint64_t recipients;
};

/* ---- Walking ---- */

static struct slice format_cursor(struct arena *arena, uint32_t shard, struct position at)
{
	return slice_printf(arena, "%u.%llu.%s.%u", shard, (unsigned long long)at.due_us,
		uuid_text(arena, at.mail), at.group);
}

static struct error *parse_cursor(
	struct op *op, struct slice text, uint32_t *ret_shard, struct position *ret_at)
{
	struct slice shard, due, mail;
	if (slice_split(&text, '.', &shard) && slice_split(&text, '.', &due) &&
		slice_split(&text, '.', &mail) && slice_parse_u32(shard, ret_shard) &&
		slice_parse_u64(due, &ret_at->due_us) && uuid_parse(mail, &ret_at->mail) &&
		slice_parse_u32(text, &ret_at->group))
		return NULL;
	return op_fail(op, ERR_INVALID, "`after` must be the `next` of the previous response");
}

static bool is_selected(const struct queue_filter *filter, const struct queue_item *item)
{
	bool has_some = item->is_damaged && !order_is_final(item->control.order);
	for (size_t i = 0; i < item->recipient_count && !has_some; i++)
		has_some = queue_filter_selects(filter, item, &item->recipients[i]);
	return has_some && filter_matches(filter, item);
}

/* The rest of a page of index entries, starting with the entry being visited, and the due time at
 * which the page ends. */
struct page_rest {
	const struct entry *entries;
	size_t count;
	uint64_t end_us;
};

/* Does the first entry of `rest` represent its group, which is due at `due_us`? A group's earlier
 * entries stay in the index, and normally only its current entry counts. If the current entry
 * belongs in the page but was written after the page was read, the last entry before it counts. */
static bool stands_for_group(const struct page_rest *rest, uint64_t due_us)
{
	struct position at = rest->entries[0].at;
	if (due_us <= at.due_us || due_us > rest->end_us)
		return due_us == at.due_us;
	for (size_t i = 1; i < rest->count && rest->entries[i].at.due_us <= due_us; i++)
		if (rest->entries[i].at.group == at.group &&
			uuid_equal(rest->entries[i].at.mail, at.mail))
			return false;
	return true;
}

static bool is_first_visit(struct walk *walk, struct position at)
{
	struct buf key = buf_in(&walk->op->arena);
	buf_append(&key, slice_of(&at.mail, sizeof(at.mail)));
	buf_append(&key, slice_of(&at.group, sizeof(at.group)));
	return !hash_map_put(&walk->visited, buf_as_slice(&key), walk);
}

static struct error *visit_entry(struct walk *walk, const struct page_rest *rest, bool *ret_is_gone)
{
	struct position at = rest->entries[0].at;
	struct arena_mark mark = arena_mark(&walk->op->arena);
	struct queue_item item;
	enum item_presence presence;
	TRY(item_read(walk->op, walk->queue->engine, at.mail, at.group, false, &item, &presence));
	*ret_is_gone = presence == ITEM_ABSENT;
	bool matches = presence == ITEM_PRESENT &&
		       (item.is_damaged || stands_for_group(rest, item.group.due_us)) &&
		       is_selected(walk->filter, &item) && is_first_visit(walk, at);
	if (matches) {
		walk->room--;
		TRY(walk->visit(walk, &item));
	}
	if (!matches || !walk->keeps_items)
		arena_release(&walk->op->arena, mark);
	return NULL;
}

static bool is_page_over(const struct walk *walk)
{
	return !walk->room || clock_monotonic_ns() > walk->until_ns;
}

static struct error *find_gone(struct op *op, struct engine *engine, const struct entry *entries,
	size_t count, bool *ret_are_gone)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count);
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){.table = &queue_mail_table,
			.partition = key_id(&op->arena, entries[i].at.mail),
			.key = key_kind_row(&op->arena, QUEUE_ENVELOPE)};
	TRY(engine_get_many(engine, op, reads, count, READ_NORMAL));
	for (size_t i = 0; i < count; i++)
		ret_are_gone[i] = !reads[i].found;
	return NULL;
}

/* The entries of a mail that has left the queue stay until their slot is dropped, and often come in
 * thousands. So after one such entry, the envelopes of the next entries are read together. *at is
 * the end of the page, and moves back to the first entry that was not visited. */
static struct error *visit_entries(struct walk *walk, struct op *page, const struct entry *entries,
	size_t count, struct position *at)
{
	bool *are_gone = ARENA_ARRAY(&page->arena, bool, count + 1);
	for (size_t i = 0, probed_to = 0; i < count; i++) {
		if (i && is_page_over(walk)) {
			*at = entries[i].at;
			return NULL;
		}
		if (i && are_gone[i - 1] && i >= probed_to) {
			probed_to = MIN_OF(count, i + PROBED_ENTRIES);
			struct error *err = find_gone(page, walk->queue->engine, entries + i,
				probed_to - i, are_gone + i);
			if (err)
				return op_error_copy(walk->op, err);
		}
		if (!are_gone[i])
			TRY(visit_entry(walk,
				&(struct page_rest){entries + i, count - i, at->due_us},
				&are_gone[i]));
	}
	return NULL;
}

struct probe {
	struct engine *engine;
	uint32_t shard, first_slot;
	bool is_empty[PROBED_SLOTS_MAX];
};

static struct error *probe_slot(struct op *op, void *context, size_t index)
{
	struct probe *probe = context;
	struct position from = {.due_us = (probe->first_slot + index) * QUEUE_SLOT_US};
	struct entry *entries;
	size_t count;
	TRY(entries_read(op, probe->engine, probe->shard, &from, UINT64_MAX - 1, &entries, &count));
	probe->is_empty[index] = !count;
	return NULL;
}

/* Most slots are empty, so slots are read in parallel up to the first that has entries. The results
 * for later slots are discarded, because that slot's groups may move there before they are
 * visited. */
static struct error *skip_empty_slots(
	struct walk *walk, uint32_t shard, uint64_t end_us, struct position *at)
{
	for (size_t most = PROBED_SLOTS_MIN; at->due_us <= end_us && !is_page_over(walk);
		most = MIN_OF(most * 2, PROBED_SLOTS_MAX)) {
		struct probe probe = {.engine = walk->queue->engine,
			.shard = shard,
			.first_slot = slot_of(at->due_us)};
		size_t count = MIN_OF(most, (size_t)(slot_of(end_us) - probe.first_slot) + 1),
		       empty = 0;
		TRY(parallel_each(walk->op, count, probe_slot, &probe));
		while (empty < count && probe.is_empty[empty])
			empty++;
		if (empty)
			*at = (struct position){
				.due_us = (probe.first_slot + empty) * QUEUE_SLOT_US};
		if (empty < count)
			break;
	}
	return NULL;
}

/* Visits the shard's groups from *at to `end_us`. If the page ends first, *at is the first entry
 * that was not visited. */
static struct error *walk_shard(struct walk *walk, uint32_t shard, const struct queue_shard *state,
	uint64_t end_us, struct position *at)
{
	/* Only slots after this time may be skipped in parallel. Earlier slots are read in order,
	 * because one may be dropped after its groups have moved on. */
	uint64_t future_us = shard_clock_us(state) + 2 * QUEUE_SLOT_US;
	while (at->due_us <= end_us && !is_page_over(walk)) {
		AUTO_OP(page, "queue page");
		struct entry *entries;
		size_t count;
		struct error *err = entries_read(
			&page, walk->queue->engine, shard, at, end_us, &entries, &count);
		if (err)
			return op_error_copy(walk->op, err);
		if (!count && at->due_us > future_us && walk->queue->engine->is_shared)
			TRY(skip_empty_slots(walk, shard, end_us, at));
		TRY(visit_entries(walk, &page, entries, count, at));
	}
	return NULL;
}

static struct error *walk_mail(struct walk *walk)
{
	struct queue_item *items = NULL;
	size_t count = 0;
	TRY(queue_show(walk->op, walk->queue, walk->filter->id, &items, &count));
	for (size_t i = 0; i < count; i++)
		if (is_selected(walk->filter, &items[i]))
			TRY(walk->visit(walk, &items[i]));
	return NULL;
}

static struct error *walk_page(struct walk *walk, struct queue_page *page)
{
	struct shard_row *rows;
	struct position at = {0};
	uint32_t shard = 0, count;
	page->next = SLICE_NONE;
	if (!uuid_is_nil(walk->filter->id))
		return walk_mail(walk);
	if (page->after.len)
		TRY(parse_cursor(walk->op, page->after, &shard, &at));
	TRY(shards_read(walk->op, walk->queue->engine, &rows, &count));
	walk->room = page->limit;
	walk->until_ns = clock_monotonic_ns() + PAGE_NS;
	for (; shard < count; shard++, at = (struct position){0}) {
		const struct queue_shard *state = &rows[shard].state;
		uint64_t end_us = shard_end_us(state);
		if (state->is_empty)
			continue;
		if (slot_of(MIN_OF(at.due_us, end_us)) < state->low)
			at = (struct position){.due_us = state->low * QUEUE_SLOT_US};
		hash_map_init(&walk->visited);
		struct error *err = walk_shard(walk, shard, state, end_us, &at);
		hash_map_done(&walk->visited);
		if (err)
			return err;
		if (at.due_us <= end_us) {
			page->next = format_cursor(&walk->op->arena, shard, at);
			break;
		}
	}
	return NULL;
}

/* ---- Listing ---- */

static struct error *keep_item(struct walk *walk, struct queue_item *item)
{
	buf_append(&walk->items, slice_of(item, sizeof(*item)));
	return NULL;
}

struct error *queue_list(struct op *op, struct queue *queue, const struct queue_filter *filter,
	struct queue_page *page, struct queue_item **ret_items, size_t *ret_count)
{
	struct walk walk = {.op = op,
		.queue = queue,
		.filter = filter,
		.visit = keep_item,
		.keeps_items = true,
		.items = buf_in(&op->arena)};
	TRY(walk_page(&walk, page));
	*ret_items = (struct queue_item *)(void *)walk.items.ptr;
	*ret_count = walk.items.len / sizeof(struct queue_item);
	return NULL;
}

struct error *queue_show(struct op *op, struct queue *queue, struct uuid id,
	struct queue_item **ret_items, size_t *ret_count)
{
	struct buf items = buf_in(&op->arena);
	for (uint32_t number = 0, count = 1; number < count; number++) {
		struct queue_item item;
		enum item_presence presence;
		TRY(item_read(op, queue->engine, id, number, false, &item, &presence));
		if (presence == ITEM_ABSENT)
			break;
		count = item_count_groups(&item, presence);
		if (presence == ITEM_PRESENT)
			buf_append(&items, slice_of(&item, sizeof(item)));
	}
	if (!items.len)
		return op_fail(op, ERR_NOT_FOUND,
			"%s is not in the queue; holdfastctl trace shows what became of it",
			uuid_text(&op->arena, id));
	*ret_items = (struct queue_item *)(void *)items.ptr;
	*ret_count = items.len / sizeof(struct queue_item);
	return NULL;
}

struct error *queue_read_start(
	struct op *op, struct queue *queue, struct uuid id, struct slice *ret_start)
{
	struct queue_item *items = NULL, item;
	enum item_presence presence;
	size_t count;
	TRY(queue_show(op, queue, id, &items, &count));
	TRY(item_read(op, queue->engine, id, items->number, true, &item, &presence));
	if (presence != ITEM_PRESENT || item.is_damaged)
		return op_fail(op, ERR_NOT_FOUND, "the mail has left the queue, or is damaged");
	return item_read_start(op, queue, &item, ret_start);
}

/* ---- Changing ---- */

static bool is_operators_hold(const struct walk *walk)
{
	return walk->action == QUEUE_HOLD && !walk->is_for_login &&
	       uuid_is_nil(walk->filter->acting_tenant);
}

static bool selects_everything(const struct queue_filter *filter)
{
	return uuid_is_nil(filter->id) && uuid_is_nil(filter->submitter) && !filter->sender.len &&
	       !filter->recipient.len && !filter->login.len && !filter->domains.len &&
	       filter->phase == PHASE_ANY;
}

/* Changes *order as the action says. Returns false if the action does not apply to this
 * recipient. */
static bool apply_action(const struct walk *walk, const struct queue_item *item,
	enum queue_phase phase, enum queue_order *order)
{
	bool is_held = *order == ORDER_HOLD;
	switch (walk->action) {
	case QUEUE_FLUSH:
		return phase == PHASE_NEW || phase == PHASE_DEFERRED;
	case QUEUE_HOLD:
		*order = ORDER_HOLD;
		/* An operator's hold replaces the hold of a disabled user, which enabling the user
		 * would end. */
		return !is_held || walk->is_restore ||
		       (item->control.is_restored == RESTORED && !walk->is_for_login &&
			       (!uuid_is_nil(walk->filter->submitter) ||
				       (is_operators_hold(walk) &&
					       !selects_everything(walk->filter)))) ||
		       (item->control.is_for_login && !walk->is_for_login) ||
		       /* An operator's hold also replaces a tenant's, which the tenant could
			* end. */
		       (!uuid_is_nil(item->control.held_by) && is_operators_hold(walk));
	case QUEUE_RELEASE:
		*order = ORDER_NONE;
		return is_held;
	case QUEUE_DELETE:
		*order = ORDER_DELETE;
		return true;
	case QUEUE_BOUNCE:
		*order = ORDER_BOUNCE;
		return phase != PHASE_DAMAGED;
	}
	return false;
}

static uint8_t restored_mark(
	const struct walk *walk, const struct queue_item *item, bool is_partial)
{
	if (walk->is_restore)
		return queue_restored_mark(item);
	if (item->control.is_restored && walk->action == QUEUE_HOLD &&
		!selects_everything(walk->filter))
		return RESTORED_AND_HELD;
	if (item->control.is_restored && walk->action == QUEUE_RELEASE && !is_partial)
		return RESTORED;
	return item->control.is_restored;
}

/* The group gets the order of its first pending recipient, and the others are exceptions. Returns
 * the number of recipients that the action applies to. */
static size_t plan_control(
	const struct walk *walk, const struct queue_item *item, struct queue_control *ret_control)
{
	struct buf exceptions = buf_in(&walk->op->arena);
	enum queue_order common = item->control.order;
	size_t applied = item->is_damaged && apply_action(walk, item, PHASE_DAMAGED, &common);
	bool is_first = true;
	for (size_t i = 0; i < item->recipient_count; i++) {
		const struct queue_recipient *one = &item->recipients[i];
		if (one->state != QUEUE_PENDING)
			continue;
		enum queue_order order = recipient_order(item, one);
		if (queue_filter_selects(walk->filter, item, one))
			applied +=
				apply_action(walk, item, queue_recipient_phase(item, one), &order);
		if (is_first)
			common = order;
		is_first = false;
		if (order != common) {
			buf_slice(&exceptions, one->address);
			buf_u8(&exceptions, order);
		}
	}
	*ret_control = (struct queue_control){.order = common,
		.is_restored = restored_mark(walk, item, exceptions.len),
		.exceptions = buf_as_slice(&exceptions)};
	return applied;
}

/* Returns how much the action raises a control row's version. If two nodes change one row at once,
 * the action that sends less mail gets the higher version and wins, as if it had come last. The
 * versions differ, so the shard's owner notices the winner. */
static uint64_t version_step(const struct walk *walk)
{
	static const uint8_t steps[] = {
		[QUEUE_RELEASE] = 2, [QUEUE_HOLD] = 4, [QUEUE_BOUNCE] = 5, [QUEUE_DELETE] = 6};
	return steps[walk->action] - (uint64_t)walk->is_for_login;
}

/* A tenant must not probe where another tenant's address leads, so it may filter by recipient only
 * in groups that it owns. */
static bool is_for_acting_tenant(const struct walk *walk, const struct queue_item *item)
{
	const struct uuid tenant = walk->filter->acting_tenant;
	if (uuid_is_nil(tenant) || walk->action == QUEUE_HOLD || walk->is_for_login)
		return true;
	return uuid_equal(item->control.held_by, tenant) &&
	       (!walk->filter->recipient.len || uuid_equal(item->group.owner_tenant.id, tenant));
}

/* A tenant does not take over a hold that the operator or another tenant has placed. */
static struct uuid next_holder(
	const struct walk *walk, const struct queue_item *item, const struct queue_control *next)
{
	const struct queue_control *now = &item->control;
	if (is_operators_hold(walk) || (next->order != ORDER_HOLD && !next->exceptions.len))
		return (struct uuid){0};
	const bool is_free = !now->is_restored && !now->exceptions.len &&
			     (now->order == ORDER_NONE || now->is_for_login);
	if (walk->action != QUEUE_HOLD || !is_free)
		return now->held_by;
	return walk->is_for_login ? (struct uuid){0} : walk->filter->acting_tenant;
}

static struct error *give_order(struct walk *walk, struct queue_item *item)
{
	struct arena *arena = walk->orders.arena;
	struct queue_control control;
	if (walk->is_for_login && walk->action == QUEUE_RELEASE && !item->control.is_for_login)
		return NULL;
	if (walk->action == QUEUE_RELEASE && item->control.is_restored == RESTORED_AND_HELD &&
		selects_everything(walk->filter))
		return NULL;
	if (walk->action == QUEUE_RELEASE && walk->is_restore && !item->control.is_restored)
		return NULL;
	if (!is_for_acting_tenant(walk, item))
		return NULL;
	size_t applied = plan_control(walk, item, &control);
	control.held_by = next_holder(walk, item, &control);
	control.is_for_login = walk->is_for_login && walk->action == QUEUE_HOLD &&
			       item->control.order != ORDER_HOLD && !item->control.exceptions.len;
	walk->recipients += applied;
	if (!applied || walk->action == QUEUE_FLUSH || walk->is_preview)
		return NULL;
	mutations_put(&walk->orders, &queue_mail_table, key_id(arena, item->id),
		key_queue_group(arena, QUEUE_CONTROL, item->number),
		row_encode_in(arena, &queue_control_row, &control),
		MAX_OF(item->control_version, uuid_made_at_us(item->id)) + version_step(walk));
	return NULL;
}

/* Confirms what was read, because an order that seems to be in force may come from a write that a
 * failover can still undo. */
static struct error *confirm_reads(struct op *op, struct engine *engine)
{
	struct engine_row row;
	bool found;
	return engine_get(engine, op, &queue_shard_table,
		key_queue_shard(&op->arena, 0, engine->datacenter), SLICE_NONE,
		rows_confirming_level(engine), &found, &row);
}

static struct error *order_page(struct walk *walk, struct queue_page *page)
{
	USE_DISK_RESERVE(walk->op);
	AUTO_LOCK(&walk->queue->order_lock);
	struct arena arena = {0};
	walk->orders = (struct mutations){.arena = &arena};
	walk->visit = give_order;
	struct error *err = walk_page(walk, page);
	if (!err && walk->orders.count) {
		err = engine_write(walk->queue->engine, walk->op, walk->orders.items,
			walk->orders.count, DURABLE);
	} else if (walk->action != QUEUE_FLUSH &&
		   (err ? err->kind == ERR_NOT_FOUND : !page->next.len)) {
		struct error *unconfirmed = confirm_reads(walk->op, walk->queue->engine);
		err = unconfirmed ? unconfirmed : err;
	}
	arena_done(&arena);
	return err;
}

static struct error *wake_owners(struct op *op, struct queue *queue, enum queue_action action,
	const struct queue_filter *filter)
{
	struct command_request command = {.filter = *filter, .is_flush = action == QUEUE_FLUSH};
	struct shard_row *rows;
	uint32_t count;
	if (!command.is_flush)
		command.filter.phase = PHASE_ANY; /* the order has changed the phase */
	/* A command must fit into the shard's row. Without the domains, the owner only looks at
	 * more mail, which does no harm. */
	if (filter->domains.len > COMMAND_DOMAINS_MAX)
		command.filter.domains = SLICE_NONE;
	struct slice encoded = command_encode(&op->arena, &command);
	TRY(shards_read(op, queue->engine, &rows, &count));
	for (uint32_t shard = 0; shard < count; shard++)
		if (!rows[shard].state.is_empty)
			TRY(shard_send_command(op, queue->engine, shard, encoded));
	return NULL;
}

struct error *queue_preview(struct op *op, struct queue *queue, enum queue_action action,
	const struct queue_filter *filter, struct queue_page *page, uint64_t *ret_recipients)
{
	struct walk walk = {.op = op,
		.queue = queue,
		.filter = filter,
		.visit = give_order,
		.action = action,
		.is_preview = true};
	TRY(walk_page(&walk, page));
	*ret_recipients = walk.recipients;
	return NULL;
}

struct error *queue_change(struct op *op, struct queue *queue, enum queue_action action,
	const struct queue_filter *filter, struct queue_page *page, uint64_t *ret_recipients)
{
	struct walk walk = {.op = op, .queue = queue, .filter = filter, .action = action};
	if (action == QUEUE_BOUNCE && queue->carrier.is_local_only)
		return op_fail(op, ERR_INVALID,
			"this node cannot return mail, because outbound.enabled is off; switch it "
			"on, or use queue delete");
	/* If a shard's owner runs an older release, it would take a pattern for part of an address
	 * to be a domain. */
	if (!features_allow(FEATURE_LEVEL_9) &&
		(address_filter_is_partial(filter->sender) ||
			address_filter_is_partial(filter->recipient) ||
			address_filter_is_partial(filter->login)))
		return op_fail(op, ERR_INVALID,
			"a change by part of an address requires feature level 9; give a whole "
			"address or domain");
	TRY(order_page(&walk, page));
	*ret_recipients = walk.recipients;
	return page->next.len ? NULL : wake_owners(op, queue, action, filter);
}

static struct error *order_every_page(struct walk *walk)
{
	struct queue_page page = {.limit = 10000};
	do {
		page.after = page.next;
		TRY(order_page(walk, &page));
	} while (page.next.len);
	return NULL;
}

struct error *queue_hold_for_login(struct op *op, struct queue *queue, struct account_id account,
	struct uuid acting_tenant, bool holds, uint64_t *ret_recipients)
{
	const struct queue_filter filter = {
		.submitter = account.uuid, .acting_tenant = acting_tenant};
	struct walk walk = {.op = op,
		.queue = queue,
		.filter = &filter,
		.action = holds ? QUEUE_HOLD : QUEUE_RELEASE,
		.is_for_login = true};
	TRY(order_every_page(&walk));
	*ret_recipients = walk.recipients;
	return walk.recipients ? wake_owners(op, queue, walk.action, &filter) : NULL;
}

struct error *queue_reconsider(
	struct op *op, struct queue *queue, struct uuid tenant, struct slice domains)
{
	const struct queue_filter filter = {.domains = domains, .tenant = tenant};
	return wake_owners(op, queue, QUEUE_FLUSH, &filter);
}

struct error *queue_flush_login(struct op *op, struct queue *queue, struct account_id account)
{
	return wake_owners(
		op, queue, QUEUE_FLUSH, &(struct queue_filter){.submitter = account.uuid});
}

static struct error *order_restored(
	struct op *op, struct queue *queue, enum queue_action action, uint64_t *ret_recipients)
{
	const struct queue_filter everything = {0};
	struct walk walk = {.op = op,
		.queue = queue,
		.filter = &everything,
		.action = action,
		.is_restore = true};
	TRY(order_every_page(&walk));
	*ret_recipients = walk.recipients;
	return NULL;
}

struct error *queue_hold_restored(struct op *op, struct queue *queue, uint64_t *ret_recipients)
{
	return order_restored(op, queue, QUEUE_HOLD, ret_recipients);
}

struct error *queue_release_restored(struct op *op, struct queue *queue)
{
	uint64_t recipients;
	TRY(order_restored(op, queue, QUEUE_RELEASE, &recipients));
	return wake_owners(op, queue, QUEUE_RELEASE, &(struct queue_filter){0});
}
