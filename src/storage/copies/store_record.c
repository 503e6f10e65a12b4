#include "storage/copies/store_record.h"

#include "base/clock.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/schema/keys.h"

static struct slice key_of(struct op *op, enum store_row_kind kind, struct slice text)
{
	struct buf key = buf_in(&op->arena);
	buf_u8(&key, kind);
	buf_append(&key, text);
	return buf_as_slice(&key);
}

static bool is_per_data_centre(enum store_row_kind kind)
{
	return kind == STORE_NEED || kind == STORE_RELEASED;
}

static struct slice partition_of(
	struct op *op, const struct engine *engine, enum store_row_kind kind)
{
	return key_of(op, kind, is_per_data_centre(kind) ? engine->datacenter : SLICE_NONE);
}

/* Replaces a row, or deletes it if `row` is NULL. */
static struct error *replace(struct op *op, struct engine *engine, enum store_row_kind kind,
	struct slice name, const void *row)
{
	USE_DISK_RESERVE(op);
	struct mutation change = {.table = &restore_mark_table,
		.partition = partition_of(op, engine, kind),
		.key = key_of(op, kind, name),
		.is_delete = !row};
	struct engine_row old;
	bool found;
	TRY(engine_get(
		engine, op, change.table, change.partition, change.key, READ_NORMAL, &found, &old));
	if (!row && !found)
		return NULL;

	/* A tombstone gets the lowest version that works, so that it cannot hide the next row. */
	change.version = row ? rows_version_above(found ? old.version : 0) : old.version;
	if (row)
		change.value = row_encode_in(&op->arena, change.table->rows[kind], row);
	return engine_write(
		engine, op, &change, 1, is_per_data_centre(kind) ? DURABLE : DURABLE_EVERYWHERE);
}

static struct error *get(struct op *op, struct engine *engine, enum store_row_kind kind,
	bool *ret_found, void *ret_row)
{
	return rows_get(engine, op, &restore_mark_table, partition_of(op, engine, kind),
		key_of(op, kind, SLICE_NONE), restore_mark_table.rows[kind], ret_found, ret_row);
}

bool store_need_is_content_store(struct slice need)
{
	return slice_equal(need, SLICE(NEED_ROWS)) || slice_starts_with(need, SLICE(NEED_BUCKET));
}

bool store_needs_have(struct store_needs needs, struct slice need)
{
	for (size_t i = 0; i < needs.count; i++)
		if (slice_equal(needs.items[i], need))
			return true;
	return false;
}

static struct error *list(struct op *op, struct engine *engine, enum store_row_kind kind,
	struct store_needs *ret_needs)
{
	struct engine_rows rows;
	*ret_needs = (struct store_needs){0};
	TRY(engine_scan(engine, op, &restore_mark_table, partition_of(op, engine, kind), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++)
		*ARENA_PUSH(&op->arena, ret_needs->items, ret_needs->count) =
			slice_from(rows.rows[i].key, 1);
	return NULL;
}

struct error *store_needs_get(struct op *op, struct engine *engine, struct store_needs *ret_needs)
{
	return list(op, engine, STORE_NEED, ret_needs);
}

struct error *store_released_get(
	struct op *op, struct engine *engine, struct store_needs *ret_needs)
{
	return list(op, engine, STORE_RELEASED, ret_needs);
}

struct error *store_need_set(
	struct op *op, struct engine *engine, struct slice need, bool is_needed)
{
	const struct store_need row = {clock_realtime_us()};
	return replace(op, engine, STORE_NEED, need, is_needed ? &row : NULL);
}

struct error *store_needs_forget(struct op *op, struct engine *engine)
{
	struct store_needs needs;
	TRY(store_needs_get(op, engine, &needs));
	for (size_t i = 0; i < needs.count; i++)
		TRY(store_need_set(op, engine, needs.items[i], false));
	return NULL;
}

struct error *store_place_release(struct op *op, struct engine *engine, struct slice place)
{
	const struct store_need row = {clock_realtime_us()};
	TRY(replace(op, engine, STORE_RELEASED, place, &row));
	return store_need_set(op, engine, place, false);
}

struct error *store_need_reinstate(struct op *op, struct engine *engine, struct slice need)
{
	TRY(store_need_set(op, engine, need, true));
	return replace(op, engine, STORE_RELEASED, need, NULL);
}

struct error *store_place_was_released(
	struct op *op, struct engine *engine, struct slice place, bool *ret_was)
{
	struct engine_row row;
	return engine_get(engine, op, &restore_mark_table, partition_of(op, engine, STORE_RELEASED),
		key_of(op, STORE_RELEASED, place), READ_NORMAL, ret_was, &row);
}

struct slice store_released_partition(struct op *op, const struct engine *engine)
{
	return partition_of(op, engine, STORE_RELEASED);
}

struct error *store_state_get(struct op *op, struct engine *engine, struct store_state *ret_state)
{
	bool found;
	*ret_state = (struct store_state){0};
	return get(op, engine, STORE_STATE, &found, ret_state);
}

struct error *store_state_set(struct op *op, struct engine *engine, const struct store_state *state)
{
	return replace(
		op, engine, STORE_STATE, SLICE_NONE, state->stage == STORE_LIVE ? NULL : state);
}

struct error *store_set_origin(struct op *op, struct engine *engine, struct uuid copy)
{
	return replace(
		op, engine, STORE_STATE, SLICE_NONE, &(struct store_state){STORE_LIVE, copy});
}

struct error *store_require_live(struct op *op, const struct store_state *state)
{
	if (state->stage == STORE_LIVE)
		return NULL;
	if (state->stage == STORE_FROZEN)
		return op_fail(op, ERR_INVALID,
			"the store is frozen for a final backup or a switch. If that was "
			"interrupted, repeat it, or run `holdfastctl store revive`");
	return op_fail(op, ERR_INVALID,
		"the store is retired, because its mail has moved; use the new store's settings. "
		"Only if that has never served, `holdfastctl store revive` brings this one back. "
		"A restore needs an empty store: a new database, or a data directory without the "
		"folders rows and content");
}

struct error *restore_mark_get(
	struct op *op, struct engine *engine, bool *ret_found, struct restore_mark *ret_mark)
{
	return get(op, engine, STORE_MARK, ret_found, ret_mark);
}

struct error *restore_mark_set(
	struct op *op, struct engine *engine, const struct restore_mark *mark)
{
	return replace(op, engine, STORE_MARK, SLICE_NONE, mark);
}
