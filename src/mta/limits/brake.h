#pragma once

/* The brake holds a login's mail to other servers in this data centre's queue, until an operator
 * releases it. Any thread. */

#include "base/health.h"
#include "storage/schema/sending.h"
#include "users/directory/account.h"

/* The result is all zeroes if the brake has never been set. */
MUST_CHECK struct error *brake_get(struct op *op, struct accounts *accounts,
	struct account_id account, struct sending_brake *ret_brake);

static inline bool brake_holds(const struct sending_brake *brake)
{
	return brake->since_us && !brake->released_us;
}

/* Does nothing if the login is exempt, is held already, or was released less than a day ago. */
MUST_CHECK struct error *brake_set(
	struct op *op, struct accounts *accounts, struct account_id account, const char *reason);

/* Does nothing unless the brake holds. The caller then flushes the login's mail. */
MUST_CHECK struct error *brake_release(
	struct op *op, struct accounts *accounts, struct account_id account);

/* Deletes the record, so the caller must have put the login's mail under a queue hold. */
MUST_CHECK struct error *brake_forget(
	struct op *op, struct accounts *accounts, struct account_id account);

void brake_find_faults(struct op *op, struct accounts *accounts, struct health_report *report);
