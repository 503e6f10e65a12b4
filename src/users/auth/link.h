#pragma once

/* Stores single-use links, and a user's recovery address. Only the hash of a link's secret is
 * stored. Results are in the operation's arena. Any thread. */

#include "storage/schema/user_link.h"
#include "users/directory/account.h"

/* Replaces the user's link of this kind, and fills in the link's hash, state and creation time.
 * *ret_secret cannot be retrieved later. */
MUST_CHECK struct error *link_create(struct op *op, struct accounts *accounts,
	const struct user_info *user, enum link_kind kind, struct user_link link,
	struct slice *ret_secret);

/* Finds the user's link of this kind, unless it has expired or the user has changed since. */
MUST_CHECK struct error *link_find(struct op *op, struct accounts *accounts,
	const struct user_info *user, enum link_kind kind, struct user_link *ret_link,
	bool *ret_found);

struct opened_link {
	enum link_kind kind;
	struct user_link row;
	struct user_info user;
};

/* Like link_find(), but finds the link by its secret. The user must be able to log in with a local
 * password. */
MUST_CHECK struct error *link_open(struct op *op, struct accounts *accounts, struct slice secret,
	struct opened_link *ret_link, bool *ret_is_valid);

/* Removes the user's link of this kind. The call is idempotent. */
MUST_CHECK struct error *link_remove(
	struct op *op, struct accounts *accounts, struct account_id account, enum link_kind kind);

/* *ret_address is empty if the user has no recovery address. */
MUST_CHECK struct error *recovery_address_get(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice *ret_address);
MUST_CHECK struct error *recovery_address_set(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice address);
/* Removes the recovery address, the links that were sent to it, and the links that would confirm a
 * recovery address. The call is idempotent. */
MUST_CHECK struct error *recovery_address_remove(
	struct op *op, struct accounts *accounts, struct account_id account);

/* Removes every link and the recovery address, which an intruder may have set. */
MUST_CHECK struct error *links_remove_all(
	struct op *op, struct accounts *accounts, struct account_id account);
