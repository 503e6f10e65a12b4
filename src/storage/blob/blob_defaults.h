#pragma once

/* Default entries of struct blob_ops, which do nothing or only forward to the store below. */

#include "storage/blob/blob.h"

/* These call the store's own `read_many` and `remove_many`, which it must have, for one blob. */
MUST_CHECK struct error *blob_read_via_many(struct blob_store *store, struct op *op,
	struct blob_id id, uint64_t offset, uint64_t length, struct slice *ret_bytes);
MUST_CHECK struct error *blob_remove_via_many(
	struct blob_store *store, struct op *op, struct blob_id id);

/* Replaces a blob in a store whose put overwrites atomically. */
MUST_CHECK struct error *blob_replace_via_put(
	struct blob_store *store, struct op *op, struct blob_id id, struct slice bytes);

/* These pass the call to `store->below`. */
MUST_CHECK struct error *blob_list_below(struct blob_store *store, struct op *op,
	struct slice after, size_t limit, struct blob_id **ret_ids, size_t *ret_count);
MUST_CHECK struct error *blob_clean_up_below(
	struct blob_store *store, struct op *op, uint64_t before_us, size_t *ret_removed);
