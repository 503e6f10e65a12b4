#pragma once

/* Links that work once, and a user's recovery address. Only a link's hash is stored. Results are in
 * the operation's arena. Any thread. */

#include "storage/schema/user_link.h"
#include "users/directory/account.h"

/* Replaces the user's link of this kind. It fills in the hash, the state and the creation time.
 * *ret_secret cannot be read again. */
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

/* The same by the secret, for a user who may log in with a local password. */
MUST_CHECK struct error *link_open(struct op *op, struct accounts *accounts, struct slice secret,
	struct opened_link *ret_link, bool *ret_is_valid);

/* It can be repeated. */
MUST_CHECK struct error *link_remove(
	struct op *op, struct accounts *accounts, struct account_id account, enum link_kind kind);

/* Empty: the user has none. */
MUST_CHECK struct error *recovery_address_get(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice *ret_address);
MUST_CHECK struct error *recovery_address_set(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice address);
/* Also removes the links that were sent to it, or that would confirm one. It can be repeated. */
MUST_CHECK struct error *recovery_address_remove(
	struct op *op, struct accounts *accounts, struct account_id account);

/* Removes every link and the recovery address, which a thief may have set. */
MUST_CHECK struct error *links_remove_all(
	struct op *op, struct accounts *accounts, struct account_id account);
