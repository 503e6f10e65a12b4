#pragma once

/* Apache James's password hashes, as "ALGORITHM$NAME$VALUE": the three columns of its table of
 * users. The name is the salt. */

#include "base/op.h"

/* NULL, or why the text cannot be used. */
const char *james_hash_fault(struct op *op, struct slice text);

MUST_CHECK struct error *james_hash_check(
	struct op *op, struct slice text, struct slice password, bool *ret_matches);
