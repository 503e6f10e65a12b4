#pragma once

/* Adds the actor of each change, and the folder states that it replaced, to its log entry. */

#include "base/setting.h"
#include "storage/commit/commit.h"

extern const struct setting attribution_settings[];

/* Implements commit_rules.describe. It calls account_rows_describe(), and also adds the LOG_JOURNAL
 * items. */
MUST_CHECK struct error *attribution_describe(
	struct op *op, const struct account_diff *diff, struct slice *inout_entry);
