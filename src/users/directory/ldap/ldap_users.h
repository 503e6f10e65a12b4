#pragma once

/* Users whose address and password are in LDAP. Each gets a local user and an account when it is
 * first needed. That user only holds the account: LDAP decides each time whether the user exists.
 * While LDAP cannot be asked, the functions of this folder fail with ERR_UNAVAILABLE. */

#include "users/directory/account.h"

/* What the local user has in place of a password hash. */
#define LDAP_PASSWORD_MARK SLICE("{LDAP}")

/* Starts to use the ldap settings, if there are any. Call it before other threads use `accounts`.
 */
MUST_CHECK struct error *accounts_open_ldap(struct op *op, struct accounts *accounts);
bool accounts_have_ldap(const struct accounts *accounts);

struct ldap_login {
	bool is_found; /* false: the name is a local user's, or unknown */
	bool is_enabled;
	struct account_id account;
	struct slice address;
	struct slice dn;
	struct slice password_time; /* changes with the password; may be empty */
};

/* `name` is an address, or a value of ldap.login_attributes. */
MUST_CHECK struct error *ldap_login_find(
	struct op *op, struct accounts *accounts, struct slice name, struct ldap_login *ret_login);

MUST_CHECK struct error *ldap_login_check_password(struct op *op, struct accounts *accounts,
	const struct ldap_login *login, struct slice password, bool *ret_is_valid);
