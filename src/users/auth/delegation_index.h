#pragma once

/* Lists the accounts that are delegated to a user. Only delegation_authorize() decides whether the
 * user may open such an account. Delegations from before feature level 2 are not listed. Any
 * thread. */

#include "users/directory/account.h"

MUST_CHECK struct error *delegation_index_set(struct op *op, struct accounts *accounts,
	struct account_id owner, struct account_id delegate, bool is_listed);

MUST_CHECK struct error *delegation_index_has(struct op *op, struct accounts *accounts,
	struct account_id owner, struct account_id delegate, bool *ret_has);

/* Lists at most 1,000 accounts that are delegated to `delegate`. */
MUST_CHECK struct error *delegation_index_list(struct op *op, struct accounts *accounts,
	struct account_id delegate, struct account_id **ret_owners, size_t *ret_count);
