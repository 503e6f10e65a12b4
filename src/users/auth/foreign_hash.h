#pragma once

/* Password hashes as other servers keep them: those of crypt(3), and what Dovecot writes with a
 * "{SCHEME}" in front. They were made of the bytes that somebody typed, without SASLprep. Any
 * thread; a check takes tens of milliseconds. */

#include "base/op.h"

/* With its scheme. */
#define FOREIGN_HASH_MAX 1024

/* A stored hash of ours has no scheme in front. */
static inline bool hash_is_foreign(struct slice stored)
{
	return stored.len && stored.ptr[0] == '{';
}

/* What a hash becomes in the store: with its scheme in front. ERR_INVALID: it has not the form of
 * its scheme, or the scheme is not taken, or a check would cost too much. With {PLAIN} the answer
 * is the password itself, which is not to be stored. */
MUST_CHECK struct error *foreign_hash_take(
	struct op *op, struct slice given, struct slice *ret_hash, bool *ret_is_password);

/* Of a hash that was taken, and a password without NULs. */
MUST_CHECK struct error *foreign_hash_check(
	struct op *op, struct slice hash, struct slice password, bool *ret_matches);
