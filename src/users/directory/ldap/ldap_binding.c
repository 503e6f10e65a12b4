/* Binds an account to the id of its LDAP entry. The account then follows the entry to a new
 * address, and another entry with the same address does not get its mail. */

#include "base/health.h"
#include "users/directory/tenants/tenants.h"
#include "storage/engine/rows.h"
#include "storage/schema/ldap_binding.h"

#include "base/clock.h"
#include "base/log.h"
#include "users/directory/ldap/ldap_search.h"
#include "users/directory/rename.h"

/* Any change of a binding clears this signal, and the next refusal raises it again. */
HEALTH_SIGNAL(changed_entry, HEALTH_LOGINS, 1,
	"an address has a new LDAP entry, so its mail and that of its groups waits; rebind, rename "
	"or remove the account");

/* Each partition has one row. */
#define ROW_KEY SLICE("\0")

bool ldap_binds_accounts(const struct accounts *accounts)
{
	return accounts->ldap->layout.id_attribute;
}

static struct slice id_of(const struct accounts *accounts, struct ldap_record record)
{
	return ldap_record_value(record, accounts->ldap->layout.id_attribute);
}

/* Reads a row; a missing row is zeroed. *ret_version is a version with which a write replaces the
 * row. */
static struct error *read_row(struct op *op, struct accounts *accounts, const struct table *table,
	struct slice partition, void *ret_row, uint64_t *ret_version)
{
	struct engine_row row;
	bool found;
	memset(ret_row, 0, table->rows[0]->size);
	struct error *err = engine_get(
		accounts->engine, op, table, partition, ROW_KEY, READ_NORMAL, &found, &row);
	if (engine_may_read_relaxed(op, err) &&
		!engine_get(accounts->engine, op, table, partition, ROW_KEY, READ_RELAXED, &found,
			&row) &&
		found)
		err = NULL;
	TRY(err);
	if (ret_version)
		*ret_version = rows_version_above(found ? row.version : 0);
	return found ? row_decode(op, table->rows[0], row.value, ret_row) : NULL;
}

static struct error *read_binding(struct op *op, struct accounts *accounts, struct uuid account,
	struct ldap_binding *ret_binding, uint64_t *ret_version)
{
	return read_row(op, accounts, &ldap_binding_table, uuid_as_slice(&account), ret_binding,
		ret_version);
}

/* Writes the row, or deletes it if `row` is NULL. */
static struct error *write_row(struct op *op, struct accounts *accounts, const struct table *table,
	struct slice partition, const void *row, uint64_t version)
{
	struct mutations rows = {.arena = &op->arena};
	if (row)
		mutations_put(&rows, table, partition, ROW_KEY,
			row_encode_in(&op->arena, table->rows[0], row), version);
	else
		mutations_delete(&rows, table, partition, ROW_KEY, version);
	return engine_write(accounts->engine, op, rows.items, rows.count, DURABLE);
}

static struct error *remove_from_index(
	struct op *op, struct accounts *accounts, struct slice entry_id, struct uuid account)
{
	struct ldap_account indexed;
	uint64_t version;
	TRY(read_row(op, accounts, &ldap_account_table, entry_id, &indexed, &version));
	return uuid_equal(indexed.account_id, account)
		       ? write_row(op, accounts, &ldap_account_table, entry_id, NULL, version)
		       : NULL;
}

/* An empty entry id removes the binding. The binding is written last, so that the next attempt
 * completes an interrupted write. */
static struct error *write_binding(
	struct op *op, struct accounts *accounts, struct uuid account, struct ldap_binding binding)
{
	health_clear(&changed_entry);
	struct ldap_binding old;
	struct ldap_account indexed;
	uint64_t version, index_version;
	TRY(read_binding(op, accounts, account, &old, &version));
	if (!old.entry_id.len && !binding.entry_id.len)
		return NULL;
	if (old.entry_id.len && !slice_equal(old.entry_id, binding.entry_id))
		TRY(remove_from_index(op, accounts, old.entry_id, account));
	if (!binding.entry_id.len)
		return write_row(
			op, accounts, &ldap_binding_table, uuid_as_slice(&account), NULL, version);
	TRY(read_row(
		op, accounts, &ldap_account_table, binding.entry_id, &indexed, &index_version));
	indexed.account_id = account;
	TRY(write_row(
		op, accounts, &ldap_account_table, binding.entry_id, &indexed, index_version));
	return write_row(
		op, accounts, &ldap_binding_table, uuid_as_slice(&account), &binding, version);
}

struct error *ldap_binding_set(struct op *op, struct accounts *accounts, struct slice name,
	struct ldap_record record, const struct user *user)
{
	if (!ldap_binds_accounts(accounts))
		return NULL;
	return write_binding(op, accounts, user->account_id,
		(struct ldap_binding){id_of(accounts, record), name});
}

struct error *ldap_binding_remove(
	struct op *op, struct accounts *accounts, struct account_id account)
{
	return write_binding(op, accounts, account.uuid, (struct ldap_binding){0});
}

/* Reads the binding and verifies it against the LDAP entry. An account without a binding could
 * belong to any entry with the address, so it is refused if disabled entries have the address
 * too. */
static struct error *read_verified(struct op *op, struct accounts *accounts, struct slice name,
	const struct ldap_match *match, const struct user *user, struct ldap_binding *ret_binding)
{
	TRY(read_binding(op, accounts, user->account_id, ret_binding, NULL));
	if (ret_binding->entry_id.len
			? slice_equal(ret_binding->entry_id, id_of(accounts, match->record))
			: !match->has_disabled_rivals)
		return NULL;
	health_raise(&changed_entry, arena_cstr(&op->arena, name));
	log_warn(op, "ldap-entry-changed", FIELD_SLICE("user", name),
		FIELD_SLICE("dn", match->record.dn));
	return op_fail(op, ERR_UNAVAILABLE,
		"the account may belong to another LDAP entry; an administrator must rebind or "
		"replace it");
}

struct error *ldap_binding_verify(struct op *op, struct accounts *accounts, struct slice name,
	const struct ldap_match *match, const struct user *user)
{
	struct ldap_binding binding;
	return ldap_binds_accounts(accounts)
		       ? read_verified(op, accounts, name, match, user, &binding)
		       : NULL;
}

static struct error *is_name_of(struct op *op, struct accounts *accounts, struct slice name,
	struct uuid account, bool *ret_is)
{
	struct user user;
	TRY(user_read(op, accounts, name, &user));
	*ret_is = user_is_from_ldap(&user) && user.state != USER_LEAVING &&
		  uuid_equal(user.account_id, account);
	return NULL;
}

/* Reads the entry again without the cache, because a cached result may be older than a move by
 * another node, and must not undo that move. */
static struct error *must_be_current(
	struct op *op, struct accounts *accounts, struct slice name, struct ldap_record record)
{
	const struct ldap_query query = {.base = arena_cstr(&op->arena, record.dn),
		.filter = accounts->ldap->layout.user_filter,
		.attributes = accounts->ldap->user_attributes,
		.is_one_entry = true};
	struct slice result, primary = SLICE_NONE;
	TRY(ldap_client_search(op, accounts->ldap->client, &query, &result));
	if (ldap_record_take(&result, &record))
		TRY(ldap_primary_address(op, accounts, record, &primary));
	return slice_equal(primary, name)
		       ? NULL
		       : op_fail(op, ERR_UNAVAILABLE, "the LDAP entry's address has just changed");
}

/* Moves the account to the address `to`, unless `from` is no longer, or never was, the account's
 * address. */
static struct error *move(struct op *op, struct accounts *accounts, struct slice from,
	struct slice to, struct ldap_record record, struct uuid account)
{
	bool is_pending;
	TRY(is_name_of(op, accounts, from, account, &is_pending));
	if (!is_pending || slice_equal(from, to))
		return NULL;
	TRY(must_be_current(op, accounts, to, record));
	struct error *err = user_move(op, accounts, from, to);
	if (err)
		TRY(is_name_of(op, accounts, from, account, &is_pending));
	if (err && is_pending)
		return op_fail(op, ERR_UNAVAILABLE,
			"the account could not follow its LDAP entry: %s",
			error_chain(&op->arena, err));
	return NULL;
}

struct error *ldap_binding_update(struct op *op, struct accounts *accounts, struct slice name,
	const struct ldap_match *match, const struct user *user)
{
	struct ldap_binding binding;
	if (!ldap_binds_accounts(accounts))
		return NULL;
	TRY(read_verified(op, accounts, name, match, user, &binding));
	if (slice_equal(binding.address, name) || user->state == USER_LEAVING ||
		!id_of(accounts, match->record).len)
		return NULL;
	/* A binding that has another address was left by an interrupted move, which is finished
	 * here. */
	if (binding.address.len)
		TRY(move(op, accounts, binding.address, name, match->record, user->account_id));
	return ldap_binding_set(op, accounts, name, match->record, user);
}

struct error *ldap_binding_follow(struct op *op, struct accounts *accounts, struct slice name,
	struct ldap_record record, struct user *ret_user)
{
	struct slice entry_id = id_of(accounts, record), address;
	struct ldap_account indexed;
	struct ldap_binding binding;
	/* A maildrop's address is fixed, so a maildrop cannot follow its entry. */
	if (!ldap_binds_accounts(accounts) || !entry_id.len ||
		mail_store_maildrops(accounts->store))
		return NULL;
	TRY(read_row(op, accounts, &ldap_account_table, entry_id, &indexed, NULL));
	if (uuid_is_nil(indexed.account_id))
		return NULL;
	TRY(read_binding(op, accounts, indexed.account_id, &binding, NULL));
	if (!slice_equal(binding.entry_id, entry_id))
		return NULL;
	/* An administrator may have renamed the user since the binding was written. */
	struct error *err =
		account_address(op, accounts, (struct account_id){indexed.account_id}, &address);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;

	/* An account must not follow its entry to another tenant, whose administrators would get
	 * the account's mail. */
	bool changes_tenant;
	TRY(tenants_differ(op, accounts, address, name, &changes_tenant));
	if (changes_tenant) {
		health_raise(&changed_entry, arena_cstr(&op->arena, address));
		log_warn(op, "ldap-entry-changed", FIELD_SLICE("user", address),
			FIELD_SLICE("dn", record.dn));
		return op_fail(op, ERR_UNAVAILABLE,
			"the LDAP entry has an account in another tenant; the operator must rename "
			"or "
			"remove that user");
	}
	TRY(move(op, accounts, address, name, record, indexed.account_id));
	return user_read(op, accounts, name, ret_user);
}
