#pragma once

/* Private to commit/: the account cache, the plan, and the functions that its files share.
 * README.md says which lock guards what. */

#include <stdatomic.h>

#include "base/due_queue.h"
#include "base/sync.h"
#include "storage/commit/commit.h"
#include "storage/commit/homes.h"
#include "storage/commit/pins.h"
#include "storage/commit/sweep.h"
#include "storage/engine/sites.h"

/* Finds rows of the trimmed log by a key: log_index.c. */
struct log_index {
	log_key_lister list_keys; /* NULL: unused */
	struct account_id generation;
	uint64_t from, to;    /* the index covers MODSEQs above `from` and up to `to` */
	struct hash_map rows; /* key -> MODSEQ of the latest row that has it */
};

#define LOG_INDEXES 2 /* idempotency keys and thread keys */

struct commit_account {
	struct account_id id;
	struct account_id owner; /* equals `id`, unless this is a pin (pins.h) */
	bool is_pinned;
	bool is_frozen;      /* the account is a pin whose head is never reloaded */
	uint32_t generation; /* the generation that a pin stands for */
	struct mutex lock;
	struct condition leader_released; /* broadcast when is_led becomes false */
	struct head head; /* the leader changes it under `lock`; others read it under `lock` */
	bool is_led;
	struct commit_change *queue;
	struct commit_change **queue_end;
	size_t waiting;
	/* The epoch to which the progress marks below refer. Work that began in another epoch must
	 * not set them. */
	struct epoch marked;
	uint64_t head_copy_pending; /* account_copy is written up to here */
	uint64_t applied_pending;   /* projections are written up to here; goes into the next CAS */
	uint64_t mapped_pending;    /* mailbox_map is written up to here; goes into the next CAS */
	uint64_t unmapped;          /* changes committed here since mailbox_map was written */
	uint64_t copied;            /* log rows up to here are in segment `copied_segment` */
	uint32_t copied_segment;
	/* The applier's reduced page size after a failure, or 0 for the default. */
	_Atomic size_t page_rows;
	uint64_t last_commit_ns;
	/* The highest MODSEQ that the store has confirmed in the epoch `marked`; it is kept when
	 * the head is discarded. The leader sets this field and the next two. */
	uint64_t confirmed;
	atomic_bool has_gone_back; /* the last serial read lacked a commit: gone_back.h */
	bool has_forked;           /* other commits have replaced the missing one */
	/* Only the leader uses the next five fields. */
	uint64_t replicated; /* every data centre has the log up to here */
	uint64_t next_takeover_ns;
	uint64_t cas_latency_ns; /* latency of the last successful CAS */
	uint64_t yielded_ns;     /* when other nodes last had a chance to commit */
	uint64_t cas_lost_ns;    /* when this node last lost a CAS */

	uint64_t current_as_of_ns; /* the head has every commit made before this time */
	uint64_t polling_ns;       /* start of the poll in progress, or 0 */
	struct condition polled;
	uint32_t dirty_bucket; /* the last bucket in which this node wrote a dirty marker */

	/* `lock` guards `is_indexing`. The thread that sets the flag owns `indexes`, and signals
	 * `polled` when it clears the flag. */
	bool is_indexing;
	struct log_index indexes[LOG_INDEXES];

	/* The memory that the account takes. The leader sets these, under `lock`. */
	_Atomic size_t bytes;
	size_t row_bytes;        /* the part of `bytes` that is not log rows */
	size_t turns_to_measure; /* turns as the leader until `row_bytes` is measured again */

	/* The cache's bookkeeping, guarded by the shard's lock. */
	size_t counted_bytes; /* this account's part of commit->cached_bytes */
	size_t references;
	struct commit_account *newer;
	struct commit_account *older;
};

#define ACCOUNT_SHARDS 16

struct account_shard {
	struct mutex lock;
	struct hash_map accounts;
	struct commit_account *newest;
	struct commit_account *oldest;
};

/* The accounts that have intents: finish.c. */
struct intent_queue {
	intent_finisher finish;
	void *context;
	struct hash_map
		accounts; /* account_id -> queue entry; pending_lock guards all these fields */
	struct due_queue due;
	size_t reported; /* the number of accounts reported in a health finding */
};

struct commit {
	struct engine *engine;
	struct ledger *ledger;
	struct commit_rules rules;
	void (*listener)(void *context, struct account_id account, uint64_t modseq);
	void *listener_context;
	struct error *(*take_over)(
		struct op *op, void *context, struct account_id account, uint64_t until_ns);
	void *take_over_context;
	struct commit_follower {
		bool (*is_behind)(void *context, struct account_id account);
		void *context;
		sweep_visitor visit; /* may be NULL */
		const uint64_t *interval_ms;
	} followers[COMMIT_FOLLOWERS_MAX];
	struct account_shard shards[ACCOUNT_SHARDS];
	_Atomic size_t cached_bytes;
	_Atomic size_t gone_back_count;
	bool (*has_sessions)(struct uuid account);
	struct mutex pending_lock;
	struct sweep_state sweep;
	struct intent_queue intents;
	struct hash_map applier_entries; /* account_id -> pending projection work (apply.c) */
	struct due_queue due;            /* the applier entries that no thread is working on */
	size_t failing;                  /* the number of applier entries that keep failing */
	size_t unreplicated; /* the number of applier entries with a replication backlog */
	/* The time of the first commit, and the number of messages, that this node has applied
	 * while a data centre was out of service. Both are reset once that data centre has
	 * rejoined. */
	uint64_t unsent_to_site_since_us, unsent_to_site_messages;
	atomic_bool is_stopping;
};

struct commit_account *account_get(struct commit *commit, struct account_id id);
void account_put(struct commit *commit, struct commit_account *account);

/* Releases the last reference, and removes the account from the cache. */
void account_drop(struct commit *commit, struct commit_account *account);

/* Waits until the account has no leader, then makes the caller the leader. The caller holds
 * account->lock, which is released during the wait. */
void account_lead(struct commit_account *account);
void account_release_leader(struct commit_account *account);

/* Replaces the head with a serial read of the stored one. The caller is the leader and does not
 * hold account->lock. */
MUST_CHECK struct error *account_reload(
	struct op *op, struct commit *commit, struct commit_account *account);

/* For when account_reload has failed: replaces the head with a possibly stale copy, if there is
 * one. */
MUST_CHECK struct error *account_reload_copy(
	struct op *op, struct commit *commit, struct commit_account *account, bool *ret_has_copy);

/* ---- gone_back.c ---- */

/* For the leader, after a serial read. ERR_UNAVAILABLE: the head is older than a confirmed one. */
MUST_CHECK struct error *account_check_progress(struct op *op, struct commit *commit,
	struct commit_account *account, const struct head *fresh);

/* ---- locate.c ---- */

/* Only the leader calls these. If the loaded copy has `exists` false, no copy is available or
 * allowed. */
MUST_CHECK struct error *account_load(
	struct op *op, struct commit *commit, struct commit_account *account, struct head *head);
MUST_CHECK struct error *account_load_copy(
	struct op *op, struct commit *commit, struct commit_account *account, struct head *head);

/* Checks whether the cached head's epoch is still the live one. The caller does not hold
 * account->lock. */
MUST_CHECK struct error *account_check_epoch(
	struct op *op, struct commit *commit, struct commit_account *account, bool *ret_is_live);

/* Returns the name of the epoch's home, for op->via, or NULL if there is only one data centre. */
const char *epoch_home(const struct engine *engine, struct epoch epoch);

/* ERR_UNAVAILABLE if the home is known not to answer. */
MUST_CHECK struct error *epoch_check_home(
	struct op *op, const struct engine *engine, struct epoch epoch);

struct home_route {
	struct op *op;
	const char *via;
	uint64_t deadline_ns;
};
struct home_route home_route_begin(struct op *op, const struct engine *engine, struct epoch epoch);
void home_route_end(const struct home_route *before);

/* Sends the operation's requests to the epoch's home until the end of the scope. */
#define ROUTE_HOME(op, engine, epoch)                    \
	__attribute__((cleanup(home_route_end), unused)) \
	const struct home_route home_route_before_ = home_route_begin((op), (engine), (epoch))

/* ---- head_copy.c ---- */

/* Encodes a head for account_copy. The head's log is about to be applied. */
struct slice head_copy_encode(struct arena *arena, const struct head *head);
MUST_CHECK struct error *head_copy_write(struct op *op, struct engine *engine,
	struct account_id generation, struct slice image, uint64_t modseq);

/* read.c: reloads the head with a serial read. That completes a commit which is decided but has not
 * reached a quorum, so that later reads see it. */
MUST_CHECK struct error *commit_read_serial(
	struct op *op, struct commit *commit, struct account_id id);

/* apply.c: schedules the account's projections, after projection_delay_ms or its current pause. */
void schedule_projections(struct commit *commit, struct account_id account);
void pending_projections_free(struct commit *commit);

/* finish.c: keeps the account in the queue until its head has no intent. */
void schedule_intents(struct commit *commit, struct account_id account);
void pending_intents_free(struct commit *commit);

/* Schedules projections and intents, for a commit whose changes are unknown here because it was
 * resolved later or made on another node. */
static inline void schedule_all_work(struct commit *commit, struct account_id account)
{
	schedule_projections(commit, account);
	schedule_intents(commit, account);
}

/* apply.c: may `applied` wait for the account's next commit? If so, returns the MODSEQ of the first
 * change above it. Returns 0 if it may not, or if there is no such change. */
uint64_t find_allowed_lag(const struct engine *engine, const struct head *head);

/* Copies a row, with its slices in the operation's arena. */
void log_copy_row(struct op *op, const struct log_row *row, struct log_row *ret_copy);

/* Returns true if each row's `previous` is the MODSEQ of the row before it. */
bool log_is_unbroken(const struct log_row *rows, size_t count);

/* Where a head's trimmed log rows are read. */
struct log_source {
	struct account_id generation;
	const char *via;
};
struct log_source log_source_of(
	const struct commit *commit, struct account_id owner, const struct head *head);

/* Reads the log rows of one segment, above `from` and up to `to`. */
MUST_CHECK struct error *log_read_segment(struct op *op, struct commit *commit,
	const struct log_source *place, uint32_t segment, uint64_t from, uint64_t to,
	struct log_walk *ret_walk);

/* Reads the trimmed log rows above `from` from account_log. It does not set is_complete. */
MUST_CHECK struct error *log_read_trimmed(struct op *op, struct commit *commit,
	const struct log_source *place, const struct account_static *state, uint64_t from,
	struct log_walk *ret_walk);

/* Reads the first page of the trimmed rows above `after`, which has about `most` rows. is_complete
 * is set if the page follows `after` without a gap. */
MUST_CHECK struct error *log_read_page(struct op *op, struct commit *commit,
	const struct log_source *place, const struct account_static *state, uint64_t after,
	size_t most, struct log_walk *ret_walk);

/* Finds the oldest segment that has a trimmed row above `after`. */
MUST_CHECK struct error *log_find_segment(struct op *op, struct commit *commit,
	const struct log_source *place, const struct account_static *state, uint64_t after,
	uint32_t *ret_segment);

/* The part of the log that has been moved from the head to account_log. */
struct trimmed_log {
	struct log_source place;
	struct account_static state;
	uint64_t after; /* earlier rows are of no interest */
};

/* log_index.c: finds the latest log row that has each key. The rows are in ascending order. */
MUST_CHECK struct error *log_index_find(struct op *op, struct commit *commit,
	struct commit_account *account, const struct trimmed_log *log, log_key_lister list_keys,
	const struct slice *keys, size_t key_count, struct log_walk *ret_walk);

/* Frees the account's log indexes. The caller holds account->lock or the last reference. The call
 * does nothing while an index is in use. */
void log_indexes_drop(struct commit_account *account);

/* The log rows above `applied`, or their first page, with the state of the head that they were read
 * from. */
struct unapplied {
	struct epoch epoch;
	struct log_source place;
	struct account_static state; /* only the numeric fields are set */
	uint64_t applied;
	struct log_row *rows;
	size_t count;
	bool has_more; /* more unapplied log rows follow these */
};

/* Reads the unapplied log, and calls `also` on the same head. An error from `also` fails the
 * call. */
MUST_CHECK struct error *log_read_unapplied(struct op *op, struct commit *commit,
	struct commit_account *account,
	struct error *(*also)(struct op *op, const struct head *head, void *context), void *context,
	struct unapplied *ret_log);

/* ---- plan.c ---- */

struct plan_mailbox {
	struct mailbox_id id;
	struct account_mailbox row;
	bool is_removed;
	size_t index;               /* position in the plan; a mailbox's highest one is current */
	struct plan_mailbox *older; /* the previous row in the same hash bucket */
};

struct commit_plan {
	struct op *op; /* the leader's operation */
	struct commit *commit;
	struct commit_account *account;
	const struct head *head;
	struct account_static state;
	struct account_static state_before; /* the state before the current step */
	struct plan_mailbox **mailboxes;
	size_t mailbox_count;
	size_t mailbox_capacity;
	struct plan_mailbox **buckets; /* `mailbox_capacity` lists by id, the latest row first */
	size_t layer;                  /* index of the current step's first mailbox row */
	struct mutations extras;
	size_t extras_layer;
	struct log_row *logs;
	size_t log_count;
	size_t log_capacity;
	struct commit_change *current;
	uint64_t modseq;
	struct slice entry;
	/* Log rows below this MODSEQ are trimmed even if the tail has room. */
	uint64_t trims_before;
};

/* Does a follower whose context is not `except` still need part of the log? It may read rows. */
bool is_follower_behind(const struct commit *commit, struct account_id account, const void *except);

void plan_begin(struct commit_plan *plan, struct op *op, struct commit *commit,
	struct commit_account *account);

/* Plans one change. Returns true if it added log rows to the group. Otherwise the plan is
 * unchanged, and the change either has `err` set or is a no-op. */
bool plan_one(struct commit_plan *plan, struct commit_change *change);

/* Plans a log row with an empty entry, so that a group of no-ops has something to commit. */
void plan_empty(struct commit_plan *plan, struct commit_change *change);

/* Adds the account rows that the plan changes, each key once. The static row is not included. */
void plan_mutations(struct commit_plan *plan, struct slice partition, struct mutations *out);

/* ---- replicate.c ---- */

/* Writes the log rows of these operations to account_log at the write level, with earlier ones that
 * other data centres may lack. Only the leader calls this, and the call may be repeated. */
MUST_CHECK struct error *replicate_log(struct op *op, struct commit *commit,
	struct commit_account *account, const struct uuid *operations, size_t count);

/* Returns the MODSEQ up to which every data centre has the tail, given that each has the log up to
 * `sent`. */
uint64_t replicated_floor(const struct head *head, uint64_t sent);

void replicate_put_row(struct mutations *out, struct account_id generation, uint32_t segment,
	const struct log_row *row);

/* Replicates the unapplied commits' content and trimmed log rows to every data centre. Rows still
 * in the tail are added to `out` instead. */
MUST_CHECK struct error *replicate_unapplied(struct op *op, struct commit *commit,
	struct account_id owner, const struct unapplied *log, struct mutations *out);

/* ---- trim.c ---- */

/* If the tail is full or old, plans to move its older part to account_log. The deletes are added to
 * `account_rows`. The copies are added to `plain` on an atomic engine, and written at once on
 * others. */
MUST_CHECK struct error *trim_if_full(struct op *op, struct commit *commit,
	struct commit_plan *plan, struct mutations *account_rows, struct mutations *plain);

/* Brings mailbox_map up to date, so that opening a mailbox needs few log rows. Does nothing on an
 * atomic engine. *ret_is_lagging is true if the map was behind, or if no commit has recorded its
 * progress yet. After an error the applier tries again. */
MUST_CHECK struct error *map_after_commit(struct op *op, struct commit *commit,
	struct commit_account *account, bool is_quiet, bool *ret_is_lagging);

/* Copies the tail to account_log ahead of a trim, so that the trimming commit need not wait for
 * that write. Does nothing on an atomic engine. */
MUST_CHECK struct error *copy_after_commit(
	struct op *op, struct commit *commit, struct commit_account *account);

/* ---- gaps.c ---- */

/* Sets cas->gaps to the empty key ranges around the rows that the CAS deletes from this head. */
void gaps_find(struct arena *arena, const struct head *head, struct cas *cas);

/* ---- resolve.c ---- */

enum verdict { VERDICT_UNKNOWN, VERDICT_APPLIED, VERDICT_NOT_APPLIED };

/* Reloads the head and looks for `operation` in the log. The verdict is VERDICT_UNKNOWN while the
 * account's MODSEQ is still `expected`, and is valid only if there is no error. The caller is the
 * leader. */
MUST_CHECK struct error *resolve_read(struct op *op, struct commit *commit,
	struct commit_account *account, uint64_t expected, struct uuid operation,
	enum verdict *ret_verdict);
