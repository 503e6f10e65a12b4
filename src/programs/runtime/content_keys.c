#include "programs/runtime/content_keys.h"

#include <unistd.h>

#include "base/file.h"
#include "base/keyed_hash.h"
#include "base/log.h"
#include "base/random.h"
#include "base/text_file.h"
#include "programs/runtime/search_index.h"
#include "programs/runtime/store_check.h"
#include "storage/blob/blob_sealed.h"
#include "storage/engine/row_cipher.h"
#include "storage/schema/hash_secret.h"

/* This file of the data directory lists the keys that the store needs, one on each line. */
#define NEEDED_KEYS_FILE "NEEDED_KEYS"

struct store_needs content_keys_provided(struct op *op, const struct seal_keys *keys)
{
	struct store_needs needs = {0};
	for (size_t i = 0; i < keys->count; i++)
		*ARENA_PUSH(&op->arena, needs.items, needs.count) = slice_printf(
			&op->arena, NEED_KEY "%s", seal_key_describe(&op->arena, &keys->items[i]));
	if (!keys->count || blob_sealed_config.accept_plain)
		*ARENA_PUSH(&op->arena, needs.items, needs.count) = SLICE(NEED_PLAIN);
	return needs;
}

static struct error *require_provided(
	struct op *op, const struct seal_keys *keys, struct store_needs needs)
{
	const struct store_needs provided = content_keys_provided(op, keys);
	for (size_t i = 0; i < needs.count; i++)
		if (!store_need_is_content_store(needs.items[i]) &&
			!store_needs_have(provided, needs.items[i]))
			return store_check_explain(op, needs.items[i]);
	return NULL;
}

/* ---- Following the record ---- */

struct error *content_keys_load_lost(struct op *op, struct engine *engine)
{
	struct store_needs recorded, released;
	TRY(store_needs_get(op, engine, &recorded));
	TRY(store_released_get(op, engine, &released));
	for (size_t i = 0; i < released.count; i++)
		if (slice_starts_with(released.items[i], SLICE(NEED_KEY)) &&
			!store_needs_have(recorded, released.items[i]))
			keyring_give_up(slice_from(released.items[i], strlen(NEED_KEY)));
	return NULL;
}

/* Applies the store's list of given-up keys to the keyring. If such a key is in the key file again,
 * the store needs it again until it is retired. */
static struct error *track_lost_keys(
	struct op *op, struct engine *engine, struct store_needs recorded)
{
	const struct store_needs provided =
		content_keys_provided(op, keyring_keys(&content_keyring));
	struct store_needs released;
	TRY(store_released_get(op, engine, &released));
	for (size_t i = 0; i < released.count; i++) {
		const struct slice *need = &released.items[i];
		if (!slice_starts_with(*need, SLICE(NEED_KEY)))
			continue;
		if (store_needs_have(provided, *need))
			TRY(store_need_reinstate(op, engine, *need));
		else if (!store_needs_have(recorded, *need))
			keyring_give_up(slice_from(*need, strlen(NEED_KEY)));
	}
	return NULL;
}

/* Creates the secret of the keyed hashes. `stored` has the table's present rows. A damaged secret
 * is replaced, at the sole cost that existing mail threads are split. */
static struct error *create_hash_secret(
	struct op *op, struct engine *engine, struct slice partition, struct engine_rows stored)
{
	struct arena *arena = &op->arena;
	struct hash_secret_head head = {0};
	uint8_t secret[HASH_SECRET_BYTES];
	struct slice current;
	if (stored.count)
		TRY(row_decode(op, &hash_secret_head_row, stored.rows[0].value, &head));
	head.revision++;
	random_bytes(secret, sizeof(secret));
	struct mutations rows = {.arena = arena};
	mutations_put(&rows, &hash_secret_table, partition, SLICE_NONE,
		row_encode_in(arena, &hash_secret_head_row, &head), 0);
	mutations_put(&rows, &hash_secret_table, partition, key_kind_row(arena, 0),
		row_encode_in(arena, &hash_secret_row,
			&(struct hash_secret){slice_of(secret, sizeof(secret))}),
		0);
	TRY(engine_cas(engine, op,
		&(struct cas){&hash_secret_table, partition,
			stored.count ? stored.rows[0].value : SLICE_NONE, rows.items, rows.count},
		&current));
	keyed_hash_use_secret(secret);
	return NULL;
}

/* If the secret cannot be created, as without a majority, mail is served with plain hashes until a
 * later call succeeds. */
static struct error *load_hash_secret(struct op *op, struct engine *engine, bool may_create)
{
	const struct slice partition = key_kind_row(&op->arena, 0);
	struct engine_rows stored;
	struct hash_secret row;
	if (keyed_hash_has_secret() || !keyring_first(&content_keyring))
		return NULL;
	TRY(engine_scan(engine, op, &hash_secret_table, partition, SLICE_NONE, SLICE_NONE, 2, false,
		READ_NORMAL, &stored));
	if (stored.count == 2 && !row_decode(op, &hash_secret_row, stored.rows[1].value, &row) &&
		row.secret.len == HASH_SECRET_BYTES) {
		keyed_hash_use_secret((const uint8_t *)row.secret.ptr);
		return NULL;
	}
	const struct error *err = may_create && row_cipher_is_on()
					  ? create_hash_secret(op, engine, partition, stored)
					  : NULL;
	if (err && err->kind != ERR_CONFLICT)
		log_warn(op, "hash-secret-not-created", FIELD_ERROR(op, err));
	return err && err->kind == ERR_CONFLICT ? load_hash_secret(op, engine, false) : NULL;
}

static const char *needs_path(struct op *op, const char *data)
{
	return arena_printf(&op->arena, "%s/" NEEDED_KEYS_FILE, data);
}

/* Copies the list of needed keys to the data directory. A failure is only logged, because only
 * holdfastd --check reads the copy. */
static void copy_needs(struct op *op, const char *data, struct store_needs recorded)
{
	struct buf text = buf_in(&op->arena);
	struct slice former;
	for (size_t i = 0; i < recorded.count; i++)
		if (!store_need_is_content_store(recorded.items[i]))
			buf_printf(&text, SLICE_FMT "\n", SLICE_ARG(recorded.items[i]));
	if (!text_file_read(op, needs_path(op, data), KIB(64), &former) &&
		slice_equal(former, buf_as_slice(&text)))
		return;
	const struct error *err = file_replace(op, needs_path(op, data), buf_as_slice(&text));
	if (err)
		log_debug(op, "needed-keys-not-written", FIELD_ERROR(op, err));
}

struct error *content_keys_refresh(
	struct op *op, const struct storage *storage, struct store_needs recorded)
{
	const bool is_server = storage->owner.engine_failed;
	if (is_server)
		copy_needs(op, storage->folder, recorded);
	TRY(track_lost_keys(op, storage->engine, recorded));
	return load_hash_secret(op, storage->engine, is_server);
}

/* ---- A changed file ---- */

struct error *content_keys_require(struct op *op, struct engine *engine)
{
	struct store_needs needs;
	size_t count = 0;
	TRY(store_needs_get(op, engine, &needs));
	for (size_t i = 0; i < needs.count; i++)
		if (slice_starts_with(needs.items[i], SLICE(NEED_KEY)))
			needs.items[count++] = needs.items[i];
	return require_provided(
		op, keyring_keys(&content_keyring), (struct store_needs){needs.items, count});
}

struct error *content_keys_check(struct op *op, const char *data)
{
	struct store_needs needs = {0};
	struct seal_keys keys;
	struct slice text, line;
	if (access(needs_path(op, data), R_OK) != 0)
		return NULL;
	TRY(text_file_read(op, needs_path(op, data), KIB(64), &text));
	while (slice_split(&text, '\n', &line))
		if (line.len)
			*ARENA_PUSH(&op->arena, needs.items, needs.count) = line;
	TRY(seal_keys_read(op, blob_sealed_config.key_file, &keys));
	struct error *err = require_provided(op, &keys, needs);
	seal_keys_wipe(&keys);
	return err;
}

/* Makes the process use these keys. The first key, which encrypts, is recorded as needed before
 * anything is written with it. */
static struct error *use_keys(struct op *op, struct engine *engine, const struct seal_keys *keys)
{
	struct store_needs recorded;
	const struct slice first = content_keys_provided(op, keys).items[0];
	TRY(store_needs_get(op, engine, &recorded));
	TRY(require_provided(op, keys, recorded));
	if (!store_needs_have(recorded, first))
		TRY(store_need_set(op, engine, first, true));
	keyring_use(&content_keyring, keys);
	return track_lost_keys(op, engine, recorded);
}

struct error *content_keys_reload(struct op *op, const struct storage *storage)
{
	struct seal_keys keys;
	TRY(seal_keys_read(op, blob_sealed_config.key_file, &keys));
	struct error *err = use_keys(op, storage->engine, &keys);
	seal_keys_wipe(&keys);
	return err ? err : search_index_follow_key(op, storage->folder);
}
