#include "format/imap/imap_string.h"

#include "base/lexer.h"

/* Longer strings become literals, because some clients have a fixed line buffer. */
#define QUOTED_MAX 1000

static bool fits_quotes(struct slice text, bool *ret_has_nul)
{
	bool fits = text.len <= QUOTED_MAX;
	*ret_has_nul = false;
	for (size_t i = 0; i < text.len; i++) {
		unsigned char c = (unsigned char)AT(text, i);
		if (c == 0)
			*ret_has_nul = true;
		if (c == 0 || c == '\r' || c == '\n' || c >= 0x7f)
			fits = false;
	}
	return fits;
}

static void print_literal(struct buf *out, struct slice text, bool has_nul)
{
	size_t len = text.len;
	if (has_nul)
		for (size_t i = 0; i < text.len; i++)
			len -= AT(text, i) == 0;
	buf_printf(out, "{%zu}\r\n", len);
	if (!has_nul) {
		buf_append(out, text);
		return;
	}
	for (size_t i = 0; i < text.len; i++)
		if (AT(text, i))
			buf_append_char(out, AT(text, i));
}

void imap_print_string(struct buf *out, struct slice text)
{
	bool has_nul;
	if (fits_quotes(text, &has_nul))
		lex_append_quoted(out, text);
	else
		print_literal(out, text, has_nul);
}

void imap_print_nstring(struct buf *out, struct slice text)
{
	if (text.ptr)
		imap_print_string(out, text);
	else
		buf_append(out, SLICE("NIL"));
}

void imap_print_utf8(struct buf *out, struct slice text)
{
	lex_append_quoted(out, text);
}
