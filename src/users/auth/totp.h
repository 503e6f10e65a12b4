#pragma once

/* Time-based one-time passwords (RFC 6238) are a second factor for the web pages. A code is
 * accepted once, and earns a pass that replaces codes for some hours on every node. A user who has
 * a key cannot use their own password in a mail program. Results are in the operation's arena. Any
 * thread. */

#include "users/auth/backend.h"

#define TOTP_KEY_SIZE 20
#define TOTP_RECOVERY_CODES 10

/* Encodes a key in base32, the form that authenticator apps take. */
const char *totp_key_base32(struct arena *arena, struct slice key);

MUST_CHECK struct error *totp_is_enabled(
	struct op *op, struct accounts *accounts, struct account_id account, bool *ret_is_enabled);

/* Returns when the key was stored or confirmed, or 0 if the user has no key. */
MUST_CHECK struct error *totp_enabled_since(
	struct op *op, struct accounts *accounts, struct account_id account, uint64_t *ret_us);

/* Checks whether the user has a key that an administrator of the server has set up or confirmed. */
MUST_CHECK struct error *totp_is_confirmed(struct op *op, struct accounts *accounts,
	struct account_id account, bool *ret_is_confirmed);

/* Checks a code against a key, and stores nothing. ERR_INVALID: the code does not match the key. */
MUST_CHECK struct error *totp_check_offer(struct op *op, struct slice key, struct slice code);

/* Stores the user's key. The caller ends the user's sessions. ERR_INVALID: the code does not match
 * the key. */
MUST_CHECK struct error *totp_enable(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice key, struct slice code, bool is_confirmed,
	const char **ret_pass);

/* Confirms the key with the current code, which shows that the key is the user's and not an
 * intruder's. The code is not used up. ERR_INVALID: the code is wrong, or the user has no key. */
MUST_CHECK struct error *totp_confirm(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice code);

/* Turns two-step login off. The call is idempotent. */
MUST_CHECK struct error *totp_disable(
	struct op *op, struct accounts *accounts, struct account_id account);

/* Replaces the recovery codes, each of which can be used once instead of the authenticator app.
 * ERR_INVALID: the user has no key. */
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

/* Copies the key and the recovery codes from the account `from`, if it has a key, to the account
 * `to`. */
MUST_CHECK struct error *totp_copy(
	struct op *op, struct accounts *accounts, struct account_id from, struct account_id to);
