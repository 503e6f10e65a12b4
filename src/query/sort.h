#pragma once

/* Sorts or threads the result of a query, in steps. */

#include "query/run.h"
#include "query/sort_keys.h"
#include "query/thread.h"

struct sort_item {
	uint32_t uid;
	uint32_t number; /* names it in threads: the UID, unless the caller changes it */
	unsigned score;
	struct sort_keys keys;
};

/* The caller sets the first two members and zeroes the rest. */
struct sorting {
	const struct sort_order *order;
	const struct query_run *run; /* finished */
	struct uid_cursor cursor;
	struct sort_item *items; /* in order after the last step; ties are ordered by UID */
	size_t count;
	uint64_t kept_bytes; /* of all texts of the items */
};

/* *ret_more: call again. ERR_LIMIT: the result is too large to sort in memory. */
MUST_CHECK struct error *sorting_step(
	struct op *op, struct sorting *sorting, const struct query_pace *pace, bool *ret_more);

/* The first thread, after the last step of an order with `is_thread`. NULL: there are none. */
const struct thread_node *sorting_threads(struct arena *arena, const struct sorting *sorting);
