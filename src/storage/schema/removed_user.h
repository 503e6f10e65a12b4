#pragma once

/* Records the tenant and the domain of a removed user until the user's mail is erased. */

#include "storage/schema/keys.h"

/* Partition: the account. */
struct removed_user {
	struct uuid tenant; /* as in tenant_ref.h */
	struct slice domain;
	uint64_t removed_us;
};

extern const struct table removed_user_table;
extern const struct row_type removed_user_row;
