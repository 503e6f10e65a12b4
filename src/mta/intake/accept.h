#pragma once

/* Takes responsibility for a mail while there is a queue: what cannot be put into a mailbox at once
 * goes to the queue, so that one reply is right for every recipient. */

#include "mta/local/deliver.h"

struct delivery_outcome {
	struct uuid queue_id; /* nil: nothing was queued */
	bool has_direct;      /* some mailbox has the mail already */
	size_t retries;       /* recipients that had it from an earlier attempt */
	struct slice about;   /* after an error: the recipient that it is about, if any */
	struct slice refusal; /* not empty: nothing was accepted, and this is the SMTP reply */
};

/* The service must have one of its queues. Without an error or a refusal, every target has the
 * mail, will get it, or will be reported to the sender. */
MUST_CHECK struct error *delivery_accept(struct op *op, const struct delivery_service *service,
	struct delivery_mail *mail, const struct delivery_recipient *recipients, size_t count,
	struct delivery_outcome *ret_outcome);

/* As delivery_resolve, but an address in another domain is its own target. */
MUST_CHECK struct error *delivery_resolve_any(struct op *op, const struct delivery_service *service,
	struct delivery_recipient *recipient);

/* As mailbox_has_room. With a local queue, an account whose home cannot be asked has room. */
MUST_CHECK struct error *delivery_has_room(struct op *op, const struct delivery_service *service,
	struct account_id account, uint64_t size, bool *ret_has_room);
