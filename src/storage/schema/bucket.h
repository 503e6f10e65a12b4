#pragma once

/* The rows that all time-bucketed work lists share: receipts, which mark an entry as finished, and
 * low-water marks. */

#include "storage/schema/keys.h"

/* The first byte of a row's key. A receipt, which marks an entry as finished, otherwise has the
 * same key as that entry. */
enum bucket_row_kind { BUCKET_ENTRY = 0, BUCKET_RECEIPT = 1 };

/* A receipt marks its entry as finished, up to the receipt's version. */
struct bucket_receipt {
	uint8_t unused; /* a row needs one column */
};

/* The buckets of one shard below `number` are gone. Partition: the list's table id. */
struct bucket_mark {
	uint32_t number;
};

extern const struct table bucket_mark_table;
extern const struct row_type bucket_receipt_row, bucket_mark_row;
