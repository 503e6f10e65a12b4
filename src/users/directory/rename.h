#pragma once

/* Gives a user a new address. The account and its id stay, so mail, UIDs, scripts and tokens do
 * too. The old address becomes an alias, and takes mail at every moment. */

#include "users/directory/account.h"

/* Lets a higher layer follow every rename, also one by LDAP. It is called when the account has its
 * new address, and again if the rename is repeated. Set it before the first one. */
typedef struct error *(*rename_listener)(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice former_address);
void accounts_on_rename(struct accounts *accounts, rename_listener listener);

/* Both addresses are normalised. After ERR_UNCERTAIN both may be users of the one account, and the
 * call must be repeated. With the new address, the user gets those limits of `quota` that the user
 * lacks. */
MUST_CHECK struct error *user_rename(struct op *op, struct accounts *accounts, struct slice from,
	struct slice to, struct quota_limits quota);

/* Before the user who has the address `to` is removed in favour of a rename. It fails as
 * user_rename would, and otherwise makes `to` an alias of `from`, which takes over when that user
 * leaves. */
MUST_CHECK struct error *user_reserve_address(
	struct op *op, struct accounts *accounts, struct slice from, struct slice to);

/* As user_rename, but the old address becomes free. */
MUST_CHECK struct error *user_move(
	struct op *op, struct accounts *accounts, struct slice from, struct slice to);

/* *ret_other: the second user of an unfinished rename from or to this normalised name; empty if
 * there is none. Whatever ends access must end it for both. */
MUST_CHECK struct error *user_find_other_name(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_other);

/* ERR_INVALID if an unfinished rename has left the account with a second user. Removing either
 * would take the other's mail. */
MUST_CHECK struct error *user_must_be_sole_name(
	struct op *op, struct accounts *accounts, struct slice address, struct account_id account);
