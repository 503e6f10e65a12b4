#pragma once

/* Serves users whose address and password are in LDAP. Each gets a local user record and an account
 * when first needed. The record only holds the account: LDAP decides each time whether the user
 * exists. While LDAP is unavailable, the functions of this folder fail with ERR_UNAVAILABLE. */

#include "users/directory/account.h"

/* The record of an LDAP user has this mark in place of a password hash. */
#define LDAP_PASSWORD_MARK SLICE("{LDAP}")

/* Starts to use the ldap settings, if there are any. Call this function before other threads use
 * `accounts`. */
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
