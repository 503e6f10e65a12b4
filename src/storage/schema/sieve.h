#pragma once

/* Sieve's tables: its memory of vacation replies and duplicates, and its quotas. */

#include "storage/schema/keys.h"

#define SIEVE_MEMORY_MAX_S (60 * 86400)

/* Partition: the account and a key. One row. */
struct sieve_memory {
	uint64_t until_us;
};

extern const struct table sieve_memory_table;
extern const struct row_type sieve_memory_row;

/* Partition: the account, or the nil id for all users. One row. From feature level 7. */
struct sieve_quota {
	uint64_t bytes;
};

extern const struct table sieve_quota_table;
extern const struct row_type sieve_quota_row;
