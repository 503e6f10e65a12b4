#pragma once

/* The fields of LOG_JOURNAL items, which tell who made a change and what it replaced. Pure. */

#include "mail/model/log_entry.h"

enum log_journal_kind {
	LOG_JOURNAL_ACTOR = 1,
	LOG_JOURNAL_FLAGS = 2,
	LOG_JOURNAL_FOLDER = 3,
	LOG_JOURNAL_ORIGIN = 4,
	LOG_JOURNAL_SETTING = 5,
};

struct flag_state {
	uint16_t flags;
	struct keyword_set keywords;
};

/* A group of messages that had the same flags before a change. */
struct flag_transition {
	struct flag_state before, after;
	struct uid_set uids;
};

struct folder_state {
	struct slice path; /* empty: the folder does not exist */
	struct slice acl;
	uint32_t special_use;
};

struct log_journal {
	uint8_t kind; /* readers ignore kinds that they do not know */
	/* LOG_JOURNAL_ACTOR */
	struct actor actor;
	/* LOG_JOURNAL_FLAGS */
	struct keyword_names slots;
	struct flag_transition *transitions;
	size_t transition_count;
	/* LOG_JOURNAL_FOLDER */
	struct folder_state before, after;
	/* LOG_JOURNAL_ORIGIN: the message that the entry appends at this UID is a restored one. */
	uint32_t uid;
	struct message_id origin;
	/* LOG_JOURNAL_SETTING */
	struct slice sentence;
};

void log_journal_actor(struct buf *entry, const struct actor *actor);
void log_journal_flags(struct buf *entry, struct mailbox_id mailbox,
	const struct keyword_names *slots, const struct flag_transition *transitions, size_t count);
void log_journal_folder(struct buf *entry, struct mailbox_id mailbox, struct folder_state before,
	struct folder_state after);
void log_journal_origin(
	struct buf *entry, struct mailbox_id mailbox, uint32_t uid, struct message_id origin);
void log_journal_setting(struct buf *entry, struct slice sentence);

/* The result borrows from `fields`. ERR_CORRUPT: the fields cannot be decoded. */
MUST_CHECK struct error *log_journal_read(
	struct op *op, struct slice fields, struct log_journal *ret_journal);
