#include "mta/mailauth/authors.h"

#include "base/lexer.h"
#include "users/directory/account.h"
#include "format/address.h"
#include "format/encoded_name.h"

#define FROM_BYTES_MAX KIB(16)
#define FROM_ADDRESSES_MAX 100

bool domain_is_within(struct slice name, struct slice parent)
{
	return slice_ends_with(name, parent) &&
	       (name.len == parent.len || AT(name, name.len - parent.len - 1) == '.');
}

static void add_domain(struct op *op, struct authors *authors, struct slice text)
{
	struct slice domain;
	if (!text.len || AT(text, 0) == '[' || authors->is_incomplete)
		return;
	if (domain_normalise(op, text, &domain) || slice_ends_with(domain, SLICE("."))) {
		/* Text without a dot is more likely a word of an unquoted name, as in Team @
		 * Home! */
		authors->is_incomplete = slice_find_char(text, '.') < text.len;
		return;
	}
	for (size_t i = 0; i < authors->count; i++)
		if (slice_equal(authors->domains[i], domain))
			return;
	if (authors->count == AUTHOR_DOMAINS_MAX)
		authors->is_incomplete = true;
	else
		authors->domains[authors->count++] = domain;
}

static bool is_domain_char(char c)
{
	return ascii_is_alpha(c) || ascii_is_digit(c) || c == '-' || c == '_' ||
	       (unsigned char)c >= 0x80;
}

/* Comments and white space may surround each dot (RFC 5322 4.4). */
static struct slice take_domain(struct arena *arena, struct slice *rest)
{
	struct buf domain = buf_in(arena);
	for (;;) {
		lex_skip_cfws(rest);
		buf_append(&domain, lex_take_while(rest, is_domain_char));
		lex_skip_cfws(rest);
		if (!lex_take_char(rest, '.'))
			return buf_as_slice(&domain);
		buf_append_char(&domain, '.');
	}
}

/* Adds the domain after each @ outside quotes and comments. From an unclosed quote or comment on,
 * every @ counts. */
static void scan_value(struct op *op, struct authors *authors, struct slice rest)
{
	bool is_well_formed = true;
	size_t addresses = 0;
	while (rest.len && !authors->is_incomplete) {
		struct slice quoted;
		if (is_well_formed && AT(rest, 0) == '"') {
			is_well_formed = lex_take_quoted(&op->arena, &rest, &quoted);
		} else if (is_well_formed && AT(rest, 0) == '(') {
			is_well_formed = lex_skip_comment(&rest);
		} else if (lex_take_char(&rest, '@')) {
			struct slice text = take_domain(&op->arena, &rest);
			if (++addresses > FROM_ADDRESSES_MAX)
				authors->is_incomplete = true;
			else
				add_domain(op, authors, text);
		} else {
			rest = slice_from(rest, 1);
		}
	}
}

static void add_value(struct op *op, struct authors *authors, struct slice value)
{
	value = encoded_names_mask(&op->arena, value);
	scan_value(op, authors, value);
	/* IMAP clients get the result of this parser in the envelope, so its domains count too. */
	struct address_list list;
	address_list_parse(&op->arena, value, &list);
	for (size_t i = 0; i < list.count; i++)
		if (list.items[i].kind == ADDRESS_MAILBOX)
			add_domain(op, authors, list.items[i].host);
}

struct authors authors_find(struct op *op, const struct split_message *message)
{
	struct authors authors = {0};
	size_t bytes = 0;
	for (size_t i = 0; i < message->field_count && !authors.is_incomplete; i++) {
		struct slice rest = message->fields[i].raw, value;
		while (!authors.is_incomplete && lex_find_field(&rest, SLICE("From"), &value)) {
			bytes += value.len;
			if (bytes > FROM_BYTES_MAX)
				authors.is_incomplete = true;
			else
				add_value(op, &authors, value);
		}
	}
	return authors;
}

/* Removes the comments, and replaces each quoted string by a letter. Returns an empty text if one
 * of them does not end. */
static struct slice strip_quoting(struct arena *arena, struct slice rest)
{
	struct buf plain = buf_in(arena);
	struct slice quoted;
	while (rest.len) {
		const char c = AT(rest, 0);
		if (c != '"' && c != '(')
			rest = slice_from(rest, 1);
		else if (c == '"' ? !lex_take_quoted(arena, &rest, &quoted)
				  : !lex_skip_comment(&rest))
			return SLICE_NONE;
		buf_append_char(&plain, c == '"' ? 'q' : c == '(' ? ' ' : c);
	}
	return buf_as_slice(&plain);
}

static bool is_qualified(struct slice mailbox)
{
	const size_t bracket = slice_find_char(mailbox, '<');
	if (bracket < mailbox.len && slice_ends_with(mailbox, SLICE(">")))
		mailbox = slice_trim(slice_range(mailbox, bracket + 1, mailbox.len - 1));
	for (size_t i = 0; i < mailbox.len; i++)
		if ((unsigned char)AT(mailbox, i) <= ' ' || strchr("<>:;", AT(mailbox, i)))
			return false;

	const struct slice domain = address_domain(mailbox);
	return slice_find_char(domain, '.') + 1 < domain.len;
}

bool authors_are_qualified(struct arena *arena, struct slice value)
{
	if (value.len > FROM_BYTES_MAX)
		return false;
	struct slice rest = strip_quoting(arena, value), mailbox;
	bool has_any = false;
	while (slice_split(&rest, ',', &mailbox)) {
		if (!is_qualified(slice_trim(mailbox)))
			return false;
		has_any = true;
	}
	return has_any;
}
