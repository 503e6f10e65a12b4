#pragma once

/* The commit point: turns many wishes into one CAS on an account, and its log into everybody's
 * news. Changes of one account that are queued while a CAS is under way go together in the next
 * one; each is planned in order against the head as the ones before it leave it, and has a MODSEQ,
 * a log row and an outcome of its own. Any thread. */

#include "base/buf.h"
#include "base/sync.h"
#include "storage/commit/head.h"
#include "storage/consistency/ledger.h"
#include "storage/consistency/projection.h"
#include "storage/schema/account.h"

struct commit;

/* Does the account have the mailbox, a deleted one that is not cleaned up included? */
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

/* What the owner of the log entries tells the commit point about them. All pure or read-only. */
struct commit_rules {
	/* Adds the changed account rows to the entry of a planned change. May be NULL. */
	struct error *(*describe)(
		struct op *op, const struct account_diff *diff, struct slice *inout_entry);
	/* The rows that a log row means in all projections. */
	struct error *(*derive)(struct op *op, struct account_id account, const struct log_row *log,
		struct row_changes *out);
	/* The rows of mailbox_map that a stretch of the log changes, as of its last row; none of
	 * mailboxes that are not there any more. */
	struct error *(*map)(struct op *op, struct engine *engine,
		const struct mailbox_finder *finder, const struct log_row *rows, size_t count,
		struct mutations *out);
	/* An uncertain change turned out not to be applied: `detail` is what it gave the ledger. */
	struct error *(*undo)(struct op *op, struct engine *engine, struct slice detail);
	/* The rest is needed only with several data centres. */
	/* Advances the rows of an account by the log rows that follow them. The result has no log
	 * rows, and its static row is the first. ERR_INVALID: the log does not tell enough. */
	struct error *(*replay)(struct op *op, struct engine_rows *inout_rows,
		const struct log_row *log, size_t count);
	/* Writes the new content of the rows that have `has_local_content` to every data centre. */
	struct error *(*resend)(struct op *op, struct engine *engine, struct account_id account,
		const struct log_row *log, size_t count);
	size_t (*count_arrivals)(struct op *op, const struct log_row *log);
};

struct commit_settings {
	uint64_t group_changes; /* at most so many changes in one CAS */
	uint64_t group_bytes;   /* of log entries and content */
	uint64_t tail_entries;  /* trim when the log tail holds more */
	uint64_t tail_bytes;
	uint64_t resolve_budget_ms; /* how long a client waits for an uncertain outcome */
	uint64_t cached_accounts;
	uint64_t projection_delay_ms; /* so that one write serves several commits */
	uint64_t waiting_changes;     /* of one account; beyond it: ERR_UNAVAILABLE */
	/* A commit is not sent later than this after its content was put: it must be well below
	 * the grace period of content. An hour; less in the simulation only. */
	uint64_t content_age_ms;
};

extern struct commit_settings commit_settings;

struct commit *commit_new(
	struct engine *engine, struct ledger *ledger, const struct commit_rules *rules);
void commit_free(struct commit *commit);

/* Called after each commit, by the thread that made it, with the MODSEQ of its change. Set before
 * the first one. */
void commit_listen(struct commit *commit,
	void (*listener)(void *context, struct account_id account, uint64_t modseq), void *context);

/* Somebody follows the logs of accounts: while it is behind with one, the note in `dirty` that
 * finds the account after a crash is kept. Asked only about notes that are hours old: it may read a
 * row. Set before the first sweep, and ended (NULL) by the same context behind the last one. */
#define COMMIT_FOLLOWERS_MAX 4
void commit_follow(struct commit *commit,
	bool (*is_behind)(void *context, struct account_id account), void *context);

struct ledger *commit_ledger(struct commit *commit);

/* ---- Reading ---- */

/* Is this node in the account's home, and the head the real one? Background work on an account
 * runs only there. */
bool commit_is_at_home(const struct engine *engine, const struct head *head);

/* Runs `read` on the account's head, fresh and locked: it must copy what it needs and not wait.
 * ERR_NOT_FOUND: no such account. */
MUST_CHECK struct error *commit_read(struct op *op, struct commit *commit,
	struct account_id account,
	struct error *(*read)(struct op *op, const struct head *head, void *context),
	void *context);

/* The same on the head as this node knows it: loaded if need be, but nobody is asked whether others
 * have changed the account since. For what the commit that follows checks again, and for what may
 * be late. */
MUST_CHECK struct error *commit_read_cached(struct op *op, struct commit *commit,
	struct account_id account,
	struct error *(*read)(struct op *op, const struct head *head, void *context),
	void *context);

/* The numbers of the account's own row, as commit_read gives them: its texts are left out. */
MUST_CHECK struct error *commit_read_state(struct op *op, struct commit *commit,
	struct account_id account, struct account_static *ret_state);

/* Rows of the log, ascending, in the arena. */
struct log_walk {
	struct log_row *rows;
	size_t count;
	bool is_complete; /* false: it does not reach back so far, or has a hole */
	uint64_t
		*damaged; /* MODSEQs of rows that cannot be read any more: what they said is lost */
	size_t damaged_count;
};

/* The log above `modseq` up to the head, from account_log and the tail. */
MUST_CHECK struct error *commit_log_walk(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, struct log_walk *ret_walk);

/* The same for who does not ask what is damaged: it is missing. Only for a part that is
 * bounded, such as what is not applied or mapped yet; else see log_rows.h. */
MUST_CHECK struct error *commit_log_since(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, struct log_row **ret_rows, size_t *ret_count,
	bool *ret_complete);

/* Reads the log backwards. Start with `next` at the newest MODSEQ wanted and the rest zeroed. */
struct log_rewind {
	uint64_t next;          /* of the row to read next; 0: the log has no more */
	uint32_t segments_done; /* counted from the newest */
};

/* Up to `most` rows, the newest first. None: the log begins here, or has a gap. */
MUST_CHECK struct error *commit_log_back(struct op *op, struct commit *commit,
	struct account_id account, struct log_rewind *rewind, size_t most,
	struct log_row **ret_rows, size_t *ret_count);

/* What commit_log_walk gives, a page at a time; is_complete is not set. A page is freed when it was
 * taken, with what `take` has put into the arena. */
struct log_taker {
	size_t page_rows;
	struct error *(*take)(struct op *op, void *context, const struct log_walk *page);
	void *context;
	/* Fail rather than read a copy, whose log may have gaps and lack its newest rows. */
	bool needs_home;
};
MUST_CHECK struct error *commit_log_each(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, const struct log_taker *taker);

/* The same as commit_log_since up to the head as this node knows it. */
MUST_CHECK struct error *commit_log_cached_since(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, struct log_row **ret_rows, size_t *ret_count,
	bool *ret_complete);

/* The account's MODSEQ as it is stored, whatever is cached: how a node without other news learns of
 * another's commits. 0: no such account. One read of one row. */
MUST_CHECK struct error *commit_stored_modseq(
	struct op *op, struct commit *commit, struct account_id account, uint64_t *ret_modseq);

/* The same of `count` accounts, asked for at once. It fails if any of them cannot be read. */
MUST_CHECK struct error *commit_stored_modseqs(struct op *op, struct commit *commit,
	const struct account_id *accounts, size_t count, uint64_t *ret_modseqs);

/* ---- Changing ---- */

struct commit_plan;

struct commit_change {
	/* Checks the wish against the plan and says what becomes of the account; called again when
	 * another node was faster. An error drops this change alone. May return without calling
	 * plan_log: then there is nothing to do. */
	struct error *(*plan)(struct op *op, struct commit_plan *plan, void *context);
	void *context;
	bool makes_account; /* the account must not exist yet */
	/* A client hears that it is so even if there was nothing to do. Where other nodes write too
	 * that is certain behind a commit only: a read, even a serial one, may miss an earlier
	 * change that few replicas have heard of, and that becomes true afterwards. */
	bool commits_if_noop;
	bool is_resolving; /* goes on although the ledger is full: it is what empties it */
	struct slice once_key;
	struct slice ledger_detail; /* for commit_rules.undo */
	const struct mutations
		*content;        /* plain rows to be written with it (atomic engines only) */
	uint64_t content_put_ns; /* clock_boottime_ns() when its content was put; 0: none */

	/* Results. */
	uint64_t modseq; /* 0: there was nothing to do */

	/* The commit point's own. */
	struct operation_id operation;
	struct op *op;
	struct error *err;
	struct commit_change *next;
	unsigned stale_retries; /* times that rows did not agree with the head */
	bool is_settled;        /* the leader knows its outcome */
	bool is_idle;           /* there is nothing to do; the group's commit says so */
	bool is_done;           /* its owner may know it too, and go on */
	struct condition wake;  /* it is done, or it is the first in the queue and nobody leads */
};

MUST_CHECK struct error *commit_run(struct op *op, struct commit *commit, struct account_id account,
	struct commit_change *change);

/* ---- For plan functions ---- */

struct account_id plan_account(const struct commit_plan *plan);
struct operation_id plan_operation(const struct commit_plan *plan);

/* The MODSEQ that this change will have. */
uint64_t plan_modseq(const struct commit_plan *plan);

/* Makes it higher than `floor`. Only before it is used. */
void plan_raise_modseq(struct commit_plan *plan, uint64_t floor);

/* Takes the account's next UIDVALIDITY that is at least `floor`. No other generation of the account
 * can issue the same one. */
uint32_t plan_take_uidvalidity(struct commit_plan *plan, uint32_t floor);

/* The static row as it will be; modseq, applied, trimmed, mapped and segment are not the plan's. */
struct account_static *plan_state(struct commit_plan *plan);

/* As earlier changes of the group leave it; NULL when there is none. */
const struct account_mailbox *plan_mailbox(struct commit_plan *plan, struct mailbox_id id);

/* By path, live ones only. */
bool plan_find_path(struct commit_plan *plan, struct slice path, struct mailbox_id *ret_id);

/* Every mailbox row: ids and rows in the arena. */
void plan_all_mailboxes(struct op *op, struct commit_plan *plan, struct mailbox_id **ret_ids,
	const struct account_mailbox ***ret_rows, size_t *ret_count);

/* The ids of the live mailboxes below a name, in the arena. Returns their number. */
size_t plan_descendants(
	struct op *op, struct commit_plan *plan, struct slice path, struct mailbox_id **ret_ids);

/* A row to change; its slices must live in the change's op. */
struct account_mailbox *plan_change_mailbox(struct commit_plan *plan, struct mailbox_id id);
struct account_mailbox *plan_add_mailbox(struct commit_plan *plan, struct mailbox_id id);
void plan_remove_mailbox(struct commit_plan *plan, struct mailbox_id id);

void plan_put_intent(
	struct commit_plan *plan, struct uuid operation_id, const struct account_intent *intent);
void plan_remove_intent(struct commit_plan *plan, struct uuid operation_id);
bool plan_has_intent(struct commit_plan *plan, struct uuid operation_id);
void plan_subscribe(struct commit_plan *plan, struct slice name, bool subscribed);
bool plan_is_subscribed(struct commit_plan *plan, struct slice name);

/* Annotations of mailboxes, and, under the nil id, of the account. */
void plan_annotate(
	struct commit_plan *plan, struct mailbox_id mailbox, struct slice name, struct slice value);
void plan_remove_annotation(struct commit_plan *plan, struct mailbox_id mailbox, struct slice name);

/* Empty if there is none. It lasts as long as the plan. */
MUST_CHECK struct error *plan_annotation(struct commit_plan *plan, struct mailbox_id mailbox,
	struct slice name, struct slice *ret_value);

/* All of them as earlier changes of the group, and this one, leave them; in the op's arena. */
struct planned_annotation {
	struct mailbox_id mailbox;
	struct slice name;
	size_t value_bytes;
};
void plan_annotations(struct op *op, struct commit_plan *plan,
	struct planned_annotation **ret_annotations, size_t *ret_count);

/* What this change did; the entry's bytes must live in the change's op. */
void plan_log(struct commit_plan *plan, struct slice entry);

/* Ends one step of a change and begins the next. Each step that calls plan_log has a MODSEQ and a
 * log row of its own, and sees what the earlier steps did. All steps go in the same CAS, and an
 * error drops them all. The last row carries the idempotency key. */
MUST_CHECK struct error *plan_next_step(struct commit_plan *plan);

/* The head that the group is planned on. The leader's alone: nothing changes under it. */
const struct head *plan_head(const struct commit_plan *plan);

/* What it means when rows do not agree with the head that is planned on. Where other nodes write
 * too, the head may be behind: ERR_CONFLICT, and the change is planned anew on a fresh one. Else:
 * ERR_CORRUPT. */
enum error_kind plan_mismatch(const struct commit_plan *plan);

/* Log rows of earlier changes of this group, not yet committed. */
void plan_earlier(
	const struct commit_plan *plan, const struct log_row **ret_rows, size_t *ret_count);

/* As commit_log_since, up to the head that is planned on and the earlier changes of this group. */
MUST_CHECK struct error *plan_log_since(struct op *op, struct commit_plan *plan, uint64_t modseq,
	struct log_row **ret_rows, size_t *ret_count, bool *ret_complete);

/* Before somebody is told that an earlier change has done it: the other data centres have its row,
 * too, which whoever made it may not have come to. ERR_UNAVAILABLE. Nothing to do where there are
 * none, and for changes of this group. */
MUST_CHECK struct error *plan_replicate(
	struct op *op, const struct commit_plan *plan, const struct log_row *row);

/* Adds the keys under which a row is indexed to `keys`, each after its length as a varint. */
typedef struct error *(*log_key_lister)(struct op *op, const struct log_row *row, struct buf *keys);

/* As plan_log_since, but of the rows that have left the head only the latest with each of these
 * keys. So its cost does not grow while the log cannot be applied. ERR_CORRUPT: a gap. */
MUST_CHECK struct error *plan_log_with_keys(struct op *op, struct commit_plan *plan,
	uint64_t modseq, log_key_lister list_keys, const struct slice *keys, size_t key_count,
	struct log_row **ret_rows, size_t *ret_count);

/* As plan_find_idempotency_key, up to the head as this node knows it. */
MUST_CHECK struct error *commit_find_idempotency_key(struct op *op, struct commit *commit,
	struct account_id account, struct slice once_key, uint64_t modseq,
	const struct log_row **ret_row);

/* The latest log row above `modseq` with this once-key, those of earlier changes included; NULL:
 * none. It lasts as long as the plan. Below head_log_floor() account_log is read; ERR_CORRUPT when
 * that has a hole. */
MUST_CHECK struct error *plan_find_idempotency_key(struct op *op, struct commit_plan *plan,
	struct slice once_key, uint64_t modseq, const struct log_row **ret_row);

/* ---- Work of its own, to be called now and then by a background thread ---- */

/* Writes the projections that are still owed and due; returns how many accounts still owe some.
 * *ret_is_any: any were due; NULL: it does not matter. Several threads may do it at once. */
size_t commit_apply_pending(struct op *op, struct commit *commit, bool *ret_is_any);

/* Writes the account's pending projections now, whichever node committed them, and with several
 * data centres its copy. It does nothing outside the account's home, unless the id is pinned. */
MUST_CHECK struct error *commit_apply_now(
	struct op *op, struct commit *commit, struct account_id account);

/* What this node has failed to send to every data centre, or has not sent to one that was out. */
struct replication_backlog {
	uint64_t lag_us;   /* the age of the oldest such commit; 0: there is none */
	uint64_t messages; /* that those commits brought */
};
struct replication_backlog commit_backlog(struct commit *commit);

/* Finds accounts that a crash left with unapplied log rows, by the `dirty` slices that have ended.
 */
MUST_CHECK struct error *commit_sweep(struct op *op, struct commit *commit);
/* A sweep that is under way ends with ERR_CANCELLED, and so does each further one. Applying and
 * resolving stop too; the next start finds what they leave. */
void commit_stop_sweeping(struct commit *commit);

/* Has mailbox_map brought up to date soon, for a caller that is about to open many mailboxes. */
void commit_hurry_map(struct commit *commit, struct account_id account);

/* Works off one of `parts` parts of the ledger, so that several threads may share it; returns the
 * first error. An engine that does not answer is not asked about every entry. */
MUST_CHECK struct error *commit_resolve_pending(
	struct op *op, struct commit *commit, unsigned part, unsigned parts);

/* Finds out the truth about one uncertain operation: ERR_UNCERTAIN when it cannot be had now. */
MUST_CHECK struct error *commit_resolve(
	struct op *op, struct commit *commit, const struct ledger_entry *entry, bool *ret_applied);

/* Forgets cached heads: for tests, and after another process changed the rows. */
void commit_forget_heads(struct commit *commit);
