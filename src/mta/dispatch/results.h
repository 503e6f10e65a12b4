#pragma once

/* Passes the delivery results of queued mail to the result stage of the rules, and to the
 * subscribers of events. */

#include "mta/local/deliver.h"
#include "mta/rules/rules.h"

/* Returns false for a state that the rules do not see, such as a delivery to a local mailbox. */
bool result_outcome(const struct queue_recipient *recipient, enum rule_outcome *ret_outcome);

/* Runs the result stage for the recipients with PENDING_RULES. After an error, the caller must
 * repeat the call. */
MUST_CHECK struct error *results_apply_rules(struct op *op, const struct delivery_service *service,
	struct rules *rules, struct queue_item *item, struct slice content);

/* Commits the events of the recipients with PENDING_EVENT to the log of the submitter, or of the
 * operator. After an error, the caller must repeat the call. */
MUST_CHECK struct error *results_publish(struct op *op, const struct delivery_service *service,
	const struct queue_item *item, struct slice content);
