/* Makes DKIM-Signature fields (RFC 6376 5), with relaxed canonicalization of header and body. */

#include <inttypes.h>

#include "base/clock.h"
#include "base/metric.h"
#include "format/text/encoding.h"
#include "mta/mailauth/authors.h"
#include "mta/mailauth/inbound.h"
#include "mta/mailauth/signer_private.h"

#define LINE_WIDTH 76
/* Bounds the size of the signature for a message that repeats a field very often. */
#define INSTANCES_MAX 8

METRIC_COUNTER(signatures_made, "dkim_signatures_total", "DKIM signatures made for outbound mail.");

/* An oversigned name is listed once more than it occurs, so that adding such a field breaks the
 * signature (RFC 6376 8.15). The names that are not oversigned are fields that relays and lists may
 * add. */
static const struct {
	const char *name;
	bool is_oversigned;
} signed_fields[] = {{"from", true}, {"reply-to", true}, {"to", true}, {"cc", true},
	{"subject", true}, {"date", true}, {"message-id", true}, {"in-reply-to", true},
	{"references", true}, {"mime-version", true}, {"content-type", true},
	{"content-transfer-encoding", false}, {"content-disposition", false}, {"sender", false},
	{"resent-date", false}, {"resent-from", false}, {"resent-to", false}, {"resent-cc", false},
	{"list-id", false}, {"list-help", false}, {"list-unsubscribe", false},
	{"list-unsubscribe-post", false}, {"list-subscribe", false}, {"list-post", false},
	{"list-owner", false}, {"list-archive", false}, {"auto-submitted", false},
	{"tls-required", false}};

static size_t count_fields(const struct split_message *message, const char *name)
{
	struct slice wanted = slice_from_cstr(name);
	size_t count = 0;
	for (size_t i = 0; i < message->field_count; i++)
		count += slice_equal_nocase(message->fields[i].name, wanted);
	return count;
}

/* The value of h=, folded. */
static struct slice signed_names(struct arena *arena, const struct split_message *message)
{
	struct buf names = buf_in(arena);
	size_t column = 0;
	for (size_t i = 0; i < ARRAY_SIZE(signed_fields); i++) {
		struct slice name = slice_from_cstr(signed_fields[i].name);
		size_t present = count_fields(message, name.ptr);
		/* A relay may add a missing Date or Message-ID. */
		bool may_be_added = !present && (slice_equal(name, SLICE("date")) ||
							slice_equal(name, SLICE("message-id")));
		size_t count = MIN_OF(present, INSTANCES_MAX) +
			       (signed_fields[i].is_oversigned && !may_be_added);
		while (count--) {
			if (names.len)
				buf_append_char(&names, ':');
			if (column + name.len > LINE_WIDTH - 4) {
				buf_append(&names, SLICE("\r\n\t"));
				column = 0;
			}
			buf_append(&names, name);
			column += name.len + 1;
		}
	}
	return buf_as_slice(&names);
}

static void append_folded_base64(struct buf *out, struct slice bytes)
{
	const size_t per_line = (LINE_WIDTH - 4) / 4 * (size_t)3;
	for (size_t at = 0; at < bytes.len; at += per_line) {
		if (at)
			buf_append(out, SLICE("\r\n\t"));
		base64_encode(out, slice_range(bytes, at, at + per_line));
	}
}

static struct error *sign_with(struct op *op, const struct signing_key *key, struct slice domain,
	struct split_message *message, struct buf *out)
{
	struct slice names = signed_names(&op->arena, message);
	struct body_hash body = canonical_body_hash(message, CANON_RELAXED, WHOLE_BODY);
	size_t start = out->len;
	buf_printf(out,
		"DKIM-Signature: v=1; a=%s-sha256; c=relaxed/relaxed; t=%" PRIu64 ";\r\n"
		"\td=" SLICE_FMT "; s=%s;\r\n\th=" SLICE_FMT ";\r\n\tbh=",
		dkim_algorithm_name(key->algorithm), clock_realtime_us() / US_PER_S,
		SLICE_ARG(domain), key->selector, SLICE_ARG(names));
	base64_encode(out, slice_of(body.digest, sizeof(body.digest)));
	buf_append(out, SLICE(";\r\n\tb="));

	struct buf input = buf_in(&op->arena);
	uint8_t digest[SHA256_SIZE];
	struct slice signature;
	canonical_fields(&input, message, CANON_RELAXED, names, NULL);
	canonical_field(&input, CANON_RELAXED, slice_from(buf_as_slice(out), start));
	sha256_of(buf_as_slice(&input), digest);
	TRY(dkim_digest_sign(op, key->key, digest, &signature));
	append_folded_base64(out, signature);
	buf_append(out, SLICE("\r\n"));
	metric_add(&signatures_made, 1);
	return NULL;
}

/* The result is empty if From has several domains, because no domain may vouch for an author of
 * another. */
static struct slice author_domain(struct op *op, const struct split_message *message)
{
	const struct authors authors = authors_find(op, message);
	return authors.count == 1 && !authors.is_incomplete ? authors.domains[0] : SLICE_NONE;
}

static struct error *sign_as(struct op *op, struct dkim_signer *signer, struct slice domain,
	struct split_message *message, struct slice *ret_fields)
{
	struct signing_keys keys;
	*ret_fields = SLICE("");
	if (!domain.len)
		return NULL;
	struct error *err = key_cache_get(op, signer, domain, &keys);
	if (err)
		return op_wrap(
			op, err, "cannot read the DKIM keys of " SLICE_FMT, SLICE_ARG(domain));

	struct buf fields = buf_in(&op->arena);
	for (size_t i = 0; i < keys.count && !err; i++)
		err = sign_with(op, &keys.items[i], domain, message, &fields);
	signing_keys_done(&keys);
	if (!err && fields.len)
		*ret_fields = buf_as_slice(&fields);
	return err;
}

struct error *dkim_signer_sign(
	struct op *op, struct dkim_signer *signer, struct slice message, struct slice *ret_fields)
{
	struct split_message split = message_split(&op->arena, message);
	return sign_as(op, signer, author_domain(op, &split), &split, ret_fields);
}

struct error *dkim_signer_sign_for_network(struct op *op, struct dkim_signer *signer,
	struct accounts *accounts, struct slice sender, struct slice message,
	struct slice *ret_fields)
{
	struct split_message split = message_split(&op->arena, message);
	struct slice domain = author_domain(op, &split);
	if (domain.len && mailauth_config.signs_subdomains_and_lists)
		TRY(signing_domain_choose(op, accounts, sender, message, &domain));
	return sign_as(op, signer, domain, &split, ret_fields);
}
