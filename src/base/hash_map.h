#pragma once

/* A hash map from byte strings to pointers. Keys are copied; values are borrowed. Not thread-safe.
 */

#include "base/slice.h"

struct hash_entry;

struct hash_map {
	struct hash_entry **buckets;
	size_t bucket_count; /* a power of two, or 0 */
	size_t count;
};

/* Sets a secret seed, so that clients who choose keys cannot make them all collide. Call it before
 * the first map is made. */
void hash_map_set_seed(uint64_t seed);

void hash_map_init(struct hash_map *map);

/* Frees the keys. The map is then empty, and can be used again. */
void hash_map_done(struct hash_map *map);

/* The same for a map that owns its values, each of which is first passed to `free_value`. */
void hash_map_free_values(struct hash_map *map, void (*free_value)(void *value));

/* NULL if absent. */
void *hash_map_find(const struct hash_map *map, struct slice key);

/* Returns the value replaced, or NULL. */
void *hash_map_put(struct hash_map *map, struct slice key, void *value);

/* Returns the value removed, or NULL. */
void *hash_map_remove(struct hash_map *map, struct slice key);

/* Iterates in no particular order. Start with a zeroed cursor; hash_map_next returns false at the
 * end. The map must not change meanwhile. */
struct hash_cursor {
	size_t bucket;
	struct hash_entry *entry;
};
bool hash_map_next(const struct hash_map *map, struct hash_cursor *cursor, struct slice *ret_key,
	void **ret_value);
