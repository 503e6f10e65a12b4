#pragma once

/* Finds the mailboxes that held a message before a recent commit, whether or not the account's
 * projections have been written. The log does not name the source of a copy. */

#include "mail/store/mailbox.h"

/* Holds the account's unapplied log, so that many messages share one read of it. */
struct past_locations;

/* The result is in the operation's arena, and must be closed before the arena is released. */
MUST_CHECK struct error *past_locations_open(struct op *op, struct mail_store *store,
	struct account_id account, struct past_locations **ret_past);
/* Accepts NULL. */
void past_locations_close(struct past_locations *past);

/* Returns the mailboxes that have held the message since before `modseq`. If the message was last
 * expunged after `modseq`, the mailbox of that expunge is included too. Moves and earlier expunges
 * leave no record. A mailbox may be listed more than once. */
MUST_CHECK struct error *past_locations_find(struct op *op, const struct past_locations *past,
	struct message_id id, uint64_t modseq, struct uuid **ret_mailboxes, size_t *ret_count);
