#pragma once

/* Finds the aliases, groups and other users' forwards that lead to a user. Any thread. */

#include "users/directory/account.h"

struct membership {
	struct slice address;
	bool is_forward;
	bool is_sole; /* the alias or forward leads only to this user */
	/* The arguments for membership_end(). The target is the user's address, or an address that
	 * leads only to the user. */
	struct slice stored_name, target;
};

struct memberships {
	struct membership
		*items; /* in the operation's arena; each item precedes the aliases that it names */
	size_t count;
};

/* Until the index of target_index.h is complete, this function reads all aliases, a page at a time.
 * A `user` without an account stands for the alias at that address. */
MUST_CHECK struct error *memberships_find(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct memberships *ret_memberships);

MUST_CHECK struct error *membership_end(
	struct op *op, struct accounts *accounts, struct slice stored_name, struct slice target);

/* Checks whether the resolver skips this target once the user at `address` has left. If not, the
 * target's mail goes wherever the user's mail goes. */
MUST_CHECK struct error *membership_is_skipped(struct op *op, struct accounts *accounts,
	const struct membership *membership, struct slice address, bool *ret_is);
