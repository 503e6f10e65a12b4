#pragma once

/* Deletes log rows that are older than the TTL of account_log. The TTL alone is not enough: it
 * starts only when a row leaves the head, which a quiet account's rows never do, and it starts
 * again at a restore. */

#include "storage/commit/commit.h"

/* Deletes the log rows that are too old and that nothing needs. Rows that will soon be too old are
 * trimmed from the head, so that a later call can delete them. The call does not wait for the
 * follower whose context is `rebuilding_follower`, because that follower can do without the log. No
 * row up to the MODSEQ *ret_up_to is left. *ret_has_entries is true if a row that describes a
 * change may be left. */
MUST_CHECK struct error *commit_expire_log(struct op *op, struct commit *commit,
	struct account_id account, const void *rebuilding_follower, uint64_t *ret_deleted,
	uint64_t *ret_up_to, bool *ret_has_entries);
