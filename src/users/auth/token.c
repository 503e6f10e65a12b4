/* Stores and verifies users' tokens. A token holds its account, its id and 256 random bits. An app
 * password comes with a login name, so it holds only 120 random bits, in a form that can be typed.
 */

#include "mail/store/account/setting_note.h"
#include "storage/engine/rows.h"
#include "users/auth/token.h"

#include <openssl/crypto.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/random.h"
#include "users/directory/accounts.h"
#include "storage/engine/engine.h"
#include "format/text/base64url.h"

#define TOKENS_MAX 100
#define PREFIX "hfu_"
/* Each x is one of the 32 symbols. */
#define APP_PASSWORD_FORM "hfa-xxxxxx-xxxxxx-xxxxxx-xxxxxx"
#define APP_PASSWORD_SYMBOLS "abcdefghijkmnpqrstuvwxyz23456789"

struct token_bytes {
	struct account_id account;
	struct uuid id;
	uint8_t random[32];
};

static struct engine *engine_of(struct accounts *accounts)
{
	return mail_store_engine(accounts_store(accounts));
}

static struct error *read_token(struct op *op, struct accounts *accounts, struct account_id account,
	struct uuid id, struct user_token *ret_token, bool *ret_found)
{
	return rows_get(engine_of(accounts), op, &user_token_table, ID_SLICE(account),
		key_id_row(&op->arena, 0, id), &user_token_row, ret_found, ret_token);
}

static struct error *scan(struct op *op, struct accounts *accounts, struct account_id account,
	struct engine_rows *ret_rows)
{
	return engine_scan(engine_of(accounts), op, &user_token_table, ID_SLICE(account),
		SLICE_NONE, SLICE_NONE, SIZE_MAX, false, READ_NORMAL, ret_rows);
}

struct error *token_list(struct op *op, struct accounts *accounts, struct account_id account,
	enum token_kind kind, struct token_info **ret_tokens, size_t *ret_count)
{
	struct engine_rows rows;
	TRY(scan(op, accounts, account, &rows));
	*ret_tokens = ARENA_ARRAY(&op->arena, struct token_info, rows.count + 1);
	*ret_count = 0;
	for (size_t i = 0; i < rows.count; i++) {
		struct token_info *token = &(*ret_tokens)[*ret_count];
		struct error *err =
			uuid_from_slice(slice_from(rows.rows[i].key, 1), &token->id)
				? row_decode(op, &user_token_row, rows.rows[i].value, &token->row)
				: op_fail(op, ERR_CORRUPT, "a token has an invalid key");
		if (engine_skip_damaged(op, &user_token_table, err))
			continue;
		TRY(err);
		*ret_count += token->row.kind == kind;
	}
	return NULL;
}

static struct slice new_token(struct op *op, struct account_id account, struct uuid id)
{
	struct token_bytes bytes = {.account = account, .id = id};
	random_bytes(bytes.random, sizeof(bytes.random));
	return slice_printf(&op->arena, PREFIX "%s",
		base64url_encode(&op->arena, slice_of(&bytes, sizeof(bytes))));
}

static struct slice new_app_password(struct op *op)
{
	char text[] = APP_PASSWORD_FORM;
	uint8_t random[sizeof(text)];
	random_bytes(random, sizeof(random));
	for (size_t i = 0; text[i]; i++)
		if (text[i] == 'x')
			text[i] = APP_PASSWORD_SYMBOLS[random[i] % 32];
	return arena_dup(&op->arena, slice_from_cstr(text));
}

static const char *kind_name(enum token_kind kind)
{
	return kind == TOKEN_BEARER ? "token" : "app password";
}

struct error *token_create(struct op *op, struct accounts *accounts, struct account_id account,
	struct user_token token, struct uuid *ret_id, struct slice *ret_secret)
{
	struct engine_rows rows;
	TRY(scan(op, accounts, account, &rows));
	if (rows.count >= TOKENS_MAX)
		return op_fail(op, ERR_LIMIT,
			"the user has %d tokens and app passwords; revoke one first", TOKENS_MAX);
	*ret_id = uuid_v7();
	*ret_secret =
		token.kind == TOKEN_BEARER ? new_token(op, account, *ret_id) : new_app_password(op);
	uint8_t hash[SHA256_SIZE];
	sha256_of(*ret_secret, hash);
	token.hash = slice_of(hash, sizeof(hash));
	token.created_us = clock_realtime_us();
	TRY(rows_put(engine_of(accounts), op, &user_token_table, ID_SLICE(account),
		key_id_row(&op->arena, 0, *ret_id), &user_token_row, &token, token.created_us));
	account_note_setting(op, accounts_store(accounts), account, "created the %s " SLICE_FMT,
		kind_name(token.kind), SLICE_ARG(token.name));
	return NULL;
}

struct error *token_revoke(struct op *op, struct accounts *accounts, struct account_id account,
	enum token_kind kind, struct uuid id)
{
	struct user_token token;
	bool found;
	struct slice key = key_id_row(&op->arena, 0, id);
	struct engine_row row;
	TRY(rows_find_to_delete(
		engine_of(accounts), op, &user_token_table, ID_SLICE(account), key, &found, &row));
	row.key = key;
	if (found)
		TRY(row_decode(op, &user_token_row, row.value, &token));
	if (!found || token.kind != kind)
		return op_fail(op, ERR_NOT_FOUND, "%s not found", kind_name(kind));
	TRY(rows_delete(engine_of(accounts), op, &user_token_table, ID_SLICE(account), &row, 1));
	account_note_setting(op, accounts_store(accounts), account, "revoked the %s " SLICE_FMT,
		kind_name(kind), SLICE_ARG(token.name));
	return NULL;
}

static bool has_expired(const struct user_token *token)
{
	return token->expires_us && clock_realtime_us() >= token->expires_us;
}

static bool accepts(const struct user_token *token, const uint8_t hash[static SHA256_SIZE])
{
	return token->hash.len == SHA256_SIZE &&
	       CRYPTO_memcmp(token->hash.ptr, hash, SHA256_SIZE) == 0 && !has_expired(token);
}

/* Finds the identity that a login with the user's password would give. */
static struct error *find_user(struct op *op, struct accounts *accounts,
	const struct auth_backend *backend, struct account_id account,
	struct auth_identity *ret_identity, bool *ret_may_log_in)
{
	struct slice address;
	*ret_may_log_in = false;
	struct error *err = account_address(op, accounts, account, &address);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	TRY(backend->find_identity(op, backend, address, ret_identity, ret_may_log_in));
	*ret_may_log_in = *ret_may_log_in && ID_EQUAL(ret_identity->account, account);
	return NULL;
}

bool looks_like_user_token(struct slice secret)
{
	return slice_starts_with(secret, SLICE(PREFIX));
}

static bool parse(struct op *op, struct slice secret, struct token_bytes *ret_bytes)
{
	struct slice bytes;
	if (!looks_like_user_token(secret) ||
		!base64url_decode(&op->arena, slice_from(secret, strlen(PREFIX)), &bytes) ||
		bytes.len != sizeof(*ret_bytes))
		return false;
	LOAD(ret_bytes, bytes, 0);
	return true;
}

struct error *token_verify(struct op *op, struct accounts *accounts,
	const struct auth_backend *backend, struct slice secret, struct auth_identity *ret_identity,
	bool *ret_is_valid)
{
	struct token_bytes bytes;
	struct user_token token;
	uint8_t hash[SHA256_SIZE];
	bool found;
	*ret_is_valid = false;
	if (!parse(op, secret, &bytes))
		return NULL;
	TRY(read_token(op, accounts, bytes.account, bytes.id, &token, &found));
	sha256_of(secret, hash);
	if (!found || !accepts(&token, hash))
		return NULL;
	TRY(find_user(op, accounts, backend, bytes.account, ret_identity, ret_is_valid));
	ret_identity->kind = CREDENTIAL_TOKEN;
	ret_identity->credential = bytes.id;
	ret_identity->credential_name = token.name;
	ret_identity->expires_us = token.expires_us;
	return NULL;
}

bool looks_like_app_password(struct slice password)
{
	struct slice form = SLICE(APP_PASSWORD_FORM), text = slice_trim(password);
	if (text.len != form.len)
		return false;
	for (size_t i = 0; i < form.len; i++)
		if (AT(form, i) != 'x' && AT(form, i) != ascii_lower(AT(text, i)))
			return false;
	return true;
}

struct error *app_password_verify(struct op *op, const struct auth_backend *backend,
	struct slice name, struct slice password, struct auth_identity *ret_identity,
	bool *ret_is_valid)
{
	struct token_info *tokens;
	size_t count;
	uint8_t hash[SHA256_SIZE];
	bool may_log_in;
	*ret_is_valid = false;
	TRY(backend->find_identity(op, backend, name, ret_identity, &may_log_in));
	if (!may_log_in)
		return NULL;
	TRY(token_list(
		op, backend->accounts, ret_identity->account, TOKEN_APP_PASSWORD, &tokens, &count));
	sha256_of(lower_ascii(op, slice_trim(password)), hash);
	for (size_t i = 0; i < count; i++) {
		if (!accepts(&tokens[i].row, hash))
			continue;
		ret_identity->kind = CREDENTIAL_APP_PASSWORD;
		ret_identity->protocols = tokens[i].row.protocols;
		ret_identity->credential = tokens[i].id;
		ret_identity->credential_name = tokens[i].row.name;
		ret_identity->expires_us = tokens[i].row.expires_us;
		*ret_is_valid = true;
	}
	return NULL;
}

struct error *credential_is_current(struct op *op, struct accounts *accounts,
	const struct auth_backend *backend, const struct auth_identity *identity,
	bool *ret_is_current)
{
	struct auth_identity now;
	struct user_token token;
	TRY(find_user(op, accounts, backend, identity->account, &now, ret_is_current));
	if (!*ret_is_current || uuid_equal(now.credential, identity->credential))
		return NULL;
	TRY(read_token(
		op, accounts, identity->account, identity->credential, &token, ret_is_current));
	*ret_is_current = *ret_is_current && !has_expired(&token);
	return NULL;
}
