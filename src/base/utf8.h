#pragma once

/* Counts and writes UTF-8 characters. Pure, any thread. */

#include <unicode/utf8.h>

#include "base/buf.h"

/* Counts the bytes that begin a character, without validating the text. */
static inline size_t utf8_count(struct slice text)
{
	size_t count = 0;
	for (size_t i = 0; i < text.len; i++)
		count += !U8_IS_TRAIL(AT(text, i));
	return count;
}

/* The code point must be at most U+10FFFF. */
static inline void utf8_append(struct buf *out, uint32_t code)
{
	char bytes[U8_MAX_LENGTH];
	size_t len = 0;
	U8_APPEND_UNSAFE(bytes, len, code);
	buf_append(out, slice_of(bytes, len));
}
