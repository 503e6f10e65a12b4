#pragma once

/* Records a user's tenant at the removal. The mail in the vault stays that tenant's, even if the
 * domain later changes its owner. A user who was removed before feature level 7 has no record.
 * Thread-safe. */

#include "jobs/lifecycle/lifecycle.h"
#include "storage/schema/removed_user.h"

MUST_CHECK struct error *removed_user_record(struct op *op, const struct lifecycle *life);

/* Reads the record of the account's removal. *ret_found is false if the account still has its
 * user. */
MUST_CHECK struct error *removed_user_find(struct op *op, struct mail_store *store,
	struct accounts *accounts, struct account_id account, bool *ret_found,
	struct removed_user *ret_row);

MUST_CHECK struct error *removed_user_forget(
	struct op *op, struct mail_store *store, struct account_id account);
