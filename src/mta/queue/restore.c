/* Rebuilds the queue's index for restored mail. It also releases the mail that a copy of the store
 * has inherited, once that copy has taken over from the original. */

#include "mta/queue/restore.h"

#include "base/clock.h"
#include "mta/queue/internal.h"
#include "mta/queue/manage.h"
#include "storage/copies/clone_state.h"

#define PAGE 256

/* *ret_due_us is a due time that the shard's next owner has yet to scan. */
static struct error *make_shard(struct op *op, struct engine *engine, uint64_t *ret_due_us)
{
	const uint64_t now_us = clock_realtime_us();
	const struct queue_shard state = {.revision = 1,
		.clock_us = now_us,
		.wall_us = now_us,
		.low = slot_of(now_us),
		.dropped = slot_of(now_us)};
	const struct mutation row = {.table = &queue_shard_table,
		.partition = key_queue_shard(&op->arena, 0, engine->datacenter),
		.value = row_encode_in(&op->arena, &queue_shard_row, &state)};
	const struct cas cas = {.table = row.table,
		.partition = row.partition,
		.mutations = &row,
		.mutation_count = 1};
	struct queue_shard before = state;
	struct slice current;
	struct error *err = engine_cas(engine, op, &cas, &current);
	if (err && err->kind == ERR_CONFLICT)
		err = row_decode(op, &queue_shard_row, current, &before);
	*ret_due_us = before.clock_us;
	return err;
}

static void put_group(
	struct engine *engine, struct queue_item *item, uint64_t due_us, struct mutations *out)
{
	struct arena *arena = out->arena;
	struct queue_control control = item->control;
	item->envelope.shard = 0;
	item->group.due_us = due_us;
	item->group.epoch = 0;
	entry_put(out, engine, item, 0, 0);
	if (!item->is_damaged)
		item_put_group(out, item);
	control.is_restored = queue_restored_mark(item);
	if (!order_is_final(control.order))
		control.order = ORDER_HOLD;
	/* Drop the exceptions that would release a recipient. */
	struct buf exceptions = buf_in(arena);
	for (size_t i = 0; i < item->recipient_count; i++) {
		enum queue_order order = recipient_order(item, &item->recipients[i]);
		order = order_is_final(order) ? order : ORDER_HOLD;
		if (order == control.order)
			continue;
		buf_slice(&exceptions, item->recipients[i].address);
		buf_u8(&exceptions, (uint8_t)order);
	}
	control.exceptions = buf_as_slice(&exceptions);
	mutations_put(out, &queue_mail_table, key_id(arena, item->id),
		key_queue_group(arena, QUEUE_CONTROL, item->number),
		row_encode_in(arena, &queue_control_row, &control),
		MAX_OF(item->control_version, uuid_made_at_us(item->id)) + 1);
}

static struct error *adopt_mail(struct op *op, struct engine *engine, struct slice partition,
	uint64_t due_us, uint64_t *inout_mails)
{
	struct slice key = key_kind_row(&op->arena, QUEUE_ENVELOPE);
	struct queue_envelope envelope;
	struct engine_row stored;
	struct uuid id;
	bool found;
	TRY(engine_get(
		engine, op, &queue_mail_table, partition, key, READ_NORMAL, &found, &stored));
	/* A mail without an envelope was being added or removed. */
	if (!found || !uuid_from_slice(partition, &id))
		return NULL;
	TRY(row_decode(op, &queue_envelope_row, stored.value, &envelope));
	envelope.shard = 0;
	envelope.datacenter = engine->datacenter;
	struct mutations rows = {.arena = &op->arena};
	mutations_put(&rows, &queue_mail_table, partition, key,
		row_encode_in(&op->arena, &queue_envelope_row, &envelope), stored.version + 1);
	for (uint32_t number = 0; number < envelope.group_count; number++) {
		struct queue_item item;
		enum item_presence presence;
		TRY(item_read(op, engine, id, number, false, &item, &presence));
		if (presence == ITEM_PRESENT)
			put_group(engine, &item, due_us, &rows);
	}
	++*inout_mails;
	return engine_write(engine, op, rows.items, rows.count, DURABLE);
}

struct error *queue_adopt_restored(struct op *op, struct engine *engine, uint64_t *ret_mails)
{
	struct slice after = SLICE_NONE;
	uint64_t due_us = 0;
	*ret_mails = 0;
	for (;;) {
		struct slice *partitions;
		size_t count;
		TRY(engine_partitions(
			engine, op, &queue_mail_table, after, PAGE, &partitions, &count));
		if (!count)
			return *ret_mails ? clone_state_change_recovery_steps(
						    op, engine, RECOVERY_REPORT_HELD, 0)
					  : NULL;
		if (!due_us)
			TRY(make_shard(op, engine, &due_us));
		struct arena_mark mark = arena_mark(&op->arena);
		for (size_t i = 0; i < count; i++)
			TRY(op_release(op, mark,
				adopt_mail(op, engine, partitions[i], due_us, ret_mails)));
		after = partitions[count - 1];
	}
}

uint8_t queue_restored_mark(const struct queue_item *item)
{
	if (item->control.is_restored)
		return item->control.is_restored;
	for (size_t i = 0; i < item->recipient_count; i++)
		if (recipient_order(item, &item->recipients[i]) == ORDER_HOLD)
			return RESTORED_AND_HELD;
	return RESTORED;
}

struct error *queue_release_inherited(struct op *op, struct queue *queue)
{
	struct clone_state state;
	TRY(clone_state_get(op, queue->engine, &state));
	if (state.copy || state.pending_steps & RECOVERY_HOLD_QUEUE ||
		!(state.pending_steps & RECOVERY_RELEASE_INHERITED))
		return NULL;
	TRY(queue_release_restored(op, queue));
	return clone_state_change_recovery_steps(op, queue->engine, 0, RECOVERY_RELEASE_INHERITED);
}
