#pragma once

/* The commit point. It writes an account's changes with one compare-and-set (CAS) on the account's
 * partition, and gives readers the account's head and log. Changes that are queued while a CAS is
 * in progress go together in the next one. Each is planned in order, on the state that the earlier
 * ones leave, and has its own MODSEQ, log row and outcome. Thread-safe. README.md in this folder
 * has the terms, invariants and locks. */

#include "base/buf.h"
#include "base/sync.h"
#include "storage/commit/head.h"
#include "storage/consistency/ledger.h"
#include "storage/consistency/projection.h"
#include "storage/schema/account.h"

struct commit;

/* Checks whether the account has a mailbox. A deleted one counts until its row is removed. */
struct mailbox_finder {
	struct error *(*find)(struct op *op, const struct mailbox_finder *finder,
		struct mailbox_id id, bool *ret_found);
};

struct mailbox_diff {
	struct mailbox_id id;
	const struct account_mailbox *before, *after; /* NULL: there is no such row */
};

/* The rows of the account that one log row's change writes. */
struct account_diff {
	uint64_t modseq;
	const struct account_static *state_before, *state_after;
	const struct mailbox_diff *mailboxes;
	size_t mailbox_count;
	const struct mutation *others; /* intents, subscriptions and annotations, in order */
	size_t other_count;
};

/* Callbacks that interpret log entries, which are opaque to the commit point. Only `undo` and
 * `resend` write to the store. */
struct commit_rules {
	/* Adds the changed account rows to the entry of a planned change. May be NULL. */
	struct error *(*describe)(
		struct op *op, const struct account_diff *diff, struct slice *inout_entry);
	/* Adds the changes that a log row makes to the rows of all projections. */
	struct error *(*derive)(struct op *op, struct account_id account, const struct log_row *log,
		struct row_changes *out);
	/* Adds the mailbox_map rows that these log rows change, as of the last one. Mailboxes that
	 * no longer exist are skipped. */
	struct error *(*map)(struct op *op, struct engine *engine,
		const struct mailbox_finder *finder, const struct log_row *rows, size_t count,
		struct mutations *out);
	/* Cleans up after a ledger entry was resolved as not applied. `detail` is the change's
	 * `ledger_detail`. */
	struct error *(*undo)(struct op *op, struct engine *engine, struct slice detail);
	/* The remaining callbacks are needed only with several data centres. */
	/* Advances the rows of an account by the log rows that follow them. The result has no log
	 * rows, and its static row is the first. ERR_INVALID: the log lacks the information. */
	struct error *(*replay)(struct op *op, struct engine_rows *inout_rows,
		const struct log_row *log, size_t count);
	/* Writes the new content of the rows that have `has_local_content` to every data centre. */
	struct error *(*resend)(struct op *op, struct engine *engine, struct account_id account,
		const struct log_row *log, size_t count);
	size_t (*count_arrivals)(struct op *op, const struct log_row *log);
};

struct commit_settings {
	uint64_t group_changes; /* maximum number of changes in one CAS */
	uint64_t group_bytes;   /* maximum bytes of `content` rows in one CAS */
	uint64_t tail_entries;  /* trim when the log tail holds more */
	uint64_t tail_bytes;
	uint64_t resolve_budget_ms; /* time to resolve an uncertain CAS while the client waits */
	uint64_t cached_accounts;
	uint64_t projection_delay_ms; /* delay that lets one write serve several commits */
	uint64_t waiting_changes;     /* queue limit per account; beyond it, ERR_UNAVAILABLE */
	/* A change fails with ERR_TIMEOUT if its content was stored longer ago than this. The limit
	 * must be well below the content's grace period, or garbage collection could delete what
	 * the commit refers to. It is one hour; only the simulation lowers it. */
	uint64_t content_age_ms;
};

extern struct commit_settings commit_settings;

struct commit *commit_new(
	struct engine *engine, struct ledger *ledger, const struct commit_rules *rules);
void commit_free(struct commit *commit);

/* Sets the function that is called with the MODSEQ of each committed change. It runs in the thread
 * that called commit_run(), or in the one that resolved the change from the ledger. Set it before
 * the first commit. */
void commit_listen(struct commit *commit,
	void (*listener)(void *context, struct account_id account, uint64_t modseq), void *context);

/* Registers a consumer of account logs. While `is_behind` returns true for an account, the sweep
 * keeps the account's dirty marker, by which the consumer finds it after a crash. The callback is
 * used only in background work, so it may read a row. Register before the first sweep. To
 * unregister after the last one, pass NULL with the same context. */
#define COMMIT_FOLLOWERS_MAX 4
void commit_follow(struct commit *commit,
	bool (*is_behind)(void *context, struct account_id account), void *context);

/* A callback that works on all intents of an account. It may leave an intent that is not due yet,
 * without returning an error. */
typedef struct error *(*intent_finisher)(struct op *op, void *context, struct account_id account);

/* Sets the callback that finishes intents. Call this before the first commit_finish_pending(). */
void commit_set_finisher(struct commit *commit, intent_finisher finish, void *context);

struct ledger *commit_ledger(struct commit *commit);

/* ---- Reading ---- */

/* Returns true if this node is in the account's home and the head is not a copy. Background work on
 * an account runs only then. */
bool commit_is_at_home(const struct engine *engine, const struct head *head);

/* Brings the account's head up to date and calls `read` on it with account->lock held. The callback
 * must copy what it needs and must not block. ERR_NOT_FOUND: no such account. */
MUST_CHECK struct error *commit_read(struct op *op, struct commit *commit,
	struct account_id account,
	struct error *(*read)(struct op *op, const struct head *head, void *context),
	void *context);

/* Like commit_read, but uses a cached head without checking for other nodes' commits. Use it where
 * a later commit checks the result again, or where stale data is acceptable. */
MUST_CHECK struct error *commit_read_cached(struct op *op, struct commit *commit,
	struct account_id account,
	struct error *(*read)(struct op *op, const struct head *head, void *context),
	void *context);

/* Copies the numeric fields of the account's static row, as commit_read sees it. The slices are
 * left empty. */
MUST_CHECK struct error *commit_read_state(struct op *op, struct commit *commit,
	struct account_id account, struct account_static *ret_state);

/* Rows of the log, ascending, in the arena. */
struct log_walk {
	struct log_row *rows;
	size_t count;
	bool is_complete;  /* false if the log has a gap or starts too late */
	uint64_t *damaged; /* MODSEQs of rows that cannot be decoded */
	size_t damaged_count;
};

/* Reads the log from after `modseq` up to the head, from account_log and the tail. */
MUST_CHECK struct error *commit_log_walk(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, struct log_walk *ret_walk);

/* Like commit_log_walk, but treats damaged rows as missing. Use it only for a bounded range, such
 * as the rows not yet applied or mapped; otherwise see log_rows.h. */
MUST_CHECK struct error *commit_log_since(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, struct log_row **ret_rows, size_t *ret_count,
	bool *ret_complete);

/* Reads the log backwards. Start with `next` at the newest MODSEQ wanted and the rest zeroed. */
struct log_rewind {
	uint64_t next;          /* the MODSEQ of the row to read next; 0: the log has no more */
	uint32_t segments_done; /* the number of segments already read, from the newest */
};

/* Reads up to `most` rows, the newest first. It returns no rows at the beginning of the log or at a
 * gap. */
MUST_CHECK struct error *commit_log_back(struct op *op, struct commit *commit,
	struct account_id account, struct log_rewind *rewind, size_t most,
	struct log_row **ret_rows, size_t *ret_count);

/* Receives the rows of commit_log_walk one page at a time; is_complete is not set. When `take`
 * returns, the page is freed, along with anything that `take` allocated in the arena. */
struct log_taker {
	size_t page_rows;
	struct error *(*take)(struct op *op, void *context, const struct log_walk *page);
	void *context;
	/* Fail rather than read from a copy of the head, whose log may have gaps and lack its
	 * newest rows. */
	bool needs_home;
};
MUST_CHECK struct error *commit_log_each(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, const struct log_taker *taker);

/* Like commit_log_since, but up to the cached head (see commit_read_cached). */
MUST_CHECK struct error *commit_log_cached_since(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, struct log_row **ret_rows, size_t *ret_count,
	bool *ret_complete);

/* Reads the account's MODSEQ from the store, bypassing the cache, or 0 if there is no such account.
 * It costs one row read. A node polls with this to learn of other nodes' commits. */
MUST_CHECK struct error *commit_stored_modseq(
	struct op *op, struct commit *commit, struct account_id account, uint64_t *ret_modseq);

/* Like commit_stored_modseq, for `count` accounts at once. Fails if any of the reads fails. */
MUST_CHECK struct error *commit_stored_modseqs(struct op *op, struct commit *commit,
	const struct account_id *accounts, size_t count, uint64_t *ret_modseqs);

/* ---- Changing ---- */

struct commit_plan;

struct commit_change {
	/* Validates the change against the planned state and records its effects with the plan_
	 * functions. It runs in the leader's thread, and again each time the group is replanned. An
	 * error fails only this change. Returning without calling plan_log makes the change a
	 * no-op. */
	struct error *(*plan)(struct op *op, struct commit_plan *plan, void *context);
	void *context;
	bool makes_account; /* the account must not exist yet */
	/* Set this if the client is told of success even when the change is a no-op. On a shared
	 * engine the no-op then waits for a CAS. A read is not enough: even a serial read can miss
	 * an earlier CAS that few replicas have accepted and that takes effect later. */
	bool commits_if_noop;
	bool is_resolving; /* the change runs even if the ledger is full, and never enters it */
	struct slice once_key;
	struct slice ledger_detail; /* passed to commit_rules.undo if the commit was not applied */
	const struct mutations
		*content;        /* plain rows to write with the CAS (atomic engines only) */
	uint64_t content_put_ns; /* clock_boottime_ns() when the content was stored, or 0 */

	/* Results. */
	uint64_t modseq; /* 0 for a no-op */

	/* The remaining fields are private to the commit point. README.md describes the states. */
	struct operation_id operation;
	struct op *op;
	struct error *err;
	struct commit_change *next;
	unsigned stale_retries; /* replans because stored rows disagreed with the head */
	bool is_settled;        /* the leader has set the outcome */
	bool is_idle;           /* a no-op or refusal that stands only if the group commits */
	bool is_done;           /* the caller may read the outcome and free the change */
	struct condition wake;  /* signalled when it is done, or may become the leader */
};

/* Plans the change against the account's head and commits it, perhaps in a group with the changes
 * of other threads. The plan may run several times, and in any of those threads. NULL means that
 * the change is durable. After an error, it may have been applied unless error_nothing_written()
 * says otherwise. */
MUST_CHECK struct error *commit_run(struct op *op, struct commit *commit, struct account_id account,
	struct commit_change *change);

/* ---- For plan functions ---- */

struct account_id plan_account(const struct commit_plan *plan);
struct operation_id plan_operation(const struct commit_plan *plan);

/* Returns the MODSEQ that this change will have. */
uint64_t plan_modseq(const struct commit_plan *plan);

/* Raises this change's MODSEQ above `floor`. Call it before anything has used that MODSEQ. */
void plan_raise_modseq(struct commit_plan *plan, uint64_t floor);

/* Takes the account's next UIDVALIDITY that is at least `floor`. No other generation of the account
 * can issue the same one. */
uint32_t plan_take_uidvalidity(struct commit_plan *plan, uint32_t floor);

/* Returns the static row as the change will leave it. The caller may modify it, except for modseq,
 * applied, trimmed, mapped and segment, which the commit point maintains. */
struct account_static *plan_state(struct commit_plan *plan);

/* Returns the mailbox's row as planned so far, or NULL if there is none. */
const struct account_mailbox *plan_mailbox(struct commit_plan *plan, struct mailbox_id id);

/* Finds a mailbox by its path. Deleted mailboxes are ignored. */
bool plan_find_path(struct commit_plan *plan, struct slice path, struct mailbox_id *ret_id);

/* Lists all mailbox rows, deleted ones included. The two arrays are in the arena. */
void plan_all_mailboxes(struct op *op, struct commit_plan *plan, struct mailbox_id **ret_ids,
	const struct account_mailbox ***ret_rows, size_t *ret_count);

/* The ids of the live mailboxes below a name, in the arena. Returns their number. */
size_t plan_descendants(
	struct op *op, struct commit_plan *plan, struct slice path, struct mailbox_id **ret_ids);

/* Returns a row that the caller may modify, or NULL if there is no such mailbox. Slices stored in
 * it must live as long as the change's op. */
struct account_mailbox *plan_change_mailbox(struct commit_plan *plan, struct mailbox_id id);
struct account_mailbox *plan_add_mailbox(struct commit_plan *plan, struct mailbox_id id);
void plan_remove_mailbox(struct commit_plan *plan, struct mailbox_id id);

void plan_put_intent(
	struct commit_plan *plan, struct uuid operation_id, const struct account_intent *intent);
void plan_remove_intent(struct commit_plan *plan, struct uuid operation_id);
bool plan_has_intent(struct commit_plan *plan, struct uuid operation_id);
void plan_subscribe(struct commit_plan *plan, struct slice name, bool subscribed);
bool plan_is_subscribed(struct commit_plan *plan, struct slice name);

/* Sets an annotation of a mailbox. The nil id stands for the account. */
void plan_annotate(
	struct commit_plan *plan, struct mailbox_id mailbox, struct slice name, struct slice value);
void plan_remove_annotation(struct commit_plan *plan, struct mailbox_id mailbox, struct slice name);

/* Reads an annotation as planned so far. The value is empty if there is none, and lasts as long as
 * the plan. */
MUST_CHECK struct error *plan_annotation(struct commit_plan *plan, struct mailbox_id mailbox,
	struct slice name, struct slice *ret_value);

/* An annotation as planned so far. plan_annotations lists them all in the op's arena. */
struct planned_annotation {
	struct mailbox_id mailbox;
	struct slice name;
	size_t value_bytes;
};
void plan_annotations(struct op *op, struct commit_plan *plan,
	struct planned_annotation **ret_annotations, size_t *ret_count);

/* Sets the change's log entry. The bytes must live as long as the change's op. */
void plan_log(struct commit_plan *plan, struct slice entry);

/* Ends one step of a change and begins the next. Each step that calls plan_log has a MODSEQ and a
 * log row of its own, and sees what the earlier steps did. All steps go in the same CAS, and an
 * error drops them all. The last row carries the idempotency key. */
MUST_CHECK struct error *plan_next_step(struct commit_plan *plan);

/* Returns the head that the group is planned on. Only the leader changes the head, so a plan
 * function reads it without a lock. */
const struct head *plan_head(const struct commit_plan *plan);

/* Returns the error kind for stored rows that disagree with the head. On a shared engine the head
 * may be stale, so it is ERR_CONFLICT, which replans the change on a reloaded head. Otherwise it is
 * ERR_CORRUPT. */
enum error_kind plan_mismatch(const struct commit_plan *plan);

/* Returns the log rows that this group has planned so far. They are not committed yet. */
void plan_earlier(
	const struct commit_plan *plan, const struct log_row **ret_rows, size_t *ret_count);

/* Like commit_log_since, up to the planned head and including the group's rows so far. */
MUST_CHECK struct error *plan_log_since(struct op *op, struct commit_plan *plan, uint64_t modseq,
	struct log_row **ret_rows, size_t *ret_count, bool *ret_complete);

/* Call this before acknowledging a retry because `row` has done the work already. It sends the row
 * to the other data centres, which the first attempt may have failed to do. Fails with
 * ERR_UNAVAILABLE. With one data centre it does nothing, and a row of the current group is sent
 * with that group instead. */
MUST_CHECK struct error *plan_replicate(
	struct op *op, const struct commit_plan *plan, const struct log_row *row);

/* Adds the keys under which a row is indexed to `keys`, each after its length as a varint. */
typedef struct error *(*log_key_lister)(struct op *op, const struct log_row *row, struct buf *keys);

/* Like plan_log_since, but from the trimmed part of the log it returns only the latest row for each
 * of `keys`. Its cost therefore does not grow while the log cannot be applied. ERR_CORRUPT: the log
 * has a gap. */
MUST_CHECK struct error *plan_log_with_keys(struct op *op, struct commit_plan *plan,
	uint64_t modseq, log_key_lister list_keys, const struct slice *keys, size_t key_count,
	struct log_row **ret_rows, size_t *ret_count);

/* As plan_find_idempotency_key, up to the head as this node knows it. */
MUST_CHECK struct error *commit_find_idempotency_key(struct op *op, struct commit *commit,
	struct account_id account, struct slice once_key, uint64_t modseq,
	const struct log_row **ret_row);

/* Finds the latest log row above `modseq` with this idempotency key, including the group's rows so
 * far, or NULL. The row lives as long as the plan. Below head_log_floor() it reads account_log, and
 * returns ERR_CORRUPT if that has a gap. */
MUST_CHECK struct error *plan_find_idempotency_key(struct op *op, struct commit_plan *plan,
	struct slice once_key, uint64_t modseq, const struct log_row **ret_row);

/* ---- Background work, which a thread must call periodically ---- */

/* Writes the pending projections that are due, and returns the number of accounts that still have
 * some. *ret_is_any (optional) says whether any were due. Several threads may call it at once. */
size_t commit_apply_pending(struct op *op, struct commit *commit, bool *ret_is_any);

/* Gives the finisher each account that has intents and is due. Returns the number of accounts that
 * stay in the queue. Only one thread may call it. */
size_t commit_finish_pending(struct op *op, struct commit *commit);

/* Writes the account's pending projections now, whichever node committed them. With several data
 * centres it also writes account_copy. It does nothing outside the account's home, unless `account`
 * is a pin (pins.h). */
MUST_CHECK struct error *commit_apply_now(
	struct op *op, struct commit *commit, struct account_id account);

/* The commits that this node has failed to send to every data centre, or has not sent to a data
 * centre that was out of service (SITE_OUT). */
struct replication_backlog {
	uint64_t lag_us;   /* the age of the oldest such commit; 0: there is none */
	uint64_t messages; /* messages added by those commits */
};
struct replication_backlog commit_backlog(struct commit *commit);

/* Reads the dirty markers to find accounts that a crash left with unapplied log rows or intents,
 * and hands them to the applier. See sweep.c. */
MUST_CHECK struct error *commit_sweep(struct op *op, struct commit *commit);
/* Makes the running sweep, and every later one, end with ERR_CANCELLED. Applying and resolving stop
 * too; the next start finds the unfinished work. */
void commit_stop_sweeping(struct commit *commit);

/* Schedules an early update of mailbox_map, for a caller that is about to open many mailboxes. */
void commit_request_map_write(struct commit *commit, struct account_id account);

/* Resolves the ledger entries in one of `parts` partitions by account, so that several threads can
 * share the ledger. Returns the first error. It stops after a few consecutive failures, since the
 * engine is then probably down. */
MUST_CHECK struct error *commit_resolve_pending(
	struct op *op, struct commit *commit, unsigned part, unsigned parts);

/* Resolves one ledger entry and removes it from the ledger. After any error the outcome must still
 * be treated as unknown. */
MUST_CHECK struct error *commit_resolve(
	struct op *op, struct commit *commit, const struct ledger_entry *entry, bool *ret_applied);

/* Discards all cached heads. For tests, and for when another process has changed the rows. */
void commit_forget_heads(struct commit *commit);
