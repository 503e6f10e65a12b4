#pragma once

/* Row checksums, which detect damage on any engine. A stored value begins with a marker byte and a
 * checksum of the row's table, partition, key, version and value. A row that was altered,
 * truncated, moved to another key or given another version fails the check. The functions are
 * pure. */

#include "storage/schema/table.h"

/* Returns the value to store, in the arena. Rows of tables with large values are left as they are,
 * because content has its own checksum. */
struct slice row_add_checksum(struct arena *arena, const struct table *table,
	struct slice partition, struct slice key, uint64_t version, struct slice value);

/* Verifies and removes the checksum. A row that was stored before checksums existed is accepted as
 * it is. Returns false if the row is damaged. */
bool row_strip_checksum(const struct table *table, struct slice partition, struct slice key,
	uint64_t version, struct slice stored, struct slice *ret_value);
