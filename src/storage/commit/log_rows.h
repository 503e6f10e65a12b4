#pragma once

/* Visits a log of any length, with one page of it in memory. */

#include "storage/commit/commit.h"

struct log_visit {
	/* Called for each row. Whatever it allocates in `scratch` is freed after that row. The
	 * arena of the caller's own operation is not released, so it can hold the results. */
	struct error *(*take)(
		struct op *scratch, struct log_visit *visit, const struct log_row *row);
	void *context;
	bool is_done; /* `take` sets it to stop */
	/* These fields describe the rows visited so far, including the current one. */
	size_t count;
	uint64_t first_previous, last;
	bool is_complete; /* the rows reach back to the start, without a gap */
	bool has_damage;
};

/* Visits the log rows after `modseq`, up to the head as it is when the call begins. */
MUST_CHECK struct error *commit_log_visit(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, struct log_visit *visit);
