/* Implements mta/mailauth/results_parse.h, and the removal of forged results. */

#include "mta/mailauth/results_parse.h"

#include "base/lexer.h"
#include "format/address.h"
#include "users/directory/account.h"
#include "format/text/encoded_word.h"
#include "mta/mailauth/authors.h"
#include "mta/mailauth/inbound.h"

#define RESULTS_BYTES_MAX KIB(32)

static bool is_name_char(char c)
{
	return ascii_is_alpha(c) || ascii_is_digit(c) || c == '-' || c == '_' || c == '.' ||
	       (unsigned char)c >= 0x80;
}

static bool is_value_char(char c)
{
	return (unsigned char)c > ' ' && c != ';' && c != '(' && c != '"';
}

static bool is_same_domain(struct op *op, struct slice text, struct slice domain)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct slice normal;
	bool is_same = slice_equal_nocase(text, domain) ||
		       (!domain_normalise(op, text, &normal) && slice_equal(normal, domain));
	arena_release(&op->arena, mark);
	return is_same;
}

/* ---- the results of an ARC sealer ---- */

/* Takes one name=value. A value may be a quoted local part followed by @domain. */
static bool take_pair(
	struct arena *arena, struct slice *rest, struct slice *ret_name, struct slice *ret_value)
{
	lex_skip_cfws(rest);
	*ret_name = lex_take_while(rest, is_name_char);
	lex_skip_cfws(rest);
	if (!ret_name->len || !lex_take_char(rest, '='))
		return false;
	lex_skip_cfws(rest);
	*ret_value = SLICE_NONE;
	lex_take_quoted(arena, rest, ret_value);
	struct slice unquoted = lex_take_while(rest, is_value_char);
	if (unquoted.len)
		*ret_value = unquoted;
	return true;
}

/* Moves past the next semicolon outside quotes and comments; false if there is none. */
static bool skip_to_next_result(struct arena *arena, struct slice *rest)
{
	struct slice quoted;
	while (rest->len) {
		if (lex_take_char(rest, ';'))
			return true;
		if (AT(*rest, 0) != '"' && AT(*rest, 0) != '(')
			*rest = slice_from(*rest, 1);
		else if (!lex_skip_comment(rest) && !lex_take_quoted(arena, rest, &quoted))
			return false;
	}
	return false;
}

static struct slice authenticated_domain(struct slice method, struct slice name, struct slice value)
{
	if (slice_equal_nocase(method, SLICE("dmarc")))
		return slice_equal_nocase(name, SLICE("header.from")) ? value : SLICE_NONE;
	if (!slice_equal_nocase(method, SLICE("dkim")))
		return SLICE_NONE;
	if (slice_equal_nocase(name, SLICE("header.i")))
		return address_domain(value);
	return slice_equal_nocase(name, SLICE("header.d")) ? value : SLICE_NONE;
}

bool results_show_pass(struct op *op, struct slice value, struct slice domain)
{
	if (value.len > RESULTS_BYTES_MAX)
		return false;
	while (skip_to_next_result(&op->arena, &value)) {
		struct slice method, result, name, text;
		if (!take_pair(&op->arena, &value, &method, &result) ||
			!slice_equal_nocase(result, SLICE("pass")))
			continue;
		while (take_pair(&op->arena, &value, &name, &text))
			if (is_same_domain(op, authenticated_domain(method, name, text), domain))
				return true;
	}
	return false;
}

/* ---- forged results ---- */

/* This parser accepts more than the grammar does, because the programs that trust the field may do
 * so too. */
static bool starts_with_name(struct op *op, struct slice value, struct slice server_name)
{
	struct slice quoted;
	lex_skip_cfws(&value);
	if (lex_take_quoted(&op->arena, &value, &quoted))
		value = quoted;
	while (value.len && !is_name_char(AT(value, 0)))
		value = slice_from(value, 1);
	/* is_same_domain() covers other spellings of the server's name. */
	struct slice after = slice_from(value, server_name.len);
	return (slice_starts_with_nocase(value, server_name) &&
		       (!after.len || !is_name_char(AT(after, 0)))) ||
	       is_same_domain(op, lex_take_while(&value, is_name_char), server_name);
}

static bool carries_name(struct op *op, struct slice value, struct slice server_name)
{
	struct arena_mark mark = arena_mark(&op->arena);
	bool does =
		starts_with_name(op, header_unfold(&op->arena, value), server_name) ||
		(slice_find(value, SLICE("=?")) < value.len &&
			starts_with_name(op, encoded_words_decode(&op->arena, value), server_name));
	arena_release(&op->arena, mark);
	return does;
}

/* Does this raw field hold an Authentication-Results field with our name? If it holds more than two
 * such fields, it counts as forged without further parsing, which keeps the work linear. */
static bool is_forged(struct op *op, struct slice raw, struct slice server_name)
{
	struct slice value;
	for (size_t found = 0; lex_find_field(&raw, SLICE("Authentication-Results"), &value);
		found++)
		if (found == 2 || carries_name(op, value, server_name))
			return true;
	return false;
}

struct slice auth_results_remove(struct op *op, struct slice server_name, struct slice content)
{
	struct slice normal, rest = content;
	if (!domain_normalise(op, server_name, &normal))
		server_name = normal;
	struct buf kept = buf_in(&op->arena);
	bool is_changed = content.len && (AT(content, 0) == ' ' || AT(content, 0) == '\t');
	if (is_changed)
		buf_append(&kept, SLICE("X-Malformed-Line:"));
	size_t copied = 0;
	struct header_field field;
	while (header_next(&rest, &field)) {
		if (!is_forged(op, field.raw, server_name))
			continue;
		size_t end = content.len - rest.len;
		buf_append(&kept, slice_range(content, copied, end - field.raw.len));
		copied = end;
		is_changed = true;
	}
	if (!is_changed)
		return content;
	buf_append(&kept, slice_from(content, copied));
	return kept.len ? buf_as_slice(&kept) : SLICE("");
}
