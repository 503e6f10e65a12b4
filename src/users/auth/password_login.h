#pragma once

/* Checks a password for any protocol: as an app password, in the login cache, or with the backend.
 * The caller tries first without `may_hash`, and again in LANE_AUTH if the verdict is
 * PASSWORD_NEEDS_HASH. */

#include "net/session/session.h"
#include "users/auth/backend.h"

/* Returns whether a login that has waited for a hashing thread should be dropped, because its
 * client seems to be gone. */
bool login_is_abandoned(enum client_presence presence, uint64_t waited_ns);

struct password_attempt {
	const char *client_address; /* for auth/guess_limit.h */
	struct slice name, password;
	uint64_t cache_ms; /* how long ago a cached password may have been verified; 0: no cache */
	bool may_hash;
	bool checks_totp; /* the caller checks TOTP; otherwise password_suffices() applies */
};

enum password_verdict {
	PASSWORD_WRONG,
	PASSWORD_RIGHT,
	PASSWORD_NEEDS_HASH,
	PASSWORD_LIMITED, /* not checked, after too many wrong passwords */
};

/* A backend without a cache is asked at once, whatever `may_hash` says. */
MUST_CHECK struct error *password_log_in(struct op *op, const struct auth_backend *backend,
	const struct password_attempt *attempt, struct auth_identity *ret_identity,
	enum password_verdict *ret_verdict);

/* Checks whether auth.require_app_passwords or the user's domain refuses a password without a TOTP
 * code. `accounts` may be NULL. */
MUST_CHECK struct error *second_factor_is_required(
	struct op *op, struct accounts *accounts, struct slice address, bool *ret_is);

/* Checks whether a mail program may log in with the user's own password. It may not if the user has
 * TOTP, or if a second factor is required. */
MUST_CHECK struct error *password_suffices(struct op *op, const struct auth_backend *backend,
	const struct auth_identity *identity, bool *ret_does);
