#pragma once

/* Dirty markers: accounts that may have unfinished work. */

#include "storage/schema/keys.h"

/* ---- dirty: accounts that may have unapplied log rows. Partition: shard, time bucket. ---- */

#define DIRTY_BUCKET_US (300 * UINT64_C(1000000))
#define DIRTY_SHARDS 16
/* A second set of shards starts here. It marks accounts that have no pending work, but whose log
 * consumers may be behind. */
#define DIRTY_FOLLOWED DIRTY_SHARDS

struct dirty {
	uint8_t epoch;
};

extern const struct table dirty_table;
extern const struct row_type dirty_row;

/* Which of the DIRTY_SHARDS an account belongs to. */
uint8_t dirty_shard(struct account_id account);
