#pragma once

/* Gives a user an empty account in place of the present account. A single write of the user's
 * record switches the accounts, so the address takes mail at every moment. The record then names
 * the former account until that account is removed. `user` is the result of user_get(). Any
 * thread. */

#include "users/directory/account.h"

/* A user who was being removed stays, but disabled. ERR_CONFLICT: the account has been replaced
 * meanwhile. */
MUST_CHECK struct error *user_replace_account(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct account_id successor);

/* Removes the mail of user->former_account, and then clears that field in the user's record. */
MUST_CHECK struct error *user_remove_former_account(
	struct op *op, struct accounts *accounts, const struct user_info *user);
