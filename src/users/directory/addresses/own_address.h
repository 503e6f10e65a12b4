#pragma once

#include "users/directory/account.h"

/* Is it the account's address, or an alias that leads to this account alone? Groups, forwards,
 * patterns and catch-alls are nobody's own. */
MUST_CHECK struct error *account_owns_address(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_owns);

/* The one account that an address belongs to in that sense; nil if there is none. */
MUST_CHECK struct error *address_find_owner(struct op *op, struct accounts *accounts,
	struct slice address, struct account_id *ret_owner);

/* As account_may_send_as, but also while the user is disabled. */
MUST_CHECK struct error *account_could_send_as(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_could);
