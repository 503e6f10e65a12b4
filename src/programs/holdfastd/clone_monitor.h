#pragma once

/* A server's part in docs/design/copies.md: it looks for a rollback at its start, advances the
 * token, and reports the store's standing. */

#include "mta/queue/queue.h"
#include "programs/runtime/storage.h"
#include "storage/copies/token.h"

/* A zeroed one can be stopped. It must outlive the storage, whose buckets borrow the token. */
struct standing_watch {
	struct token token;
	const struct storage *storage;
	struct queue *queue;
	struct slice name;     /* the explicit server.name of an embedded store; borrowed */
	bool has_looked;       /* the round at the start, which advances nothing, is done */
	char former_name[256]; /* under which the store last ran; empty: unknown, or not needed */
	uint64_t period_begun_ns;
	struct periodic token_job, held_job;
};

/* Before the queue opens. `name` is the value of server.name, and is borrowed. A bucket or a backup
 * that cannot be reached is no error. */
MUST_CHECK struct error *standing_watch_open(struct op *op, struct standing_watch *watch,
	struct storage *storage, const char *name, bool (*is_told_to_stop)(void));

void standing_watch_start(struct standing_watch *watch, struct queue *queue);
void standing_watch_stop(struct standing_watch *watch);
void standing_watch_find_faults(
	struct op *op, struct standing_watch *watch, struct health_report *report);
