#pragma once

/* The index from a target to the aliases and forwards that have it or had it. Partition: a hash of
 * the target's local part. Row key: the alias's stored name. A row in the partition 0 says that the
 * index is complete in the data centre that it names. */

#include "storage/schema/keys.h"

struct alias_target {
	uint8_t unused;
};

extern const struct table alias_target_table;
extern const struct row_type alias_target_row;
