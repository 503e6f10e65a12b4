#pragma once

/* The sweep finds the work that a crashed node left unfinished, by the dirty markers. */

#include "base/hash_map.h"
#include "storage/commit/commit.h"
#include "storage/engine/buckets.h"

/* The part of the dirty shards that this node sweeps. */
struct sweep_share {
	unsigned index, count; /* among the live nodes; count 0: unknown, so the node sweeps all */
	uint64_t roster;       /* changes when a node starts or falls silent */
};

/* Part of struct commit. All zero is the state at startup. */
struct sweep_state {
	struct sweep_share wanted; /* under pending_lock; the rest belongs to the sweeping thread */
	struct sweep_share share;
	uint64_t changed_ns;        /* when `share` last changed */
	uint32_t next_bucket;       /* earlier buckets have been checked; 0: none has */
	uint64_t retired_us;        /* when old buckets were last retired */
	struct hash_map unfinished; /* account_id -> non-NULL: checked in every sweep */
};

/* Any thread. */
void commit_share_sweep(struct commit *commit, struct sweep_share share);

/* True if the share has changed since the last sweep began. For the sweeping thread. */
bool commit_sweep_is_urgent(struct commit *commit);

/* The accounts that the last sweep left unfinished, in the arena. For the sweeping thread. */
size_t commit_list_unfinished(
	struct op *op, struct commit *commit, struct account_id **ret_accounts);

/* Every account that has a dirty marker, sorted and without duplicates, in the arena. */
MUST_CHECK struct error *commit_list_dirty(
	struct op *op, struct commit *commit, struct account_id **ret_accounts, size_t *ret_count);

/* How far a follower of the logs has read the markers. All zero: not at all. */
struct dirty_cursor {
	struct sweep_share share;
	uint32_t next_bucket;
};

/* As commit_list_dirty, but only the accounts that may have changed since the cursor, which it
 * advances. With `divides`, each node lists its share of the shards, and all of that share's
 * markers again after a node has started or died. A zero cursor lists every marker. */
MUST_CHECK struct error *commit_list_changed(struct op *op, struct commit *commit, bool divides,
	struct dirty_cursor *inout_cursor, struct account_id **ret_accounts, size_t *ret_count);

/* Was the cursor advanced with this node's present share? */
bool commit_cursor_has_share(struct commit *commit, const struct dirty_cursor *cursor);

/* Stores `applied` now if it was left to the account's next commit, for a caller that needs the
 * stored mark. */
MUST_CHECK struct error *commit_end_lag(struct op *op, struct commit *commit, struct account_id id);

/* The projections of all commits before *ret_us have been written. 0: unknown. */
MUST_CHECK struct error *commit_applied_before(
	struct op *op, struct commit *commit, uint64_t *ret_us);
