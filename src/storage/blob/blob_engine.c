/* Stores content in the engine's `blob` table, as chunks and an info row with the size and
 * checksum. Reads are relaxed, and a normal read confirms that a row is absent. A read of a whole
 * blob verifies the checksum. A replacement writes a new generation of chunks before the info row
 * names it, and then deletes the old chunks. A removal deletes the info row last, so that it can be
 * repeated. */

#include "storage/blob/blob.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/clock.h"
#include "base/random.h"
#include "storage/schema/content.h"
#include "storage/blob/blob_defaults.h"
#include "storage/blob/blob_verified.h"

#define CHUNK_SIZE MIB(1)
#define BYTES_AT_ONCE MIB(4)
#define CHUNKS_DELETED_AT_ONCE 16
#define CHUNKS_MAX (MIB(4096) / BLOB_BLOCK)

struct blob_engine {
	struct blob_store store;
	struct engine *engine;
};

static struct engine *engine_of(struct blob_store *store)
{
	return ((struct blob_engine *)store)->engine;
}

static size_t chunk_size(const struct blob_info *info)
{
	return info->chunk_bytes ? info->chunk_bytes : CHUNK_SIZE;
}

static void add_rows(struct op *op, struct blob_id id, struct slice content, struct slice sha256,
	uint64_t generation, uint64_t version, struct mutations *out)
{
	struct arena *arena = &op->arena;
	struct slice partition = key_id(arena, id.uuid);
	struct blob_info info = {.size = content.len,
		.generation = generation,
		.sha256 = sha256,
		.xxh3 = XXH3_64bits(content.ptr, content.len)};
	/* Large content is read in blocks, so its chunks get the size of a block. */
	if (content.len >= BLOB_BLOCKS_FROM)
		info.chunk_bytes = BLOB_BLOCK;
	for (size_t from = 0; from < content.len; from += chunk_size(&info)) {
		struct blob_chunk chunk = {
			.bytes = slice_range(content, from, from + chunk_size(&info))};
		mutations_put(out, &blob_table, partition,
			key_blob_chunk_of(arena, generation, info.chunks++),
			row_encode_in(arena, &blob_chunk_row, &chunk), version);
	}
	mutations_put(out, &blob_table, partition, key_kind_row(arena, BLOB_INFO),
		row_encode_in(arena, &blob_info_row, &info), version);
}

/* Writes to a remote engine about BYTES_AT_ONCE at a time. Sent all at once, the chunks of a large
 * blob would queue past their deadlines. */
static struct error *write_rows(struct op *op, struct engine *engine, const struct mutations *rows,
	enum engine_durability durability)
{
	size_t step =
		engine->is_shared ? BYTES_AT_ONCE / rows->items[0].value.len + 1 : rows->count;
	for (size_t from = 0; from < rows->count; from += step) {
		struct error *err = engine_write(engine, op, rows->items + from,
			MIN_OF(rows->count - from, step), durability);
		if (err && from && error_nothing_written(err))
			return op_fail(op, ERR_UNCERTAIN, "partly written: %s",
				error_chain(&op->arena, err));
		TRY(err);
	}
	return NULL;
}

static struct error *engine_blob_put(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	if (staged && content.len <= CHUNK_SIZE) {
		add_rows(op, id, content, sha256, 0, clock_realtime_us(), staged);
		return NULL;
	}
	struct mutations rows = {.arena = &op->arena};
	add_rows(op, id, content, sha256, 0, clock_realtime_us(), &rows);
	return write_rows(op, engine_of(store), &rows, DURABLE);
}

static struct engine_read read_of(struct op *op, struct blob_id id, struct slice key)
{
	return (struct engine_read){
		.table = &blob_table, .partition = key_id(&op->arena, id.uuid), .key = key};
}

/* Content never changes, so a row that a relaxed read finds is correct. A relaxed read may miss a
 * row, so its absence is confirmed by a normal read. */
static struct error *confirm_absence(struct op *op, struct engine *engine, struct engine_read *read)
{
	return read->found ? NULL
			   : engine_get(engine, op, &blob_table, read->partition, read->key,
				     READ_NORMAL, &read->found, &read->row);
}

static struct error *take_chunk(struct op *op, struct engine *engine, struct blob_id id,
	uint64_t number, struct engine_read *read, struct slice *ret_bytes)
{
	struct blob_chunk chunk;
	TRY(confirm_absence(op, engine, read));
	if (!read->found)
		return op_fail(op, ERR_CORRUPT, "content %s is missing chunk %u",
			uuid_text(&op->arena, id.uuid), (unsigned)number);
	TRY(row_decode(op, &blob_chunk_row, read->row.value, &chunk));
	*ret_bytes = chunk.bytes;
	return NULL;
}

/* Appends the bytes from `at` towards `to`, as many as one request to the engine can fetch. */
static struct error *add_chunks(struct op *op, struct engine *engine, struct blob_id id,
	const struct blob_info *info, uint64_t at, uint64_t to, struct buf *out)
{
	const size_t size = chunk_size(info);
	const uint64_t first = at / size;
	const size_t count = MIN_OF((to - 1) / size - first + 1, MAX_OF(BYTES_AT_ONCE / size, 1));
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count);
	for (size_t i = 0; i < count; i++)
		reads[i] = read_of(op, id,
			key_blob_chunk_of(&op->arena, info->generation, (uint32_t)(first + i)));
	TRY(engine_get_many(engine, op, reads, count, READ_RELAXED));
	for (size_t i = 0; i < count; i++) {
		struct slice chunk = SLICE_NONE;
		const size_t start = at % size, length = MIN_OF(to - at, size - start);
		TRY(take_chunk(op, engine, id, first + i, &reads[i], &chunk));
		if (chunk.len < start + length)
			return op_fail(op, ERR_CORRUPT, "content %s is truncated",
				uuid_text(&op->arena, id.uuid));
		buf_append(out, slice_range(chunk, start, start + length));
		at += length;
	}
	return NULL;
}

/* If the XXH3 differs, the SHA-256 decides, because the damage may be in the XXH3 itself. */
static bool matches_checksum(const struct blob_part *part, const struct blob_info *info)
{
	if (part->accepts_xxh3 && info->xxh3 &&
		XXH3_64bits(part->bytes.ptr, part->bytes.len) == info->xxh3)
		return true;

	uint8_t digest[SHA256_SIZE];
	sha256_of(part->bytes, digest);
	return slice_equal(slice_of(digest, sizeof(digest)), info->sha256);
}

static struct error *check_whole(
	struct op *op, const struct blob_part *part, const struct blob_info *info)
{
	if (part->bytes.len != info->size || !matches_checksum(part, info))
		return op_fail(op, ERR_CORRUPT, "content %s fails its checksum",
			uuid_text(&op->arena, part->id.uuid));
	return NULL;
}

static bool needs_first_chunk(const struct blob_part *part)
{
	return !part->offset && part->length;
}

/* Completes the read of one part. `reads` has the info row, followed by the first chunk if the part
 * needs it. */
static struct error *finish_read(
	struct op *op, struct engine *engine, struct engine_read *reads, struct blob_part *part)
{
	struct blob_info info;
	TRY(confirm_absence(op, engine, &reads[0]));
	if (!reads[0].found)
		return op_fail(op, ERR_NOT_FOUND, "content %s not found",
			uuid_text(&op->arena, part->id.uuid));
	TRY(row_decode(op, &blob_info_row, reads[0].row.value, &info));
	if (info.size > (uint64_t)info.chunks * chunk_size(&info))
		return op_fail(op, ERR_CORRUPT, "content %s has too few chunks",
			uuid_text(&op->arena, part->id.uuid));
	const uint64_t from = MIN_OF(part->offset, info.size);
	const uint64_t length = MIN_OF(part->length, info.size - from);
	part->bytes = SLICE("");
	if (length && needs_first_chunk(part) && !info.generation)
		TRY(take_chunk(op, engine, part->id, 0, &reads[1], &part->bytes));
	if (part->bytes.len < length) {
		struct buf joined = buf_in(&op->arena);
		buf_reserve(&joined, length);
		buf_append(&joined, part->bytes);
		struct arena_mark mark = arena_mark(&op->arena);
		while (joined.len < length)
			TRY(op_release(op, mark,
				add_chunks(op, engine, part->id, &info, from + joined.len,
					from + length, &joined)));
		part->bytes = buf_as_slice(&joined);
	}
	if (length == info.size)
		return check_whole(op, part, &info);
	part->bytes.len = length;
	return NULL;
}

/* Reads the info rows and first chunks of all parts together, so that any number of small blobs
 * take one request. */
static void engine_blob_read_many(
	struct blob_store *store, struct op *op, struct blob_part *parts, size_t count)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, 2 * count);
	size_t read_count = 0;
	for (size_t i = 0; i < count; i++) {
		reads[read_count++] = read_of(op, parts[i].id, key_kind_row(&op->arena, BLOB_INFO));
		if (needs_first_chunk(&parts[i]))
			reads[read_count++] =
				read_of(op, parts[i].id, key_blob_chunk(&op->arena, 0));
	}
	struct error *err = engine_get_many(engine_of(store), op, reads, read_count, READ_RELAXED);
	for (size_t i = 0; i < count; i++) {
		parts[i].err = err ? err : finish_read(op, engine_of(store), reads, &parts[i]);
		reads += 1 + needs_first_chunk(&parts[i]);
	}
}

/* Deletes the chunks with keys in the range whose versions are below `version`. */
static struct error *delete_chunks(struct op *op, struct engine *engine, struct slice partition,
	struct key_gap range, uint64_t version)
{
	char last[1 + sizeof(uint64_t) + sizeof(uint32_t) + 1];
	const struct arena_mark mark = arena_mark(&op->arena);
	for (;;) {
		struct engine_rows found;
		TRY(engine_scan(engine, op, &blob_table, partition, range.from, range.to,
			CHUNKS_DELETED_AT_ONCE, false, READ_NORMAL, &found));
		struct mutations deletes = {.arena = &op->arena};
		for (const struct engine_row *row = found.rows; row != found.rows + found.count;
			row++)
			if (row->version < version)
				mutations_delete(
					&deletes, &blob_table, partition, row->key, row->version);
		TRY(engine_write(engine, op, deletes.items, deletes.count, DURABLE));
		if (found.count < CHUNKS_DELETED_AT_ONCE)
			return NULL;

		const struct slice key =
			slice_range(found.rows[found.count - 1].key, 0, sizeof(last) - 1);
		memset(last, 0, sizeof(last));
		COPY_BYTES(last, sizeof(last), key);
		range.from = slice_of(last, key.len + 1);
		arena_release(&op->arena, mark);
	}
}

static struct error *delete_later_chunks(
	struct op *op, struct engine *engine, struct slice partition)
{
	return delete_chunks(op, engine, partition,
		(struct key_gap){key_kind_row(&op->arena, BLOB_LATER_CHUNK)}, UINT64_MAX);
}

/* Deletes the chunks of generations other than the one that the info row names. Chunks with the
 * info row's own version stay, because they belong to a concurrent replacement that may still win.
 * If the blob was removed meanwhile, the replacement's own chunks are deleted. */
static struct error *delete_replaced_chunks(
	struct op *op, struct engine *engine, struct slice partition)
{
	struct arena *arena = &op->arena;
	struct engine_row row;
	struct blob_info info;
	bool found;
	TRY(engine_get(engine, op, &blob_table, partition, key_kind_row(arena, BLOB_INFO),
		engine->has_remote_datacenters ? READ_EVERYWHERE : READ_NORMAL, &found, &row));
	if (!found)
		return delete_later_chunks(op, engine, partition);
	TRY(row_decode(op, &blob_info_row, row.value, &info));
	if (!info.generation)
		return NULL;

	const struct key_gap below = {
		key_blob_chunk(arena, 0), key_blob_chunk_of(arena, info.generation, 0)};
	const struct key_gap above = {key_blob_chunk_of(arena, info.generation, UINT32_MAX)};
	TRY(delete_chunks(op, engine, partition, below, row.version));
	return delete_chunks(op, engine, partition, above, row.version);
}

/* The new rows get the next version, so that a removal since the info row was read wins. Each data
 * centre has the new chunks before the info row names them. */
static struct error *engine_blob_replace(
	struct blob_store *store, struct op *op, struct blob_id id, struct slice bytes)
{
	struct engine *engine = engine_of(store);
	const struct slice partition = key_id(&op->arena, id.uuid);
	struct engine_row old;
	bool found = false;
	if (bytes.ptr)
		TRY(engine_get(engine, op, &blob_table, partition,
			key_kind_row(&op->arena, BLOB_INFO), READ_NORMAL, &found, &old));
	if (found) {
		uint8_t digest[SHA256_SIZE];
		sha256_of(bytes, digest);
		struct mutations rows = {.arena = &op->arena};
		add_rows(op, id, bytes, slice_of(digest, sizeof(digest)), random_u64() | 1,
			old.version + 1, &rows);
		const struct mutation *info = &rows.items[--rows.count];
		TRY(write_rows(op, engine, &rows, DURABLE_EVERYWHERE));
		TRY(engine_write(engine, op, info, 1, DURABLE_EVERYWHERE));
	}
	return delete_replaced_chunks(op, engine, partition);
}

/* Finds the number of a blob's last chunk by a scan, because an uncertain put may not have written
 * the info row. The result is 0 if the scan finds nothing. Chunk 0 is always deleted, because an
 * uncertain put may have left rows that no read sees yet. The scan skips it, since it holds the
 * whole of most messages. The chunks of replacements sort last, and are deleted on the way. */
static struct error *find_last_chunk(
	struct op *op, struct engine *engine, struct slice partition, uint32_t *ret_last)
{
	struct engine_rows chunks;
	TRY(engine_scan(engine, op, &blob_table, partition, key_blob_chunk(&op->arena, 1),
		SLICE_NONE, 1, true, READ_NORMAL, &chunks));
	if (chunks.count && AT(chunks.rows[0].key, 0) == BLOB_LATER_CHUNK) {
		TRY(delete_later_chunks(op, engine, partition));
		TRY(engine_scan(engine, op, &blob_table, partition, key_blob_chunk(&op->arena, 1),
			key_kind_row(&op->arena, BLOB_LATER_CHUNK), 1, true, READ_NORMAL, &chunks));
	}
	struct reader key =
		reader_of(chunks.count ? slice_from(chunks.rows[0].key, 1) : SLICE_NONE);
	*ret_last = reader_u32(&key);
	if (*ret_last > CHUNKS_MAX)
		return op_fail(
			op, ERR_CORRUPT, "content has a chunk with the number %u", *ret_last);
	return NULL;
}

static struct error *engine_blob_remove_many(
	struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count)
{
	struct arena *arena = &op->arena;
	struct engine *engine = engine_of(store);
	uint64_t now_us = clock_realtime_us();
	struct mutations chunks = {.arena = arena};
	struct mutations infos = {.arena = arena};
	for (size_t i = 0; i < count; i++) {
		struct slice partition = key_id(arena, ids[i].uuid);
		struct arena_mark mark = arena_mark(arena);
		uint32_t last = 0;
		TRY(op_release(op, mark, find_last_chunk(op, engine, partition, &last)));
		for (uint32_t chunk = 0; chunk <= last; chunk++)
			mutations_delete(&chunks, &blob_table, partition,
				key_blob_chunk(arena, chunk), now_us);
		mutations_delete(
			&infos, &blob_table, partition, key_kind_row(arena, BLOB_INFO), now_us);
	}
	TRY(engine_write(engine, op, chunks.items, chunks.count, DURABLE));
	/* The info rows are deleted last, so that an interrupted removal can be found and
	 * repeated. */
	return engine_write(engine, op, infos.items, infos.count, DURABLE);
}

static struct error *engine_blob_list(struct blob_store *store, struct op *op, struct slice after,
	size_t limit, struct blob_id **ret_ids, size_t *ret_count)
{
	struct slice *partitions;
	TRY(engine_partitions(
		engine_of(store), op, &blob_table, after, limit, &partitions, ret_count));
	*ret_ids = ARENA_ARRAY(&op->arena, struct blob_id, *ret_count ? *ret_count : 1);
	for (size_t i = 0; i < *ret_count; i++)
		if (!uuid_from_slice(partitions[i], &(*ret_ids)[i].uuid))
			return op_fail(op, ERR_CORRUPT, "a blob has an id of %zu bytes",
				partitions[i].len);
	return NULL;
}

static void engine_blob_close(struct blob_store *store)
{
	free(store);
}

static const struct blob_ops engine_blob_ops = {
	.name = "engine",
	.put = engine_blob_put,
	.read = blob_read_via_many,
	.read_many = engine_blob_read_many,
	.remove = blob_remove_via_many,
	.remove_many = engine_blob_remove_many,
	.list = engine_blob_list,
	.replace = engine_blob_replace,
	.close = engine_blob_close,
};

struct blob_store *blob_engine_new(struct engine *engine)
{
	struct blob_engine *blobs = HEAP_NEW(struct blob_engine);
	*blobs = (struct blob_engine){.store.ops = &engine_blob_ops, .engine = engine};
	return &blobs->store;
}
