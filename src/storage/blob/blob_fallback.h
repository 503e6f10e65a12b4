#pragma once

/* A layer for content that is moving between two stores. It writes to the primary store, reads from
 * both and removes from both. It lists only the primary, so orphan collection never searches the
 * fallback. */

#include "storage/blob/blob.h"

/* Takes ownership of both stores. */
struct blob_store *blob_fallback_new(struct blob_store *primary, struct blob_store *fallback);

/* Stores bytes that were read from another store. */
MUST_CHECK struct error *blob_put_copy(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice bytes, struct mutations *staged);

/* Makes sure that the store has exactly these bytes, and reads back what it writes. Damaged content
 * is replaced. */
MUST_CHECK struct error *blob_ensure_copy(struct blob_store *store, struct op *op,
	struct blob_id id, struct slice bytes, bool *ret_was_written);
