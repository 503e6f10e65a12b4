/* The forms of the "from" clause that are read:
 *
 *	from HELO (name [192.0.2.1])		Postfix, Sendmail, RFC 5321 4.4
 *	from name ([192.0.2.1]:1234 helo=HELO)	Exim
 *	from [192.0.2.1] (helo=HELO)		Exim, without a name
 *	from HELO (192.0.2.1)			Exchange
 *	from name (HELO HELO) (192.0.2.1)	qmail
 *
 * The client chooses HELO, which may look like an address or like more of the field. So a clause
 * that names two addresses names none. */

#include "front/smtp/smtp_gateway.h"

#include "base/ascii.h"
#include "format/header.h"
#include "net/networks.h"
#include "mta/mailauth/spf.h"

#define HOPS_MAX 20
#define FIELD_MAX KIB(4)
#define HELO_MAX 255
/* Loopback addresses are skipped, because a gateway uses them to pass mail through its own content
 * filter. */
#define LOOPBACK SLICE("127.0.0.1, ::1")

struct hop {
	struct ip_address address; /* its length is 0 until one is found */
	bool is_ambiguous;
	struct slice helo;
};

/* Takes a word, or a whole comment with its parentheses. Returns false if there is none, or if the
 * comment does not end, which leaves it in *rest. */
static bool next_token(struct slice *rest, struct slice *ret_token)
{
	while (rest->len && ascii_is_space(AT(*rest, 0)))
		*rest = slice_from(*rest, 1);
	const bool is_comment = slice_starts_with(*rest, SLICE("("));
	size_t end = is_comment, depth = is_comment;
	for (; end < rest->len && depth; end++)
		depth = depth + (AT(*rest, end) == '(') - (AT(*rest, end) == ')');
	while (!is_comment && end < rest->len && !ascii_is_space(AT(*rest, end)) &&
		AT(*rest, end) != '(')
		end++;
	if (!end || depth)
		return false;
	*ret_token = slice_range(*rest, 0, end);
	*rest = slice_from(*rest, end);
	return true;
}

static void add_address(struct hop *hop, struct slice text)
{
	struct ip_address address;
	if (slice_starts_with_nocase(text, SLICE("IPv6:")))
		text = slice_from(text, strlen("IPv6:"));
	if (!ip_address_parse(text, &address))
		return;
	hop->is_ambiguous |=
		hop->address.len && !slice_equal(slice_of(address.bytes, address.len),
					    slice_of(hop->address.bytes, hop->address.len));
	hop->address = address;
}

/* Adds the address in a word such as "[192.0.2.1]". A port may follow the brackets. */
static void add_literal(struct hop *hop, struct slice word)
{
	const size_t end = slice_find_char(word, ']');
	if (slice_starts_with(word, SLICE("[")) && end < word.len)
		add_address(hop, slice_range(word, 1, end));
}

static void read_comment(struct hop *hop, struct slice comment)
{
	struct slice rest = slice_range(comment, 1, comment.len - 1), word;
	add_address(hop, rest);
	/* The client has chosen what follows HELO, helo= or ident=. */
	bool is_chosen_by_client = false;
	while (next_token(&rest, &word)) {
		if (slice_equal(word, SLICE("HELO")) || slice_equal(word, SLICE("EHLO"))) {
			hop->helo = slice_trim(rest);
			return;
		}
		if (slice_starts_with(word, SLICE("helo=")))
			hop->helo = slice_from(word, strlen("helo="));
		is_chosen_by_client |= slice_find_char(word, '=') < word.len;
		if (!is_chosen_by_client)
			add_literal(hop, word);
	}
}

/* The "from" clause of a Received field ends at the last "by", because the HELO name may contain
 * that word too. */
static bool read_hop(struct slice value, struct hop *ret_hop)
{
	struct slice first, token;
	if (value.len > FIELD_MAX || !next_token(&value, &token) ||
		!slice_equal_nocase(token, SLICE("from")) || !next_token(&value, &first))
		return false;
	struct hop hop = {.helo = first};
	bool is_exim = false;
	*ret_hop = (struct hop){0};
	while (next_token(&value, &token)) {
		if (slice_equal_nocase(token, SLICE("by")))
			*ret_hop = hop;
		else if (AT(token, 0) == '(')
			read_comment(&hop, token);
		is_exim |= slice_starts_with(token, SLICE("(Exim"));
	}
	if (is_exim)
		add_literal(ret_hop, first);
	return !value.len && ret_hop->address.len && !ret_hop->is_ambiguous;
}

/* Does the Received field lack a "from" clause? A filter on the gateway that hands mail back
 * through sendmail adds such a field. */
static bool lacks_from_clause(struct slice value)
{
	struct slice token;
	bool has_tokens = false;
	for (; value.len <= FIELD_MAX && next_token(&value, &token); has_tokens = true)
		if (slice_starts_with_nocase(token, SLICE("from")))
			return false;
	return has_tokens && !value.len;
}

static struct slice checked_helo(struct slice helo)
{
	for (size_t i = 0; i < helo.len; i++)
		if ((unsigned char)AT(helo, i) <= ' ' || (unsigned char)AT(helo, i) >= 0x7f)
			return SLICE("");
	return helo.len <= HELO_MAX ? helo : SLICE("");
}

struct gateway_client gateway_find_client(
	struct arena *arena, struct slice gateways, struct slice content)
{
	struct slice header = slice_range(content, 0, header_length(content));
	struct header_field field;
	struct hop hop;
	for (size_t hops = 0; hops < HOPS_MAX && header_next(&header, &field);) {
		if (!slice_equal_nocase(field.name, SLICE("Received")))
			continue;
		hops++;
		if (lacks_from_clause(field.value))
			continue;
		if (!read_hop(field.value, &hop))
			break;
		const char *address = arena_cstr(arena, ip_address_text(arena, &hop.address));
		if (!networks_contain(gateways, address) && !networks_contain(LOOPBACK, address))
			return (struct gateway_client){
				slice_from_cstr(address), checked_helo(hop.helo)};
	}
	return (struct gateway_client){SLICE(GATEWAY_UNKNOWN_CLIENT), SLICE("")};
}
