#pragma once

/* The time buckets of blob_candidate: one per shard and day, and one per shard for purged mail. */

#include "storage/engine/buckets.h"
#include "mail/store/store.h"

/* The buckets that may hold candidates from up to `until_us`; those of purged mail come first. */
MUST_CHECK struct error *candidates_list(struct op *op, struct mail_store *store, uint64_t until_us,
	struct bucket_id **ret_ids, size_t *ret_count);

/* Lists the buckets of the later days, which candidates_list() leaves out. Their mail was deleted
 * while a clock was ahead. */
MUST_CHECK struct error *candidates_list_later(struct op *op, struct mail_store *store,
	uint64_t until_us, struct bucket_id **ret_ids, size_t *ret_count);

/* Drops the finished buckets that ended before `before_us` and can get no further candidate.
 * `shards` is a bit mask. */
MUST_CHECK struct error *candidates_retire(
	struct op *op, struct mail_store *store, uint64_t shards, uint64_t before_us);
