#pragma once

/* The sweep finds the work that a crashed node left unfinished, by the dirty markers. It is the
 * safety net of the projections, the shared search index and the consumers. */

#include "base/hash_map.h"
#include "storage/commit/commit.h"
#include "storage/engine/buckets.h"

/* The part of the dirty shards that this node sweeps. */
struct sweep_share {
	/* This node's position among the live nodes; count 0: unknown, so it sweeps all shards. */
	unsigned index, count;
	uint64_t roster;       /* changes when a node starts or stops responding */
	uint64_t clock_lag_us; /* how far the slowest node's clock is behind this one */
	bool followers_differ; /* a live node has other followers than this one */
	bool keeps_markers;    /* another node has a follower that this one lacks, or may have */
};

/* Part of struct commit. All zero is the state at startup. */
struct sweep_state {
	struct sweep_share wanted; /* under pending_lock; the rest belongs to the sweeping thread */
	struct sweep_share share;
	uint64_t changed_ns;        /* when `share` last changed */
	uint64_t begun_ns;          /* when the last sweep began */
	uint32_t next_bucket;       /* earlier buckets have been checked; 0: none has */
	uint64_t retired_us;        /* when old buckets were last retired */
	struct hash_map unfinished; /* account_id -> non-NULL: checked in every sweep */
	/* Maps a shard and an account to the value that retire_end() had when a follower returned
	 * MARKER_WAIT for them. */
	struct hash_map awaited;
};

enum visit_reason {
	VISIT_ROUTINE,  /* a notification may have been lost without notice */
	VISIT_RECOVERY, /* a node has started or died, and its in-memory queues are lost */
	VISIT_LAST,     /* the markers are old enough to be removed */
};

struct sweep_visit {
	struct account_id account;
	enum visit_reason reason;
	uint64_t marked_us; /* with VISIT_LAST: the time of the oldest marker */
};

/* What a follower requires of the markers at VISIT_LAST. If the followers differ, the
 * value that is last in this list applies. */
enum marker_action {
	MARKER_REMOVE,
	MARKER_WAIT, /* work was queued; ten minutes later, `is_behind` decides */
	MARKER_MOVE, /* move the markers to the current bucket */
};

/* Queues whatever the follower may have missed. It may read rows, but must use no other service. */
typedef enum marker_action (*sweep_visitor)(
	struct op *op, void *context, const struct sweep_visit *visit);

/* Makes the sweep call `visit` for the follower that commit_follow() has registered with this
 * context. Routine visits happen when a time bucket closes. *interval_ms is the follower's setting
 * for routine visits. It makes them more frequent only if it is above 0 and shorter than a
 * bucket. */
void commit_visit_follower(struct commit *commit, const void *context, sweep_visitor visit,
	const uint64_t *interval_ms);

/* Returns true if every node can itself do all the followers' work for its own commits.
 * Thread-safe. */
bool commit_is_followed_locally(struct commit *commit);

/* Sets the part of the dirty shards that this node sweeps. Thread-safe. */
void commit_share_sweep(struct commit *commit, struct sweep_share share);

/* Returns true if the set of live nodes or this node's position in it has changed since the last
 * sweep began, or if a follower's interval has passed. Only the sweeping thread calls this. */
bool commit_sweep_is_urgent(struct commit *commit);

/* Lists every account that has a dirty marker, sorted and without duplicates, in the arena. */
MUST_CHECK struct error *commit_list_dirty(
	struct op *op, struct commit *commit, struct account_id **ret_accounts, size_t *ret_count);

/* As commit_list_dirty, but only the accounts that may have changed since that time. */
MUST_CHECK struct error *commit_list_changed(struct op *op, struct commit *commit,
	uint64_t since_us, struct account_id **ret_accounts, size_t *ret_count);

/* Stores the account's `applied` mark now, if storing it was deferred to the next commit. It is for
 * a caller that depends on the stored mark. */
MUST_CHECK struct error *commit_end_lag(struct op *op, struct commit *commit, struct account_id id);

/* Finds a time before which all commits have their projections written. *ret_us is 0 if that time
 * is unknown. */
MUST_CHECK struct error *commit_applied_before(
	struct op *op, struct commit *commit, uint64_t *ret_us);
