/* Checks and parses the values of arguments: see values.h. */

#include "format/sieve/values.h"

#include "base/ascii.h"
#include "base/escape.h"
#include "base/lexer.h"
#include "format/text/charset.h"
#include "format/sieve/mailto.h"

#define SHOWN_MAX 100
#define ADDRESS_MAX 254
#define NAME_BYTES_MAX 1024
#define FIELD_NAME_MAX 200

const char *shown(struct arena *arena, struct slice text)
{
	struct buf out = buf_in(arena);
	buf_append_char(&out, '"');
	escape_text(&out, slice_truncate_utf8(text, SHOWN_MAX), "\"");
	buf_append(&out, text.len > SHOWN_MAX ? SLICE("...\"") : SLICE("\""));
	buf_append_char(&out, '\0');
	return out.ptr;
}

static bool is_plain_text(struct slice text)
{
	return !ascii_has_control(text) && utf8_is_valid(text);
}

/* Not empty, and only letters, digits, the `others`, and if allowed non-ASCII bytes. */
static bool consists_of(struct slice text, const char *others, bool allows_utf8)
{
	for (size_t i = 0; i < text.len; i++) {
		char c = AT(text, i);
		if (!ascii_is_alpha(c) && !ascii_is_digit(c) && !(c && strchr(others, c)) &&
			!(allows_utf8 && (c & 0x80)))
			return false;
	}
	return text.len > 0;
}

static bool domain_is_valid(struct slice domain)
{
	if (slice_starts_with(domain, SLICE("[")) && slice_ends_with(domain, SLICE("]")))
		return consists_of(slice_range(domain, 1, domain.len - 1), ".:", false);
	struct slice label;
	while (slice_split(&domain, '.', &label))
		if (!consists_of(label, "-_", true))
			return false;
	return true;
}

bool address_is_valid(struct slice text)
{
	const char *at = text.len ? memrchr(text.ptr, '@', text.len) : NULL;
	if (!at || text.len > ADDRESS_MAX || !is_plain_text(text))
		return false;
	struct slice local = slice_range(text, 0, (size_t)(at - text.ptr));
	return (lex_is_quoted_string(local) || consists_of(local, "!#$%&'*+-/=?^_`{|}~.", true)) &&
	       domain_is_valid(slice_from(text, local.len + 1));
}

/* Removes the quoting from a display name. Returns false for an unclosed quote, or an unquoted @, <
 * or >, which suggests a second address. */
static bool unquote_name(struct arena *arena, struct slice text, struct slice *ret_name)
{
	struct buf name = buf_in(arena);
	bool is_quoted = false;
	for (size_t i = 0; i < text.len; i++) {
		if (AT(text, i) == '"') {
			is_quoted = !is_quoted;
			continue;
		}
		if (!is_quoted && memchr("@<>", AT(text, i), 3))
			return false;
		i += is_quoted && AT(text, i) == '\\' && i + 1 < text.len;
		buf_append_char(&name, AT(text, i));
	}
	*ret_name = buf_as_slice(&name);
	return !is_quoted;
}

/* Takes "<...>" or "(...)" off the end of the text. */
static bool take_last(struct slice *text, const char *brackets, struct slice *ret_inside)
{
	if (!text->len || AT(*text, text->len - 1) != brackets[1])
		return false;
	const char *open = memrchr(text->ptr, brackets[0], text->len);
	if (!open)
		return false;
	size_t at = (size_t)(open - text->ptr);
	*ret_inside = slice_trim(slice_range(*text, at + 1, text->len - 1));
	*text = slice_trim(slice_range(*text, 0, at));
	return true;
}

bool mailbox_parse(struct arena *arena, struct slice text, struct mailbox *ret_mailbox)
{
	*ret_mailbox = (struct mailbox){0};
	text = slice_trim(text);
	if (text.len > NAME_BYTES_MAX || !is_plain_text(text))
		return false;
	take_last(&text, "()", &ret_mailbox->name);
	if (!take_last(&text, "<>", &ret_mailbox->address))
		ret_mailbox->address = text;
	else if (!unquote_name(arena, text, &ret_mailbox->name))
		return false;
	return address_is_valid(ret_mailbox->address);
}

bool zone_parse(struct slice text, int32_t *ret_minutes)
{
	uint32_t digits;
	if (text.len != 5 || (AT(text, 0) != '+' && AT(text, 0) != '-') ||
		!slice_parse_u32(slice_from(text, 1), &digits))
		return false;
	*ret_minutes = (int32_t)(digits / 100 * 60 + digits % 100) * (AT(text, 0) == '-' ? -1 : 1);
	return true;
}

enum date_part date_part_named(struct slice name)
{
	static const char *const names[] = {"year", "month", "day", "date", "julian", "hour",
		"minute", "second", "time", "iso8601", "std11", "zone", "weekday"};
	enum date_part part = 0;
	while (part < PART_UNKNOWN && !slice_equal_nocase(name, slice_from_cstr(names[part])))
		part++;
	return part;
}

static bool is_field_name(struct slice text)
{
	return text.len && text.len <= FIELD_NAME_MAX && ascii_all_visible(text) &&
	       slice_find_char(text, ':') == text.len;
}

static bool is_name(struct slice text)
{
	return text.len && text.len <= NAME_BYTES_MAX && is_plain_text(text);
}

static bool is_option(struct slice text)
{
	size_t len = slice_find_char(text, '=');
	return len < text.len && consists_of(slice_range(text, 0, len), ".-_", false);
}

/* What the text should have been, or NULL. */
static const char *expectation(struct arena *arena, enum value_kind kind, struct slice text)
{
	struct mailbox mailbox;
	int32_t minutes;
	if (kind == VALUE_FOLDER && !is_name(text))
		return "a valid folder name";
	if ((kind == VALUE_ADDRESS || (kind == VALUE_FROM && text.len)) &&
		!mailbox_parse(arena, text, &mailbox))
		return "one valid mail address";
	if (kind == VALUE_FIELD_NAME && !is_field_name(text))
		return "a valid header name";
	if (kind == VALUE_DATE_PART && date_part_named(text) == PART_UNKNOWN)
		return "a date part such as \"date\", \"hour\" or \"weekday\"";
	if (kind == VALUE_ZONE && !zone_parse(text, &minutes))
		return "a time zone such as \"+0100\"";
	if ((kind == VALUE_SPECIAL_USE || kind == VALUE_SPECIAL_USES) &&
		!(is_name(text) && AT(text, 0) == '\\' &&
			consists_of(slice_from(text, 1), "-_.", false)))
		return "a special-use attribute such as \"\\\\Junk\"";
	if (kind == VALUE_IMPORTANCE && !slice_has_word(SLICE("1 2 3"), text))
		return "an importance; use \"1\", \"2\" or \"3\"";
	if (kind == VALUE_SCRIPT_NAME && !(is_name(text) && slice_find_char(text, '/') == text.len))
		return "a valid script name";
	if (kind == VALUE_ENVELOPE_PARTS && !slice_has_word(SLICE("from to auth"), text))
		return "an envelope part; use \"from\" or \"to\"";
	if (kind == VALUE_OPTIONS && !is_option(text))
		return "an option of the form \"name=value\"";
	return NULL;
}

const char *value_problem(struct arena *arena, enum value_kind kind, struct slice text)
{
	if (kind == VALUE_METHOD) {
		struct mailto mailto;
		struct arena_mark mark = arena_mark(arena);
		const char *reason = mailto_parse(arena, text, &mailto);
		arena_release(arena, mark);
		return reason ? arena_printf(
					arena, "cannot notify %s: %s", shown(arena, text), reason)
			      : NULL;
	}
	const char *expected = expectation(arena, kind, text);
	return expected ? arena_printf(arena, "%s is not %s", shown(arena, text), expected) : NULL;
}
