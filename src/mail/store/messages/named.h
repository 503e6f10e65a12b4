#pragma once

/* Messages by their Message-ID, whoever's they are and whichever node took them. What came before
 * Holdfast noted them is not found. Any thread; results live in the operation's arena. */

#include "mail/store/mailbox.h"

struct named_message {
	struct account_id account;
	struct message_id id;
	struct uuid operation; /* that brought it; nil: not known */
};

/* Some may be in no mailbox, or have never come to one. `name_hash`: message_id_hash. `account`
 * NULL: of any. The latest of each account first; at most `most`. One read. */
MUST_CHECK struct error *messages_named(struct op *op, struct mail_store *store, uint64_t name_hash,
	const struct account_id *account, size_t most, struct named_message **ret_messages,
	size_t *ret_count);

struct placed_message {
	struct mailbox_id mailbox;
	struct message message;
};

/* Where a message is now; at most `most` places. None: it was deleted, its account too, or its
 * places are damaged. */
MUST_CHECK struct error *message_locations(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, size_t most,
	struct placed_message **ret_places, size_t *ret_count);
