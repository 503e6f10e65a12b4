#pragma once

/* Mail that a Sieve script sends: redirects, vacation replies, notifications and MDNs. It goes into
 * the account's outbox with the delivery's commit, and from there into the queue once. */

#include "mta/local/deliver.h"
#include "mail/store/outbox.h"

struct outgoing {
	struct slice sender;    /* empty for <> */
	struct slice forwarder; /* as in struct delivery_mail */
	const struct slice *recipients;
	size_t recipient_count;
	struct slice content;
	uint8_t flags, spam_level, virus_level;
	struct uuid cause;
	struct uuid sender_tenant; /* of a redirect */
	/* Not empty: it is sent only if Sieve does not remember this key, and then remembered. */
	struct slice memory_key;
	uint64_t memory_seconds;
};

/* Stores it, and makes the entry for a MAIL_SEND step. */
MUST_CHECK struct error *outgoing_store(struct op *op, const struct delivery_service *service,
	const struct outgoing *outgoing, struct outbox_entry *ret_entry);

/* The result borrows from `bytes`. ERR_CORRUPT. */
MUST_CHECK struct error *outgoing_decode(
	struct op *op, struct slice bytes, struct outgoing *ret_outgoing);
