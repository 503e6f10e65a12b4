#pragma once

/* Passes what has become of queued mail on to the result stage, and to subscribers of events. */

#include "mta/local/deliver.h"
#include "mta/rules/rules.h"

/* False for a state that is not passed on, such as a delivery to a local mailbox. */
bool result_outcome(const struct queue_recipient *recipient, enum rule_outcome *ret_outcome);

/* Runs the stage for the recipients with PENDING_RULES. After an error it must be repeated. */
MUST_CHECK struct error *results_apply_rules(struct op *op, const struct delivery_service *service,
	struct rules *rules, struct queue_item *item, struct slice content);

/* The same for PENDING_EVENT: commits the events to the log of the submitter, or of the operator.
 */
MUST_CHECK struct error *results_publish(struct op *op, const struct delivery_service *service,
	const struct queue_item *item, struct slice content);
