#pragma once

/* Runs this node's side of the feature gate (cluster/features.h). */

#include "storage/engine/engine.h"

/* Registers the node and makes the process use the enabled level. If the level was read, a failure
 * to register is a health finding and is not returned. ERR_INVALID: this release cannot work on the
 * store. Any other error: the level could not be read, and the process keeps the one that it has.
 * A nil `node` is as for features_negotiate(). */
MUST_CHECK struct error *feature_gate_pass(struct op *op, struct engine *engine, struct uuid node);
