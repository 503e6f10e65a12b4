#pragma once

/* A thread-safe LRU cache of byte strings by id, for data that never changes under its id. */

#include "base/arena.h"
#include "base/metric.h"
#include "base/uuid.h"

struct byte_cache;

/* The cache holds at most `max_bytes`, and no entry longer than `entry_max`. It adds its size to
 * the gauge `held`, which several caches may share and which must outlive them. */
struct byte_cache *byte_cache_new(uint64_t max_bytes, uint64_t entry_max, struct metric *held);

/* Accepts NULL. */
void byte_cache_free(struct byte_cache *cache);

/* Copies the bytes into the cache. An existing entry is not replaced. */
void byte_cache_put(struct byte_cache *cache, struct uuid id, struct slice bytes);

void byte_cache_forget(struct byte_cache *cache, struct uuid id);

/* Copies up to `length` bytes of the entry, from `offset`, into the arena. Returns false on a
 * miss. */
bool byte_cache_find(struct byte_cache *cache, struct arena *arena, struct uuid id, uint64_t offset,
	uint64_t length, struct slice *ret_bytes);
