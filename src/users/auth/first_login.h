#pragma once

/* Creates the user whom a valid access token names, for oidc.create_users. Any thread. */

#include "users/directory/account.h"

/* Creates the user, without a password. Nothing is created if the address is or was in use, or
 * carries rights. */
MUST_CHECK struct error *first_login_create_user(
	struct op *op, struct accounts *accounts, struct slice name);
