#pragma once

/* Throw-away addresses: aliases with a random name, which a user makes and closes. Results are in
 * the operation's arena. Any thread. */

#include "storage/schema/throwaway.h"
#include "users/directory/account.h"

struct throwaway_info {
	struct slice address;
	struct throwaway row;
	bool is_open; /* its alias leads to the user alone */
};

/* Returns whether the normalised address has the form of a throw-away address. */
bool looks_like_throwaway(struct slice address);

/* Lists the user's throw-away addresses in ascending order, without the addresses whose alias an
 * administrator has removed. */
MUST_CHECK struct error *throwaway_list(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct throwaway_info **ret_all, size_t *ret_count);

/* ERR_LIMIT: the user has made too many throw-away addresses. */
MUST_CHECK struct error *throwaway_create(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct slice note, struct slice *ret_address);

/* Closes the address, which then refuses mail, even with a catch-all. The call is idempotent.
 * ERR_NOT_FOUND: the user has not made this address. */
MUST_CHECK struct error *throwaway_close(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct slice address);
