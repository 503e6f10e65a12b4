#pragma once

/* Verifies one signature field: DKIM-Signature, ARC-Message-Signature or ARC-Seal. */

#include "mta/mailauth/canonical.h"
#include "mta/mailauth/result.h"
#include "mta/mailauth/tags.h"
#include "storage/schema/dkim.h"
#include "wire/dns/dns.h"

struct signature {
	const struct header_field *field;
	struct tag_list tags;
	enum dkim_algorithm algorithm;
	struct slice domain; /* in lower-case ASCII form; empty if d= is invalid */
	struct slice selector;
	struct slice bytes;    /* b=, decoded */
	bool is_for_subdomain; /* i= of a DKIM-Signature names a subdomain of d= */
};

struct signature_result {
	enum auth_result result;
	const char *reason; /* may be NULL */
};

/* Reads the tags that all three kinds of signature field have. Returns NULL, or a text that says
 * what is wrong. */
const char *signature_parse(
	struct op *op, const struct header_field *field, struct signature *ret_signature);

/* Appends the signature's own field, with an empty b=, to `input`, and verifies the result with
 * the key in DNS. */
struct signature_result signature_verify_input(struct op *op, struct resolver *resolver,
	const struct signature *signature, enum canonicalization canon, struct buf *input);

/* Verifies a signature of the header fields and the body. */
struct signature_result signature_verify_message(struct op *op, struct resolver *resolver,
	const struct signature *signature, struct split_message *message);
