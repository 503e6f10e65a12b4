#include "format/text/encoding.h"

#include "base/hex.h"
#include "base/writer.h"

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

enum transfer_encoding transfer_encoding_of(struct slice name)
{
	static const struct {
		struct slice name;
		enum transfer_encoding encoding;
	} names[] = {
		{SLICE_INIT("7bit"), ENCODING_IDENTITY},
		{SLICE_INIT("8bit"), ENCODING_IDENTITY},
		{SLICE_INIT("binary"), ENCODING_IDENTITY},
		{SLICE_INIT("base64"), ENCODING_BASE64},
		{SLICE_INIT("quoted-printable"), ENCODING_QUOTED_PRINTABLE},
	};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (slice_equal_nocase(name, names[i].name))
			return names[i].encoding;
	return ENCODING_UNKNOWN;
}

/* Returns the value of a base64 digit, or -1. It uses a table, because branches on random digits
 * are mispredicted. */
static int base64_digit(char c)
{
	/* clang-format off */
	static const uint8_t plus_one[256] = {
		['+'] = 63, ['/'] = 64,
		['0'] = 53, 54, 55, 56, 57, 58, 59, 60, 61, 62,
		['A'] = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13,
			14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26,
		['a'] = 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39,
			40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52};
	/* clang-format on */
	return plus_one[(uint8_t)c] - 1;
}

/* More base64 may follow the padding, if two encodings were concatenated. Any other line is
 * appended text, such as a mailing list's footer. */
static bool is_base64_line(struct slice text, size_t at)
{
	struct slice line = slice_from(text, at);
	line = slice_trim(slice_range(line, 0, slice_find_char(line, '\n')));
	for (size_t i = 0; i < line.len; i++)
		if (base64_digit(AT(line, i)) < 0 && AT(line, i) != '=')
			return false;
	return true;
}

static struct slice decode_base64(struct arena *arena, struct slice text)
{
	struct byte_writer bytes = writer_in(arena, text.len / 4 * 3 + 3);
	uint32_t group = 0;
	unsigned digits = 0;
	bool is_padded = false;
	for (size_t i = 0; i < text.len; i++) {
		int digit = base64_digit(AT(text, i));
		bool begins_line = i && AT(text, i - 1) == '\n';
		if (is_padded && begins_line && !is_base64_line(text, i))
			break;
		if (digit < 0) {
			/* Padding ends a group. */
			if (AT(text, i) == '=') {
				digits = 0;
				is_padded = true;
			}
			continue;
		}
		group = group << 6 | (uint32_t)digit;
		digits++;
		if (digits >= 2)
			PUT(&bytes, (char)(group >> (8 - 2 * digits)));
		if (digits == 4)
			digits = 0;
	}
	return written(&bytes);
}

/* White space before a line break is transport padding (RFC 2045 6.7 rule 3). */
static size_t trailing_space(struct slice text, size_t at)
{
	size_t end = at;
	while (end < text.len && (AT(text, end) == ' ' || AT(text, end) == '\t'))
		end++;
	bool ends_line = end == text.len || AT(text, end) == '\n' ||
			 (AT(text, end) == '\r' && end + 1 < text.len && AT(text, end + 1) == '\n');
	return ends_line ? end - at : 0;
}

/* Returns the length of the escape at an `=`. *ret_byte is -1 for a soft line break, and -2 for a
 * stray `=`. */
static size_t decode_escape(struct slice text, size_t at, int *ret_byte)
{
	*ret_byte = hex_byte_at(text, at + 1);
	if (*ret_byte >= 0)
		return 3;
	size_t end = at + 1 + trailing_space(text, at + 1);
	if (end < text.len && AT(text, end) == '\r')
		end++;
	if (end >= text.len || AT(text, end) == '\n') {
		*ret_byte = -1;
		return MIN_OF(end + 1, text.len) - at;
	}
	*ret_byte = -2;
	return 1;
}

static struct slice decode_quoted_printable(struct arena *arena, struct slice text)
{
	struct byte_writer bytes = writer_in(arena, text.len + 1);
	size_t i = 0;
	while (i < text.len) {
		char c = AT(text, i);
		if (c == '=') {
			int byte;
			i += decode_escape(text, i, &byte);
			if (byte != -1)
				PUT(&bytes, byte == -2 ? '=' : (char)byte);
			continue;
		}
		size_t space = c == ' ' || c == '\t' ? trailing_space(text, i) : 0;
		if (space) {
			i += space;
			continue;
		}
		/* Copy a whole run of spaces here, or trailing_space would rescan it for each. */
		do {
			PUT(&bytes, AT(text, i++));
		} while (i < text.len && (c == ' ' || c == '\t') &&
			 (AT(text, i) == ' ' || AT(text, i) == '\t'));
	}
	return written(&bytes);
}

struct slice transfer_decode(
	struct arena *arena, enum transfer_encoding encoding, struct slice bytes)
{
	if (encoding == ENCODING_BASE64)
		return decode_base64(arena, bytes);
	if (encoding == ENCODING_QUOTED_PRINTABLE)
		return decode_quoted_printable(arena, bytes);
	return bytes;
}

bool base64_decode(struct arena *arena, struct slice text, struct slice *ret_bytes)
{
	if (text.len % 4)
		return false;
	size_t padding = slice_ends_with(text, SLICE("==")) ? 2 : slice_ends_with(text, SLICE("="));
	for (size_t i = 0; i + padding < text.len; i++)
		if (base64_digit(AT(text, i)) < 0)
			return false;
	*ret_bytes = decode_base64(arena, text);
	return true;
}

void base64_encode(struct buf *out, struct slice bytes)
{
	for (size_t i = 0; i < bytes.len; i += 3) {
		size_t have = MIN_OF(bytes.len - i, 3);
		uint32_t group = 0;
		for (size_t j = 0; j < 3; j++)
			group = group << 8 | (j < have ? (unsigned char)AT(bytes, i + j) : 0);
		for (size_t j = 0; j < 4; j++)
			buf_append_char(
				out, j <= have ? alphabet[group >> (18 - 6 * j) & 63] : '=');
	}
}
