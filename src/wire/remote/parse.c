#include "wire/remote/parse.h"

#include "base/ascii.h"
#include "base/buf.h"
#include "base/host.h"
#include "base/lexer.h"

static const struct {
	struct slice scheme;
	struct remote_address usual;
} schemes[] = {
	{SLICE_INIT("imaps://"), {REMOTE_IMAP, .port = 993, .security = IMAP_TLS}},
	{SLICE_INIT("imap://"), {REMOTE_IMAP, .port = 143, .security = IMAP_STARTTLS}},
	{SLICE_INIT("pop3s://"), {REMOTE_POP3, .port = 995, .security = IMAP_TLS}},
	{SLICE_INIT("pop3://"), {REMOTE_POP3, .port = 110, .security = IMAP_STARTTLS}},
	{SLICE_INIT("sieve://"), {REMOTE_SIEVE, .port = 4190, .security = IMAP_STARTTLS}},
};

static bool is_host(struct slice host, bool is_v6)
{
	return host.len && host.len <= 255 && ascii_all_alnum_or(host, is_v6 ? ".-_:" : ".-_");
}

static bool take_host_and_port(struct slice rest, struct remote_address *address)
{
	const bool is_v6 = slice_starts_with(rest, SLICE("["));
	rest.len -= slice_ends_with(rest, SLICE("/"));
	if (is_v6 && slice_find_char(rest, ']') == rest.len)
		return false;
	address->host = host_take(&rest);
	return is_host(address->host, is_v6) && host_parse_optional_port(rest, &address->port);
}

bool remote_url_parse(struct slice url, struct remote_address *ret_address)
{
	for (size_t i = 0; i < ARRAY_SIZE(schemes); i++)
		if (slice_starts_with_nocase(url, schemes[i].scheme)) {
			*ret_address = schemes[i].usual;
			return take_host_and_port(
				slice_from(url, schemes[i].scheme.len), ret_address);
		}
	return false;
}

bool uidl_is_valid(struct slice uidl)
{
	return uidl.len && uidl.len <= UIDL_LENGTH_MAX && ascii_all_visible(uidl);
}

bool pop3_uidl_parse(struct slice line, uint32_t *ret_number, struct slice *ret_uidl)
{
	line = slice_trim(line);
	size_t space = slice_find_char(line, ' ');
	*ret_uidl = slice_trim(slice_from(line, space));
	return slice_parse_u32(slice_range(line, 0, space), ret_number) && *ret_number &&
	       uidl_is_valid(*ret_uidl);
}

static bool take_quoted(struct arena *arena, struct slice line, struct sieve_line *parsed)
{
	struct slice text;
	if (!lex_take_quoted(arena, &line, &text))
		return false;
	parsed->string = text.len ? text : SLICE("");
	parsed->rest = slice_trim(line);
	return true;
}

static void find_literal(struct slice line, struct sieve_line *parsed)
{
	if (!slice_ends_with(line, SLICE("}")))
		return;
	line.len -= slice_ends_with(line, SLICE("+}")) ? 2 : 1;
	size_t start = line.len;
	while (start && ascii_is_digit(AT(line, start - 1)))
		start--;
	parsed->has_literal = start && AT(line, start - 1) == '{' &&
			      slice_parse_u32(slice_from(line, start), &parsed->literal_size);
}

bool sieve_line_parse(struct arena *arena, struct slice line, struct sieve_line *ret_line)
{
	static const struct slice words[] = {[SIEVE_LINE_OK] = SLICE_INIT("OK"),
		[SIEVE_LINE_NO] = SLICE_INIT("NO"),
		[SIEVE_LINE_BYE] = SLICE_INIT("BYE")};
	struct slice word = slice_range(line, 0, slice_find_char(line, ' '));
	*ret_line = (struct sieve_line){0};
	find_literal(line, ret_line);
	for (size_t i = SIEVE_LINE_OK; i < ARRAY_SIZE(words); i++)
		if (slice_equal_nocase(word, words[i])) {
			ret_line->status = (enum sieve_status)i;
			ret_line->rest = slice_trim(slice_from(line, word.len));
			return true;
		}
	if (slice_starts_with(line, SLICE("\"")))
		return take_quoted(arena, line, ret_line);
	return ret_line->has_literal && AT(line, 0) == '{';
}
