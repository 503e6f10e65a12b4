#pragma once

/* Checks a password for any protocol: as an app password, in the login cache, or with the backend.
 * The caller tries first without `may_hash`, and again in LANE_AUTH if that does not decide. */

#include "net/session/session.h"
#include "users/auth/backend.h"

/* Should a login whose turn has come be dropped instead of hashed? */
bool login_is_abandoned(enum client_presence presence, uint64_t waited_ns);

struct password_attempt {
	const char *client_address; /* for auth/guess_limit.h */
	struct slice name, password;
	uint64_t cache_ms; /* how long ago a cached password may have been verified; 0: no cache */
	bool may_hash;
	bool checks_totp; /* the caller does; otherwise password_suffices applies */
};

enum password_verdict {
	PASSWORD_WRONG,
	PASSWORD_RIGHT,
	PASSWORD_NEEDS_HASH,
	PASSWORD_LIMITED, /* not checked, after too many wrong ones */
};

/* A backend without a cache is asked at once, whatever `may_hash` says. */
MUST_CHECK struct error *password_log_in(struct op *op, const struct auth_backend *backend,
	const struct password_attempt *attempt, struct auth_identity *ret_identity,
	enum password_verdict *ret_verdict);

/* Does auth.require_app_passwords or the user's domain refuse a password without a code? `accounts`
 * may be NULL. */
MUST_CHECK struct error *second_factor_is_required(
	struct op *op, struct accounts *accounts, struct slice address, bool *ret_is);

/* May a mail program log in with the user's own password? The answer is no if the user has TOTP, or
 * a second factor is required. */
MUST_CHECK struct error *password_suffices(struct op *op, const struct auth_backend *backend,
	const struct auth_identity *identity, bool *ret_does);
