/* Writes and reads account_copy, and rebuilds an account's rows from it and the local log. */

#include "storage/commit/commit_private.h"

#include <stdlib.h>

#define PIECE_BYTES KIB(512)

/* ---- Writing ---- */

struct slice head_copy_encode(struct arena *arena, const struct head *head)
{
	struct account_static state = head->state;
	struct buf image = buf_in(arena);
	state.applied = state.checkpoint = state.modseq;
	const struct engine_rows rows = head_rows(arena, head, &state);
	for (size_t i = 0; i < rows.count; i++) {
		buf_slice(&image, rows.rows[i].key);
		buf_slice(&image, rows.rows[i].value);
	}
	return buf_as_slice(&image);
}

static struct error *read_piece(struct op *op, struct engine *engine, struct slice partition,
	struct slice key, bool *ret_found, struct copy_piece *ret_piece, uint64_t *ret_version)
{
	struct engine_row row;
	*ret_piece = (struct copy_piece){0};
	TRY(engine_get_or_relaxed(
		engine, op, &account_copy_table, partition, key, ret_found, &row));
	*ret_version = *ret_found ? row.version : 0;
	return *ret_found ? row_decode(op, &copy_piece_row, row.value, ret_piece) : NULL;
}

static struct error *write_piece(struct op *op, struct engine *engine, struct slice partition,
	struct slice key, const struct copy_piece *piece, uint64_t modseq)
{
	const struct mutation row = {.table = &account_copy_table,
		.partition = partition,
		.key = key,
		.value = row_encode_in(&op->arena, &copy_piece_row, piece),
		.version = modseq};
	return engine_write(engine, op, &row, 1, DURABLE_EVERYWHERE);
}

struct error *head_copy_write(struct op *op, struct engine *engine, struct account_id generation,
	struct slice image, uint64_t modseq)
{
	struct arena *arena = &op->arena;
	struct slice partition = key_id(arena, generation.uuid);
	struct slice root_key = key_kind_row(arena, COPY_ROOT);
	struct copy_piece root = {.bytes = slice_range(image, 0, PIECE_BYTES)}, old;
	uint64_t old_modseq;
	bool found;
	struct error *err = read_piece(op, engine, partition, root_key, &found, &old, &old_modseq);
	if (err && !engine_skip_damaged(op, &account_copy_table, err))
		return err;
	/* The stored copy is new enough, but may have reached only some replicas, so its root is
	 * written again. */
	if (!err && old_modseq >= modseq)
		return write_piece(op, engine, partition, root_key, &old, old_modseq);
	root.image = uuid_random();
	for (size_t at = PIECE_BYTES; at < image.len; at += PIECE_BYTES)
		TRY(write_piece(op, engine, partition,
			key_copy_piece(arena, root.image, root.more++),
			&(struct copy_piece){.bytes = slice_range(image, at, at + PIECE_BYTES)},
			modseq));
	TRY(write_piece(op, engine, partition, root_key, &root, modseq));
	struct mutations gone = {.arena = arena};
	for (uint32_t i = 0; !err && i < old.more; i++)
		mutations_delete(&gone, &account_copy_table, partition,
			key_copy_piece(arena, old.image, i), modseq);
	return engine_write(engine, op, gone.items, gone.count, DURABLE_EVERYWHERE);
}

/* ---- Reading ---- */

static struct error *decode_image(struct op *op, struct slice image, struct engine_rows *ret_rows)
{
	struct buf rows = buf_in(&op->arena);
	struct reader reader = reader_of(image);
	while (reader.rest.len && !reader.failed) {
		struct engine_row row = {.key = reader_slice(&reader)};
		row.value = reader_slice(&reader);
		buf_append(&rows, slice_of(&row, sizeof(row)));
	}
	if (reader.failed || !rows.len)
		return op_fail(op, ERR_CORRUPT, "the copy of the account cannot be decoded");
	ret_rows->count = rows.len / sizeof(struct engine_row);
	ret_rows->rows =
		COPY_BYTES(arena_alloc(&op->arena, rows.len), rows.len, buf_as_slice(&rows));
	return NULL;
}

static struct error *read_image(struct op *op, struct engine *engine, struct account_id generation,
	struct engine_rows *ret_rows)
{
	struct slice partition = key_id(&op->arena, generation.uuid);
	struct buf image = buf_in(&op->arena);
	struct copy_piece root, piece;
	uint64_t version;
	bool found;
	*ret_rows = (struct engine_rows){0};
	TRY(read_piece(op, engine, partition, key_kind_row(&op->arena, COPY_ROOT), &found, &root,
		&version));
	if (!found)
		return NULL;
	buf_append(&image, root.bytes);
	for (uint32_t i = 0; i < root.more; i++) {
		TRY(read_piece(op, engine, partition, key_copy_piece(&op->arena, root.image, i),
			&found, &piece, &version));
		if (!found)
			return op_fail(
				op, ERR_UNAVAILABLE, "the copy of the account is being replaced");
		buf_append(&image, piece.bytes);
	}
	return decode_image(op, buf_as_slice(&image), ret_rows);
}

static int by_modseq(const void *left, const void *right)
{
	const struct log_row *a = left, *b = right;
	return (a->modseq > b->modseq) - (a->modseq < b->modseq);
}

struct error *commit_read_local_log(struct op *op, struct commit *commit,
	struct account_id generation, uint32_t segment, uint32_t last_segment, uint64_t after,
	struct log_walk *ret_walk)
{
	const struct log_source place = {.generation = generation};
	struct log_walk all = {0}, part;
	for (; segment <= last_segment; segment++) {
		TRY(log_read_segment(op, commit, &place, segment, after, UINT64_MAX - 1, &part));
		if (!part.count)
			continue;
		all.rows = arena_grow(&op->arena, all.rows, all.count * sizeof(*all.rows),
			(all.count + part.count) * sizeof(*all.rows));
		memcpy(all.rows + all.count, part.rows, part.count * sizeof(*all.rows));
		all.count += part.count;
		last_segment = MAX_OF(last_segment, segment + 1);
	}
	if (all.count)
		qsort(all.rows, all.count, sizeof(*all.rows), by_modseq);
	*ret_walk = (struct log_walk){.rows = all.rows};
	for (size_t i = 0; i < all.count; i++)
		if (!i || all.rows[i].modseq != all.rows[ret_walk->count - 1].modseq)
			all.rows[ret_walk->count++] = all.rows[i];
	return NULL;
}

struct error *commit_read_copy(struct op *op, struct commit *commit, struct account_id account,
	uint32_t generation, struct engine_rows *ret_rows, bool *ret_has_copy)
{
	struct account_id id = generation_id(account, generation);
	struct account_static state = {0};
	struct engine_rows image;
	struct log_walk log;
	size_t unbroken = 0;
	*ret_rows = (struct engine_rows){0};
	TRY(read_image(op, commit->engine, id, &image));
	*ret_has_copy = image.count != 0;
	if (image.count)
		TRY(row_decode(op, &account_static_row, image.rows[0].value, &state));
	TRY(commit_read_local_log(
		op, commit, id, state.segment, state.segment + 1, state.modseq, &log));
	for (uint64_t last = state.modseq;
		unbroken < log.count && log.rows[unbroken].row.previous == last; unbroken++)
		last = log.rows[unbroken].modseq;
	if (!image.count && !unbroken)
		return NULL;
	struct engine_rows now = image;
	struct error *err = commit->rules.replay(op, &now, log.rows, unbroken);
	if (err)
		return err->kind == ERR_INVALID && !image.count ? NULL : err;
	struct engine_row *rows =
		ARENA_ARRAY(&op->arena, struct engine_row, now.count + image.count + unbroken);
	memcpy(rows, now.rows, now.count * sizeof(*rows));
	for (size_t i = 1; i < image.count; i++)
		if (image.rows[i].key.len && AT(image.rows[i].key, 0) == ACCOUNT_LOG)
			rows[now.count++] = image.rows[i];
	for (size_t i = 0; i < unbroken; i++)
		rows[now.count++] = (struct engine_row){
			.key = key_account_log(&op->arena, log.rows[i].modseq),
			.value = row_encode_in(&op->arena, &account_log_row, &log.rows[i].row)};
	*ret_rows = (struct engine_rows){rows, now.count};
	return NULL;
}
