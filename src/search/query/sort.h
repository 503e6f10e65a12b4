#pragma once

/* Sorts or threads the result of a query, in steps. */

#include "search/query/run.h"
#include "search/query/sort_keys.h"
#include "search/query/thread.h"

struct sort_item {
	const char *key; /* bytes that compare as the order demands */
	uint32_t key_length;
	uint32_t uid;
	uint32_t number;
	unsigned score;
};

/* The caller sets the first three members and zeroes the rest. */
struct sorting {
	const struct sort_order *order;
	const struct query_run *run; /* a query that has finished */
	/* If set, messages are numbered by their positions in this snapshot, from 1. If NULL, by
	 * their UIDs. */
	const struct snapshot *numbering;
	struct uid_cursor cursor;
	size_t count;
	uint64_t kept_bytes; /* the memory of the items and their keys */
	struct threading *threading;
	/* The result, after the last step. */
	struct sort_item *items;           /* without `is_thread`; ties are ordered by UID */
	const struct thread_node *threads; /* with `is_thread`; NULL if there are no messages */
};

/* *ret_more: call again. ERR_LIMIT: the result is too large to sort in memory. */
MUST_CHECK struct error *sorting_step(
	struct op *op, struct sorting *sorting, const struct query_pace *pace, bool *ret_more);
