#pragma once

/* Within src/mta/intake: turns addressees into one queued mail. */

#include "mta/intake/plan.h"

/* The key that makes every attempt for this recipient give one copy. */
struct slice idempotency_key_of(struct op *op, const struct delivery_mail *mail,
	const struct delivery_recipient *recipient);

/* One write queues the mail for all of them or for none, and each gets its outcome. If all have
 * failed already, they are refused unless `must_report` is set. */
void enqueue(struct op *op, const struct delivery_service *service, struct delivery_mail *mail,
	struct addressee *const *group, size_t count, bool must_report);
