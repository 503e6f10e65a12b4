#include "format/text/base64url.h"

#include <sodium.h>

#include "format/text/encoding.h"

const char *base64url_encode(struct arena *arena, struct slice bytes)
{
	const int variant = sodium_base64_VARIANT_URLSAFE_NO_PADDING;
	const size_t size = sodium_base64_encoded_len(bytes.len, variant);
	return sodium_bin2base64(
		arena_alloc_raw(arena, size), size, (const uint8_t *)bytes.ptr, bytes.len, variant);
}

/* libsodium's decoder is not used, because version 1.0.18 reads every byte above 0x7f as "_". */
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
