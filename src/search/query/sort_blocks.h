#pragma once

/* The sort keys of a range of UIDs, cached as one value: in memory, and in the row store unless
 * they hold addresses. A message's keys never change, so a block is never wrong, but it may lack
 * some. */

#include "search/query/sort_keys.h"

#define SORT_BLOCK_UIDS 512

/* The size limit of the cache in memory, from the settings. */
extern uint64_t sort_block_cache_bytes;

struct sort_block_keys {
	/* Encoded, by UID modulo SORT_BLOCK_UIDS. Empty: not asked for, or gone. */
	struct slice of[SORT_BLOCK_UIDS];
};

/* `uids` are of one block. The keys are put into `arena`, which is not the operation's. */
MUST_CHECK struct error *sort_block_read(struct op *op, const struct query_scope *scope,
	uint32_t uidvalidity, unsigned wanted, const struct uid_set *uids, struct arena *arena,
	struct sort_block_keys *ret_keys);
