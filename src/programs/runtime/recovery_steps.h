#pragma once

/* A node runs these steps before it serves from a store that may have lost commits. A step is
 * cleared only after it is done, so a crash repeats it. */

#include "mta/queue/queue.h"
#include "programs/runtime/storage.h"

MUST_CHECK struct error *recovery_renew_uidvalidity(
	struct op *op, struct storage *storage, bool (*is_told_to_stop)(void));
MUST_CHECK struct error *recovery_hold_queue(
	struct op *op, const struct storage *storage, struct queue *queue);
