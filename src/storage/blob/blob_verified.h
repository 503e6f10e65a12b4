#pragma once

/* A store compares what is read whole with its SHA-256. This verifies reads of a part as well:
 * small content is read whole, and large content has a checksum for each block, in a row that is
 * made anew of the whole where it is missing or wrong (decision 54). */

#include "storage/blob/blob.h"

#define BLOB_BLOCK KIB(64)
/* Content of this size and more has checksums of its blocks. */
#define BLOB_BLOCKS_FROM KIB(256)

/* Owns `below`. An operation that `bypasses_cache` gets what that says. */
struct blob_store *blob_verified_new(struct blob_store *below, struct engine *engine);
