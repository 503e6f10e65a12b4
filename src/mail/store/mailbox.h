#pragma once

/* Mailbox operations. Every change is a commit on the account. If a call returns NULL, the change
 * is durable and visible to every later read. ERR_UNCERTAIN means that it may have been applied;
 * the server resolves that in the background. Nothing has changed if error_nothing_written() says
 * so, except in the calls below that say that they take several commits.
 *
 * ERR_NOT_FOUND: no such mailbox. ERR_LIMIT: over quota, or too many mailboxes or keywords. Any
 * thread may call these functions. Results are allocated in the operation's arena. */

#include "base/op.h"
#include "format/summary.h"
#include "mail/model/flags.h"
#include "mail/snapshot/snapshot.h"
#include "mail/model/uid_set.h"
#include "storage/schema/ids.h"
#include "mail/model/message.h"

struct mail_store; /* mail/store/store.h: engine, commit point, content, limits */

/* ---- The folder tree (delimiter '/', NFC UTF-8, INBOX in any case means INBOX) ---- */

enum special_use { /* RFC 6154 */
	SPECIAL_ALL = 1 << 0,
	SPECIAL_ARCHIVE = 1 << 1,
	SPECIAL_DRAFTS = 1 << 2,
	SPECIAL_FLAGGED = 1 << 3,
	SPECIAL_JUNK = 1 << 4,
	SPECIAL_SENT = 1 << 5,
	SPECIAL_TRASH = 1 << 6,
};

#define MAILBOX_PATH_MAX 1000
#define MAILBOX_DEPTH_MAX 32

struct mailbox_status {
	struct mailbox_id id;
	struct slice path;
	uint32_t uidvalidity;
	uint32_t uidnext;
	uint64_t highest_modseq;
	uint64_t created_modseq;
	uint32_t messages;
	uint32_t unseen;
	uint32_t deleted;
	uint64_t bytes;
	uint64_t deleted_bytes;
	uint32_t special_use; /* enum special_use bits */
	struct slice acl;     /* acl.h */
	bool is_subscribed;
	bool has_children;
	bool keeps_uids;       /* its UIDVALIDITY is another server's: folders/kept.h */
	struct slice uid_gaps; /* mail/model/uid_gaps.h */
};

struct mailbox_list {
	struct mailbox_status *items; /* ascending by path, INBOX first */
	size_t count;
};

const struct mailbox_status *mailbox_list_find(
	const struct mailbox_list *list, struct mailbox_id id);

MUST_CHECK struct error *mailbox_list(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_list *ret_list);

/* Selects the part of an account's mailboxes that a request needs. Zeroed, it selects all. */
struct mailbox_choice {
	struct slice prefix; /* only those whose path starts with these bytes */
	/* Only `subject` with its subtree, `other`, the ancestors of both, INBOX and those with a
	 * special use. Either id may be nil. */
	bool is_near;
	struct mailbox_id subject, other;
};

MUST_CHECK struct error *mailbox_list_chosen(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_choice choice, struct mailbox_list *ret_list);
MUST_CHECK struct error *mailbox_find(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, struct mailbox_status *ret_status);

/* Also creates missing parents (RFC 9051 6.3.4). ERR_EXISTS if the mailbox exists; ERR_INVALID for
 * an invalid name. */
MUST_CHECK struct error *mailbox_create(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, uint32_t special_use,
	struct mailbox_id *ret_id);

/* Like mailbox_create(), but the folder inherits no ACL. It is for a caller that copies the ACL
 * from elsewhere. */
MUST_CHECK struct error *mailbox_create_unshared(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, uint32_t special_use,
	struct mailbox_id *ret_id);

/* Like mailbox_create(), and also subscribes to the folder. It is for folders that the server
 * creates, because most mail clients show only subscribed ones. Both steps are one commit, so a
 * retry never finds the folder without its subscription. */
MUST_CHECK struct error *mailbox_create_subscribed(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, struct mailbox_id *ret_id);

/* Child mailboxes are kept. ERR_INVALID for INBOX. If `expected` is not NULL and a different
 * mailbox has the path, returns ERR_NOT_FOUND. */
MUST_CHECK struct error *mailbox_delete(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, const struct mailbox_id *expected);

/* The mail of a deleted mailbox reaches the vault in the background. This call completes that. */
MUST_CHECK struct error *mailbox_finish_deletions(
	struct op *op, struct mail_store *store, struct account_id account);

/* Like mailbox_delete(), but fails with ERR_EXISTS if the mailbox has a message that is not marked
 * \Deleted. */
MUST_CHECK struct error *mailbox_delete_empty(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, const struct mailbox_id *expected);

/* Renames a mailbox and its whole subtree in one commit. Renaming INBOX moves its messages and
 * leaves INBOX in place (RFC 9051 6.3.6). `expected` is as for mailbox_delete(). If it is NULL,
 * `from` may also be a deleted parent that still has children. */
MUST_CHECK struct error *mailbox_rename(struct op *op, struct mail_store *store,
	struct account_id account, struct slice from, const struct mailbox_id *expected,
	struct slice to);

/* A subscription is to a name, so it outlives the mailbox. */
MUST_CHECK struct error *mailbox_subscribe(struct op *op, struct mail_store *store,
	struct account_id account, struct slice path, bool subscribed);
MUST_CHECK struct error *mailbox_subscriptions(struct op *op, struct mail_store *store,
	struct account_id account, struct slice **ret_names, size_t *ret_count);

/* The account's usage and limits. A limit of 0 means unlimited. */
struct quota {
	uint64_t used_bytes;
	uint64_t limit_bytes;
	uint64_t used_count;
	uint64_t limit_count;
};
MUST_CHECK struct error *mailbox_quota(struct op *op, struct mail_store *store,
	struct account_id account, struct quota *ret_quota);
/* Would one more message of `size` bytes fit the quota? Uses the cached head, and revalidates it
 * only before answering no. The result is advisory: the append checks again. */
MUST_CHECK struct error *mailbox_has_room(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t size, bool *ret_has_room);

/* ---- Metadata (RFC 5464) ---- */

#define METADATA_NAME_MAX 255

struct metadata_limits {
	uint64_t value_bytes; /* per value */
	uint64_t entries;     /* per mailbox, and for the account itself */
	/* The account's total, with names; all metadata is loaded with the head. */
	uint64_t account_bytes;
};
extern struct metadata_limits metadata_limits;

struct metadata_entry {
	struct mailbox_id mailbox; /* nil: the account itself */
	struct slice name;         /* "/private/comment", lower case */
	struct slice value;
	bool is_absent; /* the entry is to be removed, or was removed */
};

/* All entries of an account, sorted by mailbox and name. */
struct metadata_list {
	struct metadata_entry *items;
	size_t count;
};
MUST_CHECK struct error *mailbox_metadata(struct op *op, struct mail_store *store,
	struct account_id account, struct metadata_list *ret_list);

/* Returns the part of `list` that belongs to one mailbox, without copying it. */
struct metadata_list metadata_of(const struct metadata_list *list, struct mailbox_id mailbox);

enum metadata_fault { METADATA_FITS, METADATA_TOO_LARGE, METADATA_TOO_MANY };

struct metadata_change {
	struct mailbox_id mailbox; /* nil: the account itself */
	bool is_elsewhere;         /* the mailbox is another account's */
	const struct metadata_entry *entries;
	size_t count;
	bool sets_special_use;
	uint32_t special_use; /* enum special_use bits */
	/* Results */
	enum metadata_fault fault; /* the reason for an ERR_LIMIT */
	uint64_t modseq;
};

/* Changes all entries atomically. */
MUST_CHECK struct error *mailbox_change_metadata(struct op *op, struct mail_store *store,
	struct account_id account, struct metadata_change *change);

/* The names, without values, of entries that changed after a MODSEQ. */
struct metadata_changes {
	uint64_t modseq; /* the account's current MODSEQ */
	struct metadata_change_seen {
		uint64_t modseq;
		struct mailbox_id mailbox;
		struct slice names; /* varint-counted */
	} * items;
	size_t count;
};
MUST_CHECK struct error *mailbox_metadata_since(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t modseq, struct metadata_changes *ret_news);

/* ---- Reading ---- */

/* Returns a current snapshot of the mailbox. The caller owns one reference. */
MUST_CHECK struct error *mailbox_snapshot(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, struct snapshot **ret_snapshot);

/* Reads the messages with these UIDs, in ascending order, and skips those that no longer exist. Ask
 * for a few hundred at a time. */
MUST_CHECK struct error *mailbox_messages(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	struct message **ret_messages, size_t *ret_count);

/* As mailbox_messages(), for a caller that needs only immutable fields: flags, keywords and MODSEQs
 * may be stale. If all rows are cached, the engine is not read, and expunged messages may be
 * included. Otherwise the call clears op->accepts_cached_head and reads the rows. */
MUST_CHECK struct error *mailbox_known_messages(struct op *op, struct mail_store *store,
	struct account_id account, const struct snapshot *folder, const struct uid_set *uids,
	struct message **ret_messages, size_t *ret_count);

/* Reads from the log the messages that left the mailbox after `modseq`, for a session that still
 * shows them (RFC 2180 4.1.1). Flags and save dates are not filled in. Messages that the log no
 * longer covers are skipped. Their content may be removed at any time; reading it then returns
 * ERR_NOT_FOUND. */
MUST_CHECK struct error *mailbox_expunged_messages(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, uint64_t modseq,
	const struct uid_set *uids, struct message **ret_messages, size_t *ret_count);

/* Returns the stored ENVELOPE, BODY and BODYSTRUCTURE. Rebuilds a missing summary from the
 * content. */
MUST_CHECK struct error *message_summary_get(struct op *op, struct mail_store *store,
	struct account_id account, const struct message *message,
	struct message_summary *ret_summary);

/* Fills in the preview, the references, the list fields and has_attachment without reading content.
 * *ret_found is false if the summary is missing, or has an older format without these fields.
 * mime_summarise() can then compute them. */
MUST_CHECK struct error *message_details_find(struct op *op, struct mail_store *store,
	const struct message *message, bool *ret_found, struct message_summary *inout_summary);

/* Reads the ENVELOPEs of many messages in one request. An entry is empty if the summary is
 * missing. */
MUST_CHECK struct error *message_envelopes_get(struct op *op, struct mail_store *store,
	const struct message *messages, size_t count, struct slice **ret_envelopes);

/* Returns the append_request.smtp_envelope of the message. It is empty if there was none, or if the
 * summary row is lost. */
MUST_CHECK struct error *message_smtp_envelope_get(struct op *op, struct mail_store *store,
	const struct message *message, struct slice *ret_envelope);

/* Reads `length` octets from `offset`, clamped to the message; 0 and SIZE_MAX read all of it.
 * ERR_CORRUPT: the content is damaged or missing. The message stays in its mailbox. */
MUST_CHECK struct error *message_content(struct op *op, struct mail_store *store,
	const struct message *message, uint64_t offset, uint64_t length, struct slice *ret_bytes);

/* The changes in a mailbox after `modseq`, for QRESYNC and CHANGEDSINCE. `changed` holds the
 * existing messages with a higher MODSEQ. If `is_exact` is false, the log does not reach back far
 * enough, and `vanished` holds every absent UID below UIDNEXT (as RFC 7162 3.2.5.1 allows). The
 * caller should intersect it with the UIDs that the client knows. */
struct mailbox_changes {
	struct uid_set changed;
	struct uid_set vanished;
	bool is_exact;
};
MUST_CHECK struct error *mailbox_changes_since(struct op *op, struct mail_store *store,
	struct account_id account, struct snapshot *snapshot, uint64_t modseq,
	struct mailbox_changes *ret_changes);

/* ---- Changing ---- */

#define IDEMPOTENCY_KEY_SIZE 32

/* Content that the messages of one delivery share. Initialise it to {0}; the first append stores
 * it. */
struct shared_content {
	struct blob_id blob;
	uint64_t made_ns; /* when `blob` was chosen, by clock_boottime_ns() */
	bool is_stored;
	/* The body blob that this delivery last deduplicated, which need not be verified again. */
	struct blob_id body;
};

/* Call this before each append that shares the content. A commit refuses content that is too old,
 * so in a long delivery this switches the later messages to a new copy. */
void shared_content_renew(struct shared_content *shared);

struct append_request {
	struct account_id account;
	struct slice path; /* the target mailbox, unless `mailbox` is set */
	struct mailbox_id mailbox;
	struct slice content;
	const struct message_summary *summary; /* NULL: the append computes it */
	uint16_t flags;
	const struct slice *keywords;
	size_t keyword_count;
	uint64_t internal_date_us; /* 0: now */
	/* The idempotency key, of IDEMPOTENCY_KEY_SIZE bytes. If it is empty, a retry appends a
	 * duplicate. */
	struct slice once_key;
	struct slice smtp_envelope; /* stored with the message: mta/envelope/smtp_envelope.h */
	struct message_id origin; /* a restored message's original id (messages/origin.h), or nil */
	/* Shares the content after the first `own_length` bytes. NULL: nothing is shared. */
	struct shared_content *shared;
	size_t own_length;
	bool ignores_quota; /* the message counts towards the quota, but is never refused */
	struct document_guard *guard; /* documents.h; NULL: none */
	/* If the mailbox keeps another server's UIDs, this is the message's UID on that server. 0
	 * assigns the next UID. If the mailbox's UIDNEXT is already higher, the mailbox gets a new
	 * UIDVALIDITY in the same commit. */
	uint32_t uid;
};

struct append_result {
	struct mailbox_id mailbox;
	struct message_id message;
	struct blob_id blob;
	struct uuid thread_id; /* nil if `was_done_before` is set */
	uint32_t uidvalidity;
	uint32_t uid;
	uint64_t modseq;
	/* The idempotency key was known: this is the earlier append's result. */
	bool was_done_before;
};

MUST_CHECK struct error *mailbox_append(struct op *op, struct mail_store *store,
	const struct append_request *request, struct append_result *ret_result);

/* Appends several messages atomically in one commit, which may also expunge a message that they
 * replace. */
#define APPEND_BATCH_MAX 100

struct append_batch {
	/* The first request names the target mailbox. A request may have an idempotency key only if
	 * it is the only one in the batch. */
	const struct append_request *requests;
	size_t count;
	struct mailbox_id replaced_mailbox;
	uint32_t replaced_uid;      /* 0: none */
	bool replaced_is_gone;      /* result: ERR_NOT_FOUND refers to the replaced message */
	struct copy_pieces *pieces; /* for mail/store only: the batch is part of a larger COPY */
};

/* `ret_results` receives one result per request, with ascending UIDs. */
MUST_CHECK struct error *mailbox_append_batch(struct op *op, struct mail_store *store,
	struct append_batch *batch, struct append_result *ret_results);

/* Finds the first message that was appended with this key. The id is nil if there is none. */
MUST_CHECK struct error *mailbox_find_appended(struct op *op, struct mail_store *store,
	struct account_id account, struct slice once_key, struct message_id *ret_message);

/* Forgets an idempotency key, for `import forget`. Deliveries never release theirs. */
MUST_CHECK struct error *mailbox_release_idempotency_key(
	struct op *op, struct mail_store *store, struct account_id account, struct slice once_key);

struct flag_result {
	struct uid_set changed;  /* messages that got a new MODSEQ */
	struct uid_set modified; /* skipped because their MODSEQ is above UNCHANGEDSINCE */
	uint64_t modseq;         /* the MODSEQ of the change; 0: nothing changed */
};

/* Skips UIDs that no longer exist. If the keyword list is full, returns ERR_LIMIT and changes
 * nothing. Each commit changes up to 1,000 messages atomically, and *ret_result lists the changes
 * made so far even after an error. */
MUST_CHECK struct error *mailbox_change_flags(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	const struct flag_change *change, struct flag_result *ret_result);

struct expunge_result {
	struct uid_set expunged;
	uint64_t modseq; /* 0: nothing was expunged */
};

/* Expunges the messages in `uids` (NULL: all), up to 1,000 per commit. With `only_deleted`, it
 * expunges only those that are marked \Deleted. */
MUST_CHECK struct error *mailbox_expunge(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	bool only_deleted, struct expunge_result *ret_result);

struct copy_result {
	uint32_t uidvalidity; /* the target mailbox's UIDVALIDITY */
	/* UID from[n] was copied to UID to[n]. Both arrays are ascending. */
	uint32_t *from;
	uint32_t *to;
	size_t count;
	uint64_t modseq; /* the MODSEQ of the last commit; 0: there was nothing to copy */
	bool is_refused; /* all messages were required, and some no longer exist */
};

/* A COPY that fails has copied nothing, unless the error is ERR_UNCERTAIN. MOVE is atomic for each
 * 1,000 messages, so no message is ever in both mailboxes or in neither. After an error, MOVE's
 * *ret_result lists the messages that have moved. */
MUST_CHECK struct error *mailbox_copy(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id from, const struct uid_set *uids,
	struct mailbox_id to, struct copy_result *ret_result);
/* As mailbox_copy(), but if any of `uids` is missing, copies nothing, sets `is_refused` and returns
 * ERR_NOT_FOUND. */
MUST_CHECK struct error *mailbox_copy_all(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id from, const struct uid_set *uids,
	struct mailbox_id to, struct copy_result *ret_result);
MUST_CHECK struct error *mailbox_move(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id from, const struct uid_set *uids,
	struct mailbox_id to, struct copy_result *ret_result);

/* ---- Change notifications ---- */

/* The committing thread calls the listener after every commit, with the change's MODSEQ, so it must
 * be quick. Set it once, before the first operation. */
typedef void (*mailbox_listener)(void *context, struct account_id account, uint64_t modseq);
void mail_store_listen(struct mail_store *store, mailbox_listener listener, void *context);
