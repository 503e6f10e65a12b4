#pragma once

/* The aliases, groups and other users' forwards that lead to a user. Any thread. */

#include "users/directory/account.h"

struct membership {
	struct slice address;
	bool is_forward;
	bool is_sole; /* it leads to nobody else */
	/* For membership_end. The target is the user's address, or one that leads only there. */
	struct slice stored_name, target;
};

struct memberships {
	struct membership
		*items; /* in the operation's arena; each before the aliases that it names */
	size_t count;
};

/* Until target_index.h is complete, this reads all aliases, a page at a time. A `user`
 * without an account stands for the alias at that address. */
MUST_CHECK struct error *memberships_find(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct memberships *ret_memberships);

MUST_CHECK struct error *membership_end(
	struct op *op, struct accounts *accounts, struct slice stored_name, struct slice target);

/* Does the resolver skip this target once the user at `address` has left? Otherwise its mail
 * follows the user's. */
MUST_CHECK struct error *membership_is_skipped(struct op *op, struct accounts *accounts,
	const struct membership *membership, struct slice address, bool *ret_is);
