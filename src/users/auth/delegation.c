/* Stores delegations, and decides who may log in as another user. */

#include "mail/store/account/setting_note.h"
#include "storage/engine/rows.h"
#include "users/auth/delegation.h"

#include <stdlib.h>

#include "users/auth/delegation_index.h"
#include "users/auth/login_name.h"
#include "users/auth/server_rights.h"
#include "users/auth/settings.h"
#include "base/clock.h"
#include "users/directory/accounts.h"
#include "storage/engine/engine.h"
#include "storage/schema/delegation.h"
#include "users/directory/tenants/tenants.h"

#define DELEGATES_MAX 1000

static struct engine *engine_of(struct accounts *accounts)
{
	return mail_store_engine(accounts_store(accounts));
}

static struct slice key_of(struct op *op, struct account_id delegate)
{
	return key_id_row(&op->arena, 0, delegate.uuid);
}

static struct error *read_row(struct op *op, struct accounts *accounts, struct account_id owner,
	struct account_id delegate, struct engine_row *ret_row, bool *ret_found)
{
	return engine_get(engine_of(accounts), op, &delegation_table, ID_SLICE(owner),
		key_of(op, delegate), READ_NORMAL, ret_found, ret_row);
}

static struct error *scan(struct op *op, struct accounts *accounts, struct account_id owner,
	struct engine_rows *ret_rows)
{
	return engine_scan(engine_of(accounts), op, &delegation_table, ID_SLICE(owner), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, ret_rows);
}

static struct error *describe(struct op *op, struct accounts *accounts,
	const struct engine_row *row, struct delegate_info *ret_info)
{
	struct delegation delegation;
	struct account_id delegate;
	struct user_info user;
	if (!uuid_from_slice(slice_from(row->key, 1), &delegate.uuid))
		return op_fail(op, ERR_CORRUPT, "a delegation has an invalid key");
	TRY(row_decode(op, &delegation_row, row->value, &delegation));
	ret_info->account = delegate;
	ret_info->created_us = delegation.created_us;
	/* An account keeps its address after its user was removed, so check that the address still
	 * belongs to this account. */
	TRY(account_address(op, accounts, delegate, &ret_info->address));
	TRY(user_get(op, accounts, ret_info->address, &user));
	return ID_EQUAL(user.account, delegate)
		       ? NULL
		       : op_fail(op, ERR_NOT_FOUND, "the delegate was removed");
}

static int by_address(const void *a, const void *b)
{
	return slice_compare(((const struct delegate_info *)a)->address,
		((const struct delegate_info *)b)->address);
}

struct error *delegation_list(struct op *op, struct accounts *accounts, struct account_id owner,
	struct delegate_info **ret_delegates, size_t *ret_count)
{
	struct engine_rows rows;
	TRY(scan(op, accounts, owner, &rows));
	*ret_delegates = ARENA_ARRAY(&op->arena, struct delegate_info, rows.count + 1);
	*ret_count = 0;
	for (size_t i = 0; i < rows.count; i++) {
		struct error *err =
			describe(op, accounts, &rows.rows[i], &(*ret_delegates)[*ret_count]);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		*ret_count += !err;
	}
	qsort(*ret_delegates, *ret_count, sizeof(**ret_delegates), by_address);
	return NULL;
}

/* Records the change in the owner's journal. A delegate whose account cannot be read is named by
 * its id. */
static void note_change(struct op *op, struct accounts *accounts, struct account_id owner,
	const char *verb, struct account_id delegate)
{
	struct slice name;
	if (account_address(op, accounts, delegate, &name))
		name = slice_from_cstr(uuid_text(&op->arena, delegate.uuid));
	account_note_setting(op, accounts_store(accounts), owner, "%s the delegate " SLICE_FMT,
		verb, SLICE_ARG(name));
}

struct error *delegation_grant(struct op *op, struct accounts *accounts, struct account_id owner,
	struct account_id delegate)
{
	struct delegate_info *delegates;
	struct engine_row row;
	size_t count;
	bool exists;
	if (ID_EQUAL(owner, delegate))
		return op_fail(op, ERR_INVALID, "the delegate must be another user");
	bool is_foreign;
	TRY(tenants_of_accounts_differ(op, accounts, owner, delegate, &is_foreign));
	if (is_foreign)
		return op_fail(op, ERR_NOT_FOUND, "the tenant has no such user");
	TRY(read_row(op, accounts, owner, delegate, &row, &exists));
	if (exists)
		return delegation_index_set(op, accounts, owner, delegate, true);
	TRY(delegation_list(op, accounts, owner, &delegates, &count));
	if (count >= DELEGATES_MAX)
		return op_fail(op, ERR_LIMIT, "the user has %d delegates; revoke one first",
			DELEGATES_MAX);
	const struct delegation delegation = {.created_us = clock_realtime_us()};
	TRY(rows_put(engine_of(accounts), op, &delegation_table, ID_SLICE(owner),
		key_of(op, delegate), &delegation_row, &delegation, delegation.created_us));
	note_change(op, accounts, owner, "added", delegate);
	return error_reclassify(
		delegation_index_set(op, accounts, owner, delegate, true), ERR_UNCERTAIN);
}

struct error *delegation_revoke(struct op *op, struct accounts *accounts, struct account_id owner,
	struct account_id delegate)
{
	struct engine_row row;
	bool found;
	TRY(delegation_index_set(op, accounts, owner, delegate, false));

	/* JMAP relies on the index, so a failure from here on leaves the delegation partly
	 * revoked. */
	TRY(error_reclassify(rows_find_to_delete(engine_of(accounts), op, &delegation_table,
				     ID_SLICE(owner), key_of(op, delegate), &found, &row),
		ERR_UNCERTAIN));
	if (!found)
		return op_fail(op, ERR_NOT_FOUND, "delegate not found");
	row.key = key_of(op, delegate);
	TRY(error_reclassify(
		rows_delete(engine_of(accounts), op, &delegation_table, ID_SLICE(owner), &row, 1),
		ERR_UNCERTAIN));
	note_change(op, accounts, owner, "removed", delegate);
	return NULL;
}

struct error *delegation_authorize(struct op *op, const struct auth_backend *backend,
	const struct auth_identity *actor, struct slice name, struct auth_identity *ret_identity,
	enum acting_right *ret_right)
{
	struct engine_row row;
	bool found;
	*ret_right = ACTS_NOT;
	TRY(backend->find_identity(
		op, backend, login_name_qualify(op, name), ret_identity, &found));
	if (!found)
		return NULL;
	bool is_administrator;
	TRY(server_right_check(op, backend->accounts, SERVER_RIGHT_IMPERSONATION, actor->address,
		&is_administrator));
	if (ID_EQUAL(ret_identity->account, actor->account)) {
		*ret_right = ACTS_AS_SELF;
	} else if (is_administrator) {
		*ret_right = ACTS_AS_ADMINISTRATOR;
	} else {
		TRY(read_row(op, backend->accounts, ret_identity->account, actor->account, &row,
			&found));
		bool is_foreign = false;
		if (found)
			TRY(tenants_differ_now(op, backend->accounts, actor->address,
				ret_identity->address, &is_foreign));
		*ret_right = found && !is_foreign ? ACTS_AS_DELEGATE : ACTS_NOT;
	}
	return NULL;
}
