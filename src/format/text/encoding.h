#pragma once

/* Content transfer encodings (RFC 2045 6) and plain base64. Pure, any thread. */

#include "base/buf.h"

enum transfer_encoding {
	ENCODING_IDENTITY, /* 7BIT, 8BIT, BINARY */
	ENCODING_BASE64,
	ENCODING_QUOTED_PRINTABLE,
	ENCODING_UNKNOWN,
};

enum transfer_encoding transfer_encoding_of(struct slice name);

/* Decodes leniently: invalid characters are skipped, and truncated input gives what it can. After
 * base64's padding, a line that is not base64 ends the data. Identity and unknown encodings return
 * the input itself. */
struct slice transfer_decode(
	struct arena *arena, enum transfer_encoding encoding, struct slice bytes);

/* Decodes base64 with its padding (RFC 4648 4). Returns false for any other text. */
bool base64_decode(struct arena *arena, struct slice text, struct slice *ret_bytes);
void base64_encode(struct buf *out, struct slice bytes);
