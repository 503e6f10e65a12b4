#include "format/text/html_entity.h"

#include <assert.h>
#include <stdlib.h>
#include <unicode/utf8.h>

#include "base/hex.h"
#include "format/text/html_entities.h"

/* These are the maximum lengths of any entity's name, and of a name that may lack its semicolon. */
#define NAME_MAX_LENGTH 31
#define LEGACY_NAME_MAX_LENGTH 6
#define CODE_MAX 0x10ffff

/* References from 128 to 159 mean the characters of Windows-1252 in practice. */
static const uint16_t windows_1252[] = {0x20ac, 0x81, 0x201a, 0x192, 0x201e, 0x2026, 0x2020, 0x2021,
	0x2c6, 0x2030, 0x160, 0x2039, 0x152, 0x8d, 0x17d, 0x8f, 0x90, 0x2018, 0x2019, 0x201c,
	0x201d, 0x2022, 0x2013, 0x2014, 0x2dc, 0x2122, 0x161, 0x203a, 0x153, 0x9d, 0x17e, 0x178};
static_assert(ARRAY_SIZE(windows_1252) == 0xa0 - 0x80, "a character is missing");

static int compare_name(const void *name, const void *entity)
{
	return slice_compare(*(const struct slice *)name,
		slice_from_cstr(((const struct html_entity *)entity)->name));
}

static const struct html_entity *find_name(struct slice name)
{
	return bsearch(
		&name, html_entities, html_entity_count, sizeof(*html_entities), compare_name);
}

/* The longest name that the text after the "&" begins with. In an attribute, "&copy=1" is part of a
 * URL. */
static const struct html_entity *read_named(struct slice text, bool in_attribute)
{
	size_t len = 0;
	while (len < text.len && len <= NAME_MAX_LENGTH &&
		(ascii_is_alpha(AT(text, len)) || ascii_is_digit(AT(text, len))))
		len++;
	const struct html_entity *entity = NULL;
	struct slice after = slice_from(text, len);
	if (slice_starts_with(after, SLICE(";")))
		entity = find_name(slice_range(text, 0, len + 1));
	if (!entity && in_attribute)
		return slice_starts_with(after, SLICE("=")) ? NULL
							    : find_name(slice_range(text, 0, len));
	for (len = MIN_OF(len, (size_t)LEGACY_NAME_MAX_LENGTH); !entity && len > 1; len--)
		entity = find_name(slice_range(text, 0, len));
	return entity;
}

/* Reads a numeric reference such as "&#228;" or "&#xe4;". The semicolon may be missing. */
static bool read_number(struct slice text, size_t *ret_length, uint32_t *ret_code)
{
	bool is_hex = text.len > 2 && ascii_lower(AT(text, 2)) == 'x';
	size_t start = is_hex ? 3 : 2;
	size_t at = start;
	uint32_t code = 0;
	for (; at < text.len; at++) {
		int digit = hex_digit(AT(text, at));
		if (digit < 0 || (!is_hex && digit > 9))
			break;
		code = MIN_OF(code * (is_hex ? 16 : 10) + (uint32_t)digit, CODE_MAX + 1U);
	}
	if (at == start)
		return false;
	*ret_length = at < text.len && AT(text, at) == ';' ? at + 1 : at;
	*ret_code = code >= 0x80 && code < 0xa0 ? windows_1252[code - 0x80] : code;
	return true;
}

bool html_entity_decode(struct slice text, bool in_attribute, size_t *ret_length,
	char ret_utf8[static HTML_ENTITY_UTF8_MAX], size_t *ret_utf8_len)
{
	uint32_t code;
	if (!slice_starts_with(text, SLICE("&#"))) {
		const struct html_entity *entity = read_named(slice_from(text, 1), in_attribute);
		if (!entity)
			return false;
		*ret_length = 1 + strlen(entity->name);
		*ret_utf8_len = strlen(entity->utf8);
		memcpy(ret_utf8, entity->utf8, *ret_utf8_len);
		return true;
	}
	if (!read_number(text, ret_length, &code))
		return false;
	bool is_character = code && code <= CODE_MAX && (code < 0xd800 || code > 0xdfff);
	if (!is_character)
		code = 0xfffd;
	UBool failed = false;
	int32_t len = 0;
	U8_APPEND(ret_utf8, len, HTML_ENTITY_UTF8_MAX, (UChar32)code, failed);
	*ret_utf8_len = (size_t)len;
	return !failed;
}
