/* Implements mta/mailauth/spf_record.h, and the text forms of IP addresses. */

#include "mta/mailauth/spf_record.h"

#include <arpa/inet.h>

#include "base/lexer.h"
#include "mta/mailauth/spf_macro.h"

#define VERSION SLICE("v=spf1")

static bool parse_address(struct slice text, size_t len, struct ip_address *ret_address)
{
	char copy[INET6_ADDRSTRLEN] = {0};
	if (!text.len || text.len >= sizeof(copy) || memchr(text.ptr, 0, text.len))
		return false;
	COPY_BYTES(copy, sizeof(copy), text);
	*ret_address = (struct ip_address){.len = len};
	return inet_pton(len == 4 ? AF_INET : AF_INET6, copy, ret_address->bytes) == 1;
}

bool ip_address_parse(struct slice text, struct ip_address *ret_address)
{
	static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
	text = slice_range(text, 0, slice_find_char(text, '%'));
	if (parse_address(text, 4, ret_address))
		return true;
	if (!parse_address(text, 16, ret_address))
		return false;
	if (memcmp(ret_address->bytes, mapped, sizeof(mapped)) == 0) {
		memcpy(ret_address->bytes, ret_address->bytes + sizeof(mapped), 4);
		ret_address->len = 4;
	}
	return true;
}

struct slice ip_address_text(struct arena *arena, const struct ip_address *address)
{
	char *text = arena_alloc(arena, INET6_ADDRSTRLEN);
	return slice_from_cstr(inet_ntop(
		address->len == 4 ? AF_INET : AF_INET6, address->bytes, text, INET6_ADDRSTRLEN));
}

bool spf_is_record(struct slice text)
{
	return slice_starts_with_nocase(text, VERSION) &&
	       (text.len == VERSION.len || AT(text, VERSION.len) == ' ');
}

/* Takes `separator` and a number off the end, if they are there. Returns false for an invalid
 * number. */
static bool take_prefix(struct slice *text, struct slice separator, unsigned *prefix)
{
	size_t start = text->len;
	while (start && ascii_is_digit(AT(*text, start - 1)))
		start--;
	struct slice digits = slice_from(*text, start);
	if (!digits.len || !slice_ends_with(slice_range(*text, 0, start), separator))
		return true;
	uint32_t value;
	if ((digits.len > 1 && AT(digits, 0) == '0') || !slice_parse_u32(digits, &value) ||
		value > *prefix)
		return false;
	*prefix = value;
	text->len = start - separator.len;
	return true;
}

static bool take_domain_spec(struct slice rest, struct spf_directive *directive)
{
	if (!lex_take_char(&rest, ':'))
		return false;
	directive->domain_spec = rest;
	return spf_is_domain_spec(rest);
}

static bool parse_network(struct slice rest, size_t len, struct spf_directive *directive)
{
	directive->mechanism = SPF_IP;
	return lex_take_char(&rest, ':') &&
	       take_prefix(
		       &rest, SLICE("/"), len == 4 ? &directive->prefix4 : &directive->prefix6) &&
	       parse_address(rest, len, &directive->network);
}

static bool is_name_char(char c)
{
	return ascii_is_alpha(c) || ascii_is_digit(c) || c == '-' || c == '_' || c == '.';
}

static enum auth_result take_qualifier(struct slice *term)
{
	if (lex_take_char(term, '-'))
		return AUTH_FAIL;
	if (lex_take_char(term, '~'))
		return AUTH_SOFTFAIL;
	if (lex_take_char(term, '?'))
		return AUTH_NEUTRAL;
	lex_take_char(term, '+');
	return AUTH_PASS;
}

static bool parse_directive(struct slice rest, struct spf_directive *directive)
{
	static const char *const names[] = {[SPF_ALL] = "all",
		[SPF_INCLUDE] = "include",
		[SPF_A] = "a",
		[SPF_MX] = "mx",
		[SPF_PTR] = "ptr",
		[SPF_IP] = "ip4",
		[SPF_EXISTS] = "exists"};
	*directive = (struct spf_directive){
		.qualifier = take_qualifier(&rest), .prefix4 = 32, .prefix6 = 128};
	struct slice name = lex_take_while(&rest, is_name_char);
	if (slice_equal_nocase(name, SLICE("ip6")))
		return parse_network(rest, 16, directive);
	size_t index = 0;
	while (index < ARRAY_SIZE(names) &&
		!slice_equal_nocase(name, slice_from_cstr(names[index])))
		index++;
	if (index == ARRAY_SIZE(names))
		return false;
	directive->mechanism = (enum spf_mechanism)index;
	switch (directive->mechanism) {
	case SPF_ALL:
		return !rest.len;
	case SPF_INCLUDE:
	case SPF_EXISTS:
		return take_domain_spec(rest, directive);
	case SPF_A:
	case SPF_MX:
		return take_prefix(&rest, SLICE("//"), &directive->prefix6) &&
		       take_prefix(&rest, SLICE("/"), &directive->prefix4) &&
		       (!rest.len || take_domain_spec(rest, directive));
	case SPF_PTR:
		return !rest.len || take_domain_spec(rest, directive);
	case SPF_IP:
		return parse_network(rest, 4, directive);
	}
	return false;
}

static bool parse_modifier(struct slice name, struct slice value, struct spf_record *record)
{
	struct slice *known;
	if (slice_equal_nocase(name, SLICE("redirect")))
		known = &record->redirect;
	else if (slice_equal_nocase(name, SLICE("exp")))
		known = &record->explanation;
	else
		return spf_is_macro_string(value);
	if (known->len)
		return false;
	*known = value;
	return spf_is_domain_spec(value);
}

bool spf_record_parse(struct arena *arena, struct slice text, struct spf_record *ret_record)
{
	if (!spf_is_record(text) || text.len > SPF_RECORD_BYTES_MAX)
		return false;
	size_t spaces = 0;
	for (size_t i = 0; i < text.len; i++)
		spaces += AT(text, i) == ' ';
	struct spf_record record = {
		.directives = ARENA_ARRAY(arena, struct spf_directive, spaces + 1)};
	struct slice rest = slice_from(text, VERSION.len), term;
	while (slice_split(&rest, ' ', &term)) {
		if (!term.len)
			continue;
		struct slice value = term;
		struct slice name = lex_take_while(&value, is_name_char);
		bool is_modifier = ascii_is_alpha(AT(term, 0)) && lex_take_char(&value, '=');
		if (is_modifier ? !parse_modifier(name, value, &record)
				: !parse_directive(term, &record.directives[record.count++]))
			return false;
	}
	*ret_record = record;
	return true;
}
