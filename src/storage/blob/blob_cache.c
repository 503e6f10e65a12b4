/* One LRU cache holds three kinds of entry, under keys derived from the blob's id: small content
 * whole, the start of large content, and blocks that were read ahead. Small content is also cached
 * when it is stored, because new mail is usually read soon. Errors are not cached. A read with
 * op->bypasses_cache neither uses nor fills the cache, so that a check of the store sees what the
 * store really has. */

#include "storage/blob/blob_cache.h"

#include <stdlib.h>

#include "base/byte_cache.h"
#include "base/metric.h"
#include "storage/blob/blob_defaults.h"
#include "storage/blob/blob_verified.h"

METRIC_COUNTER(cache_hits, "content_cache_hits_total", "Content cache hits");
METRIC_COUNTER(cache_misses, "content_cache_misses_total", "Content cache misses");
METRIC_GAUGE(cache_bytes, "content_cache_bytes", "Bytes in the content cache");

struct blob_cache {
	struct blob_store store;
	struct byte_cache *kept;
	uint64_t max_bytes;
};

static struct blob_cache *self(struct blob_store *store)
{
	return (struct blob_cache *)store;
}

static struct slice part_of(struct slice content, uint64_t offset, uint64_t length)
{
	uint64_t from = MIN_OF(offset, content.len);
	return slice_range(content, from, from + MIN_OF(length, content.len - from));
}

/* Returns the cache key for the first bytes of a blob. It is the blob's id with a UUID version that
 * no content has, so it cannot collide with another key. */
static struct uuid start_key(struct blob_id id)
{
	id.uuid.bytes[6] ^= 0x40;
	return id.uuid;
}

/* This entry holds a random UUID, from which the keys of the content's blocks are derived. Dropping
 * it therefore makes all of them unreachable. */
static struct uuid base_uuid_key(struct blob_id id)
{
	id.uuid.bytes[6] ^= 0x20;
	return id.uuid;
}

static struct uuid block_key(struct uuid base, uint64_t offset)
{
	for (int i = 0; i < 4; i++)
		base.bytes[15 - i] ^= (uint8_t)(offset / BLOB_BLOCK >> 8 * i);
	return base;
}

static void forget(struct blob_store *store, struct blob_id id)
{
	byte_cache_forget(self(store)->kept, base_uuid_key(id));
	byte_cache_forget(self(store)->kept, id.uuid);
	byte_cache_forget(self(store)->kept, start_key(id));
}

static void keep(struct blob_store *store, const struct blob_part *part)
{
	if (part->offset)
		return;
	if (part->bytes.len < part->length && part->bytes.len <= BLOB_CACHE_ENTRY_MAX)
		byte_cache_put(self(store)->kept, part->id.uuid, part->bytes);
	else if (part->bytes.len >= BLOB_CACHE_START)
		byte_cache_put(self(store)->kept, start_key(part->id),
			part_of(part->bytes, 0, BLOB_CACHE_START));
}

static bool find(struct blob_store *store, struct op *op, struct blob_part *part)
{
	bool is_found = byte_cache_find(self(store)->kept, &op->arena, part->id.uuid, part->offset,
		part->length, &part->bytes);
	if (!is_found && blob_cache_start_covers(part->offset, part->length))
		is_found = byte_cache_find(self(store)->kept, &op->arena, start_key(part->id),
			part->offset, part->length, &part->bytes);
	metric_add(is_found ? &cache_hits : &cache_misses, 1);
	if (is_found)
		part->err = NULL;
	return is_found;
}

/* Cache hits are not verified, so content is verified before it is cached. */
static bool has_checksum(struct slice content, struct slice sha256)
{
	uint8_t digest[SHA256_SIZE];
	sha256_of(content, digest);
	return slice_equal(slice_of(digest, sizeof(digest)), sha256);
}

static struct error *cache_put(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	TRY(blob_put(store->below, op, id, content, sha256, staged));
	/* Staged content may never be committed. Caching it is harmless, because nothing then
	 * refers to it. */
	if (content.len <= BLOB_CACHE_ENTRY_MAX && has_checksum(content, sha256))
		byte_cache_put(self(store)->kept, id.uuid, content);
	return NULL;
}

/* One byte more than an entry holds, so a shorter result proves that the content was read whole. */
#define PROBE_BYTES (BLOB_CACHE_ENTRY_MAX + 1)

/* A read near the start is widened to a full cache entry, because a client that fetches one part of
 * a message usually fetches the next. */
static bool is_near_the_start(const struct blob_part *part)
{
	return part->offset < PROBE_BYTES && part->length <= PROBE_BYTES - part->offset;
}

static struct blob_part widened(const struct blob_part *part)
{
	struct blob_part wide = *part;
	if (is_near_the_start(part)) {
		wide.offset = 0;
		wide.length = PROBE_BYTES;
	}
	return wide;
}

static void take(struct blob_store *store, const struct blob_part *wide, struct blob_part *part)
{
	part->err = wide->err;
	if (wide->err)
		return;
	if (is_near_the_start(part) || wide->bytes.len < PROBE_BYTES)
		keep(store, wide);
	part->bytes = is_near_the_start(part) ? part_of(wide->bytes, part->offset, part->length)
					      : wide->bytes;
}

static void cache_read_many(
	struct blob_store *store, struct op *op, struct blob_part *parts, size_t count)
{
	if (op->bypasses_cache) {
		blob_read_many(store->below, op, parts, count);
		return;
	}
	struct blob_part *missing = ARENA_ARRAY(&op->arena, struct blob_part, count);
	size_t *places = ARENA_ARRAY(&op->arena, size_t, count);
	size_t missing_count = 0;
	for (size_t i = 0; i < count; i++)
		if (!find(store, op, &parts[i])) {
			places[missing_count] = i;
			missing[missing_count++] = widened(&parts[i]);
		}
	if (missing_count)
		blob_read_many(store->below, op, missing, missing_count);
	for (size_t i = 0; i < missing_count; i++)
		take(store, &missing[i], &parts[places[i]]);
}

static struct error *cache_remove(struct blob_store *store, struct op *op, struct blob_id id)
{
	forget(store, id);
	return blob_remove(store->below, op, id);
}

static struct error *cache_remove_many(
	struct blob_store *store, struct op *op, const struct blob_id *ids, size_t count)
{
	for (size_t i = 0; i < count; i++)
		forget(store, ids[i]);
	return blob_remove_many(store->below, op, ids, count);
}

static void cache_close(struct blob_store *store)
{
	struct blob_cache *cache = self(store);
	blob_store_close(cache->store.below);
	byte_cache_free(cache->kept);
	free(cache);
}

static const struct blob_ops cache_ops = {
	.name = "cache",
	.put = cache_put,
	.read = blob_read_via_many,
	.read_many = cache_read_many,
	.remove = cache_remove,
	.remove_many = cache_remove_many,
	.list = blob_list_below,
	.clean_up = blob_clean_up_below,
	.close = cache_close,
};

struct blob_store *blob_cache_new(struct blob_store *below, uint64_t max_bytes)
{
	struct blob_cache *cache = HEAP_NEW(struct blob_cache);
	*cache = (struct blob_cache){.store = {.ops = &cache_ops,
					     .below = below,
					     .is_outside_engine = below->is_outside_engine,
					     .inline_max = below->inline_max},
		.max_bytes = max_bytes,
		.kept = byte_cache_new(max_bytes, BLOB_CACHE_ENTRY_MAX, &cache_bytes)};
	return &cache->store;
}

void blob_cache_forget(struct blob_store *store, struct blob_id id)
{
	if (blob_cache_size(store))
		forget(store, id);
}

uint64_t blob_cache_size(struct blob_store *store)
{
	return store->ops == &cache_ops ? self(store)->max_bytes : 0;
}

struct blob_store *blob_cache_below(struct blob_store *store)
{
	return blob_cache_size(store) ? store->below : store;
}

bool blob_cache_has(struct blob_store *store, struct op *op, struct blob_id id)
{
	struct slice none;
	return blob_cache_size(store) &&
	       (byte_cache_find(self(store)->kept, &op->arena, id.uuid, 0, 0, &none) ||
		       byte_cache_find(self(store)->kept, &op->arena, start_key(id), 0, 0, &none));
}

void blob_cache_keep(struct blob_store *store, const struct blob_part *part)
{
	if (!blob_cache_size(store))
		return;
	metric_add(&cache_misses, 1);
	keep(store, part);
}

static bool find_blocks_base(
	struct blob_store *store, struct op *op, struct blob_id id, struct uuid *ret_base)
{
	struct slice bytes;
	return byte_cache_find(
		       self(store)->kept, &op->arena, base_uuid_key(id), 0, UINT64_MAX, &bytes) &&
	       uuid_from_slice(bytes, ret_base);
}

void blob_cache_keep_blocks(struct blob_store *store, struct op *op, const struct blob_part *part)
{
	struct uuid base = uuid_random();
	metric_add(&cache_misses, 1);
	if (!find_blocks_base(store, op, part->id, &base))
		byte_cache_put(self(store)->kept, base_uuid_key(part->id), uuid_as_slice(&base));

	/* A short block marks the end of the content, so no other block may be short. If the
	 * content ends with a full block, an empty one is stored after it. */
	const bool has_end = part->bytes.len < part->length;
	for (size_t at = 0; at + (has_end ? 0 : BLOB_BLOCK) <= part->bytes.len; at += BLOB_BLOCK)
		byte_cache_put(self(store)->kept, block_key(base, part->offset + at),
			part_of(part->bytes, at, BLOB_BLOCK));
}

bool blob_cache_find_blocks(struct blob_store *store, struct op *op, struct blob_part *part)
{
	struct uuid base;
	if (!find_blocks_base(store, op, part->id, &base))
		return false;

	struct buf joined = buf_in(&op->arena);
	buf_reserve(&joined, part->length);
	for (bool has_more = true; has_more && joined.len < part->length;) {
		const uint64_t at = part->offset + joined.len;
		struct slice bytes;
		if (!byte_cache_find(self(store)->kept, &op->arena, block_key(base, at),
			    at % BLOB_BLOCK, part->length - joined.len, &bytes))
			return false;
		buf_append(&joined, bytes);
		has_more = at % BLOB_BLOCK + bytes.len == BLOB_BLOCK;
	}
	metric_add(&cache_hits, 1);
	part->bytes = buf_as_slice(&joined);
	return true;
}
