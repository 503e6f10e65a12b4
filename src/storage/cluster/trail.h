#pragma once

/* Shares trace events (node/steps.h) between the nodes of one store, so that any node can say what
 * happened to a message. A node periodically writes its new events in one batch. No operation waits
 * for that or depends on it. Events are kept for a day. Thread-safe, but only one thread may
 * publish at a time. */

#include "node/steps.h"
#include "storage/engine/engine.h"

/* Publishes the events recorded since the cursor, and advances it on success. If they do not all
 * fit, those of retried steps have priority. */
MUST_CHECK struct error *trail_publish(struct op *op, struct engine *engine, struct uuid node,
	struct slice name, uint64_t *inout_noted);

/* Finds all nodes' events for an operation, oldest first. *ret_left_out is the number of events of
 * that minute that did not fit. */
MUST_CHECK struct error *trail_find(struct op *op, struct engine *engine, struct uuid operation,
	struct step_event **ret_notes, size_t *ret_count, uint64_t *ret_left_out);
