#pragma once

/* The content store of a single machine. Large content goes into files, so that it is written only
 * once. The rest goes into the engine, where it becomes durable with the rows that refer to it.
 * Reads try both, so content is found whatever the limit was when it was stored. */

#include "storage/blob/blob.h"

/* From this size on, a file costs less than also writing the bytes to the engine's write-ahead
 * log. */
#define BLOB_LARGE KIB(256)

/* New content of at least `large` bytes becomes a file; with 0, all does. Takes ownership of both
 * stores. */
struct blob_store *blob_by_size_new(
	struct blob_store *rows, struct blob_store *files, uint64_t large);

/* Returns the underlying file store, or NULL if `store` is of another kind. */
struct blob_store *blob_by_size_files(struct blob_store *store);
