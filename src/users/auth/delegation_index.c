/* Reads and writes the table delegated_to. */

#include "storage/engine/rows.h"
#include "users/auth/delegation_index.h"

#include "base/clock.h"
#include "users/directory/accounts.h"
#include "storage/schema/delegation.h"

#define OWNERS_MAX 1000

static struct engine *engine_of(struct accounts *accounts)
{
	return mail_store_engine(accounts_store(accounts));
}

static struct error *read_row(struct op *op, struct accounts *accounts, struct account_id owner,
	struct account_id delegate, bool *ret_found, struct engine_row *ret_row)
{
	const struct slice key = key_id_row(&op->arena, 0, owner.uuid);
	*ret_found = false;
	struct error *err = engine_get(engine_of(accounts), op, &delegated_to_table,
		ID_SLICE(delegate), key, READ_NORMAL, ret_found, ret_row);
	if (engine_may_read_relaxed(op, err))
		err = engine_get(engine_of(accounts), op, &delegated_to_table, ID_SLICE(delegate),
			key, READ_RELAXED, ret_found, ret_row);
	return err;
}

struct error *delegation_index_has(struct op *op, struct accounts *accounts,
	struct account_id owner, struct account_id delegate, bool *ret_has)
{
	struct engine_row row;
	return read_row(op, accounts, owner, delegate, ret_has, &row);
}

struct error *delegation_index_set(struct op *op, struct accounts *accounts,
	struct account_id owner, struct account_id delegate, bool is_listed)
{
	const struct delegation value = {.created_us = clock_realtime_us()};
	const struct slice key = key_id_row(&op->arena, 0, owner.uuid);
	struct engine_row row;
	bool found;
	TRY(read_row(op, accounts, owner, delegate, &found, &row));
	if (found == is_listed)
		return NULL;
	struct mutations rows = {.arena = &op->arena};
	if (is_listed)
		mutations_put(&rows, &delegated_to_table, ID_SLICE(delegate), key,
			row_encode_in(&op->arena, &delegation_row, &value), value.created_us);
	else
		mutations_delete(&rows, &delegated_to_table, ID_SLICE(delegate), key,
			rows_version_above(row.version));
	return engine_write(engine_of(accounts), op, rows.items, rows.count, DURABLE);
}

struct error *delegation_index_list(struct op *op, struct accounts *accounts,
	struct account_id delegate, struct account_id **ret_owners, size_t *ret_count)
{
	struct engine_rows rows = {0};
	struct error *err = engine_scan(engine_of(accounts), op, &delegated_to_table,
		ID_SLICE(delegate), SLICE_NONE, SLICE_NONE, OWNERS_MAX, false, READ_NORMAL, &rows);
	if (engine_may_read_relaxed(op, err))
		err = engine_scan(engine_of(accounts), op, &delegated_to_table, ID_SLICE(delegate),
			SLICE_NONE, SLICE_NONE, OWNERS_MAX, false, READ_RELAXED, &rows);
	TRY(err);
	*ret_owners = ARENA_ARRAY(&op->arena, struct account_id, rows.count + 1);
	*ret_count = rows.count;
	for (size_t i = 0; i < rows.count; i++)
		if (!uuid_from_slice(slice_from(rows.rows[i].key, 1), &(*ret_owners)[i].uuid))
			return op_fail(op, ERR_CORRUPT, "a row of delegated_to has an invalid key");
	return NULL;
}
