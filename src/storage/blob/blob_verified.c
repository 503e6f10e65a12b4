/* A partial read is widened to whole blocks, which are compared with the XXH3 checksums in the
 * content's row. A mismatch alone does not count as damage, because the row may be what is wrong.
 * The content is then read whole, and the store's own checksum decides. So the row can be written
 * without a sync, and losing it costs only time. Puts and removals also pass through here into the
 * embedded engine's change log, if one is being kept. */

#include "storage/blob/blob_verified.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "storage/schema/message.h"
#include "base/byte_cache.h"
#include "storage/engine/change_log.h"
#include "storage/blob/blob_defaults.h"

METRIC_COUNTER(read_whole, "content_read_whole_total",
	"Partial reads that had to read the whole content to verify it");
METRIC_GAUGE(
	sums_bytes, "content_checksum_cache_bytes", "Bytes of block checksums cached in memory");

#define SUMS_CACHE_BYTES MIB(2)

/* Larger than any content, so a read that extends past this means "to the end". */
#define MAX_CONTENT_OFFSET (UINT64_C(1) << 48)

struct blob_verified {
	struct blob_store store;
	struct engine *engine;
	struct byte_cache *sums; /* checksum rows; each piece of a download needs the same one */
};

static struct blob_verified *self(struct blob_store *store)
{
	return (struct blob_verified *)store;
}

static struct slice part_of(struct slice content, uint64_t offset, uint64_t length)
{
	uint64_t from = MIN_OF(offset, content.len);
	return slice_range(content, from, from + MIN_OF(length, content.len - from));
}

static struct slice sums_of(struct op *op, struct slice blocks)
{
	struct buf sums = buf_in(&op->arena);
	for (size_t at = 0; at < blocks.len; at += BLOB_BLOCK)
		buf_u64(&sums,
			XXH3_64bits(SPAN(blocks, at, 1), MIN_OF(blocks.len - at, BLOB_BLOCK)));
	return buf_as_slice(&sums);
}

/* Writes the block checksums of large content. A failure is only logged, because the next partial
 * read rebuilds them. */
static void write_sums(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, uint64_t version)
{
	struct arena *arena = &op->arena;
	if (content.len < BLOB_BLOCKS_FROM)
		return;
	struct message_blocks row = {.size = content.len, .sums = sums_of(op, content)};
	struct mutations rows = {.arena = arena};
	mutations_put(&rows, &message_table, key_id(arena, id.uuid),
		key_kind_row(arena, MESSAGE_BLOCKS),
		row_encode_in(arena, &message_blocks_row, &row), version);
	struct error *err = engine_write(self(store)->engine, op, rows.items, rows.count, RELAXED);
	if (err)
		log_debug(op, "checksums-not-written", FIELD_ID("blob", op, id.uuid),
			FIELD_ERROR(op, err));
}

static struct error *verified_put(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	/* Large content is not staged. If the staged write never happened, nothing would remove its
	 * checksum row. */
	TRY(blob_put(store->below, op, id, content, sha256,
		content.len < BLOB_BLOCKS_FROM ? staged : NULL));
	write_sums(store, op, id, content, clock_realtime_us());
	return change_log_add_content(op, change_log_of(self(store)->engine), id.uuid);
}

static struct error *verified_replace(
	struct blob_store *store, struct op *op, struct blob_id id, struct slice bytes)
{
	const uint64_t version = clock_realtime_us();
	TRY(blob_replace(store->below, op, id, bytes));
	if (!bytes.ptr)
		return NULL;
	byte_cache_forget(self(store)->sums, id.uuid);
	write_sums(store, op, id, bytes, version);
	return change_log_add_content(op, change_log_of(self(store)->engine), id.uuid);
}

static bool is_whole(const struct blob_part *part)
{
	return !part->offset && part->length >= MAX_CONTENT_OFFSET;
}

static struct blob_part widened(const struct blob_part *part)
{
	uint64_t from = MIN_OF(part->offset, MAX_CONTENT_OFFSET);
	uint64_t to = from + MIN_OF(MAX_OF(part->length, 1), MAX_CONTENT_OFFSET);
	from = from / BLOB_BLOCK * BLOB_BLOCK;
	to = (to + BLOB_BLOCK - 1) / BLOB_BLOCK * BLOB_BLOCK;
	return (struct blob_part){.id = part->id,
		.offset = from,
		.length = to < MAX_CONTENT_OFFSET ? to - from : UINT64_MAX,
		.accepts_xxh3 = part->accepts_xxh3};
}

/* Finds the row of block checksums. *ret_row is empty if there is none, as for small content. */
static struct error *find_sums(
	struct blob_store *store, struct op *op, struct blob_id id, struct slice *ret_row)
{
	bool found;
	struct engine_row row;
	*ret_row = SLICE_NONE;
	if (byte_cache_find(self(store)->sums, &op->arena, id.uuid, 0, UINT64_MAX, ret_row))
		return NULL;
	TRY(engine_get(self(store)->engine, op, &message_table, key_id(&op->arena, id.uuid),
		key_kind_row(&op->arena, MESSAGE_BLOCKS), READ_RELAXED, &found, &row));
	if (found) {
		*ret_row = row.value;
		byte_cache_put(self(store)->sums, id.uuid, row.value);
	}
	return NULL;
}

/* Do the blocks that were read have the expected length and checksums? */
static bool blocks_match(struct op *op, struct slice row, const struct blob_part *wide)
{
	struct message_blocks blocks;
	if (row_decode(op, &message_blocks_row, row, &blocks))
		return false;
	uint64_t left = blocks.size - MIN_OF(wide->offset, blocks.size);
	struct slice sums = sums_of(op, wide->bytes);
	return wide->bytes.len == MIN_OF(wide->length, left) &&
	       slice_equal(sums, part_of(blocks.sums, wide->offset / BLOB_BLOCK * sizeof(uint64_t),
					 sums.len));
}

/* Reads the whole content to serve a part. Of large content, only the part stays in memory. The
 * checksum row gets a version from before the read, so that it loses to a later removal. */
static struct error *read_part_from_whole(
	struct blob_store *store, struct op *op, bool renews_sums, struct blob_part *part)
{
	struct arena_mark mark = arena_mark(&op->arena);
	uint64_t version = clock_realtime_us();
	struct slice content;
	byte_cache_forget(self(store)->sums, part->id.uuid);
	struct error *err = blob_read(store->below, op, part->id, 0, UINT64_MAX, &content);
	if (err)
		return op_release(op, mark, err);
	if (content.len < BLOB_BLOCKS_FROM) {
		part->bytes = part_of(content, part->offset, part->length);
		return NULL;
	}
	metric_add(&read_whole, 1);
	if (renews_sums)
		write_sums(store, op, part->id, content, version);
	struct buf kept = buf_heap();
	buf_append(&kept, part_of(content, part->offset, part->length));
	arena_release(&op->arena, mark);
	part->bytes = arena_dup(&op->arena, buf_as_slice(&kept));
	buf_done(&kept);
	return NULL;
}

static struct error *read_part(struct blob_store *store, struct op *op, struct blob_part *part)
{
	struct slice row;
	struct blob_part wide = widened(part);
	const struct error *unread = find_sums(store, op, part->id, &row);
	if (row.len)
		TRY(blob_read(store->below, op, wide.id, wide.offset, wide.length, &wide.bytes));
	if (!row.len || !blocks_match(op, row, &wide))
		return read_part_from_whole(store, op, !unread, part);
	part->bytes = part_of(wide.bytes, part->offset - wide.offset, part->length);
	return NULL;
}

static void verified_read_many(
	struct blob_store *store, struct op *op, struct blob_part *parts, size_t count)
{
	if (op->bypasses_cache) {
		blob_read_many(store->below, op, parts, count);
		return;
	}
	struct blob_part *whole = ARENA_ARRAY(&op->arena, struct blob_part, count);
	size_t whole_count = 0;
	for (size_t i = 0; i < count; i++)
		if (is_whole(&parts[i]))
			whole[whole_count++] = widened(&parts[i]);
	if (whole_count)
		blob_read_many(store->below, op, whole, whole_count);
	for (size_t i = 0; i < count; i++)
		if (is_whole(&parts[i]))
			parts[i] = *whole++;
		else
			parts[i].err = read_part(store, op, &parts[i]);
}

static struct error *finish_removal(
	struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count)
{
	for (size_t i = 0; i < count; i++)
		TRY(change_log_add_content(op, change_log_of(self(store)->engine), ids[i].uuid));

	struct mutations rows = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++)
		mutations_delete(&rows, &message_table, key_id(&op->arena, ids[i].uuid),
			key_kind_row(&op->arena, MESSAGE_BLOCKS), clock_realtime_us());
	return engine_write(self(store)->engine, op, rows.items, rows.count, DURABLE);
}

static struct error *verified_remove(struct blob_store *store, struct op *op, struct blob_id id)
{
	TRY(blob_remove(store->below, op, id));
	return finish_removal(store, op, &id, 1);
}

static struct error *verified_remove_many(
	struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count)
{
	TRY(blob_remove_many(store->below, op, ids, count));
	return finish_removal(store, op, ids, count);
}

static void verified_close(struct blob_store *store)
{
	blob_store_close(store->below);
	byte_cache_free(self(store)->sums);
	free(store);
}

static const struct blob_ops verified_ops = {
	.name = "verified",
	.put = verified_put,
	.read = blob_read_via_many,
	.read_many = verified_read_many,
	.remove = verified_remove,
	.remove_many = verified_remove_many,
	.list = blob_list_below,
	.clean_up = blob_clean_up_below,
	.replace = verified_replace,
	.close = verified_close,
};

struct blob_store *blob_verified_new(struct blob_store *below, struct engine *engine)
{
	struct blob_verified *blobs = HEAP_NEW(struct blob_verified);
	*blobs = (struct blob_verified){.store = {.ops = &verified_ops,
						.below = below,
						.is_outside_engine = below->is_outside_engine},
		.engine = engine,
		.sums = byte_cache_new(SUMS_CACHE_BYTES, SUMS_CACHE_BYTES, &sums_bytes)};
	return &blobs->store;
}
