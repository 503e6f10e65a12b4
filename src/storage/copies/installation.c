#include "storage/copies/installation.h"

#include "base/clock.h"
#include "base/random.h"
#include "storage/schema/admin.h"

#define ATTEMPTS 10
#define CONFLICT_PAUSE_NS (50 * NS_PER_MS)

struct stored {
	struct slice expected; /* the static row; ptr NULL: none */
	struct installation_ids ids;
	struct orphan_alarm alarm;
};

static struct error *read_stored(
	struct op *op, struct engine *engine, enum read_level level, struct stored *ret_stored)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &task_table, key_installation(&op->arena), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, level, &rows));
	struct stored stored = {.ids.items = ARENA_ARRAY(&op->arena, struct uuid, rows.count + 1)};
	for (size_t i = 0; i < rows.count; i++) {
		const struct engine_row *row = &rows.rows[i];
		if (!row->key.len) {
			stored.expected = row->value;
		} else if (AT(row->key, 0) == INSTALLATION_ID) {
			if (!uuid_from_slice(
				    slice_from(row->key, 1), &stored.ids.items[stored.ids.count++]))
				return op_fail(op, ERR_CORRUPT, "the installation id is damaged");
		} else if (AT(row->key, 0) == INSTALLATION_ORPHANS) {
			/* A damaged alarm can be skipped, because the next orphan collection counts
			 * again before it removes anything. */
			struct error *err =
				row_decode(op, &orphan_alarm_row, row->value, &stored.alarm);
			if (!engine_skip_damaged(op, &task_table, err))
				TRY(err);
		}
	}
	*ret_stored = stored;
	return NULL;
}

static struct error *put_row(struct op *op, struct engine *engine, const struct stored *was,
	struct slice key, struct slice value)
{
	struct slice partition = key_installation(&op->arena);
	struct task_list list = {0};
	struct slice current;
	if (was->expected.ptr)
		TRY(row_decode(op, &task_list_row, was->expected, &list));
	list.revision++;
	struct mutations changes = {.arena = &op->arena};
	mutations_put(&changes, &task_table, partition, key, value, 0);
	mutations_put(&changes, &task_table, partition, SLICE_NONE,
		row_encode_in(&op->arena, &task_list_row, &list), 0);
	const struct cas cas = {.table = &task_table,
		.partition = partition,
		.expected = was->expected,
		.mutations = changes.items,
		.mutation_count = changes.count};
	return engine_cas(engine, op, &cas, &current);
}

/* After a conflict or an uncertain outcome, a serial read shows which id was stored. */
struct error *installation_ids_get(
	struct op *op, struct engine *engine, struct installation_ids *ret_ids)
{
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		struct stored stored;
		TRY(read_stored(op, engine, attempt ? READ_SERIAL : READ_NORMAL, &stored));
		if (stored.ids.count) {
			*ret_ids = stored.ids;
			return NULL;
		}
		const struct installation row = {.created_us = clock_realtime_us()};
		struct error *err = put_row(op, engine, &stored,
			key_id_row(&op->arena, INSTALLATION_ID, uuid_v7()),
			row_encode_in(&op->arena, &installation_row, &row));
		if (err && err->kind != ERR_CONFLICT && err->kind != ERR_UNCERTAIN)
			return op_wrap(op, err, "store the installation id");
		if (err)
			clock_sleep_ns(random_below(CONFLICT_PAUSE_NS) + 1);
	}
	return op_fail(op, ERR_UNAVAILABLE,
		"the installation id could not be stored in %d attempts", ATTEMPTS);
}

struct error *orphan_alarm_get(struct op *op, struct engine *engine, struct orphan_alarm *ret_alarm)
{
	struct stored stored;
	TRY(read_stored(op, engine, READ_NORMAL, &stored));
	*ret_alarm = stored.alarm;
	return NULL;
}

struct error *orphan_alarm_set(
	struct op *op, struct engine *engine, const struct orphan_alarm *alarm)
{
	struct error *err = NULL;
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		struct stored stored;
		TRY(read_stored(op, engine, attempt ? READ_SERIAL : READ_NORMAL, &stored));
		if (stored.alarm.objects == alarm->objects &&
			stored.alarm.orphaned == alarm->orphaned)
			return NULL;
		err = put_row(op, engine, &stored, key_kind_row(&op->arena, INSTALLATION_ORPHANS),
			row_encode_in(&op->arena, &orphan_alarm_row, alarm));
		if (!err || err->kind != ERR_CONFLICT)
			break;
	}
	return err;
}
