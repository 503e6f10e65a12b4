#pragma once

/* Commits several changes of one thread. */

#include "storage/commit/commit.h"

/* As if `count` threads had called commit_run(), so the changes share groups. They are not atomic
 * together. Returns the first error. None of them may make the account. */
MUST_CHECK struct error *commit_run_several(struct op *op, struct commit *commit,
	struct account_id id, struct commit_change *changes, size_t count);
