#pragma once

/* The feature gate for rolling upgrades. Each release supports feature levels up to some number. A
 * level is enabled once every node supports it, and is never disabled again. Code must not write a
 * new log item, table or column before its level is enabled. Any thread. */

#include "storage/engine/engine.h"
#include "storage/schema/feature_level.h"

/* A node that has not registered for this long no longer prevents enabling a higher level. */
#define FEATURE_NODE_EXPIRY_US (86400 * UINT64_C(1000000))

/* Registers the node, enables the highest level that all registered nodes support, and returns the
 * enabled level. If that is above `supported`, the node was not registered and must not serve.
 * Call it at start-up and periodically; most calls only read. */
MUST_CHECK struct error *features_negotiate(struct op *op, struct engine *engine, struct uuid node,
	uint32_t supported, uint32_t *ret_enabled);
