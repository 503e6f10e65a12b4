/* Reads and writes the table sieve_memory. */

#include "users/scripts/memory.h"

#include "base/clock.h"
#include "storage/schema/account.h"
#include "storage/schema/sieve.h"
#include "storage/engine/rows.h"

struct error *sieve_memory_has(struct op *op, struct mail_store *store, struct account_id account,
	struct slice key, bool *ret_has)
{
	struct sieve_memory memory = {0};
	bool is_found;
	TRY(rows_get_unless_damaged(mail_store_engine(store), op, &sieve_memory_table,
		key_idempotency(&op->arena, account, key), key_kind_row(&op->arena, 0),
		&sieve_memory_row, &is_found, &memory));
	*ret_has = is_found && clock_realtime_us() < memory.until_us;
	return NULL;
}

struct error *sieve_memory_add(struct op *op, struct mail_store *store, struct account_id account,
	struct slice key, uint64_t seconds)
{
	uint64_t now_us = clock_realtime_us();
	const struct sieve_memory memory = {
		.until_us = now_us + MIN_OF(seconds, (uint64_t)SIEVE_MEMORY_MAX_S) * US_PER_S};
	return rows_put(mail_store_engine(store), op, &sieve_memory_table,
		key_idempotency(&op->arena, account, key), key_kind_row(&op->arena, 0),
		&sieve_memory_row, &memory, now_us);
}
