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
	struct uuid sender_tenant; /* the sender's tenant, for a redirect */
	uint64_t arrived_us;       /* as in struct delivery_mail; stored from feature level 9 */
	/* If this key is not empty, the mail is sent only if Sieve does not remember the key. Sieve
	 * then remembers it. */
	struct slice memory_key;
	uint64_t memory_seconds;
};

/* Stores the outgoing mail, and makes the entry for a MAIL_SEND step. */
MUST_CHECK struct error *outgoing_store(struct op *op, const struct delivery_service *service,
	const struct outgoing *outgoing, struct outbox_entry *ret_entry);

/* The result borrows from `bytes`. Returns ERR_CORRUPT if they are malformed. */
MUST_CHECK struct error *outgoing_decode(
	struct op *op, struct slice bytes, struct outgoing *ret_outgoing);
