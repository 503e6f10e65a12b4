/* Makes and checks SRS addresses: SRS0=HASH=DAY=DOMAIN=LOCAL for a first forward, and
 * SRS1=HASH=FORWARDER==REST for a sender that another forwarder has already rewritten. */

#include "users/directory/addresses/srs.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>

#include "base/random.h"
#include "users/directory/account_private.h"
#include "users/directory/tenants/tenants.h"

#define HASH_LENGTH 8
#define PREFIX_LENGTH 5
#define DAY_CYCLE 1024
#define VALID_DAYS 21

/* The encoding is case-insensitive, because forwarders may change the case of an address. */
static const char base32[] = "abcdefghijklmnopqrstuvwxyz234567";

static unsigned today(void)
{
	return (unsigned)(clock_realtime_us() / (86400 * US_PER_S) % DAY_CYCLE);
}

/* Splits an address, and removes the quoting of its local part. Returns false if the address has no
 * domain. */
static bool split(
	struct op *op, struct slice address, struct slice *ret_local, struct slice *ret_domain)
{
	const char *at = address.len ? memrchr(address.ptr, '@', address.len) : NULL;
	if (!at)
		return false;
	struct slice local = slice_range(address, 0, (size_t)(at - address.ptr));
	*ret_domain = slice_from(address, local.len + 1);
	*ret_local = local;
	if (local.len < 2 || AT(local, 0) != '"' || AT(local, local.len - 1) != '"')
		return true;
	struct buf plain = buf_in(&op->arena);
	for (size_t i = 1; i < local.len - 1; i++) {
		i += AT(local, i) == '\\';
		buf_append_char(&plain, AT(local, i));
	}
	*ret_local = buf_as_slice(&plain);
	return true;
}

static bool has_prefix(struct slice local, struct slice prefix)
{
	return slice_starts_with_nocase(local, prefix) && local.len > PREFIX_LENGTH &&
	       memchr("=+-", AT(local, prefix.len), 3);
}

bool srs_is_address(struct slice address)
{
	address = slice_from(address, slice_starts_with(address, SLICE("\"")));
	return slice_starts_with_nocase(address, SLICE("SRS0=")) ||
	       slice_starts_with_nocase(address, SLICE("SRS1="));
}

static struct slice hash_of(struct op *op, struct uuid key, bool is_first, struct slice payload)
{
	struct buf text = buf_in(&op->arena);
	buf_u8(&text, is_first);
	buf_append(&text, lower_ascii(op, payload));
	uint8_t digest[EVP_MAX_MD_SIZE];
	if (!HMAC(EVP_sha256(), &key, sizeof(key), (const uint8_t *)text.ptr, text.len, digest,
		    NULL))
		abort();
	char *hash = arena_alloc(&op->arena, HASH_LENGTH);
	for (size_t i = 0; i < HASH_LENGTH; i++)
		hash[i] = base32[digest[i] % 32];
	return slice_of(hash, HASH_LENGTH);
}

static struct error *give_key(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	if (!found || domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no such domain");
	if (uuid_is_nil(domain->srs_key))
		random_bytes(&domain->srs_key, sizeof(domain->srs_key));
	return NULL;
}

static struct error *find_key(struct op *op, struct accounts *accounts, struct slice name,
	bool creates, struct uuid *ret_key)
{
	struct domain row;
	TRY(domain_of_recipient(op, accounts, name, &row));
	if (uuid_is_nil(row.srs_key))
		TRY(domain_must_exist(op, accounts, name, &row));
	if (uuid_is_nil(row.srs_key) && creates)
		TRY(domain_change(op, accounts, name, give_key, NULL, &row));
	*ret_key = row.srs_key;
	return NULL;
}

struct error *srs_forward(struct op *op, struct accounts *accounts, struct slice sender,
	struct slice our_domain, struct slice *ret_sender)
{
	struct slice local, domain, name;
	*ret_sender = sender;
	if (!split(op, sender, &local, &domain))
		return NULL;
	if (!domain_normalise(op, domain, &name)) { /* fails for an address literal */
		bool is_ours, is_elsewhere = false, is_foreign = false;
		TRY(domain_is_ours(op, accounts, name, &is_ours));
		if (is_ours) {
			TRY(domain_is_elsewhere(op, accounts, name, &is_elsewhere));
			TRY(tenants_differ(op, accounts, name, our_domain, &is_foreign));
		}
		if (is_ours && !is_elsewhere && !is_foreign)
			return NULL;
		domain = name;
	}
	struct uuid key;
	TRY(domain_normalise(op, our_domain, &our_domain));
	TRY(find_key(op, accounts, our_domain, true, &key));

	struct buf payload = buf_in(&op->arena);
	struct slice after_hash = slice_from(local, PREFIX_LENGTH);
	after_hash = slice_from(after_hash, slice_find_char(after_hash, '=') + 1);
	bool is_first = false;
	if (has_prefix(local, SLICE("SRS0"))) {
		buf_printf(&payload, SLICE_FMT "=" SLICE_FMT, SLICE_ARG(domain),
			SLICE_ARG(slice_from(local, PREFIX_LENGTH - 1)));
	} else if (has_prefix(local, SLICE("SRS1")) &&
		   slice_find_char(after_hash, '=') < after_hash.len) {
		buf_append(&payload, after_hash);
	} else {
		unsigned day = today();
		is_first = true;
		buf_printf(&payload, "%c%c=" SLICE_FMT "=" SLICE_FMT, base32[day / 32],
			base32[day % 32], SLICE_ARG(domain), SLICE_ARG(local));
	}
	struct slice hash = hash_of(op, key, is_first, buf_as_slice(&payload));
	*ret_sender = slice_printf(&op->arena, "SRS%d=" SLICE_FMT "=" SLICE_FMT "@" SLICE_FMT,
		!is_first, SLICE_ARG(hash), SLICE_ARG(payload), SLICE_ARG(our_domain));
	return NULL;
}

struct error *srs_sign(struct op *op, struct accounts *accounts, struct slice address,
	struct slice text, struct slice *ret_hash)
{
	struct slice local, domain;
	struct uuid key;
	if (!split(op, address, &local, &domain))
		return op_fail(op, ERR_INVALID, "not an SRS address");
	TRY(domain_normalise(op, domain, &domain));
	TRY(find_key(op, accounts, domain, false, &key));
	/* No address contains a line break, so this hash is never valid as the hash of an
	 * address. */
	const char *payload = arena_printf(
		&op->arena, SLICE_FMT "\n" SLICE_FMT, SLICE_ARG(local), SLICE_ARG(text));
	*ret_hash = hash_of(op, key, true, slice_from_cstr(payload));
	return NULL;
}

static bool is_fresh(struct slice stamp)
{
	const char *high = stamp.len == 2 ? memchr(base32, ascii_lower(AT(stamp, 0)), 32) : NULL;
	const char *low = high ? memchr(base32, ascii_lower(AT(stamp, 1)), 32) : NULL;
	if (!low)
		return false;
	unsigned day = (unsigned)((high - base32) * 32 + (low - base32));
	/* Another node's clock may already be in the next day. */
	return (today() + 1 + DAY_CYCLE - day) % DAY_CYCLE <= VALID_DAYS + 1;
}

struct error *srs_reverse(
	struct op *op, struct accounts *accounts, struct slice address, struct slice *ret_address)
{
	struct slice local, domain, hash, stamp;
	struct uuid key;
	if (!srs_is_address(address) || !split(op, address, &local, &domain))
		return op_fail(op, ERR_INVALID, "not an SRS address");
	TRY(domain_normalise(op, domain, &domain));
	struct error *err = find_key(op, accounts, domain, false, &key);
	if (err && err->kind == ERR_NOT_FOUND)
		return op_fail(op, ERR_DENIED, "the domain is not local; add it first");
	TRY(err);
	bool is_first = slice_starts_with_nocase(local, SLICE("SRS0"));
	struct slice rest = slice_from(local, PREFIX_LENGTH);
	if (uuid_is_nil(key) || !slice_split(&rest, '=', &hash) || hash.len != HASH_LENGTH ||
		CRYPTO_memcmp(lower_ascii(op, hash).ptr, hash_of(op, key, is_first, rest).ptr,
			HASH_LENGTH) ||
		(is_first && (!slice_split(&rest, '=', &stamp) || !is_fresh(stamp))) ||
		!slice_split(&rest, '=', &domain) || !rest.len)
		return op_fail(op, ERR_NOT_FOUND, "the SRS address is not valid, or has expired");
	*ret_address = slice_printf(&op->arena, "%s" SLICE_FMT "@" SLICE_FMT,
		is_first ? "" : "SRS0", SLICE_ARG(rest), SLICE_ARG(domain));
	return NULL;
}
