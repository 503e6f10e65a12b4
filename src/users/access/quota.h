#pragma once

/* Reads and sets quotas on behalf of a principal (RFC 9208). Each account is one quota root. */

#include "users/access/access.h"
#include "users/directory/account.h"

/* A quota root that the principal may read. Only access/ fills it in. */
struct access_quota_root {
	struct account_id account;
	struct slice address; /* may be empty for the principal's own account */
};

/* Finds a quota root by its user's address; an empty address means the principal's own root.
 * ERR_NOT_FOUND: the root is another user's, and the principal is not its quota administrator. */
MUST_CHECK struct error *access_find_quota_root(struct op *op, struct principal who,
	struct slice address, struct access_quota_root *ret_root);

/* The root of a mailbox that the principal may read. */
MUST_CHECK struct error *access_quota_root_of(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct access_quota_root *ret_root);

MUST_CHECK struct error *access_quota(struct op *op, struct principal who,
	const struct access_quota_root *root, struct quota *ret_quota);

/* Sets a user's quota. ERR_DENIED: the principal is not a quota administrator of that user, or
 * there is no such user. */
MUST_CHECK struct error *access_set_quota(struct op *op, struct principal who, struct slice address,
	struct quota_limits limits, struct access_quota_root *ret_root);
