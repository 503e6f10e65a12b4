/* Makes and verifies Argon2 hashes. libsodium computes the hashes of Holdfast's own form, and
 * libargon2 all others. */

#include "users/auth/argon.h"

#include <pthread.h>

#include <sodium.h>

#include "base/random.h"

#define SALT_SIZE crypto_pwhash_argon2id_SALTBYTES
#define HASH_SIZE 32
#define BASE64 sodium_base64_VARIANT_ORIGINAL_NO_PADDING
#define START "$argon2id$v=19$m="

/* A hash of the kind that argon_make() writes. */
struct usual_hash {
	uint32_t rounds, memory_kib;
	uint8_t salt[SALT_SIZE], hash[HASH_SIZE];
};

static bool has_sodium;

static void start_sodium(void)
{
	has_sodium = sodium_init() >= 0;
}

/* Computes the hash with libsodium. If that fails, libargon2 computes it or reports the error,
 * because libsodium gives no reason. */
static int derive(struct usual_hash *usual, struct slice password)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, start_sodium);
	if (has_sodium &&
		crypto_pwhash_argon2id(usual->hash, HASH_SIZE, password.len ? password.ptr : "",
			password.len, usual->salt, usual->rounds, (size_t)usual->memory_kib * 1024,
			crypto_pwhash_argon2id_ALG_ARGON2ID13) == 0)
		return ARGON2_OK;
	return argon2id_hash_raw(usual->rounds, usual->memory_kib, 1, password.ptr, password.len,
		usual->salt, SALT_SIZE, usual->hash, HASH_SIZE);
}

static struct slice print(struct arena *arena, const struct usual_hash *usual)
{
	char salt[2 * SALT_SIZE], hash[2 * HASH_SIZE];
	sodium_bin2base64(salt, sizeof(salt), usual->salt, SALT_SIZE, BASE64);
	sodium_bin2base64(hash, sizeof(hash), usual->hash, HASH_SIZE, BASE64);
	return slice_printf(
		arena, START "%u,t=%u,p=1$%s$%s", usual->memory_kib, usual->rounds, salt, hash);
}

static bool take_number(struct slice *rest, const char *then, uint32_t *ret_number)
{
	const struct slice end = slice_from_cstr(then);
	const size_t at = slice_find(*rest, end);
	uint64_t number;
	if (at == rest->len || !slice_parse_u64(slice_range(*rest, 0, at), &number))
		return false;
	*ret_number = (uint32_t)number;
	*rest = slice_from(*rest, at + end.len);
	return true;
}

static bool decode(struct slice text, uint8_t *ret_bytes, size_t size)
{
	return text.len && sodium_base642bin(ret_bytes, size, text.ptr, text.len, NULL, NULL, NULL,
				   BASE64) == 0;
}

/* Accepts only a hash that print() reproduces exactly, and leaves every other spelling to
 * libargon2. */
static bool parse(struct arena *arena, struct slice text, struct usual_hash *usual)
{
	struct slice rest = text, salt;
	if (!slice_starts_with(rest, SLICE(START)))
		return false;
	rest = slice_from(rest, SLICE(START).len);
	return take_number(&rest, ",t=", &usual->memory_kib) &&
	       take_number(&rest, ",p=1$", &usual->rounds) && slice_split(&rest, '$', &salt) &&
	       decode(salt, usual->salt, SALT_SIZE) && decode(rest, usual->hash, HASH_SIZE) &&
	       slice_equal(print(arena, usual), text);
}

int argon_make(struct arena *arena, uint32_t rounds, uint32_t memory_kib, struct slice password,
	struct slice *ret_text)
{
	struct usual_hash made = {rounds, memory_kib};
	random_bytes(made.salt, SALT_SIZE);
	const int rc = derive(&made, password);
	if (rc == ARGON2_OK)
		*ret_text = print(arena, &made);
	return rc;
}

int argon_verify(struct arena *arena, struct slice text, struct slice password, argon2_type type)
{
	struct usual_hash stored = {0};
	if (type != Argon2_id || !parse(arena, text, &stored))
		return argon2_verify(arena_cstr(arena, text), password.ptr, password.len, type);
	struct usual_hash given = stored;
	int rc = derive(&given, password);
	if (rc == ARGON2_OK && sodium_memcmp(given.hash, stored.hash, HASH_SIZE) != 0)
		rc = ARGON2_VERIFY_MISMATCH;
	sodium_memzero(given.hash, HASH_SIZE);
	return rc;
}
