#include "base/lexer.h"

#include "base/ascii.h"

bool lex_take_char(struct slice *rest, char c)
{
	if (!rest->len || AT(*rest, 0) != c)
		return false;
	*rest = slice_from(*rest, 1);
	return true;
}

struct slice lex_take_while(struct slice *rest, bool (*accepts)(char c))
{
	size_t len = 0;
	while (len < rest->len && accepts(AT(*rest, len)))
		len++;
	struct slice taken = slice_range(*rest, 0, len);
	*rest = slice_from(*rest, len);
	return taken;
}

struct slice lex_take_line(struct slice *rest)
{
	size_t end = slice_find_char(*rest, '\n');
	struct slice line = slice_range(*rest, 0, end + 1);
	*rest = slice_from(*rest, line.len);
	return line;
}

struct slice lex_without_line_break(struct slice line)
{
	if (slice_ends_with(line, SLICE("\n")))
		line.len--;
	if (slice_ends_with(line, SLICE("\r")))
		line.len--;
	return line;
}

bool lex_skip_comment(struct slice *rest)
{
	if (!rest->len || AT(*rest, 0) != '(')
		return false;
	size_t depth = 0;
	for (size_t i = 0; i < rest->len; i++) {
		char c = AT(*rest, i);
		if (c == '\\') {
			i++;
		} else if (c == '(') {
			depth++;
		} else if (c == ')' && --depth == 0) {
			*rest = slice_from(*rest, i + 1);
			return true;
		}
	}
	return false;
}

void lex_skip_cfws(struct slice *rest)
{
	do
		lex_take_while(rest, ascii_is_space);
	while (lex_skip_comment(rest));
}

void lex_skip_cfws_leniently(struct slice *rest)
{
	lex_skip_cfws(rest);
	if (rest->len && AT(*rest, 0) == '(')
		*rest = slice_from(*rest, rest->len);
}

bool lex_take_quoted(struct arena *arena, struct slice *rest, struct slice *ret_text)
{
	if (!slice_starts_with(*rest, SLICE("\"")))
		return false;
	struct buf text = buf_in(arena);
	for (size_t i = 1; i < rest->len; i++) {
		if (AT(*rest, i) == '"') {
			*ret_text = buf_as_slice(&text);
			*rest = slice_from(*rest, i + 1);
			return true;
		}
		if (AT(*rest, i) == '\\' && i + 1 < rest->len)
			i++;
		buf_append_char(&text, AT(*rest, i));
	}
	return false;
}

bool lex_is_quoted_string(struct slice text)
{
	if (text.len < 2 || AT(text, 0) != '"')
		return false;
	size_t at = 1;
	while (at < text.len && AT(text, at) != '"')
		at += AT(text, at) == '\\' ? 2 : 1;
	return at == text.len - 1;
}

void lex_append_quoted(struct buf *out, struct slice text)
{
	buf_append_char(out, '"');
	for (size_t i = 0; i < text.len; i++) {
		if (AT(text, i) == '"' || AT(text, i) == '\\')
			buf_append_char(out, '\\');
		buf_append_char(out, AT(text, i));
	}
	buf_append_char(out, '"');
}

bool lex_find_field(struct slice *rest, struct slice name, struct slice *ret_value)
{
	for (struct slice next = *rest; next.len;) {
		struct slice line = next;
		next = slice_from(next, slice_find_char(next, '\r') + 1);
		if (!slice_starts_with_nocase(line, name))
			continue;
		line = slice_from(line, name.len);
		lex_take_while(&line, ascii_is_blank);
		if (lex_take_char(&line, ':')) {
			*rest = next;
			*ret_value = line;
			return true;
		}
	}
	return false;
}
