#pragma once

/* Runs several short scans at once, as engine_get_many() does for single rows. Any thread. */

#include "storage/engine/engine.h"

/* The arguments of one engine_scan(), and its result. */
struct engine_range {
	const struct table *table;
	struct slice partition, from, to;
	size_t limit;
	bool backwards;
	struct engine_rows rows;
};

/* Scans at READ_NORMAL, concurrently if the engine is remote. After an error, none of the results
 * is valid. */
MUST_CHECK struct error *engine_scan_many(
	struct engine *engine, struct op *op, struct engine_range *ranges, size_t count);
