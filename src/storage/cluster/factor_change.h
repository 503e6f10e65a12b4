#pragma once

/* Keeps a replication factor from changing twice without a repair in between. Cassandra moves no
 * data for a change, so after two a quorum can consist of replicas that lack a write. */

#include "storage/engine/engine.h"

/* Records that the keyspace's replication, which is `current`, is about to change. ERR_INVALID:
 * the last change has not been repaired. With `has_one_copy` there is nothing to repair. */
MUST_CHECK struct error *factor_change_begin(
	struct op *op, struct engine *engine, struct slice current, bool has_one_copy);
