#include "mta/mailauth/dkim_verify.h"

#include "format/address.h"
#include "users/directory/account.h"
#include "format/text/encoding.h"
#include "mta/mailauth/signature.h"

/* These bytes give the 8 characters of base64 that identify a signature (RFC 6008 4). */
#define SIGNATURE_PREFIX_BYTES 6

static const char *check_dkim_tags(struct op *op, struct signature *signature)
{
	if (!slice_equal(tags_value(&signature->tags, "v"), SLICE("1")))
		return "the version is unknown";
	struct slice identity = tags_value(&signature->tags, "i"), domain;
	if (!identity.ptr)
		return NULL;
	if (domain_normalise(op, address_domain(identity), &domain) ||
		!domain_is_within(domain, signature->domain))
		return "the identity is outside the signing domain";
	signature->is_for_subdomain = domain.len > signature->domain.len;
	return NULL;
}

static struct dkim_result verify_field(struct op *op, struct resolver *resolver,
	struct split_message *message, const struct header_field *field)
{
	struct signature signature;
	struct signature_result checked = {AUTH_PERMERROR, signature_parse(op, field, &signature)};
	if (!checked.reason)
		checked.reason = check_dkim_tags(op, &signature);
	if (!checked.reason)
		checked = signature_verify_message(op, resolver, &signature, message);
	struct buf prefix = buf_in(&op->arena);
	base64_encode(&prefix, slice_range(signature.bytes, 0, SIGNATURE_PREFIX_BYTES));
	return (struct dkim_result){.result = checked.result,
		.reason = checked.reason,
		.domain = signature.domain,
		.selector = signature.selector,
		.algorithm = tags_value(&signature.tags, "a"),
		.signature = buf_as_slice(&prefix)};
}

static bool is_of_author(
	struct op *op, const struct header_field *field, const struct authors *authors)
{
	struct tag_list tags;
	struct slice domain;
	if (!tags_parse(field->value, &tags) ||
		domain_normalise(op, tags_value(&tags, "d"), &domain))
		return false;
	for (size_t i = 0; i < authors->count; i++)
		if (domain_is_within(authors->domains[i], domain) ||
			domain_is_within(domain, authors->domains[i]))
			return true;
	return false;
}

size_t dkim_verify(struct op *op, struct resolver *resolver, struct split_message *message,
	const struct authors *authors, size_t limit, struct dkim_result **ret_results)
{
	struct dkim_result *results = ARENA_ARRAY(&op->arena, struct dkim_result, limit);
	size_t count = 0;
	/* The first round verifies the author's signatures, so that other signatures cannot use up
	 * the limit before them. */
	for (int round = 0; round < 2; round++) {
		for (size_t i = 0; i < message->field_count && count < limit; i++) {
			const struct header_field *field = &message->fields[i];
			if (slice_equal_nocase(field->name, SLICE("DKIM-Signature")) &&
				is_of_author(op, field, authors) == (round == 0))
				results[count++] = verify_field(op, resolver, message, field);
		}
	}
	*ret_results = results;
	return count;
}
