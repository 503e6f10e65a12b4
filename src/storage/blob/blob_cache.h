#pragma once

/* An in-memory cache of recently stored or read content, in front of a remote store. Content never
 * changes under its id, so entries are never stale. Content that another node removes needs no
 * invalidation, because nothing refers to it any more. */

#include "storage/blob/blob.h"

/* For content above this size, the cache holds only the start and any blocks that were read
 * ahead. */
#define BLOB_CACHE_ENTRY_MAX KIB(256)
#define BLOB_CACHE_START KIB(64)

static inline bool blob_cache_start_covers(uint64_t offset, uint64_t length)
{
	return offset <= BLOB_CACHE_START && length <= BLOB_CACHE_START - offset;
}

/* Caches up to `max_bytes`, evicting the least recently used. Takes ownership of `below`. */
struct blob_store *blob_cache_new(struct blob_store *below, uint64_t max_bytes);

/* Drops content that has turned out to be wrong. Does nothing if the store is not a cache. */
void blob_cache_forget(struct blob_store *store, struct blob_id id);

/* ---- For reading ahead. A store that is not a cache counts as one of size 0. ---- */

uint64_t blob_cache_size(struct blob_store *store);
struct blob_store *blob_cache_below(struct blob_store *store);

/* Returns true if the cache has the content, or its start. */
bool blob_cache_has(struct blob_store *store, struct op *op, struct blob_id id);

/* Caches what it can of a successful read from the store below. */
void blob_cache_keep(struct blob_store *store, const struct blob_part *part);

/* Caches a successful read of large content, which must begin at a multiple of BLOB_BLOCK. Only
 * blob_cache_find_blocks() finds it. The store must be a cache. */
void blob_cache_keep_blocks(struct blob_store *store, struct op *op, const struct blob_part *part);

/* Sets part->bytes. Returns false if one of its blocks is not cached. */
bool blob_cache_find_blocks(struct blob_store *store, struct op *op, struct blob_part *part);
