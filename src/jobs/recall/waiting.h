#pragma once

/* Counts the copies of a searched mail that have not reached a mailbox, which a recall leaves. */

#include "jobs/recall/reach.h"

struct queue;

/* The numbers count recipients. Only the start of a queued mail is read, so a long one counts if
 * the terms for its header match. */
struct waiting_copies {
	uint64_t queued, quarantined;
	bool is_complete; /* false: the time ran out, or some mail was unreadable */
};

/* `queue` may be NULL. */
MUST_CHECK struct error *search_count_waiting(struct op *op, const struct search_user *user,
	struct queue *queue, struct waiting_copies *ret_copies);
