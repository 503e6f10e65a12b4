#pragma once

/* Tells a reader of the log, such as the search index, what some recent commits did, normally
 * without a request to the store. */

#include "mail/store/mailbox.h"

struct commit_summary {
	/* Some of the commits are no longer in the head, or they did more than add, remove and flag
	 * messages. */
	bool has_other;
	size_t added, removed;
	bool ends_batch;         /* an added message has a UID that is a multiple of `batch` */
	uint32_t largest_shrunk; /* the size, in messages, of the largest mailbox that lost any */
};

/* Summarises at least the commits with a MODSEQ from `first` to `last`. Afterwards the cached head
 * has them. `batch` may be 0. ERR_NOT_FOUND: no such account. */
MUST_CHECK struct error *account_summarise_commits(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t first, uint64_t last, uint64_t batch,
	struct commit_summary *ret_summary);
