#pragma once

/* Applies a change at the source to a message that was imported earlier: new flags, a new folder,
 * or both. Only the difference between the source's old and new flags is applied, so changes that
 * the user made here are kept. Repeating a change has no further effect. */

#include "mail/store/store.h"

struct message_change {
	struct account_id account;
	/* The mailbox that the message was imported to; may no longer exist. */
	struct mailbox_id mailbox;
	uint32_t uid;
	struct slice sha256; /* a message with other content is never changed */
	uint64_t size;
	struct slice old_flags, new_flags; /* migrate/flag_list.h */
	struct mailbox_id destination;
};

struct changed_message {
	bool is_found; /* false: the user has deleted or moved the message */
	uint32_t uidvalidity, uid;
};

MUST_CHECK struct error *message_change_apply(struct op *op, struct mail_store *store,
	const struct message_change *change, struct changed_message *ret_changed);
