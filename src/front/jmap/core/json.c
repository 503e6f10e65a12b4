/* Converts ids, text and dates to and from JSON. */

#include "front/jmap/core/json.h"

#include <time.h>
#include <unicode/utf8.h>

#include "base/buf.h"

struct jmap_id jmap_id_of(char kind, struct uuid uuid)
{
	struct jmap_id id = {{kind}};
	uuid_format(&uuid, id.text + 1);
	return id;
}

json_t *jmap_id_json(char kind, struct uuid uuid)
{
	return json_stringn_nocheck(jmap_id_of(kind, uuid).text, UUID_TEXT_LENGTH + 1);
}

bool jmap_id_parse(const char *text, char kind, struct uuid *ret_uuid)
{
	return text && text[0] == kind && uuid_parse(slice_from_cstr(text + 1), ret_uuid) &&
	       strcmp(jmap_id_of(kind, *ret_uuid).text, text) == 0;
}

json_t *jmap_text(struct slice text)
{
	if (!text.len)
		return json_string_nocheck("");
	json_t *string = memchr(text.ptr, 0, text.len) ? NULL : json_stringn(text.ptr, text.len);
	if (string)
		return string;
	struct buf clean = buf_heap();
	for (size_t at = 0; at < text.len;) {
		int32_t size = 0, left = (int32_t)MIN_OF(text.len - at, U8_MAX_LENGTH);
		UChar32 code;
		U8_NEXT((const uint8_t *)SPAN(text, at, left), size, left, code);
		if (code)
			buf_append(&clean, code < 0 ? SLICE("\uFFFD")
						    : slice_range(text, at, at + (size_t)size));
		at += (size_t)size;
	}
	string = json_stringn_nocheck(clean.len ? clean.ptr : "", clean.len);
	buf_done(&clean);
	return string;
}

json_t *jmap_member(const json_t *object, const char *name)
{
	json_t *value = json_object_get(object, name);
	return json_is_null(value) ? NULL : value;
}

/* Jansson fails only if memory runs out, which ends the process here as it does elsewhere. */
void jmap_put(json_t *object, const char *name, json_t *value)
{
	if (json_object_set_new_nocheck(object, name, value) != 0)
		abort();
}

void jmap_add(json_t *array, json_t *value)
{
	if (json_array_append_new(array, value) != 0)
		abort();
}

bool jmap_is_unsigned(const json_t *value)
{
	return json_is_integer(value) && json_integer_value(value) >= 0 &&
	       json_integer_value(value) <= JMAP_INT_MAX;
}

bool jmap_is_listed(const char *list, const char *word)
{
	struct slice rest = slice_from_cstr(list), wanted = slice_from_cstr(word), listed;
	while (wanted.len && slice_split(&rest, ' ', &listed))
		if (slice_equal(listed, wanted))
			return true;
	return false;
}

json_t *jmap_utc_date(int64_t seconds)
{
	const int64_t first = -62135596800, last = 253402300799; /* the years 1 to 9999 */
	const time_t time = (time_t)MAX_OF(first, MIN_OF(seconds, last));
	struct tm day;
	gmtime_r(&time, &day);
	return json_sprintf("%04d-%02d-%02dT%02d:%02d:%02dZ", day.tm_year + 1900, day.tm_mon + 1,
		day.tm_mday, day.tm_hour, day.tm_min, day.tm_sec);
}

/* Reads `digits` digits and then `separator`, unless that is NUL. */
static bool take_number(const char **at, int digits, char separator, int max, int *ret_number)
{
	*ret_number = 0;
	for (; digits; digits--, ++*at) {
		if (!ascii_is_digit(**at))
			return false;
		*ret_number = *ret_number * 10 + (**at - '0');
	}
	return *ret_number <= max && (!separator || *(*at)++ == separator);
}

static bool parse_offset(const char *at, int *ret_minutes)
{
	int sign = *at == '-' ? -1 : 1, hours, minutes;
	if (*at != '+' && *at != '-')
		return false;
	at++;
	if (!take_number(&at, 2, ':', 23, &hours) || !take_number(&at, 2, 0, 59, &minutes))
		return false;
	*ret_minutes = sign * (hours * 60 + minutes);
	return !*at;
}

/* A fraction of a second is dropped. JavaScript's toISOString() writes one even if it is zero. */
bool jmap_date_parse(const json_t *value, int64_t *ret_seconds, int *ret_offset_minutes)
{
	const char *at = json_string_value(value);
	int year, month, day, hour, minute, second, offset = 0;
	if (!at || !take_number(&at, 4, '-', 9999, &year) ||
		!take_number(&at, 2, '-', 12, &month) || !take_number(&at, 2, 'T', 31, &day) ||
		!take_number(&at, 2, ':', 23, &hour) || !take_number(&at, 2, ':', 59, &minute) ||
		!take_number(&at, 2, 0, 60, &second))
		return false;
	if (at[0] == '.' && ascii_is_digit(at[1]))
		at += 1 + strspn(at + 1, "0123456789");
	if (strcmp(at, "Z") != 0 && !(ret_offset_minutes && parse_offset(at, &offset)))
		return false;
	struct tm date = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};
	*ret_seconds = (int64_t)timegm(&date) + hour * 3600 + (minute - offset) * 60 + second;
	if (ret_offset_minutes)
		*ret_offset_minutes = offset;
	return date.tm_mon == month - 1 && date.tm_mday == day;
}

json_t *jmap_words(const char *list)
{
	json_t *words = json_array();
	for (struct slice rest = slice_from_cstr(list), word; slice_split(&rest, ' ', &word);)
		jmap_add(words, jmap_text(word));
	return words;
}
