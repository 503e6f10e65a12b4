#pragma once

/* Stops orphan collection when so much content looks orphaned that the rows are more likely wrong,
 * as after restoring an old backup. The alarm is stored, so every node reports it in health. */

#include "storage/engine/engine.h"

/* Raises or clears the alarm, from the counts of a complete walk of the content store. */
MUST_CHECK struct error *orphan_guard_judge(struct op *op, struct engine *engine, uint64_t objects,
	uint64_t orphaned, bool *ret_is_safe);

MUST_CHECK struct error *orphan_guard_clear(struct op *op, struct engine *engine);

/* Makes this node's health finding match the stored alarm. */
MUST_CHECK struct error *orphan_guard_refresh(struct op *op, struct engine *engine);
