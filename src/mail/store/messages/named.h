#pragma once

/* Finds messages by Message-ID, across all accounts and nodes. Messages stored before this index
 * existed are not found. Any thread may call; results are allocated in the operation's arena. */

#include "mail/store/mailbox.h"

struct named_message {
	struct account_id account;
	struct message_id id;
	struct uuid operation; /* the operation that stored the message; nil: unknown */
};

/* Returns up to `most` messages, newest first within each account, with one read. Some may be
 * deleted, or may never have been committed. `name_hash` comes from message_id_hash(). If `account`
 * is NULL, all accounts are searched. */
MUST_CHECK struct error *messages_named(struct op *op, struct mail_store *store, uint64_t name_hash,
	const struct account_id *account, size_t most, struct named_message **ret_messages,
	size_t *ret_count);

struct located_message {
	struct mailbox_id mailbox;
	struct message message;
};

/* Returns up to `most` current locations of a message. There are none if the message or its account
 * was deleted, or if its location rows are damaged. */
MUST_CHECK struct error *message_locations(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, size_t most,
	struct located_message **ret_places, size_t *ret_count);
