#pragma once

/* The tables of deduplication. No message needs either of them to be read or collected. */

#include "storage/schema/keys.h"

/* The blob that holds a body. Partition: a keyed digest of the domain and the body. */
struct equal_body {
	struct uuid blob_id;
	uint32_t joins; /* approximate: appends at the same moment count as one */
};

/* The bytes that one run of a node did not have to store. All rows are in shard 0. */
struct body_saving {
	uint64_t bytes;
};

extern const struct table equal_body_table, body_saving_table;
extern const struct row_type equal_body_row, body_saving_row;
