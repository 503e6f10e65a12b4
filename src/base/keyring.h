#pragma once

/* The keys of a key file, and the keyring that holds them while a reload may replace them.
 * Thread-safe. */

#include "base/op.h"

#define SEAL_KEY_BYTES 32
#define SEAL_KEY_ID_BYTES 16
#define SEAL_FINGERPRINT_BYTES 6

struct seal_key {
	uint8_t id[SEAL_KEY_ID_BYTES]; /* the key's name, padded with NULs */
	uint8_t bytes[SEAL_KEY_BYTES];
	/* The parser derives the remaining members. */
	uint8_t fingerprint[SEAL_FINGERPRINT_BYTES];
	uint8_t row_key[SEAL_KEY_BYTES];
};

/* The first key encrypts. All of them can decrypt. */
struct seal_keys {
	struct seal_key *items;
	size_t count;
};

/* Parses lines of "name key", where the key is 64 hexadecimal digits, into the arena. Blank lines
 * and # comments are skipped. ERR_INVALID: a line is malformed, a name is repeated, or there is no
 * key. */
MUST_CHECK struct error *seal_keys_parse(
	struct op *op, struct slice text, struct seal_keys *ret_keys);

/* Reads and parses a key file. A NULL path gives no keys. */
MUST_CHECK struct error *seal_keys_read(
	struct op *op, const char *path, struct seal_keys *ret_keys);
void seal_keys_wipe(struct seal_keys *keys);

/* Returns the key with this name, or NULL. The name may be padded with NULs. */
const struct seal_key *seal_keys_find(const struct seal_keys *keys, struct slice name);
struct slice seal_key_name(const struct seal_key *key);

/* Returns "NAME (fingerprint HEX)". */
const char *seal_key_describe(struct arena *arena, const struct seal_key *key);

/* Derives an independent key for each pair of purpose and context, with HMAC-SHA-256. */
void seal_key_derive(const struct seal_key *key, struct slice purpose, struct slice context,
	uint8_t ret_key[static SEAL_KEY_BYTES]);

/* A zeroed keyring has no keys. */
struct keyring {
	struct keyring_version *_Atomic current;
};

/* The keyring of content.key_file, which encrypts content, rows and the search index. */
extern struct keyring content_keyring;

/* The result stays valid until keyring_done(), also after the keys are replaced. */
const struct seal_keys *keyring_keys(const struct keyring *ring);

/* Returns the key that encrypts, or NULL. */
const struct seal_key *keyring_first(const struct keyring *ring);

/* Replaces the keys with a copy of these. Only one thread may call it at a time. */
void keyring_use(struct keyring *ring, const struct seal_keys *keys);
MUST_CHECK struct error *keyring_read(struct op *op, struct keyring *ring, const char *path);

/* Returns the monotonic time at which the key that encrypts was last replaced by another, or 0 if
 * it never was. */
uint64_t keyring_rotated_ns(const struct keyring *ring);

void keyring_done(struct keyring *ring);

/* Records that the operator has declared a content key lost. `description` is the key's
 * seal_key_describe(). Data that needs the key then counts as damaged, unless the key returns to
 * the key file. */
void keyring_give_up(struct slice description);

/* Returns the key with this name or this fingerprint that has been given up, or NULL. The result
 * lacks the key's bytes, and stays valid. */
const struct seal_key *keyring_find_lost(struct slice name, struct slice fingerprint);
