#pragma once

/* Puts the account rows that a change has written into its log entry, and rebuilds an account's
 * rows from an earlier copy and the log. */

#include "storage/commit/commit.h"

/* Implements commit_rules.describe. It logs only what the entry's other items do not imply, so an
 * ordinary append or flag change gets no further item. */
MUST_CHECK struct error *account_rows_describe(
	struct op *op, const struct account_diff *diff, struct slice *inout_entry);

/* An account's partition without its log. The caller initialises and frees `rows`. */
struct account_rows {
	struct account_static state;
	struct hash_map rows; /* key -> struct slice, the encoded row */
};

/* Adds one stored row to the copy, which borrows the bytes. Log rows are ignored. */
MUST_CHECK struct error *account_rows_add(
	struct op *op, struct account_rows *copy, const struct engine_row *row);

/* Advances the copy by the log row that follows it, and borrows from that row. The columns that
 * track projections and trimming (applied, mapped, trimmed, segment, segment_entries) stay as they
 * are. ERR_INVALID: the row does not follow, or has format 1. */
MUST_CHECK struct error *account_rows_replay(
	struct op *op, struct account_rows *copy, const struct log_row *row);

/* Implements commit_rules.replay. */
MUST_CHECK struct error *account_rows_advance(
	struct op *op, struct engine_rows *inout_rows, const struct log_row *log, size_t count);
