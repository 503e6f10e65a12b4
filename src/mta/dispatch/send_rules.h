#pragma once

/* Applies the rules of the send stage to one attempt to reach other servers. */

#include "mta/queue/queue.h"
#include "mta/rules/rules.h"

/* Recipients that get the same message by the same route. */
struct send_batch {
	struct queue_recipient **recipients;
	size_t count;
	struct slice route; /* empty: by the domains */
	struct slice content;
};

typedef void (*batch_sender)(struct op *op, void *context, struct queue_attempt *attempt,
	const struct send_batch *batch);

/* Every pending recipient either gets its result from a rule, or is passed to `send`. `rules` may
 * be NULL. */
void send_by_rules(struct op *op, struct rules *rules, struct mail_store *store,
	struct queue_attempt *attempt, batch_sender send, void *context);
