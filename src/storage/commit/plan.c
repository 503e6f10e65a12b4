/* The plan of a group: what its changes do to the account, kept as layers on top of the head. The
 * head is not modified, so a failed change is undone by dropping its layers. */

#include "storage/commit/commit_private.h"

#include "base/clock.h"

void plan_begin(struct commit_plan *plan, struct op *op, struct commit *commit,
	struct commit_account *account)
{
	*plan = (struct commit_plan){
		.op = op, .commit = commit, .account = account, .head = &account->head};
	plan->state = account->head.state;
	plan->extras = (struct mutations){.arena = &op->arena};
}

/* The last bytes of an id are random, so they serve as its hash. */
static struct plan_mailbox **bucket_of(const struct commit_plan *plan, struct mailbox_id id)
{
	uint32_t bits;
	memcpy(&bits, id.uuid.bytes + sizeof(id.uuid.bytes) - sizeof(bits), sizeof(bits));
	return &plan->buckets[bits % plan->mailbox_capacity];
}

static void add_to_bucket(struct commit_plan *plan, struct plan_mailbox *planned)
{
	struct plan_mailbox **bucket = bucket_of(plan, planned->id);
	planned->older = *bucket;
	*bucket = planned;
}

static void keep_mailboxes(struct commit_plan *plan, size_t count)
{
	while (plan->mailbox_count > count) {
		const struct plan_mailbox *last = plan->mailboxes[--plan->mailbox_count];
		*bucket_of(plan, last->id) = last->older;
	}
}

static void undo_layer(struct commit_plan *plan)
{
	plan->state = plan->state_before;
	keep_mailboxes(plan, plan->layer);
	plan->extras.count = plan->extras_layer;
}

bool commit_is_at_home(const struct engine *engine, const struct head *head)
{
	return !head->is_copy && head->epoch.site == sites_local(engine->sites);
}

static bool account_admits_change(struct commit_plan *plan, struct commit_change *change)
{
	bool exists = plan->head->exists || plan->log_count;
	if (exists && change->makes_account)
		change->err = op_fail(change->op, ERR_EXISTS, "the account already exists");
	else if (!exists && !change->makes_account)
		change->err = op_fail(change->op, ERR_NOT_FOUND, "no such account");
	else if (plan->state.is_closed || plan->state.moved_to)
		change->err =
			op_fail(change->op, ERR_UNAVAILABLE, "the account is changing its home");
	else if (!exists && plan->commit->engine->sites)
		plan->state.home = slice_from_cstr(
			sites_get(plan->commit->engine->sites, plan->head->epoch.site).name);
	return !change->err;
}

static void begin_step(struct commit_plan *plan)
{
	plan->state_before = plan->state;
	plan->layer = plan->mailbox_count;
	plan->extras_layer = plan->extras.count;
	plan->modseq = MAX_OF(clock_realtime_us(), plan->state.modseq + 1);
	plan->entry = SLICE_NONE;
}

static void begin_change(struct commit_plan *plan, struct commit_change *change)
{
	begin_step(plan);
	plan->current = change;
	change->err = NULL;
	change->modseq = 0;
}

/* Returns a mailbox's latest row among the plan's first `count` rows. */
static struct plan_mailbox *find_among(
	const struct commit_plan *plan, struct mailbox_id id, size_t count)
{
	struct plan_mailbox *planned = count ? *bucket_of(plan, id) : NULL;
	while (planned && (planned->index >= count || !ID_EQUAL(planned->id, id)))
		planned = planned->older;
	return planned;
}

static struct plan_mailbox *find_planned(struct commit_plan *plan, struct mailbox_id id)
{
	return find_among(plan, id, plan->mailbox_count);
}

static bool is_live(struct commit_plan *plan, const struct plan_mailbox *planned)
{
	return !planned->is_removed && !planned->row.deleted_modseq &&
	       find_planned(plan, planned->id) == planned;
}

/* Returns the mailbox's row as it was before the current step. */
static const struct account_mailbox *mailbox_before(
	const struct commit_plan *plan, struct mailbox_id id)
{
	const struct plan_mailbox *planned = find_among(plan, id, plan->layer);
	if (planned)
		return planned->is_removed ? NULL : &planned->row;
	const struct head_mailbox *mailbox = head_mailbox(plan->head, id);
	return mailbox ? &mailbox->row : NULL;
}

static struct error *describe_step(struct commit_plan *plan)
{
	struct op *op = plan->current->op;
	if (!plan->entry.ptr || !plan->commit->rules.describe)
		return NULL;
	struct mailbox_diff *mailboxes =
		ARENA_ARRAY(&op->arena, struct mailbox_diff, plan->mailbox_count - plan->layer + 1);
	struct account_diff diff = {.modseq = plan->modseq,
		.state_before = &plan->state_before,
		.state_after = &plan->state,
		.mailboxes = mailboxes,
		.other_count = plan->extras.count - plan->extras_layer};
	if (diff.other_count)
		diff.others = &plan->extras.items[plan->extras_layer];
	for (size_t i = plan->layer; i < plan->mailbox_count; i++) {
		const struct plan_mailbox *planned = plan->mailboxes[i];
		if (find_planned(plan, planned->id) == planned)
			mailboxes[diff.mailbox_count++] = (struct mailbox_diff){planned->id,
				mailbox_before(plan, planned->id),
				planned->is_removed ? NULL : &planned->row};
	}
	return plan->commit->rules.describe(op, &diff, &plan->entry);
}

static void end_step(struct commit_plan *plan)
{
	if (!plan->entry.ptr) {
		undo_layer(plan);
		return;
	}
	struct log_row row = {.modseq = plan->modseq,
		.row = {.operation_id = plan->current->operation.uuid,
			.previous = plan->state.modseq,
			.entry = plan->entry}};
	row.row.has_local_content = plan->current->content_put_ns &&
				    sites_wrote_locally_since(plan->commit->engine->sites,
					    plan->current->content_put_ns);
	*ARENA_PUSH_SIZED(&plan->op->arena, plan->logs, plan->log_count, plan->log_capacity) = row;
	plan->state.modseq = plan->modseq;
}

struct error *plan_next_step(struct commit_plan *plan)
{
	TRY(describe_step(plan));
	end_step(plan);
	begin_step(plan);
	return NULL;
}

static void end_change(struct commit_plan *plan, struct commit_change *change)
{
	struct log_row *last = &plan->logs[plan->log_count - 1];
	last->row.once_key = change->once_key;
	change->modseq = last->modseq;
}

bool plan_one(struct commit_plan *plan, struct commit_change *change)
{
	begin_change(plan, change);
	const struct commit_plan before = *plan;
	if (!account_admits_change(plan, change))
		return false;
	change->err = change->plan(change->op, plan, change->context);
	if (!change->err)
		change->err = describe_step(plan);
	if (!change->err)
		end_step(plan);
	if (!change->err && plan->log_count > before.log_count) {
		end_change(plan, change);
		return true;
	}
	plan->state = before.state;
	keep_mailboxes(plan, before.mailbox_count);
	plan->extras.count = before.extras.count;
	plan->log_count = before.log_count;
	return false;
}

void plan_empty(struct commit_plan *plan, struct commit_change *change)
{
	begin_change(plan, change);
	plan->entry = SLICE("");
	end_step(plan);
	end_change(plan, change);
}

struct account_id plan_account(const struct commit_plan *plan)
{
	return plan->account->id;
}

struct operation_id plan_operation(const struct commit_plan *plan)
{
	return plan->current->operation;
}

uint64_t plan_modseq(const struct commit_plan *plan)
{
	return plan->modseq;
}

void plan_raise_modseq(struct commit_plan *plan, uint64_t floor)
{
	plan->modseq = MAX_OF(plan->modseq, floor + 1);
}

static uint32_t own_uidvalidity_from(const struct commit_plan *plan, uint32_t value)
{
	if (sites_are_several(plan->commit->engine->sites))
		value += (generation_residue(plan->head->epoch.generation) - value) %
			 GENERATION_RESIDUES;
	return value;
}

uint32_t plan_take_uidvalidity(struct commit_plan *plan, uint32_t floor)
{
	struct reader kept = reader_of(plan->state.kept_uidvalidities);
	uint32_t value =
		own_uidvalidity_from(plan, MAX_OF(floor, plan->state.uidvalidity_last + 1));
	while (kept.rest.len && !kept.failed)
		if (reader_u32(&kept) == value)
			value = own_uidvalidity_from(plan, value + 1);
	plan->state.uidvalidity_last = value;
	return value;
}

struct account_static *plan_state(struct commit_plan *plan)
{
	return &plan->state;
}

const struct head *plan_head(const struct commit_plan *plan)
{
	return plan->head;
}

const struct account_mailbox *plan_mailbox(struct commit_plan *plan, struct mailbox_id id)
{
	struct plan_mailbox *planned = find_planned(plan, id);
	if (planned)
		return planned->is_removed ? NULL : &planned->row;
	const struct head_mailbox *mailbox = head_mailbox(plan->head, id);
	return mailbox ? &mailbox->row : NULL;
}

bool plan_find_path(struct commit_plan *plan, struct slice path, struct mailbox_id *ret_id)
{
	for (size_t i = plan->mailbox_count; i-- > 0;) {
		struct plan_mailbox *planned = plan->mailboxes[i];
		if (slice_equal(planned->row.path, path) && is_live(plan, planned)) {
			*ret_id = planned->id;
			return true;
		}
	}
	const struct head_mailbox *mailbox = head_mailbox_at(plan->head, path);
	if (!mailbox || find_planned(plan, mailbox->id))
		return false;
	*ret_id = mailbox->id;
	return true;
}

size_t plan_descendants(
	struct op *op, struct commit_plan *plan, struct slice path, struct mailbox_id **ret_ids)
{
	const struct head_range stored = head_descendants(plan->head, path);
	size_t count = 0;
	*ret_ids =
		ARENA_ARRAY(&op->arena, struct mailbox_id, stored.count + plan->mailbox_count + 1);
	for (size_t i = 0; i < stored.count; i++)
		if (!find_planned(plan, stored.items[i]->id))
			(*ret_ids)[count++] = stored.items[i]->id;
	for (size_t i = 0; i < plan->mailbox_count; i++) {
		const struct plan_mailbox *planned = plan->mailboxes[i];
		if (path_is_below(planned->row.path, path) && is_live(plan, planned))
			(*ret_ids)[count++] = planned->id;
	}
	return count;
}

void plan_all_mailboxes(struct op *op, struct commit_plan *plan, struct mailbox_id **ret_ids,
	const struct account_mailbox ***ret_rows, size_t *ret_count)
{
	size_t most = plan->head->mailboxes.count + plan->mailbox_count;
	*ret_ids = ARENA_ARRAY(&op->arena, struct mailbox_id, most ? most : 1);
	*ret_rows = ARENA_ARRAY(&op->arena, const struct account_mailbox *, most ? most : 1);
	*ret_count = 0;
	void *value;
	struct hash_cursor cursor = {0};
	while (hash_map_next(&plan->head->mailboxes, &cursor, NULL, &value)) {
		struct head_mailbox *mailbox = value;
		if (find_planned(plan, mailbox->id))
			continue;
		(*ret_ids)[*ret_count] = mailbox->id;
		(*ret_rows)[(*ret_count)++] = &mailbox->row;
	}
	for (size_t i = 0; i < plan->mailbox_count; i++) {
		struct plan_mailbox *planned = plan->mailboxes[i];
		if (find_planned(plan, planned->id) != planned || planned->is_removed)
			continue;
		(*ret_ids)[*ret_count] = planned->id;
		(*ret_rows)[(*ret_count)++] = &planned->row;
	}
}

static struct plan_mailbox *add_to_layer(struct commit_plan *plan, struct mailbox_id id)
{
	if (plan->mailbox_count == plan->mailbox_capacity) {
		size_t capacity = plan->mailbox_capacity ? plan->mailbox_capacity * 2 : 8;
		plan->mailboxes = arena_grow(&plan->op->arena, plan->mailboxes,
			plan->mailbox_capacity * sizeof(struct plan_mailbox *),
			capacity * sizeof(struct plan_mailbox *));
		plan->mailbox_capacity = capacity;
		plan->buckets = ARENA_ARRAY(&plan->op->arena, struct plan_mailbox *, capacity);
		for (size_t i = 0; i < plan->mailbox_count; i++)
			add_to_bucket(plan, plan->mailboxes[i]);
	}
	struct plan_mailbox *planned = ARENA_NEW(&plan->op->arena, struct plan_mailbox);
	*planned = (struct plan_mailbox){.id = id, .index = plan->mailbox_count};
	plan->mailboxes[plan->mailbox_count++] = planned;
	add_to_bucket(plan, planned);
	return planned;
}

struct account_mailbox *plan_change_mailbox(struct commit_plan *plan, struct mailbox_id id)
{
	struct plan_mailbox *planned = find_planned(plan, id);
	if (planned && planned->index >= plan->layer)
		return &planned->row;
	const struct account_mailbox *before = plan_mailbox(plan, id);
	if (!before)
		return NULL;
	struct account_mailbox row = *before;
	struct plan_mailbox *added = add_to_layer(plan, id);
	added->row = row;
	return &added->row;
}

struct account_mailbox *plan_add_mailbox(struct commit_plan *plan, struct mailbox_id id)
{
	return &add_to_layer(plan, id)->row;
}

void plan_remove_mailbox(struct commit_plan *plan, struct mailbox_id id)
{
	add_to_layer(plan, id)->is_removed = true;
}

void plan_put_intent(
	struct commit_plan *plan, struct uuid operation_id, const struct account_intent *intent)
{
	struct arena *arena = &plan->op->arena;
	mutations_put(&plan->extras, &account_table, SLICE_NONE,
		key_account_row(arena, ACCOUNT_INTENT, uuid_as_slice(&operation_id)),
		row_encode_in(arena, &account_intent_row, intent), 0);
}

void plan_remove_intent(struct commit_plan *plan, struct uuid operation_id)
{
	mutations_delete(&plan->extras, &account_table, SLICE_NONE,
		key_account_row(&plan->op->arena, ACCOUNT_INTENT, uuid_as_slice(&operation_id)), 0);
}

bool plan_has_intent(struct commit_plan *plan, struct uuid operation_id)
{
	struct slice key =
		key_account_row(&plan->op->arena, ACCOUNT_INTENT, uuid_as_slice(&operation_id));
	for (size_t i = plan->extras.count; i-- > 0;)
		if (slice_equal(plan->extras.items[i].key, key))
			return !plan->extras.items[i].is_delete;
	return hash_map_find(&plan->head->intents, uuid_as_slice(&operation_id)) != NULL;
}

void plan_subscribe(struct commit_plan *plan, struct slice name, bool subscribed)
{
	struct arena *arena = &plan->op->arena;
	struct slice key = key_account_row(arena, ACCOUNT_SUBSCRIPTION, name);
	struct account_subscription row = {.modseq = plan->modseq};
	if (subscribed)
		mutations_put(&plan->extras, &account_table, SLICE_NONE, key,
			row_encode_in(arena, &account_subscription_row, &row), 0);
	else
		mutations_delete(&plan->extras, &account_table, SLICE_NONE, key, 0);
}

bool plan_is_subscribed(struct commit_plan *plan, struct slice name)
{
	for (size_t i = plan->extras.count; i-- > 0;) {
		struct mutation *extra = &plan->extras.items[i];
		if (AT(extra->key, 0) == ACCOUNT_SUBSCRIPTION &&
			slice_equal(slice_from(extra->key, 1), name))
			return !extra->is_delete;
	}
	return hash_map_find(&plan->head->subscriptions, name) != NULL;
}

void plan_annotate(
	struct commit_plan *plan, struct mailbox_id mailbox, struct slice name, struct slice value)
{
	struct arena *arena = &plan->op->arena;
	struct account_annotation row = {.modseq = plan->modseq, .value = value};
	mutations_put(&plan->extras, &account_table, SLICE_NONE,
		key_annotation(arena, mailbox, name),
		row_encode_in(arena, &account_annotation_row, &row), 0);
}

void plan_remove_annotation(struct commit_plan *plan, struct mailbox_id mailbox, struct slice name)
{
	mutations_delete(&plan->extras, &account_table, SLICE_NONE,
		key_annotation(&plan->op->arena, mailbox, name), 0);
}

/* Returns the last of the plan's extra rows with this key at index `from` or later, or NULL. */
static const struct mutation *last_extra(
	const struct commit_plan *plan, struct slice key, size_t from)
{
	for (size_t i = plan->extras.count; i-- > from;)
		if (slice_equal(plan->extras.items[i].key, key))
			return &plan->extras.items[i];
	return NULL;
}

struct error *plan_annotation(struct commit_plan *plan, struct mailbox_id mailbox,
	struct slice name, struct slice *ret_value)
{
	struct slice key = key_annotation(&plan->op->arena, mailbox, name);
	const struct mutation *extra = last_extra(plan, key, 0);
	const struct head_annotation *stored =
		hash_map_find(&plan->head->annotations, slice_from(key, 1));
	struct account_annotation row = {0};
	if (extra && !extra->is_delete)
		TRY(row_decode(plan->op, &account_annotation_row, extra->value, &row));
	*ret_value = !extra && stored ? stored->row.value : row.value;
	return NULL;
}

static struct planned_annotation annotation_of(struct slice id, size_t value_bytes)
{
	struct planned_annotation annotation = {
		.name = slice_from(id, sizeof(struct uuid)), .value_bytes = value_bytes};
	LOAD(&annotation.mailbox, id, 0);
	return annotation;
}

void plan_annotations(struct op *op, struct commit_plan *plan,
	struct planned_annotation **ret_annotations, size_t *ret_count)
{
	size_t most = plan->head->annotations.count + plan->extras.count;
	struct planned_annotation *all =
		ARENA_ARRAY(&op->arena, struct planned_annotation, most + 1);
	size_t count = 0;
	void *value;
	struct hash_cursor cursor = {0};
	while (hash_map_next(&plan->head->annotations, &cursor, NULL, &value)) {
		const struct head_annotation *annotation = value;
		if (plan->extras.count == 0 ||
			!last_extra(plan,
				key_account_row(&op->arena, ACCOUNT_ANNOTATION, annotation->key),
				0))
			all[count++] = annotation_of(annotation->key, annotation->row.value.len);
	}
	for (size_t i = 0; i < plan->extras.count; i++) {
		const struct mutation *extra = &plan->extras.items[i];
		if (AT(extra->key, 0) == ACCOUNT_ANNOTATION && !extra->is_delete &&
			last_extra(plan, extra->key, i) == extra)
			all[count++] = annotation_of(slice_from(extra->key, 1), extra->value.len);
	}
	*ret_annotations = all;
	*ret_count = count;
}

void plan_log(struct commit_plan *plan, struct slice entry)
{
	plan->entry = entry;
}

enum error_kind plan_mismatch(const struct commit_plan *plan)
{
	return plan->commit->engine->is_shared ? ERR_CONFLICT : ERR_CORRUPT;
}

void plan_earlier(
	const struct commit_plan *plan, const struct log_row **ret_rows, size_t *ret_count)
{
	*ret_rows = plan->logs;
	*ret_count = plan->log_count;
}

/* Adds a row unless `out` has its key already. The caller passes rows newest first, so the newest
 * wins. */
static void add_latest(struct mutations *out, size_t from, const struct mutation *mutation)
{
	for (size_t i = from; i < out->count; i++)
		if (slice_equal(out->items[i].key, mutation->key))
			return;
	if (mutation->is_delete)
		mutations_delete(out, mutation->table, mutation->partition, mutation->key, 0);
	else
		mutations_put(out, mutation->table, mutation->partition, mutation->key,
			mutation->value, 0);
}

void plan_mutations(struct commit_plan *plan, struct slice partition, struct mutations *out)
{
	struct arena *arena = &plan->op->arena;
	for (size_t i = 0; i < plan->mailbox_count; i++) {
		struct plan_mailbox *planned = plan->mailboxes[i];
		if (find_planned(plan, planned->id) != planned)
			continue;
		struct slice key = key_account_row(arena, ACCOUNT_MAILBOX, ID_SLICE(planned->id));
		if (planned->is_removed)
			mutations_delete(out, &account_table, partition, key, 0);
		else
			mutations_put(out, &account_table, partition, key,
				row_encode_in(arena, &account_mailbox_row, &planned->row), 0);
	}
	size_t from = out->count;
	for (size_t i = plan->extras.count; i-- > 0;) {
		struct mutation extra = plan->extras.items[i];
		extra.partition = partition;
		add_latest(out, from, &extra);
	}
	for (size_t i = 0; i < plan->log_count; i++)
		mutations_put(out, &account_table, partition,
			key_account_log(arena, plan->logs[i].modseq),
			row_encode_in(arena, &account_log_row, &plan->logs[i].row), 0);
}
