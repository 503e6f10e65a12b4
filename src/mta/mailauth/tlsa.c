#include "mta/mailauth/tlsa.h"

#include <openssl/sha.h>
#include <openssl/x509.h>

#include "base/digest.h"

/* The fields of a record (RFC 6698 2.1), and their values. */
enum { USAGE, SELECTOR, MATCHING, DATA };
enum { DANE_TA = 2, DANE_EE = 3 };
enum { WHOLE_CERTIFICATE, PUBLIC_KEY };
enum { EXACT, BY_SHA256, BY_SHA512 };

bool tlsa_is_usable(struct slice record)
{
	const size_t size = slice_from(record, DATA).len;
	return size && (AT(record, USAGE) == DANE_TA || AT(record, USAGE) == DANE_EE) &&
	       (uint8_t)AT(record, SELECTOR) <= PUBLIC_KEY &&
	       (AT(record, MATCHING) == EXACT ||
		       (AT(record, MATCHING) == BY_SHA256 && size == SHA256_DIGEST_LENGTH) ||
		       (AT(record, MATCHING) == BY_SHA512 && size == SHA512_DIGEST_LENGTH));
}

/* Takes the first certificate off the chain, and returns its parts by selector. */
static bool take_certificate(
	struct arena *arena, struct slice *chain, struct slice ret_parts[static 2])
{
	const unsigned char *start = (const unsigned char *)chain->ptr, *end = start;
	unsigned char *key = NULL;
	X509 *certificate = chain->len ? d2i_X509(NULL, &end, (long)chain->len) : NULL;
	const int size = certificate ? i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &key) : 0;
	X509_free(certificate);
	if (size <= 0)
		return false;

	ret_parts[WHOLE_CERTIFICATE] = slice_range(*chain, 0, (size_t)(end - start));
	ret_parts[PUBLIC_KEY] = arena_dup(arena, slice_of(key, (size_t)size));
	OPENSSL_free(key);
	*chain = slice_from(*chain, (size_t)(end - start));
	return true;
}

static bool matches(struct slice record, struct slice selected)
{
	unsigned char digest[SHA512_DIGEST_LENGTH];
	const struct slice data = slice_from(record, DATA);
	if (AT(record, MATCHING) == EXACT)
		return slice_equal(data, selected);
	(AT(record, MATCHING) == BY_SHA256 ? SHA256 : SHA512)(
		(const unsigned char *)selected.ptr, selected.len, digest);
	return slice_equal(data, slice_of(digest, data.len));
}

enum tlsa_match tlsa_compare(
	struct arena *arena, const struct dns_answer *records, struct slice chain)
{
	enum tlsa_match best = TLSA_MISMATCH;
	struct slice parts[2];
	for (char usage = DANE_EE; take_certificate(arena, &chain, parts); usage = DANE_TA)
		for (size_t i = 0; i < records->count; i++) {
			const struct slice record = records->records[i].data;
			if (!tlsa_is_usable(record) || AT(record, USAGE) != usage ||
				!matches(record, parts[(uint8_t)AT(record, SELECTOR)]))
				continue;
			if (usage == DANE_TA || AT(record, SELECTOR) == PUBLIC_KEY)
				return TLSA_LASTING;
			best = TLSA_CERTIFICATE;
		}
	return best;
}

const char *tlsa_for_key(struct arena *arena, struct slice chain)
{
	struct slice parts[2] = {SLICE(""), SLICE("")};
	uint8_t digest[SHA256_SIZE];
	char hex[SHA256_HEX_SIZE + 1];
	(void)take_certificate(arena, &chain, parts);
	sha256_of(parts[PUBLIC_KEY], digest);
	sha256_hex(digest, hex);
	return arena_printf(arena, "3 1 1 %s", hex);
}
