#pragma once

/* Checks Apache James's password hashes, given as "ALGORITHM$NAME$VALUE": the three columns of
 * James's table of users. The name is the salt. */

#include "base/op.h"

/* Returns the reason why the hash cannot be used, or NULL. */
const char *james_hash_fault(struct op *op, struct slice text);

MUST_CHECK struct error *james_hash_check(
	struct op *op, struct slice text, struct slice password, bool *ret_matches);
