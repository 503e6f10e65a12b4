#pragma once

/* Gives a user an empty account in place of the present one. One write of the user's record changes
 * over, so the address takes mail at every moment. The record then names the former account until
 * that is removed. `user` is as user_get() gave it. Any thread. */

#include "users/directory/account.h"

/* A user who was being removed stays, but disabled. ERR_CONFLICT: the account has been replaced
 * meanwhile. */
MUST_CHECK struct error *user_replace_account(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct account_id successor);

/* Removes the mail of user->former_account, and then the record's mention of it. */
MUST_CHECK struct error *user_remove_former_account(
	struct op *op, struct accounts *accounts, const struct user_info *user);
