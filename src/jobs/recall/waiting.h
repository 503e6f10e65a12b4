#pragma once

/* Counts the matching mail that is still queued or quarantined, and that a recall therefore does
 * not remove. */

#include "jobs/recall/reach.h"

struct queue;

/* The numbers count recipients. Only the start of a queued mail is read, so a long mail counts if
 * the search's header terms match. */
struct waiting_copies {
	uint64_t queued, quarantined;
	bool is_complete; /* false: the time ran out, or some mail was unreadable */
};

/* `queue` may be NULL. */
MUST_CHECK struct error *search_count_waiting(struct op *op, const struct search_user *user,
	struct queue *queue, struct waiting_copies *ret_copies);
