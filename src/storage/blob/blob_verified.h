#pragma once

/* A layer that verifies partial reads, since a store checks the SHA-256 only of content that is
 * read whole. Small content is simply read whole. Large content has a row with a checksum for each
 * block, which is rebuilt from the whole content if it is missing or wrong. See
 * docs/design/data-model.md#content. */

#include "storage/blob/blob.h"

#define BLOB_BLOCK KIB(64)
/* Content of at least this size has block checksums. */
#define BLOB_BLOCKS_FROM KIB(256)

/* Takes ownership of `below`. With op->bypasses_cache, reads go straight to `below`, without block
 * verification. */
struct blob_store *blob_verified_new(struct blob_store *below, struct engine *engine);
