#pragma once

/* What nodes of one store tell each other of the operations that they worked on (base/steps.h), so
 * that each can say what became of a mail. A node tells all that it noted in one write now and
 * then; no operation waits for it, and nothing is decided by it. It is kept for a day. Any thread,
 * but one teller at a time. */

#include "base/steps.h"
#include "storage/engine/engine.h"

/* Tells what was noted since *inout_noted, and moves that when it is told. Of more than there is
 * room for, what took several tries goes first. */
MUST_CHECK struct error *trail_publish(struct op *op, struct engine *engine, struct uuid node,
	struct slice name, uint64_t *inout_noted);

/* What all nodes have told of an operation, the oldest first. *ret_left_out: so many notes of that
 * minute had no room. */
MUST_CHECK struct error *trail_find(struct op *op, struct engine *engine, struct uuid operation,
	struct step_event **ret_notes, size_t *ret_count, uint64_t *ret_left_out);
