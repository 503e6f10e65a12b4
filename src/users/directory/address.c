/* Validates and normalises addresses and domain names, and matches text within names. */

#include "users/directory/account_private.h"

#include <idn2.h>
#include <stdlib.h>
#include <unicode/ucasemap.h>
#include <unicode/unorm2.h>
#include <unicode/ustring.h>

#include "base/ascii.h"
#include "users/directory/name_search.h"

#define LOCAL_PART_MAX 64
#define DOMAIN_MAX 255
#define LABEL_MAX 63

struct slice lower_ascii(struct op *op, struct slice text)
{
	return ascii_lower_copy(&op->arena, text);
}

/* Folds the case and normalises to NFC, so that all spellings give one address. */
static struct error *fold_unicode(struct op *op, struct slice text, struct slice *ret_folded)
{
	UErrorCode status = U_ZERO_ERROR;
	UChar wide[LOCAL_PART_MAX * 4];
	UChar folded[LOCAL_PART_MAX * 8];
	UChar normal[LOCAL_PART_MAX * 8];
	int32_t length;
	u_strFromUTF8(wide, ARRAY_SIZE(wide), &length, text.ptr, (int32_t)text.len, &status);
	length = u_strFoldCase(
		folded, ARRAY_SIZE(folded), wide, length, U_FOLD_CASE_DEFAULT, &status);
	const UNormalizer2 *nfc = unorm2_getNFCInstance(&status);
	length = U_SUCCESS(status) ? unorm2_normalize(nfc, folded, length, normal,
					     ARRAY_SIZE(normal), &status)
				   : 0;
	char utf8[LOCAL_PART_MAX * 16];
	int32_t bytes = 0;
	u_strToUTF8(utf8, sizeof(utf8), &bytes, normal, length, &status);
	if (U_FAILURE(status))
		return op_fail(op, ERR_INVALID, "the local part is not UTF-8");
	*ret_folded = arena_dup(&op->arena, slice_of(utf8, (size_t)bytes));
	return NULL;
}

struct slice name_fold(struct op *op, struct slice text)
{
	struct slice folded = text;
	if (slice_is_ascii(text))
		return lower_ascii(op, text);
	return fold_unicode(op, text, &folded) ? text : folded;
}

static struct slice with_unicode_domain(struct op *op, struct slice name)
{
	const size_t at = slice_find_char(name, '@'), start = at < name.len ? at + 1 : 0;
	char *domain = NULL;
	if (idn2_to_unicode_8z8z(arena_cstr(&op->arena, slice_from(name, start)), &domain, 0) !=
		IDN2_OK)
		return name;
	const char *text = arena_printf(
		&op->arena, SLICE_FMT "%s", SLICE_ARG(slice_range(name, 0, start)), domain);
	idn2_free(domain);
	return name_fold(op, slice_from_cstr(text));
}

bool name_contains(struct op *op, struct slice name, struct slice part)
{
	if (!part.len || slice_find(name, part) < name.len)
		return true;
	if (slice_find(name, SLICE("xn--")) == name.len)
		return false;
	const struct slice shown = with_unicode_domain(op, name);
	return slice_find(shown, part) < shown.len;
}

static bool is_local_char(unsigned char c)
{
	return c > 0x20 && c != 0x7f && !strchr("<>()[]\\,;:@\"", c);
}

static struct error *normalise_local(struct op *op, struct slice text, struct slice *ret_local)
{
	/* A quoted local part that needs no quotes is the same address as its unquoted form. */
	if (text.len >= 2 && AT(text, 0) == '"' && AT(text, text.len - 1) == '"')
		text = slice_range(text, 1, text.len - 1);
	if (!text.len || text.len > LOCAL_PART_MAX)
		return op_fail(op, ERR_INVALID, "the local part must be 1 to %d octets long",
			LOCAL_PART_MAX);
	for (size_t i = 0; i < text.len; i++)
		if (!is_local_char((unsigned char)AT(text, i)))
			return op_fail(
				op, ERR_INVALID, "the local part contains an invalid character");
	if (!slice_is_ascii(text))
		return fold_unicode(op, text, ret_local);
	*ret_local = lower_ascii(op, text);
	return NULL;
}

/* The fast path for nearly all domains: letters and digits, separated by single hyphens or dots.
 * IDNA would accept such a name and change only its case. */
static bool is_plain_domain(struct slice text)
{
	bool is_after_word = false;
	size_t label = 0;
	for (size_t i = 0; i < text.len; i++) {
		char c = AT(text, i);
		bool is_word = ascii_is_alpha(c) || ascii_is_digit(c);
		if (!is_word && !(is_after_word && (c == '-' || c == '.')))
			return false;
		label = c == '.' ? 0 : label + 1;
		if (label > LABEL_MAX)
			return false;
		is_after_word = is_word;
	}
	return is_after_word && text.len < DOMAIN_MAX - 1;
}

struct error *domain_normalise(struct op *op, struct slice text, struct slice *ret_domain)
{
	if (!text.len || text.len > DOMAIN_MAX || memchr(text.ptr, 0, text.len))
		return op_fail(op, ERR_INVALID, "a domain must be 1 to %d octets long", DOMAIN_MAX);
	if (AT(text, text.len - 1) == '.')
		text.len--;
	if (is_plain_domain(text)) {
		*ret_domain = lower_ascii(op, text);
		return NULL;
	}
	char *ascii = NULL;
	int status = idn2_to_ascii_8z(
		arena_cstr(&op->arena, text), &ascii, IDN2_NONTRANSITIONAL | IDN2_NFC_INPUT);
	if (status != IDN2_OK)
		return op_fail(op, ERR_INVALID, "invalid domain: %s", idn2_strerror(status));
	struct slice domain = lower_ascii(op, slice_from_cstr(ascii));
	idn2_free(ascii);
	for (size_t i = 0; i < domain.len; i++) {
		char c = AT(domain, i);
		bool is_good = ascii_is_alpha(c) || ascii_is_digit(c) || c == '-' || c == '_' ||
			       (c == '.' && i && AT(domain, i - 1) != '.');
		if (!is_good)
			return op_fail(op, ERR_INVALID, "invalid domain");
	}
	if (!domain.len)
		return op_fail(op, ERR_INVALID, "invalid domain");
	*ret_domain = domain;
	return NULL;
}

struct error *address_normalise(
	struct op *op, struct accounts *accounts, struct slice text, struct address *ret_address)
{
	size_t at = text.len;
	while (at && AT(text, at - 1) != '@')
		at--;
	if (at < 2)
		return op_fail(op, ERR_INVALID,
			"invalid address: the local part or the domain is missing");
	struct address address = {0};
	TRY(normalise_local(op, slice_range(text, 0, at - 1), &address.local));
	TRY(domain_normalise(op, slice_from(text, at), &address.domain));
	size_t plus = slice_find_char(address.local, '+');
	const char *delimiters = account_config.deliver_detail ? account_config.delimiters : NULL;
	if (delimiters && strchr(delimiters, '+') && plus && plus < address.local.len) {
		address.detail = slice_from(address.local, plus + 1);
		address.local = slice_range(address.local, 0, plus);
	}
	address.text = slice_printf(&op->arena, SLICE_FMT "@" SLICE_FMT, SLICE_ARG(address.local),
		SLICE_ARG(address.domain));
	*ret_address = address;
	return NULL;
}

bool name_is_in_domain(struct slice address, struct slice domain)
{
	return address.len > domain.len + 1 && slice_ends_with(address, domain) &&
	       AT(address, address.len - domain.len - 1) == '@';
}
