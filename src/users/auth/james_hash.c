/* Parses and checks Apache James's password hashes: PBKDF2 and plain digests. */

#include "users/auth/james_hash.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "format/text/encoding.h"

/* This limit on rounds times key blocks keeps one check below about a second. */
#define WORK_MAX 2000000
#define KEY_BYTES_MIN 16
#define KEY_BYTES_MAX 128

struct james_hash {
	const EVP_MD *digest;
	uint32_t rounds; /* 0: a plain digest */
	uint32_t bytes;  /* of the whole result */
	struct slice salt, value;
};

/* The algorithm is either a digest's name, or "PBKDF2" or "PBKDF2-SHA512", optionally followed by
 * "-ROUNDS" and "-BITS". */
static bool parse_algorithm(struct arena *arena, struct slice name, struct james_hash *hash)
{
	if (!slice_starts_with(name, SLICE("PBKDF2"))) {
		hash->digest = slice_equal_nocase(name, SLICE("SHA"))
				       ? EVP_sha1()
				       : EVP_get_digestbyname(arena_cstr(arena, name));
		hash->bytes = hash->digest ? (uint32_t)EVP_MD_get_size(hash->digest) : 0;
		return hash->digest;
	}

	const bool is_sha512 = slice_starts_with(name, SLICE("PBKDF2-SHA512"));
	struct slice number, rest = slice_from(name, is_sha512 ? 14 : 7);
	uint32_t bits = 512;
	hash->digest = is_sha512 ? EVP_sha512() : EVP_sha1();
	hash->rounds = 1000;
	if (rest.len && slice_split(&rest, '-', &number) && !slice_parse_u32(number, &hash->rounds))
		return false;
	if (rest.len && !slice_parse_u32(rest, &bits))
		return false;
	hash->bytes = bits / 8;
	return hash->rounds != 0;
}

static const char *parse(struct arena *arena, struct slice text, struct james_hash *ret_hash)
{
	struct slice algorithm, mode;
	*ret_hash = (struct james_hash){0};
	const char *last = slice_split(&text, '$', &mode) && text.len
				   ? memrchr(text.ptr, '$', text.len)
				   : NULL;
	if (!last || last == text.ptr || !slice_split(&mode, '/', &algorithm))
		return "expected {JAMES}ALGORITHM$NAME$VALUE";
	if (!parse_algorithm(arena, algorithm, ret_hash) || ret_hash->bytes < KEY_BYTES_MIN ||
		ret_hash->bytes > KEY_BYTES_MAX)
		return "James's algorithm is not supported";

	const uint64_t blocks =
		(ret_hash->bytes - 1) / (uint32_t)EVP_MD_get_size(ret_hash->digest) + 1;
	if (blocks * ret_hash->rounds > WORK_MAX)
		return "verifying it would take too much time";

	const bool is_salted = slice_equal_nocase(mode, SLICE("salted")) ||
			       slice_equal_nocase(mode, SLICE("legacy_salted"));
	if (mode.len && !is_salted && !slice_equal_nocase(mode, SLICE("plain")) &&
		!slice_equal_nocase(mode, SLICE("legacy")))
		return "James's hashing mode must be plain, salted, legacy or legacy_salted";
	const size_t name_length = (size_t)(last - text.ptr);
	ret_hash->salt = slice_range(text, 0, is_salted || ret_hash->rounds ? name_length : 0);

	/* The legacy modes lose the bytes of an incomplete last group of base64. */
	const size_t bytes = ret_hash->bytes;
	if (!base64_decode(arena, slice_from(text, name_length + 1), &ret_hash->value) ||
		(ret_hash->value.len != bytes && ret_hash->value.len != bytes - bytes % 3))
		return "it is truncated or does not match its algorithm";
	return NULL;
}

const char *james_hash_fault(struct op *op, struct slice text)
{
	return parse(&op->arena, text, &(struct james_hash){0});
}

/* Converts UTF-8 text to ISO 8859-1 as Java does, with '?' for a character outside that set. */
static void append_latin1(struct buf *out, struct slice text)
{
	for (size_t i = 0; i < text.len; i++) {
		const uint8_t lead = (uint8_t)AT(text, i);
		if (lead < 0x80)
			buf_u8(out, lead);
		else if ((lead == 0xc2 || lead == 0xc3) && i + 1 < text.len)
			buf_u8(out, (uint8_t)(lead << 6 | (AT(text, i + 1) & 0x3f)));
		else if (lead >= 0xc0)
			buf_u8(out, '?');
	}
}

struct error *james_hash_check(
	struct op *op, struct slice text, struct slice password, bool *ret_matches)
{
	struct james_hash hash;
	const char *fault = parse(&op->arena, text, &hash);
	if (fault)
		return op_fail(op, ERR_CORRUPT, "check a password: %s", fault);

	uint8_t made[KEY_BYTES_MAX];
	struct buf input = buf_in(&op->arena);
	buf_reserve(&input, hash.salt.len + password.len);
	append_latin1(&input, hash.salt);
	if (!hash.rounds)
		append_latin1(&input, password);
	const int status =
		hash.rounds ? PKCS5_PBKDF2_HMAC(password.ptr, (int)password.len,
				      (const uint8_t *)input.ptr, (int)input.len, (int)hash.rounds,
				      hash.digest, (int)hash.bytes, made)
			    : EVP_Digest(input.ptr, input.len, made, NULL, hash.digest, NULL);
	explicit_bzero(input.ptr, input.len);
	if (status != 1)
		return op_fail(op, ERR_INTERNAL, "make a digest of a password");

	*ret_matches = CRYPTO_memcmp(made, hash.value.ptr, hash.value.len) == 0;
	return NULL;
}
