#pragma once

/* One log row, decoded for the journal and for undo. */

#include "storage/commit/commit.h"
#include "mail/model/acl.h"
#include "mail/model/log_journal.h"
#include "mail/store/store.h"

struct journal_item {
	struct mailbox_id mailbox;
	struct log_journal fields;
};

struct change {
	uint64_t modseq;
	struct actor actor;
	struct log_item *appends;
	size_t append_count;
	/* For a move, the item that removes the appends' sources, in the same order; otherwise
	 * NULL. */
	const struct log_item *move;
	const struct log_item *deletion; /* the item that deletes messages, or NULL */
	const struct log_item *flags;    /* the first flag change, or NULL */
	bool changes_folder, is_merge;
	struct journal_item *journal;
	size_t journal_count;
};

/* The result is in the arena, and borrows from the row. */
MUST_CHECK struct error *change_decode(
	struct op *op, const struct log_row *row, struct change *ret_change);

/* Returns the original id of the restored message that the change appends at this UID, or nil if
 * there is none. */
struct message_id change_origin(const struct change *change, uint32_t uid);

/* The system flags and keywords that `to` has and `from` lacks, by name. */
struct keyword_names flags_gained(struct arena *arena, const struct keyword_names *slots,
	const struct flag_state *from, const struct flag_state *to);

struct acl_difference {
	struct acl_entry entry; /* the entry with its rights before the change */
	unsigned rights;        /* the rights after the change */
};

MUST_CHECK struct error *acl_differences(struct op *op, struct slice before, struct slice after,
	struct acl_difference **ret_differences, size_t *ret_count);

/* Returns a text such as "bob@example.org: lrs", or "…: none". */
const char *acl_entry_text(struct arena *arena, const struct acl_entry *entry, unsigned rights);

/* Is the path that of this folder, or of one below it? */
bool path_is_within(struct slice path, struct slice folder);

struct message_title {
	struct slice subject, from; /* both empty if the message has been removed */
};

MUST_CHECK struct error *message_title_get(struct op *op, struct mail_store *store,
	struct message_id id, struct message_title *ret_title);

/* Finds the id of the message with this UID. It is nil if the mailbox no longer has the UID. */
MUST_CHECK struct error *message_id_at(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, uint32_t uid,
	struct message_id *ret_id);

/* Returns a text such as "1 message" or "2 messages". */
const char *count_text(struct arena *arena, uint64_t count, const char *noun);
