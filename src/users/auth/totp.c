/* Stores TOTP keys and verifies codes. An account has three rows: its key, the hashes of its
 * recovery codes, and a record of use. That record has the last accepted time step, which stops a
 * code from being used again, and the recent failures, which limit guessing. A lock orders the
 * checks of codes within one node, and a claim keeps two nodes from accepting the same recovery
 * code. A pass is an expiry time and its HMAC under the user's key, so any node can verify a pass
 * without stored state, and a new key ends all passes. */

#include "mail/store/account/setting_note.h"
#include "storage/engine/rows.h"
#include "users/auth/totp.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/random.h"
#include "base/sync.h"
#include "users/directory/accounts.h"
#include "storage/engine/engine.h"
#include "format/text/base64url.h"
#include "storage/schema/feature_level.h"
#include "storage/schema/totp.h"

#define STEP_US (30 * US_PER_S)
#define PASS_LIFETIME_US (US_PER_S * 8 * 3600)
/* The limit is per account, so that more client addresses give no more guesses. */
#define FAILURES_MAX 5
/* A claim of a recovery code is kept this long. By then every node has seen that the code is
 * used. */
#define CLAIM_KEPT_US (24 * 3600 * US_PER_S)
#define FAILURE_WINDOW_US (900 * US_PER_S)
/* A recovery code is long enough for a fast hash to protect it. These bytes make 16 symbols. */
#define RECOVERY_CODE_BYTES 10

struct stored {
	struct totp_key key; /* empty: the user has no key */
	struct totp_use use;
	struct totp_recovery recovery;
	uint64_t versions[3];
};

/* Without this lock, concurrent requests would count as a single failure, or could use the same
 * code. */
static struct mutex code_lock = MUTEX_INIT;

static struct engine *engine_of(struct accounts *accounts)
{
	return mail_store_engine(accounts_store(accounts));
}

const char *totp_key_base32(struct arena *arena, struct slice key)
{
	struct buf out = buf_in(arena);
	for (size_t bit = 0; bit < key.len * 8; bit += 5) {
		unsigned next = bit / 8 + 1 < key.len ? (uint8_t)AT(key, bit / 8 + 1) : 0;
		unsigned pair = (unsigned)(uint8_t)AT(key, bit / 8) << 8 | next;
		buf_append_char(
			&out, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[pair >> (11 - bit % 8) & 31]);
	}
	return arena_cstr(arena, buf_as_slice(&out));
}

static struct slice sign(
	struct arena *arena, const EVP_MD *digest, struct slice key, uint64_t number)
{
	struct buf message = buf_in(arena);
	unsigned char *mac = arena_alloc(arena, EVP_MAX_MD_SIZE);
	unsigned len = 0;
	buf_u64(&message, number);
	if (!HMAC(digest, key.ptr, (int)key.len, (const unsigned char *)message.ptr, message.len,
		    mac, &len))
		abort(); /* out of memory */
	return slice_of(mac, len);
}

static bool is_same(struct slice given, const char *expected)
{
	return given.len == strlen(expected) && CRYPTO_memcmp(given.ptr, expected, given.len) == 0;
}

/* Returns the time step of a code, allowing for one step of clock drift, or 0 if the code is
 * wrong. */
static uint64_t step_of(struct arena *arena, struct slice key, struct slice code)
{
	uint64_t now = clock_realtime_us() / STEP_US;
	for (uint64_t step = now + 1; step >= now - 1; step--) {
		/* The code is the dynamic truncation of the HMAC (RFC 4226 5.3). */
		struct slice mac = sign(arena, EVP_sha1(), key, step);
		struct reader part = reader_of(slice_from(mac, AT(mac, mac.len - 1) & 15));
		if (is_same(code, arena_printf(arena, "%06u",
					  (reader_u32(&part) & 0x7fffffff) % 1000000)))
			return step;
	}
	return 0;
}

static const char *pass_until(struct arena *arena, struct slice key, uint64_t until_us)
{
	return arena_printf(arena, "%llu.%s", (unsigned long long)until_us,
		base64url_encode(arena, sign(arena, EVP_sha256(), key, until_us)));
}

static bool is_valid_pass(struct arena *arena, struct slice key, struct slice pass)
{
	uint64_t until_us;
	return slice_parse_u64(slice_range(pass, 0, slice_find_char(pass, '.')), &until_us) &&
	       until_us > clock_realtime_us() && is_same(pass, pass_until(arena, key, until_us));
}

static struct error *read_row(struct op *op, struct accounts *accounts, struct account_id account,
	enum totp_row_kind kind, struct stored *stored)
{
	struct engine_row row;
	void *const decoded[] = {&stored->key, &stored->use, &stored->recovery};
	bool found = false;
	TRY(engine_get_or_relaxed(engine_of(accounts), op, &totp_table, ID_SLICE(account),
		key_kind_row(&op->arena, (uint8_t)kind), &found, &row));
	if (!found)
		return NULL;
	stored->versions[kind] = row.version;
	return row_decode(op, totp_table.rows[kind], row.value, decoded[kind]);
}

/* Writes one of the account's rows, or deletes it if `row` is NULL. */
static struct error *write_row(struct op *op, struct accounts *accounts, struct account_id account,
	enum totp_row_kind kind, const struct stored *stored, const void *row)
{
	const struct mutation write = {.table = &totp_table,
		.partition = ID_SLICE(account),
		.key = key_kind_row(&op->arena, (uint8_t)kind),
		.value = row ? row_encode_in(&op->arena, totp_table.rows[kind], row) : SLICE_NONE,
		.version = MAX_OF(clock_realtime_us(), stored->versions[kind] + 1),
		.is_delete = !row};
	return engine_write(engine_of(accounts), op, &write, 1, DURABLE);
}

struct error *totp_is_enabled(
	struct op *op, struct accounts *accounts, struct account_id account, bool *ret_is_enabled)
{
	struct stored stored = {0};
	TRY(read_row(op, accounts, account, TOTP_ROW_KEY, &stored));
	*ret_is_enabled = stored.key.key.len > 0;
	return NULL;
}

struct error *totp_enabled_since(
	struct op *op, struct accounts *accounts, struct account_id account, uint64_t *ret_us)
{
	struct stored stored = {0};
	TRY(read_row(op, accounts, account, TOTP_ROW_KEY, &stored));
	*ret_us = stored.versions[TOTP_ROW_KEY];
	return NULL;
}

struct error *totp_is_confirmed(
	struct op *op, struct accounts *accounts, struct account_id account, bool *ret_is_confirmed)
{
	struct stored stored = {0};
	TRY(read_row(op, accounts, account, TOTP_ROW_KEY, &stored));
	*ret_is_confirmed = stored.key.key.len && !stored.key.is_unconfirmed;
	return NULL;
}

#define WRONG_FIRST_CODE "the code is wrong; check the clock of the device"

struct error *totp_check_offer(struct op *op, struct slice key, struct slice code)
{
	return step_of(&op->arena, key, code) ? NULL : op_fail(op, ERR_INVALID, WRONG_FIRST_CODE);
}

struct error *totp_enable(struct op *op, struct accounts *accounts, struct account_id account,
	struct slice key, struct slice code, bool is_confirmed, const char **ret_pass)
{
	struct stored stored = {0};
	const struct totp_use use = {step_of(&op->arena, key, code)};
	if (!use.step)
		return op_fail(op, ERR_INVALID, WRONG_FIRST_CODE);
	TRY(read_row(op, accounts, account, TOTP_ROW_KEY, &stored));
	TRY(read_row(op, accounts, account, TOTP_ROW_USE, &stored));
	TRY(read_row(op, accounts, account, TOTP_ROW_RECOVERY, &stored));
	if (stored.versions[TOTP_ROW_RECOVERY])
		TRY(write_row(op, accounts, account, TOTP_ROW_RECOVERY, &stored, NULL));
	TRY(write_row(op, accounts, account, TOTP_ROW_USE, &stored, &use));
	TRY(write_row(op, accounts, account, TOTP_ROW_KEY, &stored,
		&(struct totp_key){key, !is_confirmed}));
	account_note_setting(op, accounts_store(accounts), account, "turned on two-step login");
	*ret_pass = pass_until(&op->arena, key, clock_realtime_us() + PASS_LIFETIME_US);
	return NULL;
}

struct error *totp_disable(struct op *op, struct accounts *accounts, struct account_id account)
{
	struct stored stored = {0};
	for (enum totp_row_kind kind = TOTP_ROW_KEY; kind <= TOTP_ROW_RECOVERY; kind++) {
		struct engine_row row;
		bool found;
		TRY(rows_find_to_delete(engine_of(accounts), op, &totp_table, ID_SLICE(account),
			key_kind_row(&op->arena, (uint8_t)kind), &found, &row));
		if (!found)
			continue;
		stored.versions[kind] = row.version;
		TRY(write_row(op, accounts, account, kind, &stored, NULL));
	}
	if (stored.versions[TOTP_ROW_KEY])
		account_note_setting(
			op, accounts_store(accounts), account, "turned off two-step login");
	return NULL;
}

/* Case, hyphens and spaces do not count, and 0 and 1 are read as the letters that they resemble. */
static void hash_recovery_code(
	struct slice key, struct slice code, uint8_t ret_hash[static SHA256_SIZE])
{
	struct sha256 *state = sha256_new();
	sha256_add(state, key);
	for (size_t i = 0; i < code.len; i++) {
		char c = ascii_lower(AT(code, i));
		if (c == '0' || c == '1')
			sha256_add(state, c == '0' ? SLICE("o") : SLICE("i"));
		else if (c != '-' && c != ' ')
			sha256_add(state, slice_of(&c, 1));
	}
	sha256_end(state, ret_hash);
}

struct error *totp_new_recovery_codes(struct op *op, struct accounts *accounts,
	struct account_id account, const char *ret_codes[static TOTP_RECOVERY_CODES])
{
	AUTO_LOCK(&code_lock);
	struct stored stored = {0};
	uint8_t random[RECOVERY_CODE_BYTES], hashes[TOTP_RECOVERY_CODES][SHA256_SIZE];
	TRY(read_row(op, accounts, account, TOTP_ROW_KEY, &stored));
	if (!stored.key.key.len)
		return op_fail(op, ERR_INVALID, "turn on two-step login first");
	TRY(read_row(op, accounts, account, TOTP_ROW_RECOVERY, &stored));
	for (size_t i = 0; i < TOTP_RECOVERY_CODES; i++) {
		random_bytes(random, sizeof(random));
		const char *text = totp_key_base32(&op->arena, slice_of(random, sizeof(random)));
		ret_codes[i] = arena_printf(
			&op->arena, "%.4s-%.4s-%.4s-%.4s", text, text + 4, text + 8, text + 12);
		hash_recovery_code(stored.key.key, slice_from_cstr(text), hashes[i]);
	}
	const struct totp_recovery fresh = {slice_of(hashes, sizeof(hashes))};
	TRY(write_row(op, accounts, account, TOTP_ROW_RECOVERY, &stored, &fresh));
	account_note_setting(op, accounts_store(accounts), account, "created recovery codes");
	return NULL;
}

struct error *totp_count_recovery_codes(
	struct op *op, struct accounts *accounts, struct account_id account, size_t *ret_count)
{
	struct stored stored = {0};
	TRY(read_row(op, accounts, account, TOTP_ROW_RECOVERY, &stored));
	*ret_count = stored.recovery.hashes.len / SHA256_SIZE;
	return NULL;
}

/* Claims a recovery code. Each attempt writes its claim before it reads the other claims, so of two
 * attempts at least one sees the other. A claim stays for CLAIM_KEPT_US, because a node that spends
 * another code at the same time may write back the list that still has this code. */
static struct error *claim_code(struct op *op, struct accounts *accounts, struct account_id account,
	struct slice hash, bool *ret_is_alone)
{
	const struct slice own = key_id_row(&op->arena, TOTP_ROW_CLAIM, uuid_random());
	const uint64_t now_us = clock_realtime_us();
	struct engine_rows claims;
	TRY(rows_put(engine_of(accounts), op, &totp_table, ID_SLICE(account), own, &totp_claim_row,
		&(struct totp_claim){hash}, now_us));
	TRY(engine_scan(engine_of(accounts), op, &totp_table, ID_SLICE(account),
		key_kind_row(&op->arena, TOTP_ROW_CLAIM), SLICE_NONE, SIZE_MAX, false, READ_NORMAL,
		&claims));

	*ret_is_alone = true;
	for (size_t i = 0; i < claims.count; i++) {
		struct totp_claim claim;
		if (claims.rows[i].version + CLAIM_KEPT_US < now_us) {
			TRY(rows_delete(engine_of(accounts), op, &totp_table, ID_SLICE(account),
				&claims.rows[i], 1));
			continue;
		}
		struct error *err = row_decode(op, &totp_claim_row, claims.rows[i].value, &claim);
		if (engine_skip_damaged(op, &totp_table, err))
			continue;
		TRY(err);
		if (slice_equal(claim.hash, hash) && !slice_equal(claims.rows[i].key, own))
			*ret_is_alone = false;
	}
	return NULL;
}

static struct error *spend_recovery_code(struct op *op, struct accounts *accounts,
	struct account_id account, struct stored *stored, struct slice code, bool *ret_is_right)
{
	uint8_t hash[SHA256_SIZE];
	struct buf others = buf_in(&op->arena);
	TRY(read_row(op, accounts, account, TOTP_ROW_RECOVERY, stored));
	hash_recovery_code(stored->key.key, code, hash);
	*ret_is_right = false;
	for (struct slice rest = stored->recovery.hashes; rest.len >= SHA256_SIZE;
		rest = slice_from(rest, SHA256_SIZE))
		if (CRYPTO_memcmp(rest.ptr, hash, SHA256_SIZE) == 0)
			*ret_is_right = true;
		else
			buf_append(&others, slice_range(rest, 0, SHA256_SIZE));
	if (!*ret_is_right)
		return NULL;
	if (features_allow(FEATURE_LEVEL_9))
		TRY(claim_code(op, accounts, account, slice_of(hash, sizeof(hash)), ret_is_right));
	const struct totp_recovery left = {buf_as_slice(&others)};
	TRY(write_row(op, accounts, account, TOTP_ROW_RECOVERY, stored, &left));
	if (*ret_is_right)
		account_note_setting(op, accounts_store(accounts), account, "used a recovery code");
	return NULL;
}

static struct error *verify_code(struct op *op, struct accounts *accounts,
	struct account_id account, struct stored *stored, struct slice code,
	enum totp_verdict *ret_verdict)
{
	AUTO_LOCK(&code_lock);
	uint64_t now_us = clock_realtime_us();
	TRY(read_row(op, accounts, account, TOTP_ROW_USE, stored));
	uint32_t failures =
		now_us < stored->use.failed_us + FAILURE_WINDOW_US ? stored->use.failures : 0;
	if (failures >= FAILURES_MAX) {
		*ret_verdict = TOTP_LIMITED;
		return NULL;
	}
	uint64_t step = step_of(&op->arena, stored->key.key, code);
	bool is_right = step > stored->use.step;
	if (code.len != 6)
		TRY(spend_recovery_code(op, accounts, account, stored, code, &is_right));
	else if (is_right && engine_of(accounts)->is_shared && features_allow(FEATURE_LEVEL_9))
		TRY(claim_code(op, accounts, account,
			slice_printf(&op->arena, "%llu " SLICE_FMT, (unsigned long long)step,
				SLICE_ARG(code)),
			&is_right));
	const struct totp_use use =
		is_right ? (struct totp_use){MAX_OF(step, stored->use.step)}
			 : (struct totp_use){stored->use.step, failures + 1, now_us};
	TRY(write_row(op, accounts, account, TOTP_ROW_USE, stored, &use));
	*ret_verdict = is_right ? TOTP_RIGHT : TOTP_WRONG;
	return NULL;
}

struct error *totp_verify(struct op *op, struct accounts *accounts, struct account_id account,
	struct slice given, enum totp_verdict *ret_verdict, const char **ret_pass)
{
	struct stored stored = {0};
	TRY(read_row(op, accounts, account, TOTP_ROW_KEY, &stored));
	struct slice key = stored.key.key;
	*ret_pass = NULL;
	if (!key.len) {
		*ret_verdict = TOTP_NOT_ENABLED;
	} else if (!given.len || slice_find_char(given, '.') < given.len) {
		*ret_verdict = is_valid_pass(&op->arena, key, given) ? TOTP_RIGHT : TOTP_WRONG;
	} else {
		TRY(verify_code(op, accounts, account, &stored, given, ret_verdict));
		if (*ret_verdict == TOTP_RIGHT)
			*ret_pass =
				pass_until(&op->arena, key, clock_realtime_us() + PASS_LIFETIME_US);
	}
	return NULL;
}

struct error *totp_confirm(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice code)
{
	struct stored stored = {0};
	TRY(read_row(op, accounts, account, TOTP_ROW_KEY, &stored));
	if (!stored.key.key.len)
		return op_fail(op, ERR_INVALID, "the user must turn on two-step login first");
	if (!step_of(&op->arena, stored.key.key, code))
		return op_fail(op, ERR_INVALID, "the code is wrong, or too old");
	if (!stored.key.is_unconfirmed)
		return NULL;

	/* The new row gets the lowest possible version, so that a concurrent removal of the key
	 * wins. */
	TRY(rows_put(engine_of(accounts), op, &totp_table, ID_SLICE(account),
		key_kind_row(&op->arena, TOTP_ROW_KEY), &totp_key_row,
		&(struct totp_key){stored.key.key}, stored.versions[TOTP_ROW_KEY] + 1));
	account_note_setting(op, accounts_store(accounts), account, "confirmed two-step login");
	return NULL;
}

struct error *totp_copy(
	struct op *op, struct accounts *accounts, struct account_id from, struct account_id to)
{
	struct stored stored = {0};
	const void *const rows[] = {&stored.key, &stored.use, &stored.recovery};
	for (unsigned kind = 0; kind < ARRAY_SIZE(rows); kind++) {
		TRY(read_row(op, accounts, from, kind, &stored));
		if (stored.versions[kind])
			TRY(write_row(op, accounts, to, kind, &stored, rows[kind]));
	}
	return NULL;
}
