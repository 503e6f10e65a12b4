/* Translates between the two alphabets of base64. */

#include "format/text/base64url.h"

#include "format/text/encoding.h"

const char *base64url_encode(struct arena *arena, struct slice bytes)
{
	struct buf text = buf_in(arena);
	base64_encode(&text, bytes);
	text.len = slice_find_char(buf_as_slice(&text), '=');
	for (size_t i = 0; i < text.len; i++) {
		if (AT(text, i) == '+')
			AT(text, i) = '-';
		if (AT(text, i) == '/')
			AT(text, i) = '_';
	}
	buf_append_char(&text, '\0');
	return text.ptr;
}

bool base64url_decode(struct arena *arena, struct slice text, struct slice *ret_bytes)
{
	struct buf plain = buf_in(arena);
	buf_append(&plain, text);
	for (size_t i = 0; i < plain.len; i++) {
		if (AT(plain, i) == '+' || AT(plain, i) == '/')
			return false;
		if (AT(plain, i) == '-')
			AT(plain, i) = '+';
		if (AT(plain, i) == '_')
			AT(plain, i) = '/';
	}
	while (plain.len % 4)
		buf_append_char(&plain, '=');
	return base64_decode(arena, buf_as_slice(&plain), ret_bytes);
}
