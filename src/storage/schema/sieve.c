/* The columns and the tables of schema/sieve.h. */

#include "storage/schema/sieve.h"

ROW(sieve_memory_row, sieve_memory, COLUMN(sieve_memory, until_us, COLUMN_U64));

const struct table sieve_memory_table = {
	.name = "sieve_memory",
	.id = 50,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}, {"key", KEY_BYTES}},
	.rows = {&sieve_memory_row},
	.ttl_s = SIEVE_MEMORY_MAX_S,
};

ROW(sieve_quota_row, sieve_quota, COLUMN(sieve_quota, bytes, COLUMN_U64));

const struct table sieve_quota_table = {
	.name = "sieve_quota",
	.id = 220,
	.kind = TABLE_PLAIN,
	.partition = {{"account_id", KEY_UUID}},
	.rows = {&sieve_quota_row},
	.is_global = true,
};
