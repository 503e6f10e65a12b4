#pragma once

/* Dirty markers: accounts that may have unfinished work. */

#include "storage/schema/keys.h"

/* ---- work list: accounts that may hold unapplied log rows. Partition: shard, slice. ---- */

#define DIRTY_BUCKET_US (300 * UINT64_C(1000000))
#define DIRTY_SHARDS 16
/* As many more, behind them: of accounts that owe nothing, but whose followers may be behind. */
#define DIRTY_FOLLOWED DIRTY_SHARDS

struct dirty {
	uint8_t epoch;
};

extern const struct table dirty_table;
extern const struct row_type dirty_row;

/* Which of the DIRTY_SHARDS an account belongs to. */
uint8_t dirty_shard(struct account_id account);
