#pragma once

/* The feature gate for rolling upgrades. Each release supports feature levels up to some number. A
 * level is enabled once every node supports it, and is never disabled again. Code must not write a
 * new log item, table or column before its level is enabled. Any thread. */

#include "storage/engine/engine.h"
#include "storage/schema/feature_level.h"

/* A node that has not registered for this long no longer prevents enabling a higher level. */
#define FEATURE_NODE_EXPIRY_US (86400 * UINT64_C(1000000))

/* Registers the node, and enables the highest level that all registered nodes support. Call it at
 * start-up and periodically; most calls only read. A nil `node` is not registered, and enables no
 * level above FEATURE_LEVEL_OLDEST.
 *
 * *ret_enabled is the level to write at, which is at least FEATURE_LEVEL_OLDEST. It is also set if
 * the level was read and a later step failed; otherwise it is 0. If it is above `supported`, the
 * node was not registered and must not serve.
 *
 * ERR_INVALID: the store is below FEATURE_LEVEL_OLDEST, and an older node is registered. */
MUST_CHECK struct error *features_negotiate(struct op *op, struct engine *engine, struct uuid node,
	uint32_t supported, uint32_t *ret_enabled);

/* Raises an older cluster to FEATURE_LEVEL_OLDEST, and drops the registrations of its older nodes.
 * It leaves any other store as it is. ERR_EXISTS: a node is running. */
MUST_CHECK struct error *features_raise_stopped(struct op *op, struct engine *engine);

/* Replaces the damaged rows that features_negotiate() cannot replace. A lost level becomes
 * FEATURE_LEVEL_LATEST, because the store may have that level's formats. */
MUST_CHECK struct error *features_repair(
	struct op *op, struct engine *engine, bool *ret_was_damaged);
