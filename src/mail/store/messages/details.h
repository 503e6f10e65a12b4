#pragma once

/* Reads what a message list shows of many messages at once, without their content. */

#include "mail/store/mailbox.h"

struct message_details {
	bool is_found;
	struct message_summary summary; /* the members that message_details_find() fills */
};

/* message_details_find() for each message. Those that are not cached are read together. */
MUST_CHECK struct error *message_details_find_many(struct op *op, struct mail_store *store,
	const struct message *const *messages, size_t count, struct message_details **ret_details);

/* Reads the messages' summaries into the cache together. Does nothing if those of the first and the
 * last message are cached already. */
MUST_CHECK struct error *summaries_read_ahead(
	struct op *op, struct mail_store *store, const struct message *messages, size_t count);
