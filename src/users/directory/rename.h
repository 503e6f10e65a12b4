#pragma once

/* Gives a user a new address. The account and its id stay, so mail, UIDs, scripts and tokens do
 * too. The old address becomes an alias, and takes mail at every moment. */

#include "users/directory/account.h"

/* Lets a higher layer follow every rename, including a rename by LDAP. The listener is called when
 * the account has its new address, and again if the rename is repeated. Set the listener before the
 * first rename. */
typedef struct error *(*rename_listener)(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice former_address);
void accounts_on_rename(struct accounts *accounts, rename_listener listener);

/* Renames a user; both addresses are normalised. After ERR_UNCERTAIN both addresses may be users of
 * the same account, and the call must be repeated. With the new address, the user gets each limit
 * of `quota` that the user lacks. */
MUST_CHECK struct error *user_rename(struct op *op, struct accounts *accounts, struct slice from,
	struct slice to, struct quota_limits quota);

/* Prepares a rename onto `to`, before the user who has that address is removed. The call fails as
 * user_rename() would. Otherwise it makes `to` an alias of `from`; the alias takes effect when the
 * user at `to` leaves. */
MUST_CHECK struct error *user_reserve_address(
	struct op *op, struct accounts *accounts, struct slice from, struct slice to);

/* As user_rename, but the old address becomes free. */
MUST_CHECK struct error *user_move(
	struct op *op, struct accounts *accounts, struct slice from, struct slice to);

/* Finds the second user of an unfinished rename from or to this normalised name. *ret_other is
 * empty if there is no such user. Code that ends access must end it for both users. */
MUST_CHECK struct error *user_find_other_name(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_other);

/* ERR_INVALID if an unfinished rename has left the account with a second user. Removing either user
 * would remove the other's mail. */
MUST_CHECK struct error *user_must_be_sole_name(
	struct op *op, struct accounts *accounts, struct slice address, struct account_id account);
