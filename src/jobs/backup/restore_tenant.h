#pragma once

/* Keeps an account restore from giving one customer's mail to another. */

#include "jobs/backup/restore_target.h"

/* ERR_INVALID if the tenant of `address` differs, or may differ, from the one that had the account
 * in the run, unless the request allows that. */
MUST_CHECK struct error *restore_check_tenant(struct op *op, const struct target_lookup *t,
	const struct backup_entry *entry, struct slice address);
