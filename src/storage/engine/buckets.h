#pragma once

/* Work lists in time buckets, which never make a read scan tombstones.
 *
 * A list is a plain table whose partition key is (shard, bucket number). An entry is a row of kind
 * BUCKET_ENTRY. Finishing it writes a second row, called a receipt, instead of deleting it, and a
 * bucket in which every entry has a receipt is dropped whole. Each shard has a stored low-water
 * mark, so readers address the buckets from the mark on directly. A writer must not add entries to
 * a bucket that may have been retired: the caller of buckets_retire chooses a limit that guarantees
 * this. */

#include "storage/engine/engine.h"
#include "storage/schema/bucket.h"

struct bucket_list {
	const struct table *table;
	uint8_t shards; /* at most 64 */
	uint32_t first; /* lower numbers are not time buckets, and are not listed */
};

struct bucket_id {
	uint8_t shard;
	uint32_t number;
};

struct bucket {
	struct slice partition;
	struct engine_row *pending; /* the entries that have no receipt, in key order */
	size_t count;
	uint64_t newest; /* the highest version of any row; 0: the bucket is empty */
};

/* The buckets of some shards that may hold entries. */
struct bucket_range {
	uint64_t shards; /* bit mask */
	/* By the caller's clock, writers may still use this bucket. A low-water mark above it was
	 * written by a clock that was ahead, and is not trusted. */
	uint32_t open_from;
	uint32_t end; /* exclusive */
};

/* Lists the range in ascending order of bucket number. The table's partitions are enumerated only
 * if a shard has no usable mark: on first use, after a clock error, or after a long downtime. */
MUST_CHECK struct error *buckets_list(struct op *op, struct engine *engine,
	const struct bucket_list *list, const struct bucket_range *range,
	struct bucket_id **ret_ids, size_t *ret_count);

/* Lists the buckets from range->end on. Only a writer whose clock was ahead puts entries there. The
 * call enumerates the table's partitions. */
MUST_CHECK struct error *buckets_list_later(struct op *op, struct engine *engine,
	const struct bucket_list *list, const struct bucket_range *range,
	struct bucket_id **ret_ids, size_t *ret_count);

MUST_CHECK struct error *bucket_read(struct op *op, struct engine *engine,
	const struct table *table, struct bucket_id id, struct bucket *ret_bucket);

#define BUCKET_PAGE_ROWS 1000

/* A position in a bucket. All zero is its beginning. */
struct bucket_cursor {
	char key[256]; /* the key of the next entry */
	size_t len;
	bool is_at_end;
};

/* As bucket_read(), for the next BUCKET_PAGE_ROWS entries at most. A page may have no pending entry
 * and still not be the last. */
MUST_CHECK struct error *bucket_read_page(struct op *op, struct engine *engine,
	const struct table *table, struct bucket_id id, struct bucket_cursor *inout_cursor,
	struct bucket *ret_page);

/* Checks whether the entry exists and is unfinished, which means that it has no receipt. */
MUST_CHECK struct error *bucket_is_pending(struct op *op, struct engine *engine,
	const struct table *table, struct slice partition, struct slice key, bool *ret_is_pending);

/* Adds the receipt that marks an entry as finished. The entry is pending again if it is rewritten
 * with a version above `version`. */
void bucket_put_receipt(struct mutations *out, const struct table *table, struct slice partition,
	struct slice key, uint64_t version);

/* Drops the bucket if nothing in it is pending in any data centre and no row is newer than
 * `before_us`. *ret_is_gone is true if the bucket was dropped or was empty. Even if the bucket
 * stays, some of its finished entries may have been deleted. */
MUST_CHECK struct error *bucket_drop_finished(struct op *op, struct engine *engine,
	const struct table *table, struct bucket_id id, uint64_t before_us, bool *ret_is_gone);

/* Drops the finished buckets of the range and moves each shard's mark to its oldest unfinished
 * bucket, or to range->end, which must not be above range->open_from. */
MUST_CHECK struct error *buckets_retire(struct op *op, struct engine *engine,
	const struct bucket_list *list, const struct bucket_range *range);

/* Finds the lowest low-water mark of these shards, or 0 if one of them has none. */
MUST_CHECK struct error *buckets_low_water(struct op *op, struct engine *engine,
	const struct bucket_list *list, uint64_t shards, uint32_t *ret_number);
