/* Stores the Sieve quotas of single users and of all users, and finds the quota in force. */

#include "users/scripts/quota.h"

#include "storage/engine/rows.h"
#include "storage/schema/sieve.h"
#include "users/scripts/settings.h"

static struct error *read_quota(struct op *op, struct mail_store *store, struct account_id account,
	uint64_t *ret_bytes, uint64_t *ret_version)
{
	struct sieve_quota stored = {SIEVE_QUOTA_UNSET};
	struct engine_row row;
	bool found = false;
	TRY(engine_get(mail_store_engine(store), op, &sieve_quota_table, ID_SLICE(account),
		key_kind_row(&op->arena, 0), READ_NORMAL, &found, &row));
	*ret_version = found ? row.version : 0;
	if (found)
		TRY(row_decode(op, &sieve_quota_row, row.value, &stored));
	*ret_bytes = stored.bytes;
	return NULL;
}

struct error *sieve_quota_get(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_bytes)
{
	uint64_t version;
	return read_quota(op, store, account, ret_bytes, &version);
}

struct error *sieve_quota_set(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t bytes)
{
	const bool removes = bytes == SIEVE_QUOTA_UNSET;
	uint64_t before = 0, version = 0;
	struct error *err = read_quota(op, store, account, &before, &version);
	/* A damaged row is replaced. */
	if (err && err->kind != ERR_CORRUPT)
		return err;
	if (removes && before == SIEVE_QUOTA_UNSET)
		return NULL;

	const struct mutation write = {.table = &sieve_quota_table,
		.partition = ID_SLICE(account),
		.key = key_kind_row(&op->arena, 0),
		.value = removes ? SLICE_NONE
				 : row_encode_in(&op->arena, &sieve_quota_row,
					   &(struct sieve_quota){bytes}),
		.version = rows_version_above(version),
		.is_delete = removes};
	return engine_write(mail_store_engine(store), op, &write, 1, DURABLE);
}

struct error *sieve_quota_in_force(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_bytes)
{
	uint64_t bytes;
	TRY(sieve_quota_get(op, store, account, &bytes));
	if (bytes == SIEVE_QUOTA_UNSET)
		TRY(sieve_quota_get(op, store, (struct account_id){0}, &bytes));
	*ret_bytes = bytes == SIEVE_QUOTA_UNSET ? sieve_config.quota_bytes
						: MIN_OF(bytes, SIEVE_QUOTA_MAX);
	return NULL;
}
