/* Resolves what is inside a script's strings: encoded characters (RFC 5228 2.4.2.4) and the names
 * of variables (RFC 5229 3, RFC 6609 3.4). */

#include "base/buf.h"
#include "base/hex.h"
#include "base/utf8.h"
#include "format/sieve/compiler.h"
#include "format/sieve/values.h"

#define VARIABLE_NAME_MAX 64
#define CODE_POINT_MAX 0x10ffff

/* Decodes the "${hex:...}" or "${unicode:...}" at the start of the text and returns its length. 0:
 * there is none, and the caller must drop what was appended. */
static size_t decode_sequence(struct slice text, struct buf *out, bool *ret_is_out_of_range)
{
	bool is_hex = slice_starts_with_nocase(text, SLICE("${hex:"));
	if (!is_hex && !slice_starts_with_nocase(text, SLICE("${unicode:")))
		return 0;
	size_t at = slice_find_char(text, ':') + 1;
	for (size_t count = 0;; count++) {
		while (at < text.len && memchr(" \t\r\n", AT(text, at), 4))
			at++;
		if (count && at < text.len && AT(text, at) == '}')
			return at + 1;
		size_t start = at;
		uint32_t code = 0;
		for (; at < text.len && hex_digit(AT(text, at)) >= 0; at++)
			if (code <= CODE_POINT_MAX)
				code = code * 16 + (uint32_t)hex_digit(AT(text, at));
		if (at == start || (is_hex && at - start > 2))
			return 0;
		if (is_hex)
			buf_append_char(out, (char)code);
		else if (code > CODE_POINT_MAX || U_IS_SURROGATE(code))
			*ret_is_out_of_range = true;
		else
			utf8_append(out, code);
	}
}

static bool decode_characters(struct compiler *c, struct string *string)
{
	struct buf out = buf_in(&c->program->arena);
	c->program->bytes += string->text.len;
	for (struct slice rest = string->text; rest.len;) {
		size_t before = out.len;
		bool is_out_of_range = false;
		size_t len = decode_sequence(rest, &out, &is_out_of_range);
		if (len && is_out_of_range)
			return compile_fail(c, string->place,
				"a Unicode character must be in 0 to D7FF or E000 to 10FFFF");
		if (!len) {
			out.len = before;
			buf_append_char(&out, AT(rest, len++));
		}
		rest = slice_from(rest, len);
	}
	string->text = buf_as_slice(&out);
	return true;
}

/* Returns the variable's index, or variable_count if there is no such variable. */
static unsigned find_variable(const struct compiler *c, struct slice name, bool is_qualified)
{
	unsigned i = 0;
	while (i < c->program->variable_count &&
		!(c->variables[i].is_qualified == is_qualified &&
			slice_equal_nocase(c->variables[i].name, name)))
		i++;
	return i;
}

static bool use_variable(
	struct compiler *c, struct slice name, struct place place, unsigned *ret_index)
{
	bool is_qualified =
		compile_has(c, EXT_INCLUDE) && slice_starts_with_nocase(name, SLICE("global."));
	struct slice plain = slice_from(name, is_qualified ? strlen("global.") : 0);
	if (!plain.len || identifier_length(plain) != plain.len || plain.len > VARIABLE_NAME_MAX)
		return compile_fail(
			c, place, "%s is not a valid variable name", shown(c->messages, name));
	*ret_index = find_variable(c, plain, is_qualified);
	if (*ret_index < c->program->variable_count)
		return true;
	if (*ret_index == VARIABLES_MAX)
		return compile_fail(
			c, place, "the script has more than %d variables", VARIABLES_MAX);
	c->variables[c->program->variable_count++] = (struct variable_name){
		.name = plain, .is_global = is_qualified, .is_qualified = is_qualified};
	return true;
}

bool string_name_variable(struct compiler *c, struct string *string)
{
	return use_variable(c, string->text, string->place, &string->variable);
}

bool string_declare_global(struct compiler *c, const struct string *string)
{
	unsigned count = c->program->variable_count, index = 0;
	if (!use_variable(c, string->text, string->place, &index))
		return false;
	if (c->variables[index].is_qualified)
		return compile_fail(c, string->place, "global takes names without a namespace");
	if (index < count && !c->variables[index].is_global)
		return compile_fail(c, string->place,
			"the variable %s is used before it is declared global",
			shown(c->messages, string->text));
	c->variables[index].is_global = true;
	return true;
}

static size_t digits_length(struct slice text)
{
	size_t len = 0;
	while (len < text.len && ascii_is_digit(AT(text, len)))
		len++;
	return len;
}

/* The name in the "${name}" at the start of the text; empty if that is not a reference. */
static struct slice reference_at(struct slice text)
{
	if (!slice_starts_with(text, SLICE("${")))
		return SLICE_NONE;
	text = slice_from(text, 2);
	bool is_number = digits_length(text);
	for (size_t at = 0;; at++) {
		struct slice rest = slice_from(text, at);
		size_t len = identifier_length(rest) + digits_length(rest);
		at += len;
		if (!len || at == text.len)
			return SLICE_NONE;
		if (AT(text, at) == '}')
			return slice_range(text, 0, at);
		if (AT(text, at) != '.' || is_number)
			return SLICE_NONE;
	}
}

static bool resolve_reference(struct compiler *c, struct piece *piece, struct place place)
{
	if (!ascii_is_digit(AT(piece->text, 0))) {
		piece->kind = PIECE_VARIABLE;
		return use_variable(c, piece->text, place, &piece->index);
	}
	piece->kind = PIECE_CAPTURE;
	c->program->uses_captures = true;
	if (!slice_parse_u32(piece->text, &piece->index) || piece->index >= MATCH_CAPTURES)
		return compile_fail(c, place, "the match variables are ${0} to ${9}");
	return true;
}

static struct piece *add_piece(struct compiler *c, struct piece ***end, struct slice text)
{
	struct piece *piece = compile_alloc(c, sizeof(*piece));
	piece->text = text;
	**end = piece;
	*end = &piece->next;
	return piece;
}

static bool find_references(struct compiler *c, struct string *string)
{
	struct piece **end = &string->pieces;
	size_t start = 0;
	for (size_t at = 0; at < string->text.len; at++) {
		struct slice name = reference_at(slice_from(string->text, at));
		if (!name.len)
			continue;
		if (at > start)
			add_piece(c, &end, slice_range(string->text, start, at));
		if (!resolve_reference(c, add_piece(c, &end, name), string->place))
			return false;
		at += name.len + 2;
		start = at + 1;
	}
	if (start && start < string->text.len)
		add_piece(c, &end, slice_from(string->text, start));
	return true;
}

bool string_resolve(struct compiler *c, struct string *string)
{
	if (slice_find(string->text, SLICE("${")) == string->text.len)
		return true;
	return (!compile_has(c, EXT_ENCODED_CHARACTER) || decode_characters(c, string)) &&
	       (!compile_has(c, EXT_VARIABLES) || find_references(c, string));
}
