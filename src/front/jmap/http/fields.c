/* Parses credentials, lists and ranges, and makes users' text safe for response headers. */

#include "front/jmap/http/fields.h"

#include "base/hex.h"
#include "format/text/base64url.h"
#include "format/text/encoding.h"

#define CREDENTIALS_MAX KIB(17)
#define MEDIA_TYPE_MAX 255
#define FILE_NAME_MAX 255

static struct credentials basic(struct slice pair)
{
	size_t colon = slice_find_char(pair, ':');
	if (colon == pair.len || slice_find_char(pair, '\0') < pair.len)
		return (struct credentials){0};
	return (struct credentials){
		CREDENTIALS_BASIC, slice_range(pair, 0, colon), slice_from(pair, colon + 1)};
}

static struct credentials bearer(struct arena *arena, struct slice token)
{
	return (struct credentials){.kind = CREDENTIALS_BEARER, .secret = arena_dup(arena, token)};
}

struct credentials parse_authorization(struct arena *arena, struct slice header)
{
	struct slice pair;
	struct slice value = slice_trim(slice_from(header, slice_find_char(header, ' ')));
	if (!value.len || value.len > CREDENTIALS_MAX)
		return (struct credentials){0};
	if (slice_starts_with_nocase(header, SLICE("Bearer ")))
		return bearer(arena, value);
	if (slice_starts_with_nocase(header, SLICE("Basic ")) && base64_decode(arena, value, &pair))
		return basic(pair);
	return (struct credentials){0};
}

struct credentials parse_subprotocols(struct arena *arena, struct slice header)
{
	struct slice item;
	struct slice pair;
	while (header.len <= CREDENTIALS_MAX && slice_split(&header, ',', &item)) {
		item = slice_trim(item);
		struct slice value = slice_from(item, slice_find_char(item, '.') + 1);
		if (slice_starts_with(item, SLICE("bearer.")))
			return bearer(arena, value);
		if (slice_starts_with(item, SLICE("basic.")) &&
			base64url_decode(arena, value, &pair))
			return basic(pair);
	}
	return (struct credentials){0};
}

struct slice without_final_slash(struct slice text)
{
	return slice_ends_with(text, SLICE("/")) ? slice_range(text, 0, text.len - 1) : text;
}

bool list_has(struct slice list, struct slice item)
{
	struct slice listed;
	while (item.len && slice_split(&list, ',', &listed))
		if (slice_equal_nocase(without_final_slash(slice_trim(listed)), item))
			return true;
	return false;
}

enum range_kind parse_range(
	struct slice header, uint64_t size, uint64_t *ret_begin, uint64_t *ret_end)
{
	struct slice range = slice_trim(slice_from(header, strlen("bytes=")));
	size_t dash = slice_find_char(range, '-');
	struct slice first_text = slice_range(range, 0, dash);
	struct slice last_text = slice_from(range, dash + 1);
	uint64_t first = 0;
	uint64_t last = UINT64_MAX;
	*ret_begin = 0;
	*ret_end = size;
	if (!slice_starts_with_nocase(header, SLICE("bytes=")) || dash == range.len ||
		range.len == 1 || (first_text.len && !slice_parse_u64(first_text, &first)) ||
		(last_text.len && !slice_parse_u64(last_text, &last)) || last < first)
		return RANGE_WHOLE;
	*ret_begin = first_text.len ? first : size - MIN_OF(last, size);
	if (first_text.len && last < size)
		*ret_end = last + 1;
	return *ret_begin < size ? RANGE_PART : RANGE_UNSATISFIABLE;
}

static bool is_printable(char c)
{
	return c >= ' ' && c <= '~';
}

const char *safe_media_type(struct arena *arena, struct slice text)
{
	text = slice_trim(text);
	size_t slash = slice_find_char(text, '/');
	bool is_safe = slash && slash + 1 < text.len && text.len <= MEDIA_TYPE_MAX;
	for (size_t i = 0; i < text.len; i++)
		is_safe = is_safe && is_printable(AT(text, i));
	return is_safe ? arena_cstr(arena, text) : "application/octet-stream";
}

/* Returns the name without control characters, path separators and a leading dot. */
static struct slice safe_file_name(struct arena *arena, struct slice name)
{
	const size_t len = slice_truncate_utf8(name, FILE_NAME_MAX).len;
	char *safe = arena_cstr(arena, slice_range(name, 0, len));
	for (size_t i = 0; i < len; i++)
		if ((uint8_t)safe[i] < ' ' || strchr("/\\:\"\x7f", safe[i]) ||
			(!i && safe[i] == '.'))
			safe[i] = '_';
	return len ? slice_of(safe, len) : SLICE("download");
}

const char *attachment_disposition(struct arena *arena, struct slice name)
{
	name = safe_file_name(arena, name);
	struct buf value = buf_in(arena);
	buf_append(&value, SLICE("attachment; filename=\""));
	for (size_t i = 0; i < name.len; i++)
		buf_printf(&value, "%c",
			is_printable(AT(name, i)) && AT(name, i) != '%' ? AT(name, i) : '_');
	buf_append(&value, SLICE("\"; filename*=UTF-8''"));
	percent_encode(&value, name, URI_UNRESERVED);
	buf_append_char(&value, '\0');
	return value.ptr;
}

struct slice url_origin(struct slice url)
{
	size_t host = slice_find(url, SLICE("://")) + strlen("://");
	return slice_range(url, 0, host + slice_find_char(slice_from(url, host), '/'));
}

bool accepts_gzip(struct slice header)
{
	struct slice item, coding;
	while (slice_split(&header, ',', &item)) {
		if (!slice_split(&item, ';', &coding) ||
			!slice_equal_nocase(slice_trim(coding), SLICE("gzip")))
			continue;
		bool is_wanted = !item.len;
		for (size_t i = 0; i < item.len; i++)
			is_wanted |= AT(item, i) >= '1' && AT(item, i) <= '9';
		return is_wanted;
	}
	return false;
}
