#pragma once

/* Compares a user's rights with those of an administrator who is restricted to some domains. With
 * the user's password or mail, such an administrator could gain the user's rights. Any thread. */

#include "users/directory/account.h"

/* ERR_DENIED if the user has a right that the administrator of this set of domains lacks. `address`
 * is normalised. `has_tenant` says that the set is a whole tenant, and not one domain. */
MUST_CHECK struct error *user_must_not_outrank(struct op *op, struct accounts *accounts,
	struct slice address, struct slice domains, bool has_tenant);
