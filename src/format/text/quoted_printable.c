#include "format/text/quoted_printable.h"

#define QUOTED_LINE_MAX 75 /* the characters before the '=' of a soft line break */

void append_quoted_printable(struct buf *out, struct slice bytes)
{
	static const char hex[] = "0123456789ABCDEF";
	for (size_t i = 0, column = 0; i < bytes.len; i++) {
		unsigned char c = (unsigned char)AT(bytes, i);
		if (c == '\r' && i + 1 < bytes.len && AT(bytes, i + 1) == '\n')
			continue;
		if (c == '\n') {
			buf_append(out, SLICE("\r\n"));
			column = 0;
			continue;
		}
		if (column + 3 > QUOTED_LINE_MAX) {
			buf_append(out, SLICE("=\r\n"));
			column = 0;
		}
		bool is_last =
			i + 1 == bytes.len || AT(bytes, i + 1) == '\r' || AT(bytes, i + 1) == '\n';
		bool is_plain = c == ' ' || c == '\t'
					? !is_last
					: c > ' ' && c < 0x7f && c != '=' && (column || c != '-');
		const char escaped[] = {'=', hex[c >> 4], hex[c & 15]};
		buf_append(out, is_plain ? slice_of(&c, 1) : slice_of(escaped, sizeof(escaped)));
		column += is_plain ? 1 : 3;
	}
}
