#pragma once

/* While a user lives on the old server, the account is locked: it holds a copy that only the move
 * changes. The lock names the id of the move's operation, so a second move fences the first. */

#include "mail/store/store.h"

/* ERR_INVALID: the account has mail. Does nothing to a locked account. */
MUST_CHECK struct error *account_lock(
	struct op *op, struct mail_store *store, struct account_id account);

/* Lets operations with the id of `op`, and no others, change a locked account. ERR_INVALID: it is
 * not locked. */
MUST_CHECK struct error *account_claim(
	struct op *op, struct mail_store *store, struct account_id account);

MUST_CHECK struct error *account_unlock(
	struct op *op, struct mail_store *store, struct account_id account);

MUST_CHECK struct error *account_is_locked(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_is_locked);

/* For a task, which would else wait for the end of the move. ERR_INVALID: the account is locked. */
MUST_CHECK struct error *account_require_unlocked(
	struct op *op, struct mail_store *store, struct account_id account);

/* For plan functions. ERR_UNAVAILABLE, or ERR_DENIED for a task: the account is locked.
 * ERR_CANCELLED: op->is_mover is set, but `op` has lost the lock. */
MUST_CHECK struct error *plan_check_writable(struct op *op, struct commit_plan *plan);
