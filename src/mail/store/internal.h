#pragma once

/* The store's structure and the functions that its files share. Only folders under mail/ include
 * this. */

#include <stdatomic.h>

#include "base/sync.h"
#include "storage/blob/blob.h"
#include "mail/snapshot/internal.h"
#include "mail/store/documents/documents.h"
#include "mail/store/outbox.h"
#include "mail/store/store.h"

#define SNAPSHOT_SHARDS 16

struct snapshot_shard {
	struct mutex lock;
	struct hash_map snapshots; /* mailbox_id -> struct cached_snapshot */
	struct cached_snapshot *newest;
	struct cached_snapshot *oldest;
	size_t bytes;
	struct hash_map building; /* mailbox_id -> number of the build that is under way */
	uintptr_t builds;
	struct condition built;
};

struct mail_helper {
	struct mail_store *store;
	unsigned part, parts;
	uint64_t next_resolve_ns;
	unsigned resolve_failures; /* the number of consecutive rounds that failed */
};

/* A mailbox or account in which read repair recently found nothing that it could repair. */
#define REPAIR_BACKOFFS 64
struct repair_backoff {
	struct uuid subject;
	uint64_t until_ns; /* no new attempt before this time */
};

/* The callbacks by which the store calls mail/repair, a higher layer. *ret_repaired is set if
 * something was repaired, so the operation that failed should be retried. */
struct repair_hook {
	struct error *(*messages)(struct op *op, struct mail_store *store,
		struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
		bool *ret_repaired);
	struct error *(*account)(struct op *op, struct mail_store *store, struct account_id account,
		bool with_maps, bool *ret_repaired);
	bool (*vault)(
		struct op *op, struct mail_store *store, struct account_id account, uint64_t from);
	struct error *(*finish_purge)(struct op *op, struct mail_store *store,
		struct account_id account, struct uuid intent, struct slice detail);
};

struct mail_store {
	struct mail_helper own_helper; /* used if no helper was created */
	bool has_helpers;
	atomic_bool is_stopping;
	struct engine *engine;
	struct commit *commit;
	struct blob_store *blobs;
	struct byte_cache *summaries; /* summary rows read for clients, by message_id */
	struct byte_cache *places;    /* a cache of mailbox_message rows */
	struct recent_markers *recent;
	uint64_t next_recent_ns; /* when the \Recent markers are next stored */
	quota_lookup quota;
	void *quota_context;
	/* Set by mail/maildrop. With `is_for_limit`, an account without limits is not counted. */
	struct maildrops *maildrops;
	struct error *(*maildrop_quota)(struct op *op, struct mail_store *store,
		struct account_id account, bool is_for_limit, bool may_be_cached,
		struct quota *ret_quota);
	struct snapshot_shard shards[SNAPSHOT_SHARDS];
	struct mutex outbox_lock; /* held while the finisher runs */
	outbox_finisher finish_outbox;
	void *outbox_context;
	uint64_t opened_ns;      /* when the store was opened, by the boot time clock */
	struct uuid instance;    /* identifies this process in the intents that it writes */
	struct mutex lock;       /* guards the members below */
	struct hash_map copying; /* account_id -> number of COPYs in progress */
	/* Uncommitted content that still has to be filed as collection candidates; each item is a
	 * `detail` for gc_add_candidates(). A crash loses the list, and orphan collection then
	 * finds the content. */
	struct slice *pending_candidates; /* on the heap */
	size_t pending_candidate_count;
	struct early_upload *uploads; /* on the heap: content/upload_ahead.h */
	size_t upload_count;
	struct repair_backoff repair_backoffs[REPAIR_BACKOFFS];
	uint64_t next_sweep_ns;
	const struct repair_hook *repair; /* NULL: damage is reported, not repaired */
	struct hash_map damaged;          /* account_id -> non-NULL: a repair is to be queued */
};

void snapshot_cache_init(struct mail_store *store);
void snapshot_cache_done(struct mail_store *store);

/* For plan functions: the mailbox's snapshot, including the earlier changes of the group. */
MUST_CHECK struct error *plan_snapshot(struct op *op, struct mail_store *store,
	struct commit_plan *plan, struct mailbox_id mailbox, struct snapshot **ret_snapshot);

/* Adds the Message-ID index row that messages_named() reads. Adds none if `name_hash` is 0. */
void put_message_name(struct mutations *out, struct account_id account, struct message_id message,
	uint64_t name_hash, struct uuid operation, uint64_t version);

/* Reads the stored summary, bypassing the cache. *ret_found is false if it is missing, damaged, or
 * lacks ENVELOPE or BODYSTRUCTURE. */
MUST_CHECK struct error *summary_find(struct op *op, struct mail_store *store,
	const struct message *message, bool *ret_found,
	struct message_summary_columns *ret_columns);

/* Fills in the columns that come from the message and its summary. */
MUST_CHECK struct error *summary_to_columns(struct op *op, struct mail_store *store,
	const struct message *message, const struct message_summary *summary, struct slice content,
	struct message_summary_columns *inout_columns);

/* Reads the message's part map. *ret_map is empty if the summary has none. */
MUST_CHECK struct error *summary_find_part_map(struct op *op, struct mail_store *store,
	const struct message *message, struct slice *ret_map);
/* Adds a part map to the summary. A failure is only logged, because the next reader builds the map
 * again. */
void summary_add_part_map(
	struct op *op, struct mail_store *store, const struct message *message, struct slice map);

/* As summary_find(), for several messages in one request. A summary that is not found is zeroed. */
MUST_CHECK struct error *summaries_find(struct op *op, struct mail_store *store,
	const struct message *messages, size_t count, enum read_level level,
	struct message_summary_columns **ret_columns);

/* Stores a summary that was missing and has been rebuilt from the content. A failure is only
 * logged, because the next reader rebuilds it again. */
void summary_write_back(struct op *op, struct mail_store *store, struct account_id account,
	const struct message *message, const struct message_summary *summary, struct slice content);

/* A blob reference records that a message shares content, and protects that content from garbage
 * collection. It is stored as two rows. put_blob_references() adds both to `out`, put_blob_ref()
 * adds only the blob_ref row, and sharer_record() writes both immediately. */
void put_blob_references(struct mutations *out, struct account_id account,
	struct message_id message, struct blob_id blob, uint64_t version);
void put_blob_ref(struct mutations *out, struct account_id account, struct message_id message,
	struct blob_id blob, uint64_t version);
void delete_sharer(
	struct mutations *out, struct message_id message, struct blob_id blob, uint64_t version);
MUST_CHECK struct error *sharer_record(struct op *op, struct engine *engine, struct blob_id blob,
	struct message_id message, struct account_id account);
/* True only if both rows of the reference exist. */
MUST_CHECK struct error *sharer_is_recorded(struct op *op, struct engine *engine,
	struct blob_id blob, struct message_id message, bool *ret_is);

/* Protects shared content after one of its references was found missing, since others may be
 * missing too. It writes a reference under the content's own id, which only orphan collection
 * removes, once it has checked all messages and found no owner. */
MUST_CHECK struct error *sharers_protect_blob(
	struct op *op, struct engine *engine, struct blob_id blob, struct account_id account);

/* The messages that either reference table lists for a blob, without duplicates. */
struct sharers {
	struct message_id *messages;
	size_t count;
};
MUST_CHECK struct error *sharers_list(struct op *op, struct engine *engine, struct blob_id blob,
	size_t most, struct sharers *ret_sharers);

/* Reads a message's whole content, and fails with ERR_CORRUPT unless it has `size` bytes. The
 * checksum alone is not enough, because another message's object would pass its own checksum. A
 * `size` of 0 means unknown. */
MUST_CHECK struct error *read_whole_content(struct op *op, struct mail_store *store,
	struct message_id message, struct blob_id blob, uint64_t size, struct slice *ret_bytes);

/* As message_content(), for a message that may no longer be in any mailbox. */
MUST_CHECK struct error *read_content(struct op *op, struct mail_store *store,
	struct message_id message, struct blob_id blob, uint64_t offset, uint64_t length,
	struct slice *ret_bytes);

/* Fills in the size and header length of a message whose mailbox row is not available. */
MUST_CHECK struct error *message_measure(
	struct op *op, struct mail_store *store, struct message *inout_message);

/* As mailbox_messages(), without read repair. Reads the state in `plan`, or the committed state if
 * `plan` is NULL. */
MUST_CHECK struct error *read_messages(struct op *op, struct mail_store *store,
	struct account_id account, struct commit_plan *plan, struct mailbox_id mailbox,
	const struct uid_set *uids, struct message **ret_messages, size_t *ret_count);

/* Does each of these messages that is still in the mailbox have an up-to-date row? */
MUST_CHECK struct error *messages_have_rows(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	bool *ret_have);

/* Calls `each` for every page of the mailbox's message rows below UIDNEXT. Lost and damaged rows
 * are skipped. Whatever `each` allocates in the operation's arena is released with the page. */
MUST_CHECK struct error *walk_messages(struct op *op, struct mail_store *store,
	struct account_id account, const struct mailbox_status *mailbox,
	struct error *(*each)(
		struct op *op, void *context, const struct message *messages, size_t count),
	void *context);

/* Sets *ret_refused and returns ERR_NOT_FOUND if any UID of `wanted` is not in the snapshot. */
MUST_CHECK struct error *refuse_incomplete(struct op *op, const struct snapshot *snapshot,
	const struct uid_set *wanted, bool *ret_refused);

/* As read_messages(), but fails and sets *ret_behind if a message of the snapshot has a missing or
 * stale row. A plan computes counters from these rows, so it would commit their errors. */
MUST_CHECK struct error *read_known(struct op *op, struct mail_store *store,
	struct commit_plan *plan, const struct snapshot *snapshot, const struct uid_set *uids,
	struct message **ret_messages, size_t *ret_count, bool *ret_behind);

/* Asks mail_store_work() to call gc_add_candidates() with a copy of `detail`. */
void schedule_gc_candidates(struct mail_store *store, struct slice detail);

/* The commit point's intent_finisher. */
MUST_CHECK struct error *finish_intents(struct op *op, void *store, struct account_id account);

void count_running_copy(struct mail_store *store, struct account_id account, int change);
bool is_copying(struct mail_store *store, struct account_id account);

/* Builds a snapshot from the map and the log, bypassing the cache. */
MUST_CHECK struct error *snapshot_of_map(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, struct snapshot **ret_snapshot);

/* Returns the cached snapshot, or NULL. The caller owns one reference. */
struct snapshot *snapshot_cached(struct mail_store *store, struct mailbox_id mailbox);

/* Commits an empty change and returns its MODSEQ, which a repair uses as its row version. */
MUST_CHECK struct error *step_modseq(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_modseq);

/* Read repair, for operations that find damage. If *ret_repaired is set, the caller should retry.
 * After an attempt that repairs nothing, further attempts are suppressed for a few seconds. */
MUST_CHECK struct error *read_repair_messages(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	bool *ret_repaired);
MUST_CHECK struct error *read_repair_account(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_repaired);

/* Verifies the deletions from the MODSEQ `from` on, and returns whether it repaired any. A failure
 * is only logged, and the vault is then listed without the repair. */
bool read_repair_vault(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t from);

/* As commit_run(), but if planning fails because of damage, repairs the account and tries once
 * more. ERR_CORRUPT means that the damage could not be repaired. If the repair could not run, its
 * own error is returned. `rows_are_behind` points to the flag that the plan passes to
 * read_known(). */
MUST_CHECK struct error *commit_with_repair(struct op *op, struct mail_store *store,
	struct account_id account, struct commit_change *change, const bool *rows_are_behind);

MUST_CHECK struct error *gc_add_candidates(
	struct op *op, struct engine *engine, struct slice detail);

/* Adds to `out` the projection changes that the log rows after `modseq` imply. */
MUST_CHECK struct error *derive_since(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t modseq, struct row_changes *out);

/* Finds a mailbox that a plan is about to change. Fails if the account is not writable, and with
 * ERR_NOT_FOUND if the mailbox is missing or deleted. */
MUST_CHECK struct error *plan_live_mailbox(struct op *op, struct commit_plan *plan,
	struct mailbox_id mailbox, const struct account_mailbox **ret_row);

/* Logs that everyone to whom `acl` grants rights has gained or lost access to the mailbox. */
void log_acl(struct op *op, struct buf *entry, struct mailbox_id mailbox, struct slice acl,
	bool is_granted);

/* The range of source UIDs that a COPY has processed. A UID range never gains a message, so all
 * originals still exist as long as the range holds `count` messages. */
struct copy_originals {
	struct account_id account;
	struct mailbox_id mailbox;
	uint32_t first_uid, last_uid, count;
};

/* Adds the UIDs of the next piece, which was read from `source`. */
void originals_extend(struct copy_originals *originals, const struct snapshot *source,
	uint32_t first_uid, uint32_t last_uid);
/* Checks that all originals still exist. ERR_NOT_FOUND: one of them may be gone. `plan` is a plan
 * for the source account, or NULL. */
MUST_CHECK struct error *originals_check(struct op *op, struct mail_store *store,
	struct commit_plan *plan, const struct copy_originals *originals);

/* The state of a COPY that takes several commits; see messages/copy_undo.c. */
struct copy_pieces {
	struct uuid intent; /* nil: none is open */
	struct mailbox_id target;
	struct uid_set copied; /* target UIDs assigned by earlier commits */
	struct copy_originals originals;
	bool is_last;
};

/* Adds `count` UIDs from `first_uid` to the intent, or removes the intent in the last commit. */
void plan_pieces(struct op *op, const struct mail_store *store, struct commit_plan *plan,
	const struct copy_pieces *pieces, uint32_t first_uid, size_t count);
void pieces_committed(
	const struct mail_store *store, struct copy_pieces *pieces, struct uuid operation);
/* Removes the intent, if one is open. */
MUST_CHECK struct error *pieces_close(struct op *op, struct mail_store *store,
	struct account_id account, const struct copy_pieces *pieces);
/* Expunges the copies that a failed COPY has made, and returns `cause`. Returns ERR_UNCERTAIN if
 * some copies may remain. */
MUST_CHECK struct error *pieces_fail(struct op *op, struct mail_store *store,
	struct account_id account, const struct copy_pieces *pieces, struct error *cause);

/* Copies these entries to a new mailbox. Copies none if they do not all fit. */
void plan_copied_metadata(struct op *op, struct commit_plan *plan, struct buf *entry,
	const struct metadata_list *metadata, struct mailbox_id to);

/* Removes a mailbox's annotations, or all of the account's if `mailbox` is NULL. */
void plan_forget_metadata(
	struct op *op, struct commit_plan *plan, const struct mailbox_id *mailbox);

/* Plans the deletion of these messages of the snapshot: updates the counters and the quota usage,
 * and adds the log item to `entry`. */
MUST_CHECK struct error *plan_deletion(struct op *op, struct mail_store *store,
	struct commit_plan *plan, const struct snapshot *snapshot, const struct uid_set *uids,
	struct buf *entry);

/* Adds to the account's quota usage. ERR_LIMIT if that would exceed its quota. */
MUST_CHECK struct error *plan_take_quota(struct op *op, struct mail_store *store,
	struct commit_plan *plan, uint64_t bytes, uint64_t count);

/* Adds a message to (+1) or subtracts it from (-1) the counters of a mailbox row. */
void count_message(struct account_mailbox *row, uint16_t flags, uint64_t size, int direction);

/* Counts and logs a failed step of background work. Does nothing if `err` is NULL. */
void report_step(struct op *op, const char *step, struct error *err);

/* Completes the work that an account's open intents record, such as emptying a deleted mailbox or
 * undoing an interrupted COPY. If several fail, returns the error that matters most for a retry,
 * and logs the others. */
MUST_CHECK struct error *drive_intents(
	struct op *op, struct mail_store *store, struct account_id account);

/* Removes the map and the \Recent marker of a mailbox whose messages are all gone. `marker_version`
 * is 0 if the mailbox never had a marker. */
MUST_CHECK struct error *remove_map(struct op *op, struct mail_store *store,
	struct mailbox_id mailbox, uint64_t marker_version);

/* Expunges all messages of a deleted mailbox. ERR_CANCELLED when the store stops. */
MUST_CHECK struct error *expunge_removed(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox);

/* Expunges or keeps the messages that an unfinished COPY has put into `target`. `rest` is the part
 * of the intent's detail after the target. Does nothing if the COPY may still be running. */
MUST_CHECK struct error *undo_copy(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid intent, struct mailbox_id target,
	struct reader *rest);

/* Expunges the copies in `pieces`. If the COPY has an intent, the call stops as soon as that intent
 * is gone. It stops with ERR_NOT_FOUND as soon as an original is gone. */
MUST_CHECK struct error *expunge_copies(struct op *op, struct mail_store *store,
	struct account_id account, const struct copy_pieces *pieces);

/* Does the account's log hold changes that its projections may lack? False if there is no such
 * account. */
MUST_CHECK struct error *account_has_unapplied(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_has_pending);

enum intent_kind {
	INTENT_REMOVE_MAILBOX = 1,
	INTENT_UNDO_COPY = 2,
	INTENT_SEND = 3,
	INTENT_PURGE = 4,
};

/* Hands an abandoned INTENT_SEND to the outbox's finisher. */
MUST_CHECK struct error *drive_send(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid intent, struct slice detail);

MUST_CHECK struct error *plan_check_document(
	struct op *op, struct commit_plan *plan, struct document_guard *guard);

/* The maximum number of messages that one commit changes. */
#define CHUNK_OF_MESSAGES 1000

#define MAILBOXES_MAX 10000

/* Converts any spelling of INBOX to upper case, also as the first component of a path. */
struct slice canonical_path(struct op *op, struct slice path);

MUST_CHECK struct error *check_path(struct op *op, struct slice path);

void add_mailbox(struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id,
	struct slice path, uint32_t special_use);

void plan_removal(struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id);

/* Writes a rebuilt summary. The SMTP envelope cannot be derived from the content, so the caller
 * passes whatever the old row still holds. Without it, delivery reports lack that information. */
MUST_CHECK struct error *write_summary(struct op *op, struct mail_store *store,
	struct account_id account, const struct message *message, struct slice smtp_envelope,
	const struct message_summary *summary, struct slice content);
