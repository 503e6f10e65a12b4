#pragma once

/* The login backend for LDAP users. It passes all other names to the local backend. */

#include "users/auth/backend.h"

struct accounts;
struct password_record;

struct ldap_backend {
	struct auth_backend backend;
	struct accounts *accounts;
	const struct auth_backend *local;
};

/* The result borrows `accounts` and `local`. The backend offers no SCRAM, because a bind needs the
 * password itself. */
struct ldap_backend ldap_backend_of(struct accounts *accounts, const struct auth_backend *local);

/* Like password_import(), but also accepts the mark of an LDAP user in place of a hash. */
MUST_CHECK struct error *password_import_or_ldap(
	struct op *op, struct slice hash, struct password_record *ret_record);
