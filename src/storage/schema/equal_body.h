#pragma once

/* The tables for deduplicating message bodies. Reading a message and garbage collection work
 * without them. */

#include "storage/schema/keys.h"

/* The blob that holds a body. Partition: a keyed digest of the domain and the body. */
struct equal_body {
	struct uuid blob_id;
	/* How many messages have reused the blob; concurrent appends count as one. */
	uint32_t joins;
};

/* The bytes that one run of a node did not have to store. All rows are in shard 0. */
struct body_saving {
	uint64_t bytes;
};

extern const struct table equal_body_table, body_saving_table;
extern const struct row_type equal_body_row, body_saving_row;
