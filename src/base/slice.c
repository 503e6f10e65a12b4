#include "base/slice.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/ascii.h"

_Thread_local void (*bounds_handler)(const char *file, int line);

void bounds_exceeded(size_t wanted, size_t len, const char *file, int line)
{
	if (bounds_handler)
		bounds_handler(file, line);
	fprintf(stderr, "holdfast: %s:%d: offset %zu is outside %zu bytes\n", file, line, wanted,
		len);
	abort();
}

bool slice_equal_nocase(struct slice a, struct slice b)
{
	if (a.len != b.len)
		return false;
	for (size_t i = 0; i < a.len; i++)
		if (ascii_lower(AT(a, i)) != ascii_lower(AT(b, i)))
			return false;
	return true;
}

bool slice_starts_with(struct slice s, struct slice prefix)
{
	return s.len >= prefix.len && slice_equal(slice_range(s, 0, prefix.len), prefix);
}

bool slice_starts_with_nocase(struct slice s, struct slice prefix)
{
	return s.len >= prefix.len && slice_equal_nocase(slice_range(s, 0, prefix.len), prefix);
}

bool slice_ends_with(struct slice s, struct slice suffix)
{
	return s.len >= suffix.len && slice_equal(slice_from(s, s.len - suffix.len), suffix);
}

int slice_compare(struct slice a, struct slice b)
{
	size_t common = MIN_OF(a.len, b.len);
	int order = common ? memcmp(a.ptr, b.ptr, common) : 0;
	if (order)
		return order;
	return a.len < b.len ? -1 : a.len > b.len;
}

size_t slice_find_char(struct slice s, char c)
{
	const char *at = s.len ? memchr(s.ptr, c, s.len) : NULL;
	return at ? (size_t)(at - s.ptr) : s.len;
}

size_t slice_find(struct slice s, struct slice needle)
{
	if (needle.len == 0)
		return 0;
	if (s.len < needle.len)
		return s.len;
	const char *at = memmem(s.ptr, s.len, needle.ptr, needle.len);
	return at ? (size_t)(at - s.ptr) : s.len;
}

struct slice slice_trim(struct slice s)
{
	size_t from = 0;
	size_t to = s.len;
	while (from < to && ascii_is_space(AT(s, from)))
		from++;
	while (to > from && ascii_is_space(AT(s, to - 1)))
		to--;
	return slice_range(s, from, to);
}

bool slice_split(struct slice *rest, char separator, struct slice *ret_part)
{
	if (!rest->ptr)
		return false;
	size_t at = slice_find_char(*rest, separator);
	*ret_part = slice_range(*rest, 0, at);
	*rest = at < rest->len ? slice_from(*rest, at + 1) : SLICE_NONE;
	return true;
}

bool slice_parse_u64(struct slice s, uint64_t *ret_value)
{
	if (s.len == 0)
		return false;
	uint64_t value = 0;
	for (size_t i = 0; i < s.len; i++) {
		if (!ascii_is_digit(AT(s, i)))
			return false;
		if (__builtin_mul_overflow(value, 10, &value) ||
			__builtin_add_overflow(value, (uint64_t)(AT(s, i) - '0'), &value))
			return false;
	}
	*ret_value = value;
	return true;
}

bool slice_parse_u32(struct slice s, uint32_t *ret_value)
{
	uint64_t value;
	if (!slice_parse_u64(s, &value) || value > UINT32_MAX)
		return false;
	*ret_value = (uint32_t)value;
	return true;
}

bool slice_is_ascii(struct slice s)
{
	for (size_t i = 0; i < s.len; i++)
		if ((unsigned char)AT(s, i) >= 0x80)
			return false;
	return true;
}

struct slice slice_truncate_utf8(struct slice s, size_t max)
{
	/* A sequence has at most three continuation bytes. Without that bound, invalid text could
	 * give an empty result, and a caller that takes piece after piece would never end. */
	for (int i = 0; i < 3 && max && max < s.len && (AT(s, max) & 0xc0) == 0x80; i++)
		max--;
	return slice_range(s, 0, max);
}

bool slice_has_word(struct slice list, struct slice word)
{
	struct slice one;
	while (word.len && slice_split(&list, ' ', &one))
		if (slice_equal_nocase(one, word))
			return true;
	return false;
}
