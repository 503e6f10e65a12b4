#pragma once

/* Time-based one-time passwords (RFC 6238) as a second factor for the web pages. A code is accepted
 * once, and earns a pass that stands in for it for some hours on every node. A user who has a key
 * cannot use their own password in a mail program. Results are in the operation's arena. Any
 * thread. */

#include "users/auth/backend.h"

#define TOTP_KEY_SIZE 20
#define TOTP_RECOVERY_CODES 10

/* As authenticator apps take a key. */
const char *totp_key_base32(struct arena *arena, struct slice key);

MUST_CHECK struct error *totp_is_enabled(
	struct op *op, struct accounts *accounts, struct account_id account, bool *ret_is_enabled);

/* When the key was stored or confirmed; 0: the user has none. */
MUST_CHECK struct error *totp_enabled_since(
	struct op *op, struct accounts *accounts, struct account_id account, uint64_t *ret_us);

/* Has the user a key that an administrator of the server has set up or confirmed? */
MUST_CHECK struct error *totp_is_confirmed(struct op *op, struct accounts *accounts,
	struct account_id account, bool *ret_is_confirmed);

/* ERR_INVALID: the code is not that of this key. It stores nothing. */
MUST_CHECK struct error *totp_check_offer(struct op *op, struct slice key, struct slice code);

/* ERR_INVALID: the code is not that of this key. The caller ends the user's sessions. */
MUST_CHECK struct error *totp_enable(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice key, struct slice code, bool is_confirmed,
	const char **ret_pass);

/* The current code shows that the key is the user's and not a thief's. It is not used up.
 * ERR_INVALID: it is wrong, or there is no key. */
MUST_CHECK struct error *totp_confirm(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice code);

/* It can be repeated. */
MUST_CHECK struct error *totp_disable(
	struct op *op, struct accounts *accounts, struct account_id account);

/* Replaces the codes that each stand in once for the app. ERR_INVALID: the user has no key. */
MUST_CHECK struct error *totp_new_recovery_codes(struct op *op, struct accounts *accounts,
	struct account_id account, const char *ret_codes[static TOTP_RECOVERY_CODES]);

MUST_CHECK struct error *totp_count_recovery_codes(
	struct op *op, struct accounts *accounts, struct account_id account, size_t *ret_count);

enum totp_verdict { TOTP_NOT_ENABLED, TOTP_RIGHT, TOTP_WRONG, TOTP_LIMITED };

/* `given` is a code, a recovery code, a pass or empty. *ret_pass is a new pass after a right code,
 * else NULL. */
MUST_CHECK struct error *totp_verify(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice given, enum totp_verdict *ret_verdict,
	const char **ret_pass);

/* Gives the account `to` the key and the recovery codes of `from`, if that has a key. */
MUST_CHECK struct error *totp_copy(
	struct op *op, struct accounts *accounts, struct account_id from, struct account_id to);
