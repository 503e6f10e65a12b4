#pragma once

/* Applies the rules of the send stage to one attempt to reach other servers. */

#include "base/clock.h"
#include "mta/queue/queue.h"
#include "mta/repository/repository.h"
#include "mta/rules/rules.h"

#define RULES_DEADLINE_NS (120 * NS_PER_S)

/* Recipients that get the same message by the same route. */
struct send_batch {
	struct queue_recipient **recipients;
	size_t count;
	struct slice route; /* empty: the domains select the route */
	struct slice content;
};

typedef void (*batch_sender)(struct op *op, void *context, struct queue_attempt *attempt,
	const struct send_batch *batch);

/* This function and the next serve the result stage as well as the send stage. */
struct rule_facts queued_facts(const struct queue_item *item, struct slice content);
MUST_CHECK struct error *keep_queued(struct op *op, struct mail_store *store,
	struct accounts *accounts, const struct queue_item *item, const struct send_batch *batch,
	struct rule_storing where);
/* What a repository stores of a queued recipient, apart from its parameters and route. */
struct repository_recipient queued_recipient_to_keep(const struct queue_recipient *recipient);

/* Every pending recipient either gets its result from a rule, or is passed to `send`. `rules` may
 * be NULL. */
void send_by_rules(struct op *op, struct rules *rules, struct mail_store *store,
	struct accounts *accounts, struct queue_attempt *attempt, batch_sender send, void *context);
