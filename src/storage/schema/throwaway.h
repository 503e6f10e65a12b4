#pragma once

/* The throw-away addresses that a user has made, from feature level 9 on. Partition: the account;
 * key: the address. The alias of that name decides what happens to its mail. */

#include "storage/schema/keys.h"

struct throwaway {
	struct slice note;
	uint64_t created_us;
};

extern const struct table throwaway_table;
extern const struct row_type throwaway_row;
