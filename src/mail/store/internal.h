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
	unsigned resolve_failures; /* consecutive rounds */
};

/* Mailboxes and accounts in which healing by reading has found nothing to put right, lately. */
#define VAIN_REPAIRS 64
struct vain_repair {
	struct uuid subject;
	uint64_t until_ns; /* it is not tried again before */
};

/* How the store reaches mail/repair, which lies above it. *ret_repaired: something was repaired, so
 * the operation that failed should be retried. */
struct repair_hook {
	struct error *(*messages)(struct op *op, struct mail_store *store,
		struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
		bool *ret_repaired);
	struct error *(*account)(struct op *op, struct mail_store *store, struct account_id account,
		bool with_maps, bool *ret_repaired);
	bool (*vault)(
		struct op *op, struct mail_store *store, struct account_id account, uint64_t from);
};

struct mail_store {
	struct mail_helper own_helper; /* does their work where there are no others */
	bool has_helpers;
	atomic_bool is_stopping;
	struct engine *engine;
	struct commit *commit;
	struct blob_store *blobs;
	struct byte_cache *summaries; /* rows, by message_id: those that clients are shown */
	struct byte_cache *places;    /* rows of mailboxes */
	struct recent_markers *recent;
	uint64_t next_recent_ns; /* when the markers are stored next */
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
	struct uuid instance;            /* of this process: whose intents are its own */
	struct mutex lock;               /* of what follows */
	struct hash_map copying;         /* account_id -> how many large COPYs are under way */
	struct hash_map pending_intents; /* account_id -> non-NULL: intents to be driven */
	/* Content that no commit took, in gc_add_candidates's terms: its candidates are to be
	 * noted. A crash forgets them, and the audit finds them. */
	struct slice *pending_candidates; /* on the heap */
	size_t pending_candidate_count;
	size_t pending_candidate_capacity;
	struct vain_repair vain_repairs[VAIN_REPAIRS];
	uint64_t next_sweep_ns;
	uint64_t next_intents_ns;
	unsigned intent_failures;         /* consecutive rounds */
	const struct repair_hook *repair; /* NULL: damage is reported, not repaired */
	struct hash_map damaged;          /* account_id -> non-NULL: a repair is to be queued */
};

void snapshot_cache_init(struct mail_store *store);
void snapshot_cache_done(struct mail_store *store);

/* For plan functions: the mailbox as the earlier changes of the group leave it. */
MUST_CHECK struct error *plan_snapshot(struct op *op, struct mail_store *store,
	struct commit_plan *plan, struct mailbox_id mailbox, struct snapshot **ret_snapshot);

/* What messages_named finds it by; no row for a `name_hash` of 0. */
void put_message_name(struct mutations *out, struct account_id account, struct message_id message,
	uint64_t name_hash, struct uuid operation, uint64_t version);

/* The summary as it is stored now; not found: missing, damaged or of no use. */
MUST_CHECK struct error *summary_find(struct op *op, struct mail_store *store,
	const struct message *message, bool *ret_found,
	struct message_summary_columns *ret_columns);

/* Fills in the columns that come from the message and its summary. */
MUST_CHECK struct error *summary_to_columns(struct op *op, struct mail_store *store,
	const struct message *message, const struct message_summary *summary, struct slice content,
	struct message_summary_columns *inout_columns);

/* *ret_map is empty if the summary has none. */
MUST_CHECK struct error *summary_find_part_map(struct op *op, struct mail_store *store,
	const struct message *message, struct slice *ret_map);
/* A failure is logged; the next reader makes the map again. */
void summary_add_part_map(
	struct op *op, struct mail_store *store, const struct message *message, struct slice map);

/* Of several at once; one that is not found is all zero. */
MUST_CHECK struct error *summaries_find(struct op *op, struct mail_store *store,
	const struct message *messages, size_t count, enum read_level level,
	struct message_summary_columns **ret_columns);

/* It was found missing and made of the content. What cannot be written now is made again by the
 * next who reads it. */
void summary_write_back(struct op *op, struct mail_store *store, struct account_id account,
	const struct message *message, const struct message_summary *summary, struct slice content);

/* The two rows that say that the message shares the content, and keep reclaim from it.
 * sharer_record() writes them at once; put_blob_ref() is the first alone. */
void put_sharer(struct mutations *out, struct account_id account, struct message_id message,
	struct blob_id blob, uint64_t version);
void put_blob_ref(struct mutations *out, struct account_id account, struct message_id message,
	struct blob_id blob, uint64_t version);
void delete_sharer(
	struct mutations *out, struct message_id message, struct blob_id blob, uint64_t version);
MUST_CHECK struct error *sharer_record(struct op *op, struct engine *engine, struct blob_id blob,
	struct message_id message, struct account_id account);
/* By both. */
MUST_CHECK struct error *sharer_is_recorded(struct op *op, struct engine *engine,
	struct blob_id blob, struct message_id message, bool *ret_is);

/* Where one note is lost, others may be. One in the content's own name keeps it until tidy, which
 * looks at all messages, finds that it is nobody's. */
MUST_CHECK struct error *sharers_doubt(
	struct op *op, struct engine *engine, struct blob_id blob, struct account_id account);

/* Those that either row tells of, each once. */
struct sharers {
	struct message_id *messages;
	size_t count;
};
MUST_CHECK struct error *sharers_list(struct op *op, struct engine *engine, struct blob_id blob,
	size_t most, struct sharers *ret_sharers);

/* As message_content(), of a message that may have no place any more. */
MUST_CHECK struct error *read_content(struct op *op, struct mail_store *store,
	struct message_id message, struct blob_id blob, uint64_t offset, uint64_t length,
	struct slice *ret_bytes);

/* Size and length of the header, of a message of which no row is at hand. */
MUST_CHECK struct error *message_measure(
	struct op *op, struct mail_store *store, struct message *inout_message);

/* As mailbox_messages, within a plan (NULL: as of now). */
MUST_CHECK struct error *read_messages(struct op *op, struct mail_store *store,
	struct account_id account, struct commit_plan *plan, struct mailbox_id mailbox,
	const struct uid_set *uids, struct message **ret_messages, size_t *ret_count);

/* Has each of them that the mailbox still holds its row, and none that is old? */
MUST_CHECK struct error *messages_have_rows(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	bool *ret_have);

/* Calls `each` for every page of the rows that the mailbox has below its UIDNEXT; those that are
 * lost or damaged are left out. What is put into the operation's arena meanwhile goes with the
 * page. */
MUST_CHECK struct error *walk_messages(struct op *op, struct mail_store *store,
	struct account_id account, const struct mailbox_status *mailbox,
	struct error *(*each)(
		struct op *op, void *context, const struct message *messages, size_t count),
	void *context);

/* *ret_refused and ERR_NOT_FOUND when some of `wanted` have gone. */
MUST_CHECK struct error *refuse_incomplete(struct op *op, const struct snapshot *snapshot,
	const struct uid_set *wanted, bool *ret_refused);

/* As read_messages, and no message that the plan's snapshot has may be missing or older: what is
 * counted by these rows becomes true. *ret_behind: that is why it failed. */
MUST_CHECK struct error *read_known(struct op *op, struct mail_store *store,
	struct commit_plan *plan, const struct snapshot *snapshot, const struct uid_set *uids,
	struct message **ret_messages, size_t *ret_count, bool *ret_behind);

/* Content is to be left to reclaim by mail_store_work; `detail` is copied. */
void schedule_gc_candidates(struct mail_store *store, struct slice detail);

/* Intents of the account are to be looked at by mail_store_work. */
void schedule_intents(struct mail_store *store, struct account_id account);
void count_running_copy(struct mail_store *store, struct account_id account, int change);
bool is_copying(struct mail_store *store, struct account_id account);

/* A snapshot made of the map and the log alone, without the cache. */
MUST_CHECK struct error *snapshot_of_map(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, struct snapshot **ret_snapshot);

/* The snapshot that is in the cache, if any; the caller owns a reference. */
struct snapshot *snapshot_cached(struct mail_store *store, struct mailbox_id mailbox);

/* A commit of nothing, for the MODSEQ that a repair is written at. */
MUST_CHECK struct error *step_modseq(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_modseq);

/* The same, to leave a key in the log. */
MUST_CHECK struct error *commit_key(
	struct op *op, struct mail_store *store, struct account_id account, struct slice key);

/* Healing by those who meet damage. *ret_repaired: something was put right, and what failed is to
 * be tried again. What cannot be healed is not tried again by each of many. */
MUST_CHECK struct error *read_repair_messages(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	bool *ret_repaired);
MUST_CHECK struct error *read_repair_account(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_repaired);

/* Verifies the deletions from this MODSEQ on, and returns whether it repaired any. What fails is
 * logged: the vault is then listed as it is. */
bool read_repair_vault(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t from);

/* commit_run; a change that could not be planned because of damage is planned again when that was
 * healed. ERR_CORRUPT: healing did not bring it back, and will not; what kept it from trying is
 * told as that. *rows_are_behind: the plan's last read_known said so. */
MUST_CHECK struct error *commit_with_repair(struct op *op, struct mail_store *store,
	struct account_id account, struct commit_change *change, const bool *rows_are_behind);

MUST_CHECK struct error *gc_add_candidates(
	struct op *op, struct engine *engine, struct slice detail);

/* Adds what the account's log above `modseq` means for other tables. */
MUST_CHECK struct error *derive_since(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t modseq, struct row_changes *out);

/* The live mailbox row of a plan; ERR_NOT_FOUND. */
MUST_CHECK struct error *plan_live_mailbox(struct op *op, struct commit_plan *plan,
	struct mailbox_id mailbox, const struct account_mailbox **ret_row);

/* Who is named by an ACL may do something with the mailbox now, or may no more. */
void log_acl(struct op *op, struct buf *entry, struct mailbox_id mailbox, struct slice acl,
	bool is_granted);

/* A COPY in several commits: an intent in the account of the target says what has been copied so
 * far, so that a crash leaves nothing of it. The last commit removes it. */
struct copy_pieces {
	struct uuid intent; /* nil: none yet */
	uint64_t begun_us;
	struct uid_set copied; /* UIDs in the target, by earlier commits */
	bool is_last;
};

/* ERR_UNAVAILABLE: it was given up. */
MUST_CHECK struct error *check_pieces(
	struct op *op, struct commit_plan *plan, const struct copy_pieces *pieces);
/* This commit copies `count` more, to UIDs from `first_uid`. */
void plan_pieces(struct op *op, const struct mail_store *store, struct commit_plan *plan,
	const struct copy_pieces *pieces, struct mailbox_id to, uint32_t first_uid, size_t count);

/* Gives a new mailbox these entries, or, where there is no room for all of them, none. */
void plan_copied_metadata(struct op *op, struct commit_plan *plan, struct buf *entry,
	const struct metadata_list *metadata, struct mailbox_id to);

/* The annotations of a mailbox go with it; NULL: all of the account. */
void plan_forget_metadata(
	struct op *op, struct commit_plan *plan, const struct mailbox_id *mailbox);

/* Bits for keyword names in a mailbox that is being changed; new names are added to it. ERR_LIMIT
 * when the list is full (the message keeps no keyword then, if `may_drop`). */
MUST_CHECK struct error *plan_keywords(struct op *op, struct account_mailbox *row,
	const struct slice *names, size_t count, bool may_drop, struct keyword_set *ret_keywords);

/* These messages of the plan's snapshot are deleted: counts, quota, and the log item in `entry`. */
MUST_CHECK struct error *plan_deletion(struct op *op, struct mail_store *store,
	struct commit_plan *plan, const struct snapshot *snapshot, const struct uid_set *uids,
	struct buf *entry);

/* ERR_LIMIT when the account would go over its quota. */
MUST_CHECK struct error *plan_take_quota(struct op *op, struct mail_store *store,
	struct commit_plan *plan, uint64_t bytes, uint64_t count);

/* Counts a message in (+1) or out (-1) of a mailbox row. */
void count_message(struct account_mailbox *row, uint16_t flags, uint64_t size, int direction);

/* Counts and logs why a step of background work failed; NULL: it did not. */
void report_step(struct op *op, const char *step, struct error *err);

/* Drives what a crash or an error left half-done in an account: the clean-up of removed mailboxes,
 * a large COPY that could not be finished. Returns the error that says most of what is left to do;
 * the others are reported. */
MUST_CHECK struct error *drive_intents(
	struct op *op, struct mail_store *store, struct account_id account);

/* Removes the map and the \Recent marker of a mailbox whose messages are all gone. `marker_version`
 * 0: it never had a marker. */
MUST_CHECK struct error *remove_map(struct op *op, struct mail_store *store,
	struct mailbox_id mailbox, uint64_t marker_version);

/* Expunges all messages of a deleted mailbox. ERR_CANCELLED when the store stops. */
MUST_CHECK struct error *expunge_removed(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox);

/* Expunges what a COPY that did not get to its end has put into `target`; `rest` is the intent's
 * detail behind the target. Does nothing to one that may still be under way. */
MUST_CHECK struct error *undo_copy(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid intent, struct mailbox_id target,
	struct reader *rest);

/* As mailbox_expunge, each commit only as long as the intent stands. */
MUST_CHECK struct error *expunge_for_intent(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	struct uuid intent);

/* Has the account anything in its log that is not in its projections yet? No account owes nothing.
 */
MUST_CHECK struct error *account_has_unapplied(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_has_pending);

enum intent_kind { INTENT_REMOVE_MAILBOX = 1, INTENT_UNDO_COPY = 2, INTENT_SEND = 3 };

/* Hands an abandoned INTENT_SEND to the outbox's finisher. */
MUST_CHECK struct error *drive_send(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid intent, struct slice detail);

MUST_CHECK struct error *plan_check_document(
	struct op *op, struct commit_plan *plan, struct document_guard *guard);

/* Entries of one commit: so many messages at the most. */
#define CHUNK_OF_MESSAGES 1000

#define MAILBOXES_MAX 10000

/* INBOX in any case is INBOX, also as the first part of a longer path. */
struct slice canonical_path(struct op *op, struct slice path);

MUST_CHECK struct error *check_path(struct op *op, struct slice path);

void add_mailbox(struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id,
	struct slice path, uint32_t special_use);

void plan_removal(struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id);

/* How the message came is not in its content: what the row still has of it is kept, else a report
 * of its delivery is made without it. */
MUST_CHECK struct error *write_summary(struct op *op, struct mail_store *store,
	struct account_id account, const struct message *message, struct slice smtp_envelope,
	const struct message_summary *summary, struct slice content);
