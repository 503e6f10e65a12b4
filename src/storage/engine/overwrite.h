#pragma once

#include "storage/engine/engine.h"

/* Changes rows of one CAS partition without a condition, which a damaged static row could never
 * meet. It is only for the repair of such damage, and may delete the static row but not put it.
 * ERR_INVALID: the engine is Cassandra, and the message tells the operator what to do instead. */
MUST_CHECK struct error *engine_overwrite(
	struct engine *engine, struct op *op, const struct mutation *mutations, size_t count);
