#pragma once

/* Within src/mta/intake: turns addressees into one queued mail. */

#include "mta/intake/plan.h"

/* Returns the idempotency key, with which all attempts for this recipient store one copy. */
struct slice idempotency_key_of(struct op *op, const struct delivery_mail *mail,
	const struct delivery_recipient *recipient);

/* Queues the mail for all addressees of `group` or for none, in one write, and sets their outcomes.
 * If all addressees have failed already, they are refused unless `must_report` is set. */
void enqueue(struct op *op, const struct delivery_service *service, struct delivery_mail *mail,
	struct addressee *const *group, size_t count, bool must_report);
