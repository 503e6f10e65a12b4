#pragma once

/* Commits several changes of one thread. */

#include "storage/commit/commit.h"

/* Commits the changes as if `count` threads had called commit_run(), so they share groups. They are
 * not atomic as a whole. Returns the first error. No change may set `makes_account`. */
MUST_CHECK struct error *commit_run_several(struct op *op, struct commit *commit,
	struct account_id id, struct commit_change *changes, size_t count);
