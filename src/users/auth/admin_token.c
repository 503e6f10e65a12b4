/* All tokens are rows of one partition, which is read whole and cached, so a request normally costs
 * no read. A secret is random and long, so a plain SHA-256 protects it; hashes are compared in
 * constant time. Creating or revoking a token invalidates this node's cache at once. The time of
 * the last use has a row of its own, so that writing it cannot bring a revoked token back. */

#include "users/auth/admin_token.h"

#include <openssl/crypto.h>
#include <stdlib.h>

#include "base/buf.h"
#include "storage/engine/rows.h"
#include "users/auth/token.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "base/random.h"
#include "base/sync.h"
#include "base/hash_map.h"

#define SECRET_BYTES 32

/* The cached tokens are used no longer than this, even if the store cannot be read, because another
 * node may have revoked a token. */
#define FRESH_NS (5 * NS_PER_S)
/* A token's last use is written at most this often. */
#define USE_NOTED_EVERY_US (3600 * US_PER_S)

enum token_row { TOKEN_ROW, USE_ROW };

struct use {
	uint64_t used_us, noted_us;
};

struct admin_tokens {
	struct engine *engine;
	struct mutex lock;
	/* `lock` protects the remaining fields. */
	struct arena arena; /* holds `infos` */
	struct admin_token_info *infos;
	size_t count;
	uint64_t read_ns;     /* 0: the tokens have never been read */
	uint64_t changes;     /* counts this node's changes */
	struct hash_map uses; /* id -> struct use */
};

struct admin_tokens *admin_tokens_new(struct engine *engine)
{
	struct admin_tokens *tokens = HEAP_NEW(struct admin_tokens);
	*tokens = (struct admin_tokens){.engine = engine};
	mutex_init(&tokens->lock);
	return tokens;
}

void admin_tokens_free(struct admin_tokens *tokens)
{
	if (!tokens)
		return;
	arena_done(&tokens->arena);
	hash_map_free_values(&tokens->uses, free);
	mutex_done(&tokens->lock);
	free(tokens);
}

static struct slice partition(struct arena *arena)
{
	return key_shard(arena, 0, 0);
}

/* ---- Reading ---- */

static int compare_id(const void *id, const void *info)
{
	return uuid_compare(*(const struct uuid *)id, ((const struct admin_token_info *)info)->id);
}

static struct error *read_row(struct op *op, const struct engine_row *row,
	struct admin_token_info *infos, size_t *inout_count)
{
	struct uuid id;
	struct admin_token_use use;
	if (row->key.len != 1 + sizeof(id.bytes) || !uuid_from_slice(slice_from(row->key, 1), &id))
		return op_fail(op, ERR_CORRUPT, "a row of admin_token has a key of %zu bytes",
			row->key.len);
	if (AT(row->key, 0) == TOKEN_ROW) {
		struct admin_token_info *info = &infos[*inout_count];
		*info = (struct admin_token_info){.id = id};
		TRY(row_decode(op, &admin_token_row, row->value, &info->token));
		(*inout_count)++;
		return NULL;
	}
	TRY(row_decode(op, &admin_token_use_row, row->value, &use));
	/* The use row of a revoked token may be left over; it matches nothing. */
	struct admin_token_info *used =
		bsearch(&id, infos, *inout_count, sizeof(*infos), compare_id);
	if (used)
		used->used_us = use.used_us;
	return NULL;
}

/* Token rows sort before use rows, which read_row relies on. */
static struct error *read_all(struct op *op, struct admin_tokens *tokens,
	struct admin_token_info **ret_infos, size_t *ret_count)
{
	struct engine_rows rows;
	*ret_count = 0;
	TRY(engine_scan(tokens->engine, op, &admin_token_table, partition(&op->arena), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
	*ret_infos = ARENA_ARRAY(&op->arena, struct admin_token_info, rows.count + 1);
	for (size_t i = 0; i < rows.count; i++) {
		struct error *err = read_row(op, &rows.rows[i], *ret_infos, ret_count);
		if (!engine_skip_damaged(op, &admin_token_table, err))
			TRY(err);
	}
	return NULL;
}

static struct admin_token_info copy(struct arena *arena, const struct admin_token_info *info)
{
	struct admin_token_info copied = *info;
	copied.token.hash = arena_dup(arena, info->token.hash);
	copied.token.name = arena_dup(arena, info->token.name);
	copied.token.domain = arena_dup(arena, info->token.domain);
	copied.token.maker = arena_dup(arena, info->token.maker);
	copied.token.tenant = arena_dup(arena, info->token.tenant);
	return copied;
}

/* Replaces the cache. The caller holds tokens->lock. */
static void remember(
	struct admin_tokens *tokens, const struct admin_token_info *infos, size_t count)
{
	arena_done(&tokens->arena);
	arena_init(&tokens->arena);
	tokens->infos = ARENA_ARRAY(&tokens->arena, struct admin_token_info, count + 1);
	for (size_t i = 0; i < count; i++)
		tokens->infos[i] = copy(&tokens->arena, &infos[i]);
	tokens->count = count;
	tokens->read_ns = clock_monotonic_ns();
}

static uint64_t age_ns(struct admin_tokens *tokens, uint64_t *ret_changes)
{
	AUTO_LOCK(&tokens->lock);
	*ret_changes = tokens->changes;
	return tokens->read_ns ? clock_monotonic_ns() - tokens->read_ns : UINT64_MAX;
}

/* Returns false, and caches nothing, if this node has changed a token since the read began: the
 * rows may lack that change. */
static bool remember_as_of(struct admin_tokens *tokens, uint64_t changes,
	const struct admin_token_info *infos, size_t count)
{
	AUTO_LOCK(&tokens->lock);
	if (changes != tokens->changes)
		return false;
	remember(tokens, infos, count);
	return true;
}

static struct error *refresh(struct op *op, struct admin_tokens *tokens)
{
	struct admin_token_info *infos;
	size_t count;
	uint64_t changes;
	do {
		if (age_ns(tokens, &changes) < FRESH_NS)
			return NULL;
		struct error *err = read_all(op, tokens, &infos, &count);
		if (err) {
			log_warn(op, "admin-tokens-not-read", FIELD_ERROR(op, err));
			return err;
		}
	} while (!remember_as_of(tokens, changes, infos, count));
	return NULL;
}

static void forget(struct admin_tokens *tokens)
{
	AUTO_LOCK(&tokens->lock);
	tokens->read_ns = 0;
	tokens->changes++;
}

/* ---- Last use ---- */

/* Records a use in memory, and returns true if it is time to store it. The caller holds
 * tokens->lock. */
static bool record_use(
	struct admin_tokens *tokens, struct uuid id, uint64_t stored_us, uint64_t now_us)
{
	struct use *use = hash_map_find(&tokens->uses, uuid_as_slice(&id));
	if (!use) {
		use = HEAP_NEW(struct use);
		use->noted_us = stored_us;
		hash_map_put(&tokens->uses, uuid_as_slice(&id), use);
	}
	use->used_us = now_us;
	if (now_us < use->noted_us + USE_NOTED_EVERY_US)
		return false;
	use->noted_us = now_us;
	return true;
}

static void write_use(struct op *op, struct admin_tokens *tokens, struct uuid id, uint64_t now_us)
{
	struct admin_token_use use = {.used_us = now_us};
	struct mutations rows = {.arena = &op->arena};
	mutations_put(&rows, &admin_token_table, partition(&op->arena),
		key_id_row(&op->arena, USE_ROW, id),
		row_encode_in(&op->arena, &admin_token_use_row, &use), now_us);
	struct error *err = engine_write(tokens->engine, op, rows.items, rows.count, RELAXED);
	/* A failed write does not fail the request, because the time of the last use is only
	 * informative. */
	if (err)
		log_debug(op, "admin-token-use-not-written", FIELD_ERROR(op, err));
}

static uint64_t last_use(struct admin_tokens *tokens, const struct admin_token_info *info)
{
	AUTO_LOCK(&tokens->lock);
	const struct use *use = hash_map_find(&tokens->uses, uuid_as_slice(&info->id));
	return use ? MAX_OF(use->used_us, info->used_us) : info->used_us;
}

/* ---- Public functions ---- */

static bool find_hash(struct op *op, struct admin_tokens *tokens, const uint8_t *hash,
	struct admin_token_info *ret_info)
{
	AUTO_LOCK(&tokens->lock);
	for (size_t i = 0; i < tokens->count; i++) {
		const struct admin_token_info *info = &tokens->infos[i];
		if (info->token.hash.len == SHA256_SIZE &&
			CRYPTO_memcmp(info->token.hash.ptr, hash, SHA256_SIZE) == 0) {
			*ret_info = copy(&op->arena, info);
			return true;
		}
	}
	return false;
}

struct error *admin_token_find(struct op *op, struct admin_tokens *tokens, struct slice secret,
	struct admin_token_info *ret_info)
{
	uint8_t hash[SHA256_SIZE];
	uint64_t now_us = clock_realtime_us();
	bool is_due;
	sha256_of(secret, hash);
	TRY(refresh(op, tokens));
	if (!find_hash(op, tokens, hash, ret_info))
		return op_fail(op, ERR_DENIED, "no such token");
	if (ret_info->token.expires_us && now_us >= ret_info->token.expires_us)
		return op_fail(op, ERR_DENIED, "the token has expired");
	{
		AUTO_LOCK(&tokens->lock);
		is_due = record_use(tokens, ret_info->id, ret_info->used_us, now_us);
	}
	if (is_due)
		write_use(op, tokens, ret_info->id, now_us);
	return NULL;
}

struct error *admin_token_list(struct op *op, struct admin_tokens *tokens,
	struct admin_token_info **ret_infos, size_t *ret_count)
{
	TRY(read_all(op, tokens, ret_infos, ret_count));
	for (size_t i = 0; i < *ret_count; i++)
		(*ret_infos)[i].used_us = last_use(tokens, &(*ret_infos)[i]);
	return NULL;
}

static struct slice make_secret(struct arena *arena)
{
	uint8_t bytes[SECRET_BYTES];
	struct buf text = buf_in(arena);
	random_bytes(bytes, sizeof(bytes));
	buf_printf(&text, "%s", ADMIN_TOKEN_PREFIX);
	for (size_t i = 0; i < sizeof(bytes); i++)
		buf_printf(&text, "%02x", bytes[i]);
	OPENSSL_cleanse(bytes, sizeof(bytes));
	return buf_as_slice(&text);
}

struct error *admin_token_create(struct op *op, struct admin_tokens *tokens,
	struct admin_token *token, struct uuid *ret_id, struct slice *ret_secret)
{
	uint8_t *hash = arena_alloc(&op->arena, SHA256_SIZE);
	struct slice secret = make_secret(&op->arena);
	sha256_of(secret, hash);
	token->hash = slice_of(hash, SHA256_SIZE);
	token->created_us = clock_realtime_us();
	struct uuid id = uuid_v7();
	TRY(rows_put(tokens->engine, op, &admin_token_table, partition(&op->arena),
		key_id_row(&op->arena, TOKEN_ROW, id), &admin_token_row, token, token->created_us));
	forget(tokens);
	*ret_id = id;
	*ret_secret = secret;
	return NULL;
}

struct error *admin_token_revoke(struct op *op, struct admin_tokens *tokens, struct uuid id)
{
	const struct slice key = key_id_row(&op->arena, TOKEN_ROW, id);
	struct engine_row row;
	bool found;
	TRY(rows_find_to_delete(
		tokens->engine, op, &admin_token_table, partition(&op->arena), key, &found, &row));
	const struct engine_row rows[] = {{.key = key, .version = found ? row.version : 0},
		{.key = key_id_row(&op->arena, USE_ROW, id)}};
	struct error *err = found ? rows_delete(tokens->engine, op, &admin_token_table,
					    partition(&op->arena), rows, ARRAY_SIZE(rows))
				  : op_fail(op, ERR_NOT_FOUND, "token not found");
	/* An uncertain delete may have been applied, so it invalidates the cache too. */
	if (found && (!err || err->kind == ERR_UNCERTAIN))
		forget(tokens);
	return err;
}
