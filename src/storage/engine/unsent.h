#pragma once

/* Replicates the rows that are in no account's log to every data centre.
 *
 * A read at EACH_QUORUM copies the newest version of a row, or its delete, to a quorum of each
 * data centre. Every change of a global table is followed by such a read. If that fails, the rows
 * are named in the table `unsent`, and cluster/catch_up.h reads them later. Any thread. */

#include "storage/engine/engine.h"
#include "storage/schema/unsent.h"

/* In these mutations only the table, the keys and `is_delete` count. An empty key names the whole
 * partition. */

/* Sends the rows now. */
MUST_CHECK struct error *unsent_send(
	struct op *op, struct engine *engine, const struct mutation *rows, size_t count);

/* Records the rows in the table `unsent`, to be sent later. */
MUST_CHECK struct error *unsent_add(struct op *op, struct engine *engine, enum unsent_list list,
	const struct mutation *rows, size_t count);

/* Decodes an entry of the table `unsent`. ERR_CORRUPT: the entry is damaged. ERR_UNAVAILABLE: it
 * names a table of a newer release. */
MUST_CHECK struct error *unsent_decode(
	struct op *op, struct slice value, struct mutations *ret_rows);

/* engine.c calls this after a write that began at `begun_ns` (by clock_boottime_ns()) and ended
 * with `outcome`. If necessary, it sends the write's rows of global tables, or lists them for
 * later. Returns the combined outcome of the write and this step, and may set
 * op->has_unsent_change. */
MUST_CHECK struct error *unsent_follow(struct op *op, struct engine *engine,
	const struct mutation *mutations, size_t count, uint64_t begun_ns, struct error *outcome);
