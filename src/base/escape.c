#include "base/escape.h"

#include <string.h>

/* Length of the well-formed UTF-8 sequence at `at`; 0 if there is none. */
static size_t sequence_length(struct slice text, size_t at)
{
	const unsigned char *s = (const unsigned char *)text.ptr + at;
	size_t length = s[0] < 0x80 ? 1 : s[0] < 0xc2 ? 0 : s[0] < 0xe0 ? 2 : s[0] < 0xf0 ? 3 : 4;
	if (!length || s[0] > 0xf4 || length > text.len - at)
		return 0;
	for (size_t i = 1; i < length; i++)
		if ((s[i] & 0xc0) != 0x80)
			return 0;
	/* Reject overlong forms, surrogates and values above U+10FFFF. */
	bool is_wrong = (s[0] == 0xe0 && s[1] < 0xa0) || (s[0] == 0xed && s[1] > 0x9f) ||
			(s[0] == 0xf0 && s[1] < 0x90) || (s[0] == 0xf4 && s[1] > 0x8f);
	return is_wrong ? 0 : length;
}

static uint32_t code_point(struct slice sequence)
{
	uint32_t point = (unsigned char)AT(sequence, 0);
	if (sequence.len > 1)
		point &= 0xffU >> (sequence.len + 1);
	for (size_t i = 1; i < sequence.len; i++)
		point = point << 6 | ((unsigned char)AT(sequence, i) & 0x3fU);
	return point;
}

/* The bidirectional controls are Unicode's Bidi_Control property; 2028 and 2029 end a line. */
static bool is_control(uint32_t point)
{
	return point < 0x20 || (point >= 0x7f && point <= 0x9f) || point == 0x061c ||
	       point == 0x200e || point == 0x200f || (point >= 0x2028 && point <= 0x202e) ||
	       (point >= 0x2066 && point <= 0x2069);
}

void escape_text(struct buf *out, struct slice text, const char *quoted)
{
	for (size_t at = 0; at < text.len;) {
		size_t length = sequence_length(text, at);
		struct slice sequence = slice_range(text, at, at + MAX_OF(length, 1));
		uint32_t point = code_point(sequence);
		if (!length || is_control(point))
			buf_printf(out, "\\u%04x", point);
		else if (length == 1 && strchr(quoted, (int)point))
			buf_printf(out, "\\%c", (int)point);
		else
			buf_append(out, sequence);
		at += sequence.len;
	}
}
