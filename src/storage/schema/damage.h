#pragma once

/* The damage that is known in each account. */

#include "storage/schema/keys.h"

/* Partition: the account. Key: one bit of enum damage_kind. Readers use only the keys. */
struct known_damage {
	uint64_t found_us;
};

extern const struct table known_damage_table;
extern const struct row_type known_damage_row;
