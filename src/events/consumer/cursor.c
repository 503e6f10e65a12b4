#include "events/consumer/consumer_private.h"
#include "storage/engine/rows.h"

/* Stores the consumers' cursors. A cursor row's version is normally its MODSEQ, so the higher
 * cursor wins in any order of writes. If two nodes work on one account, the slower one cannot move
 * the cursor back. */

/* The nil account's partition holds each consumer's start MODSEQ. */
static const struct account_id nobody;

static struct error *scan(
	struct op *op, struct engine *engine, struct account_id account, struct engine_rows *rows)
{
	return engine_scan(engine, op, &cursor_table, key_id(&op->arena, account.uuid), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, rows);
}

static const struct engine_row *find_row(
	const struct engine_rows *rows, enum cursor_row_kind kind, struct slice name)
{
	for (size_t i = 0; i < rows->count; i++) {
		struct slice key = rows->rows[i].key;
		if (key.len && AT(key, 0) == (char)kind && slice_equal(slice_from(key, 1), name))
			return &rows->rows[i];
	}
	return NULL;
}

/* A damaged cursor counts as missing: events are delivered again, and the next write repairs the
 * row. */
static struct error *read_cursor(struct op *op, const struct engine_rows *rows,
	const struct follower *follower, uint64_t *ret_modseq)
{
	struct cursor cursor;
	const struct engine_row *row = find_row(rows, CURSOR_AT, follower->name);
	*ret_modseq = follower->start_modseq;
	if (!row)
		return NULL;
	struct error *err = row_decode(op, &cursor_row, row->value, &cursor);
	if (engine_skip_damaged(op, &cursor_table, err))
		return NULL;
	TRY(err);
	*ret_modseq = cursor.modseq;
	return NULL;
}

struct error *position_read(struct op *op, const struct follower *follower,
	struct account_id account, struct position *ret_position)
{
	struct engine_rows rows;
	struct position position = {0};
	TRY(scan(op, follower->consumers->engine, account, &rows));
	TRY(read_cursor(op, &rows, follower, &position.modseq));
	const struct engine_row *at = find_row(&rows, CURSOR_AT, follower->name);
	const struct engine_row *retry = find_row(&rows, CURSOR_RETRY, follower->name);
	position.is_stored = at != NULL;
	position.version = at ? at->version : 0;
	if (retry) {
		struct error *err =
			row_decode(op, &cursor_retry_row, retry->value, &position.retry);
		if (engine_skip_damaged(op, &cursor_table, err))
			position.retry = (struct cursor_retry){0};
		else
			TRY(err);
		position.has_retry_row = true;
		position.retry_version = retry->version;
		position.has_retry = position.retry.modseq > position.modseq;
	}
	*ret_position = position;
	return NULL;
}

struct error *positions_read(struct op *op, struct consumers *consumers, struct account_id account,
	uint64_t *ret_modseqs)
{
	struct engine_rows rows;
	TRY(scan(op, consumers->engine, account, &rows));
	for (size_t i = 0; i < consumers->follower_count; i++)
		TRY(read_cursor(op, &rows, &consumers->followers[i], &ret_modseqs[i]));
	return NULL;
}

static void put_cursor(struct op *op, struct mutations *list, const struct follower *follower,
	struct account_id account, uint64_t modseq, uint64_t version)
{
	const struct cursor cursor = {.modseq = modseq};
	mutations_put(list, &cursor_table, key_id(&op->arena, account.uuid),
		key_cursor_row(&op->arena, CURSOR_AT, follower->name),
		row_encode_in(&op->arena, &cursor_row, &cursor), version);
}

/* The write need not be durable: if a crash loses it, the events are delivered again. */
struct error *position_move(struct op *op, const struct follower *follower,
	struct account_id account, uint64_t modseq, bool is_reset, struct position *inout_position)
{
	struct position *position = inout_position;
	uint64_t version = is_reset ? MAX_OF(modseq, position->version + 1)
				    : MAX_OF(modseq, position->version);
	/* After a reset the version is ahead of the MODSEQ, so it must keep increasing from
	 * there. */
	if (version == position->version && modseq != position->modseq)
		version++;
	struct mutations list = {.arena = &op->arena};
	put_cursor(op, &list, follower, account, modseq, version);
	if (position->has_retry_row)
		mutations_delete(&list, &cursor_table, key_id(&op->arena, account.uuid),
			key_cursor_row(&op->arena, CURSOR_RETRY, follower->name),
			position->retry_version);
	TRY(engine_write(follower->consumers->engine, op, list.items, list.count, RELAXED));
	*position = (struct position){.modseq = modseq,
		.is_stored = true,
		.version = version,
		.retry_version = position->retry_version};
	return NULL;
}

struct error *position_retry(struct op *op, const struct follower *follower,
	struct account_id account, const struct cursor_retry *retry,
	struct position *inout_position)
{
	struct position *position = inout_position;
	uint64_t version = rows_version_above(position->retry_version);
	TRY(rows_put(follower->consumers->engine, op, &cursor_table,
		key_id(&op->arena, account.uuid),
		key_cursor_row(&op->arena, CURSOR_RETRY, follower->name), &cursor_retry_row, retry,
		version));
	position->has_retry = position->has_retry_row = true;
	position->retry = *retry;
	position->retry_version = version;
	return NULL;
}

struct error *consumers_prepare(struct op *op, struct consumers *consumers)
{
	struct engine_rows rows;
	if (consumers->is_prepared)
		return NULL;
	TRY(scan(op, consumers->engine, nobody, &rows));
	struct mutations list = {.arena = &op->arena};
	for (size_t i = 0; i < consumers->follower_count; i++) {
		struct follower *follower = &consumers->followers[i];
		follower->start_modseq = 0;
		TRY(read_cursor(op, &rows, follower, &follower->start_modseq));
		if (follower->start_modseq)
			continue;
		follower->start_modseq = follower->added_us;
		put_cursor(op, &list, follower, nobody, follower->added_us, follower->added_us);
	}
	if (list.count)
		TRY(engine_write(consumers->engine, op, list.items, list.count, DURABLE));
	consumers->is_prepared = true;
	return NULL;
}
