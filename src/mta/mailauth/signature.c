/* Implements mta/mailauth/signature.h, following RFC 6376 6.1. */

#include "mta/mailauth/signature.h"

#include "base/clock.h"
#include "users/directory/account.h"
#include "mta/mailauth/key_record.h"
#include "mta/mailauth/keys.h"

#define SIGNED_NAMES_MAX 512
#define KEY_RECORDS_MAX 3
/* The grace period after a signature's expiry allows for a verifier's clock that is fast. */
#define EXPIRY_GRACE_S 300

static struct signature_result result_of(enum auth_result result, const char *reason)
{
	return (struct signature_result){result, reason};
}

const char *signature_parse(
	struct op *op, const struct header_field *field, struct signature *ret_signature)
{
	struct signature *signature = ret_signature;
	const struct tag_list *tags = &signature->tags;
	*signature = (struct signature){.field = field};
	bool is_well_formed = tags_parse(field->value, &signature->tags);
	bool has_domain = !domain_normalise(op, tags_value(tags, "d"), &signature->domain);
	struct slice algorithm = tags_value(tags, "a");
	signature->selector = tags_value(tags, "s");
	if (!is_well_formed)
		return "the signature is malformed";
	if (!has_domain || !dkim_selector_is_valid(signature->selector))
		return "the domain or the selector is invalid";
	if (!tag_base64(&op->arena, tags_value(tags, "b"), &signature->bytes))
		return "the b tag is invalid";
	if (slice_equal_nocase(algorithm, SLICE("rsa-sha1")))
		return "SHA-1 is not accepted";
	if (slice_equal_nocase(algorithm, SLICE("ed25519-sha256")))
		signature->algorithm = DKIM_ED25519;
	else if (!slice_equal_nocase(algorithm, SLICE("rsa-sha256")))
		return "the algorithm is unknown";
	return NULL;
}

static struct signature_result verify_with_record(struct op *op, const struct signature *signature,
	struct slice text, const uint8_t digest[static SHA256_SIZE])
{
	struct key_record record;
	const char *fault = key_record_parse(&op->arena, text, &record);
	if (fault)
		return result_of(AUTH_PERMERROR, fault);
	struct signature_result result =
		result_of(AUTH_PASS, record.is_testing ? "the key is in test mode" : NULL);
	if (record.algorithm != signature->algorithm)
		result = result_of(AUTH_PERMERROR, "the key is for another algorithm");
	else if (record.is_strict && signature->is_for_subdomain)
		result = result_of(AUTH_PERMERROR, "the key is not for subdomains");
	else if (!dkim_digest_verify(record.key, digest, signature->bytes))
		result = result_of(AUTH_FAIL, "the signature does not match");
	EVP_PKEY_free(record.key);
	return result;
}

static void append_own_field(struct arena *arena, const struct signature *signature,
	enum canonicalization canon, struct buf *input)
{
	const struct header_field *field = signature->field;
	struct slice value = tags_find(&signature->tags, "b")->value;
	const char *end = slice_end(field->value), *after = slice_end(value);
	struct buf text = buf_in(arena);
	buf_append(&text, slice_of(field->raw.ptr, (size_t)(value.ptr - field->raw.ptr)));
	buf_append(&text, slice_of(after, (size_t)(end - after)));
	canonical_field(input, canon, buf_as_slice(&text));
}

struct signature_result signature_verify_input(struct op *op, struct resolver *resolver,
	const struct signature *signature, enum canonicalization canon, struct buf *input)
{
	uint8_t digest[SHA256_SIZE];
	append_own_field(&op->arena, signature, canon, input);
	sha256_of(buf_as_slice(input), digest);

	struct dns_answer answer;
	struct error *err = dns_lookup(op, resolver,
		dkim_record_name(&op->arena, signature->selector, signature->domain), DNS_TXT,
		&answer);
	if (err && err->kind != ERR_INVALID)
		return result_of(AUTH_TEMPERROR, "the key lookup failed");
	struct signature_result result = result_of(AUTH_PERMERROR, "no key is published");
	for (size_t i = 0; !err && i < MIN_OF(answer.count, KEY_RECORDS_MAX); i++) {
		struct signature_result next =
			verify_with_record(op, signature, answer.records[i].data, digest);
		if (next.result == AUTH_PASS)
			return next;
		if (result.result != AUTH_FAIL)
			result = next;
	}
	return result;
}

static bool parse_canonicalization(struct slice name, enum canonicalization *ret_canon)
{
	*ret_canon = slice_equal_nocase(name, SLICE("relaxed")) ? CANON_RELAXED : CANON_SIMPLE;
	return !name.ptr || *ret_canon == CANON_RELAXED ||
	       slice_equal_nocase(name, SLICE("simple"));
}

static struct signature_result check_times(const struct tag_list *tags)
{
	struct slice made = tags_value(tags, "t"), expiry = tags_value(tags, "x");
	uint64_t made_s = 0, expiry_s = UINT64_MAX;
	if ((made.ptr && !slice_parse_u64(made, &made_s)) ||
		(expiry.ptr && !slice_parse_u64(expiry, &expiry_s)) || expiry_s < made_s)
		return result_of(AUTH_PERMERROR, "the t or x tag is invalid");
	uint64_t now_s = clock_realtime_us() / US_PER_S;
	if (now_s > expiry_s && now_s - expiry_s > EXPIRY_GRACE_S)
		return result_of(AUTH_FAIL, "the signature has expired");
	return result_of(AUTH_PASS, NULL);
}

static struct signature_result check_names(struct slice names, const struct split_message *message)
{
	size_t separators = 0, from_fields = 0;
	for (size_t i = 0; i < names.len; i++)
		separators += AT(names, i) == ':';
	if (separators >= SIGNED_NAMES_MAX)
		return result_of(AUTH_PERMERROR, "the h tag is too long");
	size_t from_names = list_count(names, ':', SLICE("from"));
	if (!from_names)
		return result_of(AUTH_PERMERROR, "the From field is not signed");
	/* Every From field must be signed, because a mail program may show one that was added above
	 * the signed field (RFC 6376 8.15). */
	for (size_t i = 0; i < message->field_count; i++)
		from_fields += slice_equal_nocase(message->fields[i].name, SLICE("from"));
	if (from_fields > from_names)
		return result_of(AUTH_FAIL, "an unsigned From field was added");
	return result_of(AUTH_PASS, NULL);
}

static struct signature_result check_body(struct arena *arena, const struct tag_list *tags,
	enum canonicalization canon, struct split_message *message)
{
	struct slice length = tags_value(tags, "l"), expected;
	uint64_t limit = WHOLE_BODY;
	if ((length.ptr && !slice_parse_u64(length, &limit)) ||
		!tag_base64(arena, tags_value(tags, "bh"), &expected))
		return result_of(AUTH_PERMERROR, "the l or bh tag is invalid");
	struct body_hash hash = canonical_body_hash(message, canon, limit);
	if ((length.ptr && limit > hash.length) ||
		!slice_equal(expected, slice_of(hash.digest, sizeof(hash.digest))))
		return result_of(AUTH_FAIL, "the body hash does not match");
	/* An attacker can append text to a message whose body is only partly signed (RFC 6376
	 * 8.2). */
	return limit < hash.length ? result_of(AUTH_FAIL, "the end of the body is not signed")
				   : result_of(AUTH_PASS, NULL);
}

struct signature_result signature_verify_message(struct op *op, struct resolver *resolver,
	const struct signature *signature, struct split_message *message)
{
	const struct tag_list *tags = &signature->tags;
	struct slice names = tags_value(tags, "h"), methods = tags_value(tags, "q");
	struct slice body_name = tags_value(tags, "c"), header_name = SLICE_NONE;
	enum canonicalization header_canon, body_canon;
	slice_split(&body_name, '/', &header_name);
	if (!parse_canonicalization(header_name, &header_canon) ||
		!parse_canonicalization(body_name, &body_canon))
		return result_of(AUTH_PERMERROR, "the canonicalization is unknown");
	if (methods.ptr && !list_count(methods, ':', SLICE("dns/txt")))
		return result_of(AUTH_PERMERROR, "the query method is unknown");
	struct signature_result checks = check_times(tags);
	if (checks.result == AUTH_PASS)
		checks = check_names(names, message);
	if (checks.result == AUTH_PASS)
		checks = check_body(&op->arena, tags, body_canon, message);
	if (checks.result != AUTH_PASS)
		return checks;

	struct buf input = buf_heap();
	canonical_fields(&input, message, header_canon, names, signature->field);
	struct signature_result result =
		signature_verify_input(op, resolver, signature, header_canon, &input);
	buf_done(&input);
	return result.result == AUTH_PASS && checks.reason ? checks : result;
}
