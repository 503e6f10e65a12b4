#include "storage/cluster/factor_change.h"

#include "storage/engine/rows.h"
#include "storage/schema/factor_change.h"

struct error *factor_change_begin(
	struct op *op, struct engine *engine, struct slice current, bool has_one_copy)
{
	const struct slice partition = key_shard(&op->arena, 0, 0),
			   key = key_kind_row(&op->arena, 0);
	struct factor_change last = {0};
	bool found;
	TRY(rows_get(engine, op, &factor_change_table, partition, key, &factor_change_row, &found,
		&last));

	/* If the replication still equals `last.before`, the last change never took effect, and
	 * needs no repair. */
	if (found && !has_one_copy && !slice_equal(last.before, current)) {
		uint64_t repaired_us;
		TRY(engine->ops->last_repair(engine, op, &repaired_us));
		if (repaired_us <= last.at_us)
			return op_fail(op, ERR_INVALID,
				"no complete repair has followed the last change of a replication "
				"factor, so another change could hide mail; first run `nodetool "
				"repair --full` for the keyspace on every host");
	}

	const struct factor_change change = {rows_version_above(last.at_us), current};
	return rows_put(engine, op, &factor_change_table, partition, key, &factor_change_row,
		&change, change.at_us);
}
