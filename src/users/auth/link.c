/* A link's secret holds its account, its kind and 256 random bits. The link is bound to the user's
 * state: the address, the password hash and the domain's owner. A rename, a transfer or any new
 * password therefore invalidates the link, whether or not its row is deleted. */

#include "users/auth/link.h"

#include <openssl/crypto.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/domain_set.h"
#include "base/random.h"
#include "format/text/base64url.h"
#include "mail/store/account/setting_note.h"
#include "storage/engine/rows.h"
#include "users/directory/accounts.h"
#include "users/directory/login_terms.h"

struct link_bytes {
	struct account_id account;
	uint8_t kind;
	uint8_t random[32];
};

static struct engine *engine_of(struct accounts *accounts)
{
	return mail_store_engine(accounts_store(accounts));
}

static struct slice digest_of(struct op *op, struct slice bytes)
{
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	sha256_of(bytes, digest);
	return slice_of(digest, SHA256_SIZE);
}

static struct error *state_of(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct slice *ret_state)
{
	struct buf state = buf_in(&op->arena);
	uint32_t owned_since;
	TRY(domain_owned_since(op, accounts, domain_of_name(user->address), &owned_since));
	buf_slice(&state, user->address);
	buf_slice(&state, user->password);
	buf_varint(&state, user->has_address_since_us);
	buf_varint(&state, owned_since);
	*ret_state = digest_of(op, buf_as_slice(&state));
	return NULL;
}

static struct error *replace_row(struct op *op, struct accounts *accounts,
	const struct table *table, struct account_id account, struct slice key, const void *row)
{
	struct engine_row stored;
	bool found;
	TRY(engine_get(engine_of(accounts), op, table, ID_SLICE(account), key, READ_NORMAL, &found,
		&stored));
	return rows_put(engine_of(accounts), op, table, ID_SLICE(account), key, table->rows[0], row,
		rows_version_above(found ? stored.version : 0));
}

static struct error *remove_row(struct op *op, struct accounts *accounts, const struct table *table,
	struct account_id account, struct slice key, bool *ret_found)
{
	struct engine_row row;
	TRY(rows_find_to_delete(
		engine_of(accounts), op, table, ID_SLICE(account), key, ret_found, &row));
	row.key = key;
	return *ret_found ? rows_delete(engine_of(accounts), op, table, ID_SLICE(account), &row, 1)
			  : NULL;
}

struct error *link_create(struct op *op, struct accounts *accounts, const struct user_info *user,
	enum link_kind kind, struct user_link link, struct slice *ret_secret)
{
	struct link_bytes bytes = {.account = user->account, .kind = (uint8_t)kind};
	random_bytes(bytes.random, sizeof(bytes.random));
	link.hash = digest_of(op, slice_of(&bytes, sizeof(bytes)));
	link.created_us = clock_realtime_us();
	TRY(state_of(op, accounts, user, &link.state));
	TRY(replace_row(op, accounts, &user_link_table, user->account,
		key_u32_row(&op->arena, kind), &link));
	*ret_secret =
		slice_from_cstr(base64url_encode(&op->arena, slice_of(&bytes, sizeof(bytes))));
	return NULL;
}

static struct error *read_link(struct op *op, struct accounts *accounts, struct account_id account,
	enum link_kind kind, struct user_link *ret_link, bool *ret_found)
{
	TRY(rows_get_unless_damaged(engine_of(accounts), op, &user_link_table, ID_SLICE(account),
		key_u32_row(&op->arena, kind), &user_link_row, ret_found, ret_link));
	*ret_found = *ret_found && clock_realtime_us() < ret_link->expires_us;
	return NULL;
}

static struct error *is_current(struct op *op, struct accounts *accounts,
	const struct user_info *user, const struct user_link *link, bool *ret_is)
{
	struct slice state;
	TRY(state_of(op, accounts, user, &state));
	*ret_is = slice_equal(state, link->state);
	return NULL;
}

struct error *link_find(struct op *op, struct accounts *accounts, const struct user_info *user,
	enum link_kind kind, struct user_link *ret_link, bool *ret_found)
{
	TRY(read_link(op, accounts, user->account, kind, ret_link, ret_found));
	return *ret_found ? is_current(op, accounts, user, ret_link, ret_found) : NULL;
}

static struct error *find_owner(struct op *op, struct accounts *accounts, struct account_id account,
	struct user_info *ret_user, bool *ret_may_log_in)
{
	struct slice address;
	struct login login;
	TRY(account_address(op, accounts, account, &address));
	TRY(user_get(op, accounts, address, ret_user));
	TRY(account_find_login(op, accounts, address, &login));
	*ret_may_log_in = login.is_enabled && ID_EQUAL(ret_user->account, account);
	return NULL;
}

struct error *link_open(struct op *op, struct accounts *accounts, struct slice secret,
	struct opened_link *ret_link, bool *ret_is_valid)
{
	struct link_bytes bytes;
	struct slice decoded;
	bool found, may_log_in = false;
	*ret_is_valid = false;
	if (!base64url_decode(&op->arena, secret, &decoded) || decoded.len != sizeof(bytes))
		return NULL;
	LOAD(&bytes, decoded, 0);
	if (bytes.kind >= LINK_KIND_COUNT)
		return NULL;

	ret_link->kind = bytes.kind;
	TRY(read_link(op, accounts, bytes.account, ret_link->kind, &ret_link->row, &found));
	if (!found || ret_link->row.hash.len != SHA256_SIZE ||
		CRYPTO_memcmp(ret_link->row.hash.ptr, digest_of(op, decoded).ptr, SHA256_SIZE) != 0)
		return NULL;

	struct error *err = find_owner(op, accounts, bytes.account, &ret_link->user, &may_log_in);
	if (err || !may_log_in)
		return err && err->kind != ERR_NOT_FOUND ? err : NULL;
	return is_current(op, accounts, &ret_link->user, &ret_link->row, ret_is_valid);
}

struct error *link_remove(
	struct op *op, struct accounts *accounts, struct account_id account, enum link_kind kind)
{
	return remove_row(op, accounts, &user_link_table, account, key_u32_row(&op->arena, kind),
		&(bool){false});
}

struct error *recovery_address_get(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice *ret_address)
{
	struct recovery_address row = {0};
	TRY(rows_get(engine_of(accounts), op, &recovery_address_table, ID_SLICE(account),
		key_kind_row(&op->arena, 0), &recovery_address_row, &(bool){false}, &row));
	*ret_address = row.address;
	return NULL;
}

struct error *recovery_address_set(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice address)
{
	TRY(replace_row(op, accounts, &recovery_address_table, account, key_kind_row(&op->arena, 0),
		&(struct recovery_address){address}));
	account_note_setting(op, accounts_store(accounts), account,
		"set the recovery address to " SLICE_FMT, SLICE_ARG(address));
	return NULL;
}

struct error *recovery_address_remove(
	struct op *op, struct accounts *accounts, struct account_id account)
{
	bool found;
	TRY(link_remove(op, accounts, account, LINK_CONFIRMATION));
	TRY(link_remove(op, accounts, account, LINK_RESET));
	TRY(remove_row(op, accounts, &recovery_address_table, account, key_kind_row(&op->arena, 0),
		&found));
	if (found)
		account_note_setting(
			op, accounts_store(accounts), account, "removed the recovery address");
	return NULL;
}

struct error *links_remove_all(struct op *op, struct accounts *accounts, struct account_id account)
{
	TRY(link_remove(op, accounts, account, LINK_INVITATION));
	return recovery_address_remove(op, accounts, account);
}
