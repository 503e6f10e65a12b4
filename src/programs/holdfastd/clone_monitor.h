#pragma once

/* The monitor looks for a rollback when the server starts, advances the token, and reports the
 * clone state to health. storage/copies/clone_state.c defines the terms. */

#include "mta/queue/queue.h"
#include "programs/runtime/storage.h"
#include "storage/copies/token.h"

/* A zeroed monitor can be stopped. The monitor must outlive the storage, whose buckets borrow
 * `token`. */
struct clone_monitor {
	struct token token;
	const struct storage *storage;
	struct queue *queue;
	struct slice name;        /* the explicit server.name of an embedded store; borrowed */
	bool first_round_is_done; /* the round at the start, which advances nothing, is done */
	char former_name[256];    /* the name under which the store last ran; may be empty */
	uint64_t period_begun_ns;
	bool last_search_was_empty; /* the last search found no restored mail on hold */
	struct periodic token_job, held_job;
};

/* Call this before the queue opens. `name` is the value of server.name, and is borrowed. A bucket
 * or a backup that cannot be reached is no error. */
MUST_CHECK struct error *clone_monitor_open(struct op *op, struct clone_monitor *monitor,
	struct storage *storage, const char *name, bool (*is_told_to_stop)(void));

void clone_monitor_start(struct clone_monitor *monitor, struct queue *queue);
void clone_monitor_stop(struct clone_monitor *monitor);
void clone_monitor_find_faults(
	struct op *op, struct clone_monitor *monitor, struct health_report *report);
