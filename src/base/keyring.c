#include "base/keyring.h"

#include <sodium.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/hex.h"
#include "base/sync.h"
#include "base/text_file.h"

#define KEY_FILE_MAX KIB(64)

struct keyring_version {
	struct keyring_version *former; /* kept, because other threads may still use it */
	uint64_t rotated_ns;
	struct seal_keys keys;
	struct seal_key items[];
};

struct keyring content_keyring;

struct slice seal_key_name(const struct seal_key *key)
{
	return slice_of(key->id, strnlen((const char *)key->id, sizeof(key->id)));
}

const struct seal_key *seal_keys_find(const struct seal_keys *keys, struct slice name)
{
	for (size_t i = 0; i < keys->count; i++) {
		const struct seal_key *key = &keys->items[i];
		if (slice_equal(slice_of(key->id, sizeof(key->id)), name) ||
			slice_equal(seal_key_name(key), name))
			return key;
	}
	return NULL;
}

const char *seal_key_describe(struct arena *arena, const struct seal_key *key)
{
	return arena_printf(arena, SLICE_FMT " (fingerprint %s)", SLICE_ARG(seal_key_name(key)),
		hex_format(arena, slice_of(key->fingerprint, sizeof(key->fingerprint))));
}

void seal_key_derive(const struct seal_key *key, struct slice purpose, struct slice context,
	uint8_t ret_key[static SEAL_KEY_BYTES])
{
	crypto_auth_hmacsha256_state state;
	crypto_auth_hmacsha256_init(&state, key->bytes, sizeof(key->bytes));
	crypto_auth_hmacsha256_update(&state, (const uint8_t *)purpose.ptr, purpose.len);
	if (context.len)
		crypto_auth_hmacsha256_update(&state, (const uint8_t *)context.ptr, context.len);
	crypto_auth_hmacsha256_final(&state, ret_key);
	sodium_memzero(&state, sizeof(state));
}

static struct error *parse_line(
	struct op *op, struct slice line, size_t number, struct seal_keys *keys)
{
	uint8_t digest[SHA256_SIZE];
	struct slice name, hex = line;
	struct seal_key *key = &keys->items[keys->count];
	slice_split(&hex, ' ', &name);
	if (!name.len || name.len > sizeof(key->id) ||
		!hex_parse(slice_trim(hex), key->bytes, sizeof(key->bytes)))
		return op_fail(op, ERR_INVALID,
			"line %zu of the key file must be a name and 64 hexadecimal digits",
			number);
	if (seal_keys_find(keys, name))
		return op_fail(
			op, ERR_INVALID, "line %zu of the key file repeats a key name", number);

	COPY_BYTES(key->id, sizeof(key->id), name);
	sha256_of(slice_of(key, offsetof(struct seal_key, fingerprint)), digest);
	memcpy(key->fingerprint, digest, sizeof(key->fingerprint));
	seal_key_derive(key, SLICE("holdfast row key"), SLICE_NONE, key->row_key);
	keys->count++;
	return NULL;
}

struct error *seal_keys_parse(struct op *op, struct slice text, struct seal_keys *ret_keys)
{
	struct slice line;
	/* The array is allocated at its maximum size, because growing it would leave copies of the
	 * keys that nothing wipes. */
	struct seal_keys keys = {
		ARENA_ARRAY(&op->arena, struct seal_key, text.len / (2 * SEAL_KEY_BYTES) + 1)};
	for (size_t number = 1; slice_split(&text, '\n', &line); number++) {
		line = slice_trim(line);
		if (line.len && AT(line, 0) != '#')
			TRY(parse_line(op, line, number, &keys));
	}
	if (!keys.count)
		return op_fail(op, ERR_INVALID, "the key file contains no key");
	*ret_keys = keys;
	return NULL;
}

struct error *seal_keys_read(struct op *op, const char *path, struct seal_keys *ret_keys)
{
	struct slice text;
	*ret_keys = (struct seal_keys){0};
	if (!path)
		return NULL;
	TRY(text_file_read(op, path, KEY_FILE_MAX, &text));
	struct error *err = seal_keys_parse(op, text, ret_keys);
	text_wipe(text);
	return err ? op_fail(op, err->kind, "%s: %s", path, err->message) : NULL;
}

void seal_keys_wipe(struct seal_keys *keys)
{
	if (keys->count)
		sodium_memzero(keys->items, keys->count * sizeof(*keys->items));
}

const struct seal_keys *keyring_keys(const struct keyring *ring)
{
	static struct seal_key no_key;
	static const struct seal_keys none = {&no_key, 0};
	const struct keyring_version *version = ring->current;
	return version ? &version->keys : &none;
}

const struct seal_key *keyring_first(const struct keyring *ring)
{
	const struct seal_keys *keys = keyring_keys(ring);
	return keys->count ? keys->items : NULL;
}

void keyring_use(struct keyring *ring, const struct seal_keys *keys)
{
	const size_t size = keys->count * sizeof(*keys->items);
	const struct seal_key *first = keyring_first(ring);
	const bool rotates = first && (!size || memcmp(first, keys->items, sizeof(*first)) != 0);
	if (!first && !size)
		return;
	/* The call makes libsodium choose the fastest code for this processor. */
	if (sodium_init() < 0)
		abort();

	struct keyring_version *version = heap_alloc(sizeof(*version) + size);
	*version = (struct keyring_version){.former = ring->current,
		.rotated_ns = rotates ? clock_monotonic_ns() : keyring_rotated_ns(ring),
		.keys = {version->items, keys->count}};
	if (size)
		memcpy(version->items, keys->items, size);
	ring->current = version;
}

struct error *keyring_read(struct op *op, struct keyring *ring, const char *path)
{
	struct seal_keys keys;
	TRY(seal_keys_read(op, path, &keys));
	keyring_use(ring, &keys);
	seal_keys_wipe(&keys);
	return NULL;
}

uint64_t keyring_rotated_ns(const struct keyring *ring)
{
	const struct keyring_version *version = ring->current;
	return version ? version->rotated_ns : 0;
}

void keyring_done(struct keyring *ring)
{
	for (struct keyring_version *version; (version = ring->current);) {
		ring->current = version->former;
		seal_keys_wipe(&version->keys);
		free(version);
	}
}

/* ---- Lost keys ---- */

static struct mutex lost_lock = MUTEX_INIT;
static struct lost_key {
	struct seal_key key; /* only the id and the fingerprint are set */
	struct lost_key *next;
} * lost_keys;

const struct seal_key *keyring_find_lost(struct slice name, struct slice fingerprint)
{
	AUTO_LOCK(&lost_lock);
	for (struct lost_key *lost = lost_keys; lost; lost = lost->next)
		if (slice_equal(
			    slice_of(lost->key.fingerprint, SEAL_FINGERPRINT_BYTES), fingerprint) ||
			seal_keys_find(&(struct seal_keys){&lost->key, 1}, name))
			return &lost->key;
	return NULL;
}

void keyring_give_up(struct slice description)
{
	struct seal_key key = {0};
	const struct slice name = slice_range(description, 0, slice_find_char(description, ' '));
	const size_t end = description.len - 1, digits = 2 * sizeof(key.fingerprint);
	if (description.len <= digits || name.len > sizeof(key.id) ||
		!hex_parse(slice_range(description, end - digits, end), key.fingerprint,
			sizeof(key.fingerprint)) ||
		keyring_find_lost(SLICE_NONE, slice_of(key.fingerprint, sizeof(key.fingerprint))))
		return;
	COPY_BYTES(key.id, sizeof(key.id), name);
	AUTO_LOCK(&lost_lock);
	struct lost_key *lost = HEAP_NEW(struct lost_key);
	*lost = (struct lost_key){key, lost_keys};
	lost_keys = lost;
}
