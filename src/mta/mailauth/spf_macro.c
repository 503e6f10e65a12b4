#include "mta/mailauth/spf_macro.h"

#include <stdlib.h>

#include "base/buf.h"
#include "base/hex.h"
#include "base/lexer.h"

#define EXPANSION_BYTES_MAX KIB(8)

/* A literal character, an escape such as %_, or a macro in braces. */
struct piece {
	bool is_macro; /* the piece begins with % */
	struct slice literal;
	char letter;   /* 0: the piece's value is `literal` */
	uint32_t keep; /* the number of parts to keep at the right */
	bool is_reversed;
	struct slice delimiters;
};

static bool is_delimiter(char c)
{
	return c && strchr(".-+,/_=", c);
}

static bool take_macro(struct slice *rest, bool is_explanation, struct piece *piece)
{
	const char *letters = is_explanation ? "slodiphvcrt" : "slodiphv";
	if (!rest->len || !AT(*rest, 0) || !strchr(letters, ascii_lower(AT(*rest, 0))))
		return false;
	piece->letter = AT(*rest, 0);
	*rest = slice_from(*rest, 1);
	if (!slice_parse_u32(lex_take_while(rest, ascii_is_digit), &piece->keep))
		piece->keep = UINT32_MAX;
	piece->is_reversed = lex_take_char(rest, 'r') || lex_take_char(rest, 'R');
	piece->delimiters = lex_take_while(rest, is_delimiter);
	if (!piece->delimiters.len)
		piece->delimiters = SLICE(".");
	return piece->keep && lex_take_char(rest, '}');
}

/* *rest must not be empty. Returns false for a syntax error. */
static bool take_piece(struct slice *rest, bool is_explanation, struct piece *piece)
{
	unsigned char c = (unsigned char)AT(*rest, 0);
	*piece = (struct piece){.is_macro = c == '%', .literal = slice_range(*rest, 0, 1)};
	*rest = slice_from(*rest, 1);
	if (!piece->is_macro)
		return (c > ' ' && c <= '~') || (c == ' ' && is_explanation);
	if (lex_take_char(rest, '{'))
		return take_macro(rest, is_explanation, piece);
	if (lex_take_char(rest, '_'))
		piece->literal = SLICE(" ");
	else if (lex_take_char(rest, '-'))
		piece->literal = SLICE("%20");
	else
		return lex_take_char(rest, '%');
	return true;
}

/* *ret_tail is the literal text after the last macro. */
static bool check_syntax(struct slice text, struct slice *ret_tail)
{
	*ret_tail = text;
	while (text.len) {
		struct piece piece;
		if (!take_piece(&text, false, &piece))
			return false;
		if (piece.is_macro)
			*ret_tail = text;
	}
	return true;
}

bool spf_is_macro_string(struct slice text)
{
	struct slice tail;
	return check_syntax(text, &tail);
}

static bool ends_in_top_label(struct slice text)
{
	if (slice_ends_with(text, SLICE(".")))
		text.len--;
	size_t start = text.len;
	bool is_numeric = true;
	for (; start && AT(text, start - 1) != '.'; start--) {
		char c = AT(text, start - 1);
		if (!ascii_is_alpha(c) && !ascii_is_digit(c) && c != '-')
			return false;
		is_numeric = is_numeric && ascii_is_digit(c);
	}
	return start && !is_numeric && AT(text, start) != '-' && AT(text, text.len - 1) != '-';
}

bool spf_is_domain_spec(struct slice text)
{
	struct slice tail;
	return text.len && check_syntax(text, &tail) && (!tail.len || ends_in_top_label(tail));
}

static void append_macro(struct buf *out, const struct piece *piece, struct slice value)
{
	struct slice *parts = heap_alloc((value.len + 1) * sizeof(*parts));
	size_t count = 0, start = 0;
	for (size_t i = 0; i <= value.len; i++) {
		if (i == value.len ||
			slice_find_char(piece->delimiters, AT(value, i)) < piece->delimiters.len) {
			parts[count++] = slice_range(value, start, i);
			start = i + 1;
		}
	}
	for (size_t i = count - MIN_OF(count, piece->keep); i < count; i++) {
		struct slice part = parts[piece->is_reversed ? count - 1 - i : i];
		if (piece->letter == ascii_lower(piece->letter))
			buf_append(out, part);
		else
			percent_encode(out, part, URI_UNRESERVED);
		if (i + 1 < count)
			buf_append_char(out, '.');
	}
	free(parts);
}

bool spf_macro_expand(struct arena *arena, struct slice text, bool is_explanation,
	spf_macro_value value, void *context, struct slice *ret_text)
{
	struct buf out = buf_in(arena);
	while (text.len) {
		struct piece piece;
		if (!take_piece(&text, is_explanation, &piece))
			return false;
		if (piece.letter)
			append_macro(&out, &piece, value(context, ascii_lower(piece.letter)));
		else
			buf_append(&out, piece.literal);
		if (out.len > EXPANSION_BYTES_MAX)
			return false;
	}
	*ret_text = buf_as_slice(&out);
	return true;
}
