/* Implements the cache as a hash map under a lock, whose values expire. */

#include "users/directory/recent.h"

#include <stdlib.h>

#include "base/arena.h"

#define KEPT_MAX 100000

struct recent_value {
	uint64_t until_ns;
	size_t len;
	char bytes[];
};

void recent_init(struct recent *recent, size_t size)
{
	mutex_init(&recent->lock);
	hash_map_init(&recent->values);
	recent->size = size;
}

void recent_done(struct recent *recent)
{
	hash_map_free_values(&recent->values, free);
	hash_map_done(&recent->values);
	mutex_done(&recent->lock);
}

void recent_forget(struct recent *recent)
{
	AUTO_LOCK(&recent->lock);
	hash_map_free_values(&recent->values, free);
}

bool recent_find(struct recent *recent, struct slice name, void *ret_value)
{
	AUTO_LOCK(&recent->lock);
	const struct recent_value *kept = hash_map_find(&recent->values, name);
	if (!kept || kept->until_ns < clock_monotonic_ns())
		return false;
	memcpy(ret_value, kept->bytes, recent->size);
	return true;
}

bool recent_find_bytes(
	struct recent *recent, struct arena *arena, struct slice name, struct slice *ret_value)
{
	AUTO_LOCK(&recent->lock);
	const struct recent_value *kept = hash_map_find(&recent->values, name);
	if (!kept || kept->until_ns <= clock_monotonic_ns())
		return false;
	*ret_value = arena_dup(arena, slice_of(kept->bytes, kept->len));
	return true;
}

void recent_keep_bytes(
	struct recent *recent, struct slice name, struct slice value, uint64_t lifetime_ns)
{
	struct recent_value *kept = heap_alloc(sizeof(*kept) + value.len);
	kept->until_ns = clock_monotonic_ns() + lifetime_ns;
	kept->len = value.len;
	COPY_BYTES(kept->bytes, value.len, value);
	AUTO_LOCK(&recent->lock);
	if (recent->values.count >= KEPT_MAX)
		hash_map_free_values(&recent->values, free);
	free(hash_map_put(&recent->values, name, kept));
}

void recent_keep(struct recent *recent, struct slice name, const void *value)
{
	recent_keep_bytes(recent, name, slice_of(value, recent->size), RECENT_NS);
}
