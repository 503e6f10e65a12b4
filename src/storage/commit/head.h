#pragma once

/* The head is an account's partition in memory, at one MODSEQ: its static row, mailboxes,
 * subscriptions, annotations, open intents and log tail. A head is never partial. It has the log
 * row of its own MODSEQ, and an unbroken chain of `previous` back to `trimmed`. It is not
 * thread-safe: commit_account.lock and leadership guard it (see README.md). */

#include "base/hash_map.h"
#include "storage/engine/engine.h"
#include "storage/schema/account.h"

struct head_mailbox {
	struct mailbox_id id;
	struct account_mailbox row; /* its slices point into `bytes` */
	char *bytes;
};

struct log_row {
	uint64_t modseq;
	struct account_log row; /* its slices point into `bytes` */
	char *bytes;
	size_t size;
};

struct head_annotation {
	struct slice key; /* mailbox id and name; points into `bytes` */
	struct account_annotation row;
	char *bytes;
};

struct head_intent {
	struct uuid operation_id;
	struct account_intent row;
	char *bytes;
};

/* Log rows that this node trimmed in the last few seconds. A busy account trims its tail before its
 * projections are written. Without this cache, the applier and each planned change would read those
 * rows back from account_log. They end where the tail begins. */
struct recent_log {
	struct log_row *rows; /* ascending by MODSEQ, without a gap */
	size_t count;
	size_t bytes;
};

/* Identifies one `account` partition, and the data centre that decides its commits. All fields are
 * zero if there is only one data centre. */
struct epoch {
	uint32_t generation;
	uint32_t move;
	unsigned site;
};

static inline bool epoch_equal(struct epoch a, struct epoch b)
{
	return a.generation == b.generation && a.move == b.move;
}

struct head {
	struct epoch epoch;
	/* The head does not come from a serial read in the account's home. It may be stale, so no
	 * commit is planned on it. */
	bool is_copy;
	uint64_t orders; /* sites_digest() when the epoch was found */
	bool is_loaded;
	bool exists; /* the account has a partition */
	struct account_static state;
	char *static_bytes;                 /* what state.address points into */
	struct hash_map mailboxes;          /* mailbox_id -> struct head_mailbox */
	struct hash_map paths;              /* path -> struct head_mailbox, live ones only */
	struct hash_map subscriptions;      /* name -> non-NULL */
	struct hash_map intents;            /* operation_id -> struct head_intent */
	struct hash_map annotations;        /* mailbox id, name -> struct head_annotation */
	const struct head_mailbox **sorted; /* the values of `paths`, ascending by path */
	struct log_row *tail;               /* ascending by MODSEQ */
	size_t tail_count;
	size_t tail_capacity;
	size_t tail_bytes;
	struct recent_log recent;
	/* This node has written the projections up to here. `state.applied` catches up only with
	 * the next commit. Set just before a commit_read callback runs. */
	uint64_t applied_here;
};

/* Returns the MODSEQ up to which this node's reads find all projections written. */
static inline uint64_t head_applied(const struct head *head)
{
	return MAX_OF(head->state.applied, head->applied_here);
}

/* Every log row above this MODSEQ is in memory: recent, or in the tail. */
static inline uint64_t head_log_floor(const struct head *head)
{
	return head->recent.count ? head->recent.rows[0].row.previous : head->state.trimmed;
}

void head_init(struct head *head);
void head_done(struct head *head);

/* Reads the partition in one scan and replaces what the head held. ERR_CORRUPT when the log has a
 * gap or rows do not decode. */
MUST_CHECK struct error *head_load(struct op *op, struct engine *engine, struct slice partition,
	enum read_level level, struct head *head);

/* Like head_load(), from rows that the caller has already read, in any order. */
MUST_CHECK struct error *head_build(
	struct op *op, const struct engine_rows *rows, struct head *head);

/* Returns the head's rows in the arena, with the given static row first. */
struct engine_rows head_rows(
	struct arena *arena, const struct head *head, const struct account_static *state);

/* Updates the head with the mutations of a CAS that was applied. */
MUST_CHECK struct error *head_install(
	struct op *op, struct head *head, const struct mutation *mutations, size_t count);

/* Call this just before installing the CAS that leads to `next`. It moves the rows that the CAS
 * trims to `recent`, then drops the recent rows that are over 10 s old or beyond the limits. */
void head_keep_recent(
	struct head *head, const struct account_static *next, size_t most_rows, size_t most_bytes);

/* Moves the recent rows from `old` to a reloaded head, unless `trimmed` or the epoch has
 * changed. */
void head_inherit_recent(struct head *head, struct head *old);

const struct head_mailbox *head_mailbox(const struct head *head, struct mailbox_id id);
const struct head_mailbox *head_mailbox_at(const struct head *head, struct slice path);

/* The live mailboxes below a name, which need not be a mailbox itself. */
struct head_range {
	const struct head_mailbox *const *items;
	size_t count;
};
struct head_range head_descendants(const struct head *head, struct slice path);
/* The same for all mailboxes whose path starts with these bytes. */
struct head_range head_with_prefix(const struct head *head, struct slice prefix);

static inline bool path_is_below(struct slice path, struct slice parent)
{
	return path.len > parent.len && AT(path, parent.len) == '/' &&
	       slice_starts_with(path, parent);
}

/* Finds an operation's last row in the tail, or returns NULL. */
const struct log_row *head_find_operation(const struct head *head, struct uuid operation_id);

/* Might the log above `modseq` hold a row with an entry? Rows without one have no projections. */
bool head_has_changes_after(const struct head *head, uint64_t modseq);

/* Index of the first row above `modseq`: in the tail, and among the recent ones. */
size_t head_tail_after(const struct head *head, uint64_t modseq);
size_t head_recent_after(const struct head *head, uint64_t modseq);
