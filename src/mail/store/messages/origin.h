#pragma once

/* A message that is restored gets a new id, and records the id that it had first: its origin. The
 * vault, undo and backups all restore by origin, so none repeats what another has done. */

#include "mail/store/mailbox.h"
#include "mail/store/messages/by_date.h"

/* Returns the origin of each message. That is the message's own id if it was not restored, or if
 * its summary is lost. */
MUST_CHECK struct error *message_origins(struct op *op, struct mail_store *store,
	const struct message_id *ids, size_t count, struct message_id *ret_origins);

struct origin_query {
	struct message_id origin;
	uint64_t date_us; /* INTERNALDATE */
	/* Results. */
	bool found;
	struct date_key copy;
};

/* Finds, for each query, a message in the account's folders that has its origin and date. */
MUST_CHECK struct error *messages_find_by_origin(struct op *op, struct mail_store *store,
	struct account_id account, struct origin_query *queries, size_t count);
