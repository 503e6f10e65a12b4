#pragma once

/* Sends the content of messages and documents to the data centres that it may not have reached. */

#include "storage/commit/commit.h"

/* Implements commit_rules.resend. Content in an object store is skipped, because that store
 * replicates it. */
MUST_CHECK struct error *resend_content(struct op *op, struct engine *engine,
	struct account_id account, const struct log_row *log, size_t count);

/* Implements commit_rules.count_arrivals: counts the messages that are new to the account. */
size_t count_arrivals(struct op *op, const struct log_row *log);
