/* The password settings, and the making and checking of password records. A stored hash carries its
 * own parameters, so a change of the settings affects only new passwords. A hash with a "{SCHEME}"
 * prefix is checked by foreign_hash.c. A check that cannot succeed, for an unknown user or an
 * impossible password, still computes a hash, so that its duration reveals nothing. The prepared
 * password is wiped from memory after use. */

#include "users/auth/password.h"

#include <stdlib.h>

#include <gsasl.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/utf8.h"
#include "users/auth/argon.h"
#include "users/auth/foreign_hash.h"
#include "base/digest.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/sync.h"

METRIC_COUNTER(checks, "password_checks_total", "Passwords that were hashed for a login");

#define PASSWORD_LENGTH_MAX 1024
#define SCRAM_SALT_SIZE 16

static struct password_config {
	uint64_t memory_bytes;
	uint64_t rounds;
	uint64_t min_length;
	uint64_t scram_iterations;
	bool scram;
	bool offers_scram;
} config = {.offers_scram = true};

/* clang-format off */
const struct setting password_settings[] = {
	{"password.min_length", SETTING_NUMBER, &config.min_length, .default_value = "8", .min = 1, .max = 256, .reloadable = true,
		.help = "Minimum number of characters in a new password. Existing passwords and imported hashes are exempt."},
	{"password.memory", SETTING_BYTES, &config.memory_bytes, .default_value = "19 MiB", .min = 8192, .max = 4294967296, .reloadable = true,
		.help = "Memory used to hash a new password (argon2id)."},
	{"password.rounds", SETTING_NUMBER, &config.rounds, .default_value = "2", .min = 1, .max = 1000, .reloadable = true,
		.help = "Number of argon2id passes."},
	{"password.scram", SETTING_BOOL, &config.scram, .default_value = "yes", .reloadable = true,
		.help = "Store SCRAM-SHA-256 keys with the hash of each new password."},
	{"password.scram_iterations", SETTING_NUMBER, &config.scram_iterations, .default_value = "10000", .min = 4096, .max = 10000000, .reloadable = true,
		.help = "Iteration count for new SCRAM keys. Clients repeat this work at every login."},
	{"password.offer_scram", SETTING_BOOL, &config.offers_scram, .default_value = "no", .reloadable = true,
		.help = "Offer SCRAM-SHA-256. A user with an imported password hash must first log in once without it, so leave it off until most have. It is not offered while move.imap is set."},
	{},
};
/* clang-format on */

bool password_wants_scram(void)
{
	return config.scram;
}

bool password_offers_scram(void)
{
	return config.offers_scram;
}

uint32_t password_scram_iterations(void)
{
	return (uint32_t)config.scram_iterations;
}

static bool can_be_typed(struct slice password)
{
	return password.len && password.len <= PASSWORD_LENGTH_MAX &&
	       slice_find_char(password, '\0') == password.len;
}

/* Applies SASLprep. Returns false if no stored password can have this form. */
static bool prepare(struct op *op, struct slice password, char **ret_prepared)
{
	if (!can_be_typed(password))
		return false;
	char *prepared;
	int rc = gsasl_saslprep(
		arena_cstr(&op->arena, password), GSASL_ALLOW_UNASSIGNED, &prepared, NULL);
	if (rc != GSASL_OK)
		return false;
	*ret_prepared = arena_cstr(&op->arena, slice_from_cstr(prepared));
	explicit_bzero(prepared, strlen(prepared));
	gsasl_free(prepared);
	return **ret_prepared != '\0';
}

static struct error *hash(struct op *op, const char *prepared, struct slice *ret_text)
{
	int rc = argon_make(&op->arena, (uint32_t)config.rounds,
		(uint32_t)(config.memory_bytes / 1024), slice_from_cstr(prepared), ret_text);
	if (rc != ARGON2_OK)
		return op_fail(
			op, ERR_UNAVAILABLE, "hash a password: %s", argon2_error_message(rc));
	return NULL;
}

static bool hmac(const uint8_t key[static SHA256_SIZE], const char *text,
	uint8_t ret_digest[static SHA256_SIZE])
{
	unsigned len = SHA256_SIZE;
	return HMAC(EVP_sha256(), key, SHA256_SIZE, (const unsigned char *)text, strlen(text),
		       ret_digest, &len) != NULL;
}

/* Derives SCRAM's StoredKey and ServerKey (RFC 5802 3). */
static struct error *derive_scram(
	struct op *op, const char *prepared, struct password_record *record)
{
	uint8_t salted[SHA256_SIZE], client_key[SHA256_SIZE];
	uint8_t *salt = arena_alloc(&op->arena, SCRAM_SALT_SIZE);
	uint8_t *stored_key = arena_alloc(&op->arena, SHA256_SIZE);
	uint8_t *server_key = arena_alloc(&op->arena, SHA256_SIZE);
	random_bytes(salt, SCRAM_SALT_SIZE);
	bool good = PKCS5_PBKDF2_HMAC(prepared, (int)strlen(prepared), salt, SCRAM_SALT_SIZE,
			    (int)config.scram_iterations, EVP_sha256(), SHA256_SIZE, salted) == 1 &&
		    hmac(salted, "Client Key", client_key) &&
		    hmac(salted, "Server Key", server_key);
	sha256_of(slice_of(client_key, SHA256_SIZE), stored_key);
	explicit_bzero(salted, sizeof(salted));
	explicit_bzero(client_key, sizeof(client_key));
	if (!good)
		return op_fail(op, ERR_INTERNAL, "derive SCRAM keys");
	record->scram_salt = slice_of(salt, SCRAM_SALT_SIZE);
	record->scram_iterations = (uint32_t)config.scram_iterations;
	record->scram_stored_key = slice_of(stored_key, SHA256_SIZE);
	record->scram_server_key = slice_of(server_key, SHA256_SIZE);
	return NULL;
}

struct error *password_make(
	struct op *op, struct slice password, bool with_scram, struct password_record *ret_record)
{
	char *prepared;
	if (!prepare(op, password, &prepared))
		return op_fail(op, ERR_INVALID,
			"a password must be 1 to %d bytes of printable UTF-8", PASSWORD_LENGTH_MAX);
	struct password_record record = {0};
	struct error *err = hash(op, prepared, &record.password);
	if (!err && with_scram)
		err = derive_scram(op, prepared, &record);
	explicit_bzero(prepared, strlen(prepared));
	if (!err)
		*ret_record = record;
	return err;
}

struct error *password_adopt(
	struct op *op, struct slice password, bool with_scram, struct password_record *ret_record)
{
	struct slice text;
	struct error *err = password_make(op, password, with_scram, ret_record);
	if (!err || err->kind != ERR_INVALID || !can_be_typed(password))
		return err;
	char *typed = arena_cstr(&op->arena, password);
	err = hash(op, typed, &text);
	explicit_bzero(typed, password.len);
	TRY(err);
	/* The hash is stored as a foreign hash, because every release checks foreign hashes against
	 * the password as it was typed. */
	bool is_password;
	*ret_record = (struct password_record){0};
	return foreign_hash_parse(op,
		slice_printf(&op->arena, "{ARGON2ID}" SLICE_FMT, SLICE_ARG(text)),
		&ret_record->password, &is_password);
}

struct error *password_check_length(struct op *op, struct slice password)
{
	if (utf8_count(password) < config.min_length)
		return op_fail(op, ERR_INVALID, "a password must have at least %llu characters",
			(unsigned long long)config.min_length);
	return NULL;
}

struct error *password_make_new(
	struct op *op, struct slice password, struct password_record *ret_record)
{
	TRY(password_check_length(op, password));
	return password_make(op, password, config.scram, ret_record);
}

struct error *password_import(
	struct op *op, struct slice hash, bool with_scram, struct password_record *ret_record)
{
	struct slice text;
	bool is_password;
	TRY(foreign_hash_parse(op, hash, &text, &is_password));
	if (is_password)
		return password_adopt(op, text, with_scram, ret_record);
	*ret_record = (struct password_record){.password = text};
	return NULL;
}

/* ---- Checks ---- */

/* The foreign hash that was checked last. Timing must not reveal whether a user exists or which
 * kind of hash the user has, so every wrong password costs one check of a native hash and one of a
 * foreign hash. */
static struct {
	struct mutex lock;
	char hash[FOREIGN_HASH_MAX];
	size_t len;
} last_foreign = {.lock = MUTEX_INIT};

static void remember_foreign(struct slice hash)
{
	AUTO_LOCK(&last_foreign.lock);
	last_foreign.len = MIN_OF(hash.len, sizeof(last_foreign.hash));
	memcpy(last_foreign.hash, SPAN(hash, 0, last_foreign.len), last_foreign.len);
}

static struct slice recall_foreign(struct op *op)
{
	AUTO_LOCK(&last_foreign.lock);
	return arena_dup(&op->arena, slice_of(last_foreign.hash, last_foreign.len));
}

struct attempt {
	struct slice typed;
	char *prepared; /* the password after SASLprep */
	bool is_possible;
};

static struct error *check_own(
	struct op *op, struct slice hash_text, const struct attempt *attempt, bool *ret_matches)
{
	struct slice unused;
	const char *prepared = attempt->prepared;
	*ret_matches = false;
	if (!hash_text.len)
		return hash(op, prepared, &unused);
	int rc = argon_verify(&op->arena, hash_text, slice_from_cstr(prepared), Argon2_id);
	if (rc != ARGON2_OK && rc != ARGON2_VERIFY_MISMATCH)
		return op_fail(op,
			rc == ARGON2_MEMORY_ALLOCATION_ERROR ? ERR_UNAVAILABLE : ERR_CORRUPT,
			"check a password: %s", argon2_error_message(rc));
	*ret_matches = rc == ARGON2_OK && attempt->is_possible;
	return NULL;
}

/* Other servers hash the typed bytes, but a hash exported from Holdfast is of the prepared
 * password. So try both. */
static struct error *check_foreign(
	struct op *op, struct slice hash_text, const struct attempt *attempt, bool *ret_matches)
{
	struct slice prepared = slice_from_cstr(attempt->prepared);
	TRY(foreign_hash_check(op, hash_text, attempt->typed, ret_matches));
	if (*ret_matches || !attempt->is_possible || slice_equal(prepared, attempt->typed))
		return NULL;
	return foreign_hash_check(op, hash_text, prepared, ret_matches);
}

static struct error *check(
	struct op *op, struct slice hash_text, const struct attempt *attempt, bool *ret_matches)
{
	bool unused;
	if (hash_is_foreign(hash_text)) {
		remember_foreign(hash_text);
		TRY(check_foreign(op, hash_text, attempt, ret_matches));
		return *ret_matches ? NULL : check_own(op, SLICE_NONE, attempt, &unused);
	}
	struct slice other = recall_foreign(op);
	TRY(check_own(op, hash_text, attempt, ret_matches));
	/* This check only equalises the time, so its result and its errors do not matter. */
	if (!*ret_matches && other.len)
		(void)check_foreign(op, other, attempt, &unused);
	return NULL;
}

struct error *password_check(
	struct op *op, const struct login *login, struct slice password, bool *ret_matches)
{
	struct attempt attempt = {.typed = password};
	bool is_typed = can_be_typed(password);
	bool matches = false;
	metric_add(&checks, 1);
	attempt.is_possible = prepare(op, password, &attempt.prepared);
	if (!attempt.is_possible)
		attempt.prepared = arena_cstr(&op->arena, SLICE("no password"));
	if (!is_typed)
		attempt.typed = SLICE("no password");
	struct error *err = check(op, login ? login->password : SLICE_NONE, &attempt, &matches);
	explicit_bzero(attempt.prepared, strlen(attempt.prepared));
	if (!err)
		*ret_matches = matches && is_typed;
	return err;
}
