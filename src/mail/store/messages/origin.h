#pragma once

/* A message that is restored gets a new id, and records the id that it had first: its origin. The
 * vault, undo and backups all restore by origin, so none repeats what another has done. */

#include "mail/store/mailbox.h"
#include "mail/store/messages/by_date.h"

/* Returns the origin of each message. That is the message's own id if it was not restored, or if
 * its summary is lost. */
MUST_CHECK struct error *message_origins(struct op *op, struct mail_store *store,
	const struct message_id *ids, size_t count, struct message_id *ret_origins);

/* Finds a message in the account's folders that has this origin and INTERNALDATE. */
MUST_CHECK struct error *message_find_by_origin(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id origin, uint64_t date_us, bool *ret_found,
	struct date_key *ret_copy);
