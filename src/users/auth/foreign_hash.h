#pragma once

/* Password hashes imported from other servers: those of crypt(3), and Dovecot's with a "{SCHEME}"
 * prefix. They were computed from the typed bytes, without SASLprep. Thread-safe; a check takes
 * tens of milliseconds. */

#include "base/op.h"

/* The maximum length, including the scheme. */
#define FOREIGN_HASH_MAX 1024

/* Our own hashes are stored without a scheme prefix. */
static inline bool hash_is_foreign(struct slice stored)
{
	return stored.len && AT(stored, 0) == '{';
}

/* Validates a hash, and returns its stored form, which has a scheme prefix. ERR_INVALID: it is
 * malformed, its scheme is unsupported, or checking it would cost too much. For {PLAIN},
 * *ret_is_password is set and *ret_hash is the password itself, which must not be stored. */
MUST_CHECK struct error *foreign_hash_parse(
	struct op *op, struct slice given, struct slice *ret_hash, bool *ret_is_password);

/* `hash` comes from foreign_hash_parse, and `password` contains no NUL. */
MUST_CHECK struct error *foreign_hash_check(
	struct op *op, struct slice hash, struct slice password, bool *ret_matches);
