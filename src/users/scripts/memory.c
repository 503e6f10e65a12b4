/* Reads and writes the table sieve_memory. */

#include "users/scripts/memory.h"

#include "base/clock.h"
#include "base/keyed_hash.h"
#include "storage/schema/account.h"
#include "storage/schema/sieve.h"
#include "storage/engine/rows.h"

static struct slice keyed_partition(struct op *op, struct account_id account, struct slice key)
{
	uint8_t digest[SHA256_SIZE];
	if (!keyed_hash_has_secret())
		return key_idempotency(&op->arena, account, key);
	sha256_of(key, digest);
	keyed_hash_digest(digest);
	return key_idempotency(&op->arena, account, slice_of(digest, sizeof(digest)));
}

struct error *sieve_memory_has(struct op *op, struct mail_store *store, struct account_id account,
	struct slice key, bool *ret_has)
{
	/* The second partition has the entries that were written before the store was encrypted. */
	const struct slice partitions[] = {
		keyed_partition(op, account, key), key_idempotency(&op->arena, account, key)};
	struct sieve_memory memory = {0};
	bool is_found = false;
	for (size_t i = 0; i < (keyed_hash_has_secret() ? 2 : 1) && !is_found; i++)
		TRY(rows_get_unless_damaged(mail_store_engine(store), op, &sieve_memory_table,
			partitions[i], key_kind_row(&op->arena, 0), &sieve_memory_row, &is_found,
			&memory));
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
		keyed_partition(op, account, key), key_kind_row(&op->arena, 0), &sieve_memory_row,
		&memory, now_us);
}
