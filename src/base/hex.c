#include "base/hex.h"

#include "base/ascii.h"
#include "base/writer.h"

int hex_digit(char c)
{
	if (ascii_is_digit(c))
		return c - '0';
	c = ascii_lower(c);
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

int hex_byte_at(struct slice text, size_t at)
{
	if (at >= text.len || text.len - at < 2)
		return -1;
	const int high = hex_digit(AT(text, at)), low = hex_digit(AT(text, at + 1));
	return high < 0 || low < 0 ? -1 : high * 16 + low;
}

bool hex_parse(struct slice text, void *ret_bytes, size_t size)
{
	if (text.len != 2 * size)
		return false;
	for (size_t i = 0; i < size; i++) {
		const int byte = hex_byte_at(text, 2 * i);
		if (byte < 0)
			return false;
		((uint8_t *)ret_bytes)[i] = (uint8_t)byte;
	}
	return true;
}

const char *hex_format(struct arena *arena, struct slice bytes)
{
	static const char digits[] = "0123456789abcdef";
	char *hex = arena_alloc(arena, 2 * bytes.len + 1); /* NUL-terminated */
	for (size_t i = 0; i < bytes.len; i++) {
		uint8_t byte = (uint8_t)AT(bytes, i);
		hex[2 * i] = digits[byte >> 4];
		hex[2 * i + 1] = digits[byte & 15];
	}
	return hex;
}

void percent_encode(struct buf *out, struct slice text, const char *plain)
{
	static const char digits[] = "0123456789ABCDEF";
	for (size_t i = 0; i < text.len; i++) {
		const char c = AT(text, i);
		const char escape[] = {'%', digits[(uint8_t)c >> 4], digits[c & 15]};
		buf_append(
			out, ascii_is_alnum_or(c, plain) ? slice_of(&c, 1) : slice_of(escape, 3));
	}
}

static struct slice unescape(struct arena *arena, struct slice text, char mark)
{
	struct byte_writer out = writer_in(arena, text.len + 1);
	for (size_t i = 0; i < text.len; i++) {
		const int byte = AT(text, i) == mark ? hex_byte_at(text, i + 1) : -1;
		PUT(&out, (char)(byte < 0 ? AT(text, i) : byte));
		i += byte < 0 ? 0 : 2;
	}
	return written(&out);
}

bool percent_decode(struct arena *arena, struct slice text, struct slice *ret_text)
{
	for (size_t i = 0; i < text.len; i++)
		if (!AT(text, i) || (AT(text, i) == '%' && hex_byte_at(text, i + 1) <= 0))
			return false;
	*ret_text = unescape(arena, text, '%');
	return true;
}

struct slice percent_decode_leniently(struct arena *arena, struct slice text)
{
	return unescape(arena, text, '%');
}

void xtext_encode(struct buf *out, struct slice text)
{
	for (size_t i = 0; i < text.len; i++) {
		const char c = AT(text, i);
		if (c <= ' ' || c > '~' || c == '+' || c == '=')
			buf_printf(out, "+%02X", (uint8_t)c);
		else
			buf_append_char(out, c);
	}
}

struct slice xtext_decode(struct arena *arena, struct slice text)
{
	return text.len ? unescape(arena, text, '+') : SLICE_NONE;
}
