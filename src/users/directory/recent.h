#pragma once

/* A short-lived cache by name, for records that every message needs and that rarely change. After a
 * change on this node, call recent_forget(). A change on another node is seen within RECENT_NS.
 * Thread-safe. */

#include "base/arena.h"
#include "base/clock.h"
#include "base/hash_map.h"
#include "base/sync.h"

#define RECENT_NS (5 * NS_PER_S)

struct recent {
	struct mutex lock;
	struct hash_map values; /* name -> struct recent_value */
	size_t size;
};

/* Each value has `size` bytes, and must contain no pointers. */
void recent_init(struct recent *recent, size_t size);
void recent_done(struct recent *recent);

/* Copies the value. Returns false if the value is absent or has expired. */
bool recent_find(struct recent *recent, struct slice name, void *ret_value);
void recent_keep(struct recent *recent, struct slice name, const void *value);
/* These variants take values of any length, each with its own lifetime. The copy is in the
 * arena. */
bool recent_find_bytes(
	struct recent *recent, struct arena *arena, struct slice name, struct slice *ret_value);
void recent_keep_bytes(
	struct recent *recent, struct slice name, struct slice value, uint64_t lifetime_ns);
/* Empties the cache. */
void recent_forget(struct recent *recent);
