#pragma once

/* Derives from a log entry the changes to the projections, which are the tables built from the
 * log. */

#include "storage/commit/head.h"
#include "storage/consistency/projection.h"
#include "mail/model/log_entry.h"

/* Adds a deep copy of a derived change, allocated in the arena of `out`. */
void keep_derived(struct row_changes *out, const struct row_change *change);

/* Adds the row changes that one log row implies to `out`. This is commit_rules.derive. */
MUST_CHECK struct error *derive_projections(struct op *op, struct account_id account,
	const struct log_row *log, struct row_changes *out);
