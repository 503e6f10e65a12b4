#pragma once

/* An in-memory cache of recently stored or read content, in front of a remote store. Content never
 * changes under its id, so entries are never stale. Content that another node removes needs no
 * invalidation, because nothing refers to it any more. */

#include "storage/blob/blob.h"

/* Larger content is not cached. */
#define BLOB_CACHE_ENTRY_MAX KIB(256)

/* Caches up to `max_bytes`, evicting the least recently used. Takes ownership of `below`. */
struct blob_store *blob_cache_new(struct blob_store *below, uint64_t max_bytes);
