#pragma once

/* Changes outside the accounts that may not have reached every data centre. */

#include "storage/schema/keys.h"

/* The partitions of the table, in the order in which they are sent. */
enum unsent_list { UNSENT_GLOBAL, UNSENT_MAILDROP, UNSENT_LISTS };

/* Key: a time-based id. */
struct unsent {
	struct slice rows; /* engine/unsent.h */
};

extern const struct table unsent_table;
extern const struct row_type unsent_row;
