#pragma once

/* Finds a message that its account has just removed. Its content is kept for the grace period. */

#include "mail/store/mailbox.h"

/* The result can be passed to message_content(). ERR_NOT_FOUND unless the account expunged a copy
 * of the message at or after `since_us`, and it has not been purged or recalled. */
MUST_CHECK struct error *message_find_departed(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, uint64_t since_us,
	struct message *ret_message);

/* Removes from a list of expunged messages those that an administrator has recalled
 * (mail/vault/recall.h), because their user may no longer read them. */
MUST_CHECK struct error *messages_drop_recalled(struct op *op, struct mail_store *store,
	struct account_id account, struct message *messages, size_t *inout_count);
