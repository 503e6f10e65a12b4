#pragma once

/* The last change of a replication factor by `schema upgrade`. The table has one row, which no node
 * reads. */

#include "storage/schema/keys.h"

struct factor_change {
	uint64_t at_us;
	struct slice before; /* the keyspace's replication before the change */
};

extern const struct table factor_change_table;
extern const struct row_type factor_change_row;
