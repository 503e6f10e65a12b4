#pragma once

/* Encoded words in header fields (RFC 2047) and encoded parameters (RFC 2231). Pure, any thread. */

#include "base/arena.h"

/* A field's value as UTF-8 on one line: unfolded, and encoded words decoded. Raw bytes and words in
 * unknown charsets are read as by charset_decode(). */
struct slice encoded_words_decode(struct arena *arena, struct slice value);

/* Splits a value such as "utf-8'en'%c2%a3" into its charset and its decoded bytes. Returns false if
 * the value has another form. */
bool encoded_parameter_split(struct arena *arena, struct slice value, struct slice *ret_charset,
	struct slice *ret_bytes);

/* Converts a value such as "utf-8'en'%c2%a3" to UTF-8. Returns false if the value has another form
 * or an unknown charset. */
bool encoded_parameter_decode(struct arena *arena, struct slice value, struct slice *ret_utf8);
