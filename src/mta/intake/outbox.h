#pragma once

/* Moves mail from an account's outbox into the queue. */

#include "mta/local/outgoing.h"

/* Queues the mail of an entry that this operation has committed or claimed. This is the
 * `send_outgoing` of a delivery_service. */
MUST_CHECK struct error *outgoing_queue(struct op *op, const struct delivery_service *service,
	struct account_id account, const struct outbox_entry *entry,
	const struct outgoing *outgoing);

/* The outbox_finisher; `service` is a delivery_service with a queue. */
MUST_CHECK struct error *outgoing_finish(
	struct op *op, void *service, struct account_id account, const struct outbox_entry *entry);
