/* Expands ${variables} in replies and header values. What a client or a message supplies loses its
 * control characters here, so it cannot start a new line. */

#include "format/text/charset.h"
#include "mta/rules/rule.h"

#define TEMPLATE_MAX 300
#define VALUE_MAX 256

enum variable { CLIENT, HELO, LOGIN, SENDER, RECIPIENT, MATCH, RULE, VARIABLE_COUNT };

static const char *const names[] = {
	"client", "helo", "login", "sender", "recipient", "match", "rule"};

/* Takes the text before the next variable, and the variable, off *rest. False at the end. */
static bool next_variable(struct slice *rest, struct slice *ret_before, enum variable *ret_variable)
{
	size_t start = slice_find(*rest, SLICE("${"));
	*ret_before = slice_range(*rest, 0, start);
	if (start == rest->len)
		return false;
	*rest = slice_from(*rest, start + 2);
	size_t end = slice_find_char(*rest, '}');
	*ret_variable = VARIABLE_COUNT;
	for (int i = 0; i < VARIABLE_COUNT && end < rest->len; i++)
		if (slice_equal(slice_range(*rest, 0, end), slice_from_cstr(names[i])))
			*ret_variable = (enum variable)i;
	*rest = slice_from(*rest, end + 1);
	return true;
}

struct error *parse_template(struct rule_parser *p, const yaml_node_t *node, struct slice *ret_text)
{
	TRY(parse_line(p, node, ret_text));
	if (ret_text->len > TEMPLATE_MAX)
		return parse_fail(p, node, "the text is longer than %d bytes", TEMPLATE_MAX);
	struct slice rest = *ret_text, before;
	for (enum variable variable; next_variable(&rest, &before, &variable);)
		if (variable == VARIABLE_COUNT)
			return parse_fail(p, node,
				"unknown variable; use ${client}, ${helo}, ${login}, ${sender}, "
				"${recipient}, ${match} or ${rule}");
	return NULL;
}

struct slice template_expand(struct rule_run *run, struct slice text)
{
	const struct rule_client *client = &run->facts->client;
	const struct slice values[VARIABLE_COUNT + 1] = {[CLIENT] = client->address,
		[HELO] = client->helo,
		[LOGIN] = client->login,
		[SENDER] = run->facts->sender,
		[RECIPIENT] = run->recipient ? run->recipient->address : SLICE_NONE,
		[MATCH] = run->match,
		[RULE] = slice_from_cstr(run->rule->name)};
	struct buf out = buf_in(&run->op->arena);
	struct slice before;
	for (enum variable variable; next_variable(&text, &before, &variable);) {
		struct slice value = slice_range(values[variable], 0, VALUE_MAX);
		bool is_utf8 = utf8_is_valid(value);
		buf_append(&out, before);
		for (size_t i = 0; i < value.len; i++) {
			unsigned char c = (unsigned char)value.ptr[i];
			bool is_safe = c >= ' ' && (c < 0x7f || (c > 0x7f && is_utf8));
			buf_append_char(&out, is_safe ? (char)c : '?');
		}
	}
	buf_append(&out, before);
	return buf_as_slice(&out);
}

struct slice printable_text(struct arena *arena, struct slice text, size_t max)
{
	size_t len = MIN_OF(text.len, max);
	char *copy = arena_alloc(arena, len + 1);
	for (size_t i = 0; i < len; i++) {
		unsigned char c = (unsigned char)text.ptr[i];
		copy[i] = c >= ' ' && c < 0x7f ? (char)c : '?';
	}
	return slice_of(copy, len);
}
