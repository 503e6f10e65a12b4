#pragma once

/* A log entry records what one commit did, as a list of items. The log is the change feed, the
 * source for reads of lagging projections, and their write-ahead log, so an item holds all that
 * these uses need. docs/design/log-format.md describes the stored formats. */

#include "base/op.h"
#include "mail/model/flags.h"
#include "mail/model/uid_set.h"
#include "storage/schema/message.h"

/* The format that is written. Format 1, without lengths, is still read. */
#define LOG_ENTRY_FORMAT 2

enum log_item_kind {
	LOG_APPEND = 1,  /* a message was appended, copied or moved into a mailbox */
	LOG_FLAGS = 2,   /* flags of some messages have changed */
	LOG_EXPUNGE = 3, /* messages were expunged or moved out */
	LOG_MAILBOX = 4, /* a mailbox was created, renamed, deleted or subscribed to */
	/* This kind appears only in stored entries. Readers return it as LOG_EXPUNGE with
	 * `is_deletion` set. */
	LOG_DELETION = 5,
	LOG_METADATA = 6, /* annotations of a mailbox, or (nil id) of the account, have changed */
	LOG_GRANTS = 7,   /* users have gained or lost access to a mailbox */
	LOG_THREAD = 8,   /* a message that was stored without a thread id has been given one */
	/* A row of the account's partition has changed. Returned only to readers that ask for it.
	 */
	LOG_ACCOUNT_ROW = 9,
	/* The appends that follow this item were merged from an older generation. The item's
	 * mailbox field holds the id of the generation that receives them. Returned only to readers
	 * that ask for it. */
	LOG_TAKEN = 10,
	/* Describes the change for webhooks. Returned only to readers that ask for it. */
	LOG_NOTICE = 11,
	/* Who made the change, and what it replaced: log_journal.h. Returned only to readers that
	 * ask for it. */
	LOG_JOURNAL = 12,
};

/* Set in the stored kind of an item that a node may skip if it does not know the kind. */
#define LOG_OPTIONAL 0x80

enum log_row_action { LOG_ROW_PUT, LOG_ROW_PATCH, LOG_ROW_DELETE };

/* A change to one row of the account's partition. An empty key means the row of the item's mailbox,
 * or the static row if the mailbox id is nil. */
struct log_account_row {
	enum log_row_action action;
	struct slice key;
	uint64_t columns;   /* in a patch: bit n is set if column n has changed */
	struct slice value; /* an encoded row; in a patch, the other columns are zero */
};

enum log_notice_kind {
	NOTICE_CREATED = 1, /* a mailbox was created at `path` */
	NOTICE_RENAMED,     /* `detail` is the former path */
	NOTICE_DELETED,
	NOTICE_ACL,  /* `detail` is the mailbox's new ACL */
	NOTICE_SENT, /* `detail` has a varint-counted address and name for each recipient */
	/* From feature level 4. `detail` has varint-counted texts: the queue id, Message-ID, ENVID,
	 * sender, recipient as given, final recipient, status, reply and peer. */
	NOTICE_RELAYED,
	NOTICE_DELAYED,
	NOTICE_BOUNCED,
};

struct log_notice {
	uint8_t kind; /* readers ignore kinds that they do not know */
	struct slice path, detail;
};

struct log_grant {
	struct account_id account; /* nil: anyone */
	bool is_granted;
};

struct expunged_message {
	uint32_t uid;
	struct message_id message;
	struct blob_id blob;
	struct uuid thread_id;     /* nil in format 1 */
	uint64_t internal_date_us; /* 0 for a move in format 1 */
	/* The remaining fields are set only for a deletion. */
	uint16_t flags;
	struct keyword_set keywords; /* bits of the item's slots */
};

struct log_item {
	enum log_item_kind kind;
	struct mailbox_id mailbox;

	/* LOG_APPEND. LOG_THREAD sets the UID, the keys, and the row's message_id, thread_id and
	 * internal_date_us. */
	uint32_t uid;
	uint32_t uidvalidity;
	struct mailbox_message row;
	struct slice thread_keys; /* 8 bytes each: the keys that now lead to row.thread_id */

	/* LOG_FLAGS */
	enum flag_mode mode;
	uint16_t flags;
	struct keyword_set keywords;
	struct uid_set uids;
	struct uid_set toggled; /* includes the `uids` whose \Deleted flag has changed */

	/* LOG_EXPUNGE */
	struct expunged_message *expunged; /* ascending by UID */
	size_t expunged_count;
	bool is_deletion; /* expunged, not moved; the next four members apply only then */
	bool in_vault;
	uint64_t deleted_us;        /* see deletion_time() */
	struct slice path;          /* the mailbox's path */
	struct keyword_names slots; /* the names of the keyword slots that the messages use */

	/* LOG_METADATA */
	struct slice names; /* varint-counted */

	/* LOG_GRANTS */
	struct log_grant *grants;
	size_t grant_count;

	/* LOG_ACCOUNT_ROW */
	struct log_account_row account_row;
	/* LOG_TAKEN */
	uint64_t pass;
	/* LOG_NOTICE */
	struct log_notice notice;
	/* LOG_JOURNAL */
	struct slice journal;
};

/* Begins an entry; items are appended to it. */
struct buf log_entry_begin(struct arena *arena);
void log_entry_append(struct buf *entry, struct mailbox_id mailbox, uint32_t uid,
	uint32_t uidvalidity, const struct mailbox_message *row, struct slice thread_keys);
void log_entry_thread(struct buf *entry, struct mailbox_id mailbox, uint32_t uid,
	const struct mailbox_message *row, struct slice thread_keys);
void log_entry_flags(struct buf *entry, struct mailbox_id mailbox, enum flag_mode mode,
	uint16_t flags, const struct keyword_set *keywords, const struct uid_set *uids,
	const struct uid_set *toggled);
void log_entry_expunge(struct buf *entry, struct mailbox_id mailbox,
	const struct expunged_message *expunged, size_t count);
void log_entry_deletion(struct buf *entry, struct mailbox_id mailbox, struct slice path,
	const struct keyword_names *slots, bool in_vault, const struct expunged_message *expunged,
	size_t count, uint64_t deleted_us);
void log_entry_mailbox(struct buf *entry, struct mailbox_id mailbox);
/* In `names`, each name is preceded by its length as a varint. */
void log_entry_metadata(struct buf *entry, struct mailbox_id mailbox, struct slice names);

void log_entry_grants(
	struct buf *entry, struct mailbox_id mailbox, const struct log_grant *grants, size_t count);

void log_entry_account_row(
	struct buf *entry, struct mailbox_id mailbox, const struct log_account_row *row);

void log_entry_taken(struct buf *entry, struct account_id generation, uint64_t pass);

void log_entry_notice(struct buf *entry, struct mailbox_id mailbox, struct log_notice notice);
void log_entry_journal(struct buf *entry, struct mailbox_id mailbox, struct slice fields);

/* Iterates over the items of an entry. Their slices borrow from the entry. `err` is ERR_CORRUPT for
 * damage, and ERR_UNAVAILABLE for a required item that only a newer version knows. */
struct log_reader {
	struct reader reader;
	struct op *op;
	struct error *err;
	uint8_t format;
	bool wants_account_rows; /* the caller may set this flag and the three below */
	bool wants_taken;
	bool wants_notices;
	bool wants_journal;
};
struct log_reader log_entry_read(struct op *op, struct slice entry);
bool log_reader_next(struct log_reader *log, struct log_item *ret_item);

/* Applies a flag change to one message's flags and keywords. */
void flags_apply(enum flag_mode mode, uint16_t flags, const struct keyword_set *keywords,
	uint16_t *inout_flags, struct keyword_set *inout_keywords);
/* As flags_apply(), but honours `kept_flags` and `keeps_keywords`. `keywords` holds the bits of the
 * keywords that the change names. */
void flag_change_apply(const struct flag_change *change, const struct keyword_set *keywords,
	uint16_t *inout_flags, struct keyword_set *inout_keywords);
