/* Takes over the queue of a lost data centre: adds each of its unfinished groups to this node's
 * shard as a new mail, and then finishes the original.
 *
 * The local replicas may lack any of that queue's rows, so a missing row never counts as finished,
 * and its shard rows are not used. */

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/world.h"
#include "storage/engine/sites.h"
#include "mail/store/content/held_content.h"
#include "mta/queue/internal.h"

METRIC_COUNTER(taken_over, "queue_taken_over_total",
	"Recipient groups taken over from the queue of a lost data centre");

#define SLOTS_PER_STEP BATCH_LIMIT(50)
#define GROUP_DEADLINE_NS (20 * NS_PER_S)
#define CHECK_INTERVAL_NS (5 * NS_PER_S)
#define RETRY_INTERVAL_NS (60 * NS_PER_S)
/* The takeover is repeated, because rows may still arrive from the hints of a third data centre. */
#define REPEAT_INTERVAL_NS (3600 * NS_PER_S)

static bool is_ours_to_take(struct sites *sites, unsigned site)
{
	return sites_is_lost(sites, site) && sites_heir(sites, site) == sites_local(sites);
}

static bool has_any_to_take(struct sites *sites)
{
	for (unsigned site = 0; site < sites_count(sites); site++)
		if (is_ours_to_take(sites, site))
			return true;
	return false;
}

/* The takeover is the task of the live owner of the lowest shard; a node that can send is
 * preferred. If two nodes both take the task, the result is a duplicate. */
static struct error *check_turn(struct op *op, struct queue *queue, bool *ret_is_ours)
{
	const struct queue_shard *best = NULL;
	struct shard_row *rows;
	uint32_t count;
	TRY(shards_read(op, queue->engine, &rows, &count));
	for (uint32_t shard = 0; shard < count; shard++) {
		const struct queue_shard *state = &rows[shard].state;
		if (uuid_is_nil(state->owner) ||
			clock_realtime_us() > state->wall_us + 3 * queue_config.lease_ms * 1000)
			continue;
		if (!best || (shard_is_local_only(best) && !shard_is_local_only(state)))
			best = state;
	}
	*ret_is_ours = best && uuid_equal(best->owner, queue->run);
	return NULL;
}

/* ---- One group ---- */

static struct error *add_copy(struct op *op, struct queue *queue, const struct queue_item *item)
{
	struct queue_request request = {.id = uuid_v7(),
		.envelope = item->envelope,
		.control = item->control,
		.targets = ARENA_ARRAY(&op->arena, struct queue_target, item->recipient_count),
		.cause = item->id,
		.is_inherited = true};
	if (item->is_damaged)
		return op_fail(op, ERR_CORRUPT, "its rows are damaged");
	if (item_needs_sending(queue, item))
		return op_fail(op, ERR_UNAVAILABLE, "it needs a node with outbound.enabled on");
	struct error *err = item_content(op, queue, item, &request.content);
	if (err)
		return op_wrap(op, err, "read its content");
	request.envelope.content_id = (struct uuid){0};
	for (size_t i = 0; i < item->recipient_count; i++) {
		struct queue_recipient recipient = item->recipients[i];
		if (recipient.state != QUEUE_PENDING && !recipient.owes_report && !recipient.debts)
			continue;
		if (recipient.state == QUEUE_PENDING && !queue_item_is_local(item))
			recipient.doubt = DOUBT_FAILOVER;
		request.targets[request.target_count++] =
			(struct queue_target){.recipient = recipient,
				.sender = item->group.sender,
				.header = item->group.header,
				.route = item->group.route,
				.via = item->group.via,
				.flow = item->group.flow,
				.owner_tenant = item->group.owner_tenant,
				.forwarder = item->group.forwarder,
				.forwarder_address = item->group.forwarder_address};
	}
	TRY(queue_add(op, queue, &request));
	metric_add(&taken_over, 1);
	log_info(op, "queue-mail-taken-over", FIELD_ID("mail", op, request.id),
		FIELD_ID("original", op, item->id),
		FIELD_SLICE("data_centre", item->envelope.datacenter));
	return NULL;
}

static struct error *delete_if_finished(
	struct op *op, struct queue *queue, const struct queue_item *item)
{
	const struct queue_envelope *envelope = &item->envelope;
	for (uint32_t i = 1; i < envelope->group_count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct queue_item other;
		enum item_presence presence;
		TRY(item_read(op, queue->engine, item->id,
			(item->number + i) % envelope->group_count, false, &other, &presence));
		if (presence != ITEM_PRESENT || !item_is_finished(&other))
			return NULL;
		arena_release(&op->arena, mark);
	}
	if (!uuid_is_nil(envelope->content_id))
		TRY(held_content_release(op, queue->store, (struct blob_id){envelope->content_id}));
	struct mutations rows = {.arena = &op->arena};
	mail_put_deletes(&rows, queue->engine, item->id, envelope->group_count);
	return engine_write(queue->engine, op, rows.items, rows.count, DURABLE);
}

static struct error *take_group(
	struct op *op, struct queue *queue, struct slice partition, struct position at)
{
	struct queue_item item;
	enum item_presence presence;
	struct mutations rows;
	TRY(item_read(op, queue->engine, at.mail, at.group, true, &item, &presence));
	/* The mail was sent, or its rows have not arrived. The entry stays, because the mail's own
	 * data centre may still need it. */
	if (presence != ITEM_PRESENT)
		return NULL;
	if (!item_is_finished(&item)) {
		TRY(add_copy(op, queue, &item));
		rows = (struct mutations){.arena = &op->arena};
		item_put_group_taken(&rows, &item);
		TRY(engine_write(queue->engine, op, rows.items, rows.count, DURABLE));
	}
	TRY(delete_if_finished(op, queue, &item));
	rows = (struct mutations){.arena = &op->arena};
	entry_put_delete(&rows, partition, at);
	return engine_write(queue->engine, op, rows.items, rows.count, DURABLE);
}

/* ---- The pass ---- */

static bool must_stop(struct queue *queue)
{
	AUTO_LOCK(&queue->lock);
	return queue->is_stopping || !queue->own || !lease_holds(queue, queue->own) ||
	       queue->inheritance.orders != sites_digest(queue->engine->sites);
}

static void take_or_postpone(struct queue *queue, struct slice partition, struct position at)
{
	AUTO_OP(op, "queue takeover");
	op.deadline_ns = clock_monotonic_ns() + GROUP_DEADLINE_NS;
	struct error *err = take_group(&op, queue, partition, at);
	/* Only the first failure of each pass is logged. */
	if (err && !queue->inheritance.left++)
		log_warn(&op, "queue-takeover-postponed", FIELD_ID("mail", &op, at.mail),
			FIELD_ERROR(&op, err));
}

static struct error *take_slot(struct op *op, struct queue *queue, struct slice partition)
{
	struct reader key = reader_of(partition);
	uint32_t shard = reader_u32(&key), slot = reader_u32(&key);
	struct position from = {.due_us = slot * QUEUE_SLOT_US};
	unsigned site;
	if (key.failed || !sites_find(queue->engine->sites, key.rest, &site) ||
		!is_ours_to_take(queue->engine->sites, site))
		return NULL;
	while (slot_of(from.due_us) == slot) {
		AUTO_OP(page, "queue takeover");
		struct entry *entries;
		size_t count;
		page.deadline_ns = clock_monotonic_ns() + GROUP_DEADLINE_NS;
		struct error *err = entries_read_in(&page, queue->engine, key.rest, shard, &from,
			UINT64_MAX - 1, &entries, &count);
		if (err)
			return op_error_copy(op, err);
		for (size_t i = 0; i < count; i++) {
			if (must_stop(queue))
				return op_fail(op, ERR_CANCELLED, "the takeover was interrupted");
			take_or_postpone(queue, partition, entries[i].at);
		}
	}
	return NULL;
}

static void end_pass(struct queue *queue, size_t left, uint64_t pause_ns)
{
	struct inheritance *pass = &queue->inheritance;
	pass->after.len = 0;
	pass->left = 0;
	pass->next_ns = clock_monotonic_ns() + pause_ns;
	AUTO_LOCK(&queue->lock);
	pass->reported_left = left;
}

struct error *queue_inherit(struct op *op, struct queue *queue, bool *ret_has_more)
{
	struct inheritance *pass = &queue->inheritance;
	struct sites *sites = queue->engine->sites;
	uint64_t orders = sites_digest(sites);
	struct slice *partitions;
	size_t count;
	bool is_ours;
	*ret_has_more = false;
	if (pass->orders != orders)
		end_pass(queue, 0, 0);
	pass->orders = orders;
	if (clock_monotonic_ns() < pass->next_ns || !has_any_to_take(sites))
		return NULL;
	TRY(check_turn(op, queue, &is_ours));
	if (!is_ours) {
		end_pass(queue, 0, CHECK_INTERVAL_NS);
		return NULL;
	}
	/* Listing the index's partitions is cheap, because there is only one for each shard and
	 * minute. */
	TRY(engine_partitions(queue->engine, op, &queue_slot_table, buf_as_slice(&pass->after),
		SLOTS_PER_STEP, &partitions, &count));
	for (size_t i = 0; i < count; i++) {
		TRY(take_slot(op, queue, partitions[i]));
		pass->after.len = 0;
		buf_append(&pass->after, partitions[i]);
	}
	*ret_has_more = count > 0;
	if (!count)
		end_pass(queue, pass->left, pass->left ? RETRY_INTERVAL_NS : REPEAT_INTERVAL_NS);
	return NULL;
}
