/* Splits a script into tokens (RFC 5228 8.1). Lines may end in LF or CRLF; inside strings they
 * become CRLF. */

#include "base/buf.h"
#include "format/sieve/compiler.h"
#include "format/sieve/values.h"

static struct slice take(struct compiler *c, size_t len)
{
	struct slice taken = slice_range(c->rest, 0, len);
	for (size_t i = 0; i < taken.len; i++) {
		if (AT(taken, i) == '\n')
			c->place = (struct place){c->place.line + 1, 1};
		else if ((AT(taken, i) & 0xc0) != 0x80)
			c->place.column++;
	}
	c->rest = slice_from(c->rest, taken.len);
	return taken;
}

/* Without its line break. */
static struct slice take_line(struct compiler *c)
{
	struct slice line = take(c, slice_find_char(c->rest, '\n'));
	take(c, 1);
	return slice_ends_with(line, SLICE("\r")) ? slice_range(line, 0, line.len - 1) : line;
}

static bool skip_space(struct compiler *c)
{
	while (c->rest.len) {
		if (memchr(" \t\r\n", AT(c->rest, 0), 4)) {
			take(c, 1);
		} else if (AT(c->rest, 0) == '#') {
			take_line(c);
		} else if (slice_starts_with(c->rest, SLICE("/*"))) {
			size_t end = 2 + slice_find(slice_from(c->rest, 2), SLICE("*/"));
			if (end == c->rest.len)
				return compile_fail(
					c, c->place, "the comment is not closed with */");
			take(c, end + 2);
		} else {
			break;
		}
	}
	return true;
}

size_t identifier_length(struct slice text)
{
	size_t len = 0;
	while (len < text.len && (ascii_is_alpha(AT(text, len)) || AT(text, len) == '_' ||
					 (len && ascii_is_digit(AT(text, len)))))
		len++;
	return len;
}

static bool read_number(struct compiler *c)
{
	size_t len = 0;
	while (len < c->rest.len && ascii_is_digit(AT(c->rest, len)))
		len++;
	c->token.kind = TOKEN_NUMBER;
	bool fits = slice_parse_u64(take(c, len), &c->token.number);
	static const char units[] = "KMG";
	const char *unit = c->rest.len ? memchr(units, ascii_upper(AT(c->rest, 0)), 3) : NULL;
	unsigned shift = unit ? 10 * (unsigned)(unit - units + 1) : 0;
	take(c, unit != NULL);
	if (!fits || c->token.number > (uint64_t)INT64_MAX >> shift)
		return compile_fail(c, c->token.place, "the number is too large");
	if (identifier_length(c->rest))
		return compile_fail(c, c->token.place, "a number can only end in K, M or G");
	c->token.number <<= shift;
	return true;
}

static bool read_quoted(struct compiler *c, struct buf *text)
{
	take(c, 1);
	for (size_t i = 0; i < c->rest.len; i++) {
		if (AT(c->rest, i) == '"') {
			take(c, i + 1);
			return true;
		}
		if (AT(c->rest, i) == '\\' && i + 1 < c->rest.len)
			i++;
		if (AT(c->rest, i) == '\n' && (!i || AT(c->rest, i - 1) != '\r'))
			buf_append_char(text, '\r');
		buf_append_char(text, AT(c->rest, i));
	}
	return compile_fail(c, c->token.place, "the string is not closed with a double quote");
}

static bool read_lines(struct compiler *c, struct buf *text)
{
	take(c, strlen("text:"));
	struct slice after = slice_trim(take_line(c));
	if (after.len && AT(after, 0) != '#')
		return compile_fail(
			c, c->token.place, "the text must begin on the line after text:");
	while (c->rest.len) {
		struct slice line = take_line(c);
		if (slice_equal(line, SLICE(".")))
			return true;
		buf_append(text, slice_from(line, slice_starts_with(line, SLICE(".."))));
		buf_append(text, SLICE("\r\n"));
	}
	return compile_fail(c, c->token.place, "the text is not closed by a line with only a dot");
}

static bool read_string(struct compiler *c)
{
	struct buf text = buf_heap();
	bool is_read = AT(c->rest, 0) == '"' ? read_quoted(c, &text) : read_lines(c, &text);
	c->token.kind = TOKEN_STRING;
	c->token.text = arena_dup(&c->program->arena, buf_as_slice(&text));
	c->program->bytes += text.len;
	buf_done(&text);
	if (is_read && slice_find_char(c->token.text, '\0') < c->token.text.len)
		return compile_fail(c, c->token.place, "the string contains a NUL byte");
	return is_read;
}

bool lexer_advance(struct compiler *c)
{
	if (!skip_space(c))
		return false;
	c->token = (struct token){.kind = TOKEN_END, .place = c->place};
	if (!c->rest.len)
		return true;
	char first = AT(c->rest, 0);
	if (first == '"' || slice_starts_with_nocase(c->rest, SLICE("text:")))
		return read_string(c);
	if (ascii_is_digit(first))
		return read_number(c);
	if (memchr(";,()[]{}", first, 8)) {
		c->token.kind = TOKEN_SYMBOL;
		c->token.text = take(c, 1);
		return true;
	}
	bool is_tag = first == ':';
	size_t len = identifier_length(slice_from(c->rest, is_tag));
	if (!len)
		return compile_fail(c, c->place, "unexpected character %s",
			shown(c->messages, first_characters(c->rest, 1)));
	take(c, is_tag);
	c->token.kind = is_tag ? TOKEN_TAG : TOKEN_WORD;
	c->token.text = take(c, len);
	return true;
}
