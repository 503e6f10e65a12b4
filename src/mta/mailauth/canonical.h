#pragma once

/* DKIM's canonicalization and hashes (RFC 6376 3.4, 3.7), for signing, verification and ARC.
 * A bare LF counts as CRLF, which is how it leaves over SMTP. */

#include "base/buf.h"
#include "base/digest.h"
#include "format/header.h"

enum canonicalization { CANON_SIMPLE, CANON_RELAXED };

#define WHOLE_BODY UINT64_MAX

struct body_hash {
	uint8_t digest[SHA256_SIZE];
	uint64_t length; /* of the whole canonical body, whatever the limit */
};

/* A message split into fields and body. It borrows the message's bytes. */
struct split_message {
	struct header_field *fields;
	size_t field_count;
	struct slice body;
	/* Hashes of the whole body, by canonicalization, once they are computed. */
	struct body_hash hashes[2];
	bool has_hash[2];
};

struct split_message message_split(struct arena *arena, struct slice content);

/* Hashes the first `limit` bytes of the canonical body. */
struct body_hash canonical_body_hash(
	struct split_message *message, enum canonicalization canon, uint64_t limit);

/* Appends a whole field (name, colon and value), without the final CRLF. */
void canonical_field(struct buf *out, enum canonicalization canon, struct slice raw);

/* Appends the fields that the value of an h= tag selects, each with its CRLF. `own`, which may be
 * NULL, is the signature's own field and is never selected. */
void canonical_fields(struct buf *out, const struct split_message *message,
	enum canonicalization canon, struct slice names, const struct header_field *own);
