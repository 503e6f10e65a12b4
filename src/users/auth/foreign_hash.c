/* Validates and checks password hashes that were imported from other servers. Each scheme is a row
 * of a table, with one function that validates a hash and one that checks a password against it. A
 * hash names its own cost, and anyone can cause a check by trying to log in, so validation also
 * limits the rounds and the memory. Validation runs when the hash is imported, and a check relies
 * on it. Only the cost of SHA-crypt is limited again at the check, because that cost grows with the
 * length of the password. */

#include "users/auth/foreign_hash.h"

#include <crypt.h>
#include <errno.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "base/ascii.h"
#include "base/hex.h"
#include "format/text/encoding.h"
#include "users/auth/argon.h"
#include "users/auth/james_hash.h"

/* These limits keep one check below about a second and 256 MiB. */
#define ROUNDS_MAX 2000000
#define SHA_CRYPT_BYTES_MAX (64ULL * ROUNDS_MAX) /* rounds times the password's length */
#define BCRYPT_COST_MAX 14
#define MEMORY_MAX_KIB (256 * 1024ULL)
#define PASSES_OVER_MEMORY_MAX 4
#define LANES_MAX 16

static const char too_costly[] = "verifying it would take too much time or memory";

/* A hash format. `fault` returns what is wrong with the text after "{SCHEME}", or NULL if it can be
 * checked. */
struct scheme {
	struct slice name;
	struct slice start; /* the text's required prefix; may be empty */
	const char *(*fault)(struct op *op, const struct scheme *scheme, struct slice text);
	struct error *(*check)(struct op *op, const struct scheme *scheme, struct slice text,
		struct slice password, bool *ret_matches);
	const EVP_MD *(*digest)(void);
	bool is_salted; /* applies to the digest schemes */
	bool is_hex;
};

/* ---- crypt(3) ---- */

static const char crypt_digits[] =
	"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/* Returns the digit's value, or 64 if it is no digit. */
static uint64_t crypt_digit(char c)
{
	return slice_find_char(slice_of(crypt_digits, sizeof(crypt_digits) - 1), c);
}

static bool has_crypt_digits(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if (crypt_digit(AT(text, i)) == 64)
			return false;
	return true;
}

static bool is_salt(struct slice text, size_t most)
{
	for (size_t i = 0; i < text.len; i++)
		if (AT(text, i) <= ' ' || AT(text, i) > '~' || strchr("$:;\\*!", AT(text, i)))
			return false;
	return text.len <= most;
}

static const char malformed[] = "it is truncated or does not match its scheme";

static const char *md5_fault(struct slice settings)
{
	return is_salt(settings, 8) ? NULL : malformed;
}

/* SHA-crypt's parameters have the form "salt" or "rounds=5000$salt". */
static const char *sha_fault(struct slice settings)
{
	uint64_t rounds = 5000;
	struct slice first, salt = settings;
	if (slice_starts_with(settings, SLICE("rounds="))) {
		slice_split(&salt, '$', &first);
		if (!salt.ptr || !slice_parse_u64(slice_from(first, strlen("rounds=")), &rounds))
			return malformed;
	}
	if (rounds > ROUNDS_MAX)
		return too_costly;
	return rounds >= 1000 && is_salt(salt, 16) ? NULL : malformed;
}

static const char *bcrypt_fault(struct slice settings)
{
	uint64_t cost;
	if (settings.len != 2 || !slice_parse_u64(settings, &cost) || cost < 4 || cost > 31)
		return malformed;
	return cost > BCRYPT_COST_MAX ? too_costly : NULL;
}

/* scrypt needs 2^log2 blocks of `size` * 128 bytes per lane. */
static const char *scrypt_memory_fault(uint64_t log2, uint64_t size, uint64_t lanes)
{
	if (!log2 || !size || !lanes)
		return malformed;
	uint64_t most = MEMORY_MAX_KIB * 1024 / 128;
	return log2 > 30 || size > most || lanes > LANES_MAX || (size * lanes) << log2 > most
		       ? too_costly
		       : NULL;
}

/* yescrypt's parameters must have the form "j9T$salt", the only form that crypt_gensalt(3)
 * writes. */
static const char *yescrypt_fault(struct slice settings)
{
	struct slice salt = slice_from(settings, 4);
	if (settings.len < 5 || AT(settings, 0) != 'j' || AT(settings, 3) != '$' ||
		!has_crypt_digits(slice_range(settings, 1, 3)) || !has_crypt_digits(salt))
		return malformed;
	return scrypt_memory_fault(
		crypt_digit(AT(settings, 1)) + 1, crypt_digit(AT(settings, 2)) + 1, 1);
}

/* Decodes five digits, least significant first. */
static uint64_t scrypt_number(struct slice digits)
{
	uint64_t number = 0;
	for (size_t i = digits.len; i > 0; i--)
		number = number << 6 | crypt_digit(AT(digits, i - 1));
	return number;
}

/* scrypt's parameters have the form "CU..../....salt". */
static const char *scrypt_fault(struct slice settings)
{
	if (settings.len < 12 || !has_crypt_digits(settings))
		return malformed;
	return scrypt_memory_fault(crypt_digit(AT(settings, 0)),
		scrypt_number(slice_range(settings, 1, 6)),
		scrypt_number(slice_range(settings, 6, 11)));
}

/* `digits` is the length of the part after the last '$'. `fault` validates the parameters before
 * it. */
static const struct crypt_method {
	struct slice start;
	size_t digits;
	const char *(*fault)(struct slice settings);
} crypt_methods[] = {
	{SLICE_INIT("$6$"), 86, sha_fault},
	{SLICE_INIT("$5$"), 43, sha_fault},
	{SLICE_INIT("$1$"), 22, md5_fault},
	{SLICE_INIT("$2a$"), 53, bcrypt_fault},
	{SLICE_INIT("$2b$"), 53, bcrypt_fault},
	{SLICE_INIT("$2y$"), 53, bcrypt_fault},
	{SLICE_INIT("$y$"), 43, yescrypt_fault},
	{SLICE_INIT("$7$"), 43, scrypt_fault},
};

static const char *crypt_fault(struct op *op, const struct scheme *scheme, struct slice text)
{
	for (size_t i = 0; i < ARRAY_SIZE(crypt_methods); i++) {
		const struct crypt_method *method = &crypt_methods[i];
		if (!slice_starts_with(text, method->start))
			continue;
		struct slice settings = slice_from(text, method->start.len);
		if (settings.len <= method->digits)
			return malformed;
		size_t end = settings.len - method->digits - 1;
		if (AT(settings, end) != '$' || !has_crypt_digits(slice_from(settings, end + 1)))
			return malformed;
		return method->fault(slice_range(settings, 0, end));
	}
	return "unsupported crypt(3) scheme; supported: $1$, $2a$, $2b$, $2y$, $5$, $6$, $7$, $y$";
}

/* SHA-crypt hashes the whole password in every round, and the client chooses its length. */
static bool is_too_long_for(struct slice text, struct slice password)
{
	uint64_t rounds;
	struct slice number, rest = slice_from(text, strlen("$5$rounds="));
	bool has_rounds = slice_starts_with(text, SLICE("$5$rounds=")) ||
			  slice_starts_with(text, SLICE("$6$rounds="));
	return has_rounds && slice_split(&rest, '$', &number) && slice_parse_u64(number, &rounds) &&
	       rounds * password.len > SHA_CRYPT_BYTES_MAX;
}

static struct error *crypt_check(struct op *op, const struct scheme *scheme, struct slice text,
	struct slice password, bool *ret_matches)
{
	*ret_matches = false;
	if (is_too_long_for(text, password))
		return NULL;
	struct crypt_data *data = ARENA_NEW(&op->arena, struct crypt_data);
	char *phrase = arena_cstr(&op->arena, password);
	const char *made = crypt_rn(phrase, arena_cstr(&op->arena, text), data, (int)sizeof(*data));
	int code = errno;
	*ret_matches =
		made && strlen(made) == text.len && CRYPTO_memcmp(made, text.ptr, text.len) == 0;
	explicit_bzero(phrase, password.len);
	explicit_bzero(data, sizeof(*data));
	/* ERANGE: the password is too long for crypt(3), so it cannot match. */
	if (made || code == ERANGE)
		return NULL;
	return op_fail(op, code == ENOMEM ? ERR_UNAVAILABLE : ERR_CORRUPT,
		"check a password by crypt: %s", strerror(code));
}

/* ---- Argon2 ---- */

static bool take_number(struct slice *rest, const char *name, char end, uint64_t *ret_number)
{
	struct slice part;
	return slice_split(rest, end, &part) && slice_starts_with(part, slice_from_cstr(name)) &&
	       slice_parse_u64(slice_from(part, strlen(name)), ret_number);
}

/* Argon2 writes base64 without padding. */
static bool is_bare_base64(struct slice text)
{
	return text.len % 4 != 1 && ascii_all_alnum_or(text, "+/");
}

/* An Argon2 hash has the form "$argon2id$v=19$m=65536,t=3,p=1$salt$hash". */
static const char *argon_fault(struct op *op, const struct scheme *scheme, struct slice text)
{
	uint64_t version, memory_kib, passes, lanes;
	struct slice salt, rest = slice_from(text, scheme->start.len);
	if (!take_number(&rest, "v=", '$', &version) ||
		!take_number(&rest, "m=", ',', &memory_kib) ||
		!take_number(&rest, "t=", ',', &passes) || !take_number(&rest, "p=", '$', &lanes) ||
		!slice_split(&rest, '$', &salt) || version != ARGON2_VERSION_13)
		return malformed;
	/* The library requires at least eight bytes of salt and four of hash. */
	if (salt.len < 11 || rest.len < 6 || !is_bare_base64(salt) || !is_bare_base64(rest) ||
		!passes || !lanes || memory_kib < 8 * lanes)
		return malformed;
	return memory_kib > MEMORY_MAX_KIB || lanes > LANES_MAX ||
			       passes > PASSES_OVER_MEMORY_MAX * MEMORY_MAX_KIB / memory_kib
		       ? too_costly
		       : NULL;
}

static struct error *argon_check(struct op *op, const struct scheme *scheme, struct slice text,
	struct slice password, bool *ret_matches)
{
	int rc = argon_verify(&op->arena, text, password,
		slice_equal(scheme->start, SLICE("$argon2i$")) ? Argon2_i : Argon2_id);
	if (rc != ARGON2_OK && rc != ARGON2_VERIFY_MISMATCH)
		return op_fail(op,
			rc == ARGON2_MEMORY_ALLOCATION_ERROR ? ERR_UNAVAILABLE : ERR_CORRUPT,
			"check a password: %s", argon2_error_message(rc));
	*ret_matches = rc == ARGON2_OK;
	return NULL;
}

/* ---- Digests and PBKDF2 ---- */

static bool hex_decode(struct arena *arena, struct slice text, struct slice *ret_bytes)
{
	char *bytes = arena_alloc(arena, text.len / 2 + 1);
	*ret_bytes = slice_of(bytes, text.len / 2);
	return hex_parse(text, bytes, text.len / 2);
}

/* Decodes the digest and the salt that follows it. */
static bool digest_parse(struct op *op, const struct scheme *scheme, struct slice text,
	struct slice *ret_digest, struct slice *ret_salt)
{
	struct slice bytes;
	size_t size = (size_t)EVP_MD_get_size(scheme->digest());
	/* Like Dovecot, accept both hex and base64 where the length tells them apart. */
	bool is_hex = scheme->is_hex || (!scheme->is_salted && text.len == 2 * size);
	if (is_hex ? !hex_decode(&op->arena, text, &bytes)
		   : !base64_decode(&op->arena, text, &bytes))
		return false;
	*ret_digest = slice_range(bytes, 0, size);
	*ret_salt = slice_from(bytes, size);
	return scheme->is_salted ? bytes.len > size : bytes.len == size;
}

static const char *digest_fault(struct op *op, const struct scheme *scheme, struct slice text)
{
	struct slice digest, salt;
	return digest_parse(op, scheme, text, &digest, &salt) ? NULL : malformed;
}

static struct error *digest_check(struct op *op, const struct scheme *scheme, struct slice text,
	struct slice password, bool *ret_matches)
{
	struct slice digest, salt;
	uint8_t made[EVP_MAX_MD_SIZE];
	if (!digest_parse(op, scheme, text, &digest, &salt))
		return op_fail(op, ERR_CORRUPT, "check a password: %s", malformed);
	EVP_MD_CTX *state = EVP_MD_CTX_new();
	bool is_made = state && EVP_DigestInit_ex(state, scheme->digest(), NULL) == 1 &&
		       EVP_DigestUpdate(state, password.ptr, password.len) == 1 &&
		       EVP_DigestUpdate(state, salt.ptr, salt.len) == 1 &&
		       EVP_DigestFinal_ex(state, made, NULL) == 1;
	EVP_MD_CTX_free(state);
	if (!is_made)
		return op_fail(op, ERR_INTERNAL, "make a digest of a password");
	*ret_matches = CRYPTO_memcmp(made, digest.ptr, digest.len) == 0;
	return NULL;
}

/* A PBKDF2 hash has the form "$1$salt$5000$", followed by the key in hex or base64. */
static bool pbkdf2_parse(struct op *op, const struct scheme *scheme, struct slice text,
	struct slice *ret_salt, uint64_t *ret_rounds, struct slice *ret_key)
{
	size_t size = (size_t)EVP_MD_get_size(scheme->digest());
	struct slice rounds, rest = slice_from(text, scheme->start.len);
	if (!slice_split(&rest, '$', ret_salt) || !slice_split(&rest, '$', &rounds) ||
		!slice_parse_u64(rounds, ret_rounds) || !*ret_rounds || !ret_salt->len)
		return false;
	bool is_whole = rest.len == 2 * size ? hex_decode(&op->arena, rest, ret_key)
					     : base64_decode(&op->arena, rest, ret_key);
	return is_whole && ret_key->len == size;
}

static const char *pbkdf2_fault(struct op *op, const struct scheme *scheme, struct slice text)
{
	uint64_t rounds;
	struct slice salt, key;
	if (!pbkdf2_parse(op, scheme, text, &salt, &rounds, &key))
		return malformed;
	return rounds > ROUNDS_MAX ? too_costly : NULL;
}

static struct error *pbkdf2_check(struct op *op, const struct scheme *scheme, struct slice text,
	struct slice password, bool *ret_matches)
{
	uint64_t rounds;
	struct slice salt, key;
	uint8_t made[EVP_MAX_MD_SIZE];
	if (!pbkdf2_parse(op, scheme, text, &salt, &rounds, &key))
		return op_fail(op, ERR_CORRUPT, "check a password: %s", malformed);
	if (PKCS5_PBKDF2_HMAC(password.ptr, (int)password.len, (const uint8_t *)salt.ptr,
		    (int)salt.len, (int)rounds, scheme->digest(), (int)key.len, made) != 1)
		return op_fail(op, ERR_INTERNAL, "derive a key of a password");
	*ret_matches = CRYPTO_memcmp(made, key.ptr, key.len) == 0;
	return NULL;
}

static const char *james_fault(struct op *op, const struct scheme *scheme, struct slice text)
{
	return james_hash_fault(op, text);
}

static struct error *james_check(struct op *op, const struct scheme *scheme, struct slice text,
	struct slice password, bool *ret_matches)
{
	return james_hash_check(op, text, password, ret_matches);
}

/* ---- Schemes ---- */

/* clang-format off */
static const struct scheme schemes[] = {
	{SLICE_INIT("CRYPT"), SLICE_INIT("$"), crypt_fault, crypt_check},
	{SLICE_INIT("SHA512-CRYPT"), SLICE_INIT("$6$"), crypt_fault, crypt_check},
	{SLICE_INIT("SHA256-CRYPT"), SLICE_INIT("$5$"), crypt_fault, crypt_check},
	{SLICE_INIT("BLF-CRYPT"), SLICE_INIT("$2"), crypt_fault, crypt_check},
	{SLICE_INIT("MD5-CRYPT"), SLICE_INIT("$1$"), crypt_fault, crypt_check},
	{SLICE_INIT("MD5"), SLICE_INIT("$1$"), crypt_fault, crypt_check},
	{SLICE_INIT("ARGON2ID"), SLICE_INIT("$argon2id$"), argon_fault, argon_check},
	{SLICE_INIT("ARGON2I"), SLICE_INIT("$argon2i$"), argon_fault, argon_check},
	{SLICE_INIT("PBKDF2"), SLICE_INIT("$1$"), pbkdf2_fault, pbkdf2_check, EVP_sha1},
	/* Dovecot has no such scheme; it is for James's hashes. */
	{SLICE_INIT("PBKDF2-SHA512"), SLICE_INIT("$1$"), pbkdf2_fault, pbkdf2_check, EVP_sha512},
	{SLICE_INIT("JAMES"), SLICE_INIT(""), james_fault, james_check},
	{SLICE_INIT("SSHA512"), SLICE_INIT(""), digest_fault, digest_check, EVP_sha512, true},
	{SLICE_INIT("SSHA256"), SLICE_INIT(""), digest_fault, digest_check, EVP_sha256, true},
	{SLICE_INIT("SSHA"), SLICE_INIT(""), digest_fault, digest_check, EVP_sha1, true},
	{SLICE_INIT("SMD5"), SLICE_INIT(""), digest_fault, digest_check, EVP_md5, true},
	{SLICE_INIT("SHA512"), SLICE_INIT(""), digest_fault, digest_check, EVP_sha512},
	{SLICE_INIT("SHA256"), SLICE_INIT(""), digest_fault, digest_check, EVP_sha256},
	{SLICE_INIT("SHA1"), SLICE_INIT(""), digest_fault, digest_check, EVP_sha1},
	{SLICE_INIT("SHA"), SLICE_INIT(""), digest_fault, digest_check, EVP_sha1},
	{SLICE_INIT("PLAIN-MD5"), SLICE_INIT(""), digest_fault, digest_check, EVP_md5},
	{SLICE_INIT("LDAP-MD5"), SLICE_INIT(""), digest_fault, digest_check, EVP_md5},
};
/* clang-format on */

static const struct slice plain_names[] = {
	SLICE_INIT("PLAIN"), SLICE_INIT("CLEARTEXT"), SLICE_INIT("CLEAR")};

static bool is_plain(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(plain_names); i++)
		if (slice_equal_nocase(name, plain_names[i]))
			return true;
	return false;
}

/* A suffix, as in "SSHA.HEX", names the digest's encoding. */
static bool find_scheme(struct slice name, struct scheme *ret_scheme)
{
	struct slice encoding = slice_from(name, slice_find_char(name, '.'));
	name = slice_range(name, 0, name.len - encoding.len);
	bool is_hex = slice_equal_nocase(encoding, SLICE(".HEX"));
	bool is_base64 = slice_equal_nocase(encoding, SLICE(".B64")) ||
			 slice_equal_nocase(encoding, SLICE(".BASE64"));
	for (size_t i = 0; i < ARRAY_SIZE(schemes); i++) {
		if (!slice_equal_nocase(name, schemes[i].name))
			continue;
		*ret_scheme = schemes[i];
		ret_scheme->is_hex = is_hex;
		return !encoding.len || (schemes[i].digest && (is_hex || is_base64));
	}
	return false;
}

/* Splits "{SCHEME}text". Returns false if the hash does not have that form. */
static bool split(struct slice hash, struct slice *ret_name, struct slice *ret_text)
{
	size_t end = slice_find_char(hash, '}');
	*ret_name = slice_range(hash, 1, end);
	*ret_text = slice_from(hash, end + 1);
	return hash_is_foreign(hash) && end < hash.len;
}

/* Without a prefix, the scheme is CRYPT, as in Dovecot, unless the hash is Argon2. */
static struct slice with_scheme(struct op *op, struct slice given)
{
	const char *name = slice_starts_with(given, SLICE("$argon2id$"))  ? "ARGON2ID"
			   : slice_starts_with(given, SLICE("$argon2i$")) ? "ARGON2I"
									  : "CRYPT";
	if (hash_is_foreign(given))
		return given;
	return slice_printf(&op->arena, "{%s}" SLICE_FMT, name, SLICE_ARG(given));
}

/* Is the text free of colons and control characters? An export writes the hash unescaped into a
 * colon-separated line. */
static bool fits_a_field(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if ((uint8_t)AT(text, i) < ' ' || AT(text, i) == ':')
			return false;
	return true;
}

struct error *foreign_hash_parse(
	struct op *op, struct slice given, struct slice *ret_hash, bool *ret_is_password)
{
	struct scheme scheme;
	struct slice name, text, hash = with_scheme(op, given);
	if (!split(hash, &name, &text) || hash.len > FOREIGN_HASH_MAX ||
		slice_find_char(hash, '\0') < hash.len)
		return op_fail(op, ERR_INVALID, "the password hash cannot be used: %s", malformed);
	*ret_is_password = is_plain(name);
	*ret_hash = *ret_is_password ? text : hash;
	if (*ret_is_password)
		return NULL;
	if (!find_scheme(name, &scheme))
		return op_fail(op, ERR_INVALID, "unsupported password hash scheme " SLICE_FMT,
			SLICE_ARG(name));
	const char *fault =
		slice_starts_with(text, scheme.start) ? scheme.fault(op, &scheme, text) : malformed;
	if (!fault && !fits_a_field(text))
		fault = malformed;
	return fault ? op_fail(op, ERR_INVALID, "the password hash cannot be used: %s", fault)
		     : NULL;
}

struct error *foreign_hash_check(
	struct op *op, struct slice hash, struct slice password, bool *ret_matches)
{
	struct scheme scheme;
	struct slice name, text;
	if (!split(hash, &name, &text) || !find_scheme(name, &scheme))
		return op_fail(op, ERR_CORRUPT, "the stored password hash has no scheme");
	return scheme.check(op, &scheme, text, password, ret_matches);
}
