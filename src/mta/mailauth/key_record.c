#include "mta/mailauth/key_record.h"

#include "mta/mailauth/tags.h"

/* The limit on the key size bounds the cost of a verification. */
#define RSA_VERIFY_BITS_MAX 8192

static const char *check_purpose(const struct tag_list *tags)
{
	struct slice version = tags_value(tags, "v");
	struct slice hashes = tags_value(tags, "h");
	struct slice services = tags_value(tags, "s");
	if (version.ptr && !slice_equal(version, SLICE("DKIM1")))
		return "the key record has an unknown version";
	if (hashes.ptr && !list_count(hashes, ':', SLICE("sha256")))
		return "the key record does not allow SHA-256";
	if (services.ptr && !list_count(services, ':', SLICE("*")) &&
		!list_count(services, ':', SLICE("email")))
		return "the key is not for email";
	return NULL;
}

const char *key_record_parse(struct arena *arena, struct slice text, struct key_record *ret_record)
{
	struct tag_list tags;
	if (!tags_parse(text, &tags) || !tags_find(&tags, "p"))
		return "the key record is malformed";
	const char *fault = check_purpose(&tags);
	if (fault)
		return fault;
	struct slice type = tags_value(&tags, "k"), flags = tags_value(&tags, "t"), bytes;
	struct key_record record = {.algorithm = DKIM_RSA,
		.is_testing = list_count(flags, ':', SLICE("y")) > 0,
		.is_strict = list_count(flags, ':', SLICE("s")) > 0};
	if (slice_equal_nocase(type, SLICE("ed25519")))
		record.algorithm = DKIM_ED25519;
	else if (type.ptr && !slice_equal_nocase(type, SLICE("rsa")))
		return "the key type is unknown";
	if (!tags_value(&tags, "p").len)
		return "the key is revoked";
	if (tag_base64(arena, tags_value(&tags, "p"), &bytes))
		record.key = dkim_public_key_parse(record.algorithm, bytes);
	if (!record.key)
		return "the public key is malformed";
	int bits = EVP_PKEY_get_bits(record.key);
	if (record.algorithm == DKIM_RSA &&
		(bits < DKIM_RSA_BITS_MIN || bits > RSA_VERIFY_BITS_MAX)) {
		EVP_PKEY_free(record.key);
		return bits < DKIM_RSA_BITS_MIN ? "the key is too short" : "the key is too long";
	}
	*ret_record = record;
	return NULL;
}
