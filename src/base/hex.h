#pragma once

/* Hexadecimal digits, and the escapes that consist of them: percent-encoding (RFC 3986 2.1) and
 * xtext (RFC 3461 4). Decoders accept both cases. Pure, any thread. */

#include "base/buf.h"

/* The punctuation that a URI never needs to encode (RFC 3986 2.3). */
#define URI_UNRESERVED "-._~"

/* Returns 0 to 15, or -1. */
int hex_digit(char c);

/* Returns the value of the two digits at this offset, or -1 if the text has no two digits there. */
int hex_byte_at(struct slice text, size_t at);

/* The text must be exactly two digits for each of the `size` bytes. A failure may leave some of the
 * bytes written. */
bool hex_parse(struct slice text, void *ret_bytes, size_t size);

/* Returns two lower-case digits for each byte, and a NUL. */
const char *hex_format(struct arena *arena, struct slice bytes);

/* Writes every byte as %XX, except letters, digits and the characters in `plain`. */
void percent_encode(struct buf *out, struct slice text, const char *plain);

/* False for a malformed escape or NUL. An empty result still has a pointer. */
bool percent_decode(struct arena *arena, struct slice text, struct slice *ret_text);

/* Leaves a malformed escape as it is, and allows NUL. An empty result still has a pointer. */
struct slice percent_decode_leniently(struct arena *arena, struct slice text);

void xtext_encode(struct buf *out, struct slice text);

/* Leaves a malformed escape as it is. */
struct slice xtext_decode(struct arena *arena, struct slice text);
