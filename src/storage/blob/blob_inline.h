#pragma once

/* Stores small content as a row in its message's partition, which saves a request to the store
 * below. Everything else goes to that store. The id says which (blob_is_inline), so content is
 * found even after the limit changes. */

#include "storage/blob/blob.h"

/* Larger inline content would slow down reads that need only a message's metadata. */
#define BLOB_INLINE_MAX KIB(64)

/* New content of up to `max_bytes` is stored inline; 0 disables that. Takes ownership of `below`,
 * and borrows `engine`. */
struct blob_store *blob_inline_new(
	struct blob_store *below, struct engine *engine, uint64_t max_bytes);
