#pragma once

/* With several data centres, the local replicas may lack a name that a majority elsewhere has just
 * created. So a recipient is refused permanently only after a majority has been read. */

#include "users/directory/account.h"

/* Returns false with a single data centre, and in the data centre that survives a failover, which
 * decides alone. */
bool directory_may_lag(const struct accounts *accounts);

/* `names` are the addresses that the recipient led to. The result is ERR_UNAVAILABLE unless a
 * majority has the same users and aliases for these names, and the same `domain`, as this data
 * centre. */
MUST_CHECK struct error *directory_confirm_unknown(struct op *op, struct accounts *accounts,
	struct slice domain, const struct slice *names, size_t count);

/* Confirms that the recipient's domain is not local. The result is ERR_UNAVAILABLE unless a
 * majority agrees. */
MUST_CHECK struct error *directory_confirm_foreign(
	struct op *op, struct accounts *accounts, struct slice recipient);
