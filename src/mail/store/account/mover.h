#pragma once

/* While a user's mail is still served by the old server, the account here is locked. It holds a
 * copy that only `holdfastctl move` changes. The lock records the id of the move's operation, so a
 * second move fences off the first. */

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

/* Fails with ERR_INVALID if the account is locked. A task calls this, because it would otherwise
 * wait until the move ends. */
MUST_CHECK struct error *account_require_unlocked(
	struct op *op, struct mail_store *store, struct account_id account);

/* For plan functions. ERR_UNAVAILABLE, or ERR_DENIED for a task: the account is locked.
 * ERR_CANCELLED: op->is_mover is set, but `op` has lost the lock. */
MUST_CHECK struct error *plan_check_writable(struct op *op, struct commit_plan *plan);
