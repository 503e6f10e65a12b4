#pragma once

/* Finds the account that owns an address. resolve.c implements these functions. */

#include "users/directory/account.h"

/* Checks whether the address is the account's own, or an alias that leads to this account alone.
 * Groups, forwards, patterns and catch-alls have no owner. */
MUST_CHECK struct error *account_owns_address(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_owns);

/* Finds the account that owns the address, as account_owns_address() defines it. The result is nil
 * if no account does. */
MUST_CHECK struct error *address_find_owner(struct op *op, struct accounts *accounts,
	struct slice address, struct account_id *ret_owner);

/* As account_may_send_as, but also while the user is disabled. */
MUST_CHECK struct error *account_could_send_as(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_could);
