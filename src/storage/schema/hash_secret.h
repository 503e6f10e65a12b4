#pragma once

/* The secret of base/keyed_hash.h. The table has one partition, with one row beside the static
 * one. */

#include "storage/schema/keys.h"

struct hash_secret_head {
	uint64_t revision;
};

struct hash_secret {
	struct slice secret;
};

extern const struct table hash_secret_table;
extern const struct row_type hash_secret_head_row, hash_secret_row;
