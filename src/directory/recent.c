#include "directory/recent.h"

#include <stdlib.h>

#include "base/arena.h"

#define KEPT_MOST 100000

struct recent_value {
	uint64_t until_ns;
	char bytes[];
};

void recent_init(struct recent *recent, size_t size)
{
	mutex_init(&recent->lock);
	hash_map_init(&recent->values);
	recent->size = size;
}

static void forget(struct recent *recent)
{
	void *value;
	struct hash_cursor cursor = {0};
	while (hash_map_next(&recent->values, &cursor, NULL, &value))
		free(value);
	hash_map_done(&recent->values);
	hash_map_init(&recent->values);
}

void recent_done(struct recent *recent)
{
	forget(recent);
	hash_map_done(&recent->values);
	mutex_done(&recent->lock);
}

void recent_forget(struct recent *recent)
{
	AUTO_LOCK(&recent->lock);
	forget(recent);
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

void recent_keep(struct recent *recent, struct slice name, const void *value)
{
	AUTO_LOCK(&recent->lock);
	struct recent_value *kept = hash_map_find(&recent->values, name);
	if (!kept) {
		if (recent->values.count >= KEPT_MOST)
			forget(recent);
		kept = heap_alloc(sizeof(*kept) + recent->size);
		hash_map_put(&recent->values, name, kept);
	}
	kept->until_ns = clock_monotonic_ns() + RECENT_NS;
	memcpy(kept->bytes, value, recent->size);
}
