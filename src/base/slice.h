#pragma once

/* A borrowed byte string, passed by value. It may contain NULs, as mail does, and need not end with
 * one. The functions are pure, except that a failed bounds check aborts. */

#include <string.h>

#include "base/macros.h"

struct slice {
	const char *ptr;
	size_t len;
};

/* For string literals only; usable in static tables. */
#define SLICE(literal)                                          \
	(struct slice)                                          \
	{                                                       \
		.ptr = ("" literal), .len = sizeof(literal) - 1 \
	}
#define SLICE_INIT(literal)                                     \
	{                                                       \
		.ptr = ("" literal), .len = sizeof(literal) - 1 \
	}
#define SLICE_ARG(s) (int)(s).len, (s).ptr
#define SLICE_FMT "%.*s"
#define SLICE_NONE                    \
	(struct slice)                \
	{                             \
		.ptr = NULL, .len = 0 \
	}

/* If set, a failed check on this thread calls it first; see net/session/framer_guard.h. */
extern _Thread_local void (*bounds_handler)(const char *file, int line);

/* Ends the process, because `file` and `line` tried to use bytes that they do not have. */
void bounds_exceeded(size_t wanted, size_t len, const char *file, int line) NORETURN
	__attribute__((cold));

static inline __attribute__((always_inline)) size_t checked_index(
	size_t index, size_t len, const char *file, int line)
{
	if (__builtin_expect(index >= len, 0))
		bounds_exceeded(index, len, file, line);
	return index;
}

/* The byte at `index` of a slice or buffer; in a buffer it can be assigned to. The index is checked
 * in every build, because arenas hide an overrun from the allocator and the compiler. `bytes` is
 * evaluated twice, and `index` once. */
#define AT(bytes, index) \
	((bytes).ptr[checked_index((size_t)(index), (bytes).len, __FILE__, __LINE__)])

static inline __attribute__((always_inline)) size_t checked_span(
	size_t from, size_t count, size_t len, const char *file, int line)
{
	if (__builtin_expect(from > len || count > len - from, 0))
		bounds_exceeded(from + count, len, file, line);
	return from;
}

/* The address of `count` bytes at offset `from` of a slice or buffer, checked like AT(). */
#define SPAN(bytes, from, count) \
	((bytes).ptr +           \
		checked_span((size_t)(from), (size_t)(count), (bytes).len, __FILE__, __LINE__))

/* Fills the object or array at `address` from offset `from` of a slice or buffer. */
#define LOAD(address, bytes, from) \
	memcpy(address, SPAN(bytes, from, sizeof(*(address))), sizeof(*(address)))

static inline void *checked_copy(
	void *to, size_t room, struct slice bytes, const char *file, int line)
{
	checked_span(0, bytes.len, room, file, line);
	return bytes.len ? memmove(to, bytes.ptr, bytes.len) : to;
}

/* Copies a slice to `to`, which has `room` bytes and may overlap it. Returns `to`. */
#define COPY_BYTES(to, room, bytes) checked_copy(to, room, bytes, __FILE__, __LINE__)

static inline struct slice slice_of(const void *ptr, size_t len)
{
	return (struct slice){.ptr = ptr, .len = len};
}

static inline struct slice slice_from_cstr(const char *text)
{
	return (struct slice){.ptr = text, .len = text ? strlen(text) : 0};
}

/* The address after the last byte, to compare with or to subtract from. */
static inline const char *slice_end(struct slice s)
{
	return s.len ? s.ptr + s.len : s.ptr;
}

static inline bool slice_equal(struct slice a, struct slice b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.ptr, b.ptr, a.len) == 0);
}

/* The bytes from `from` up to but not including `to`, clamped to the slice. */
static inline struct slice slice_range(struct slice s, size_t from, size_t to)
{
	to = to > s.len ? s.len : to;
	from = from > to ? to : from;
	return from ? slice_of(s.ptr + from, to - from) : slice_of(s.ptr, to);
}

static inline struct slice slice_from(struct slice s, size_t from)
{
	return slice_range(s, from, s.len);
}

/* ASCII case only. */
bool slice_equal_nocase(struct slice a, struct slice b);
bool slice_starts_with(struct slice s, struct slice prefix);
bool slice_starts_with_nocase(struct slice s, struct slice prefix);
bool slice_ends_with(struct slice s, struct slice suffix);

bool slice_is_ascii(struct slice s);

/* Compares like memcmp. A prefix sorts before the longer slice. */
int slice_compare(struct slice a, struct slice b);

/* Index of the first `c`, or s.len. */
size_t slice_find_char(struct slice s, char c);

/* Index of the first `needle`, or s.len. */
size_t slice_find(struct slice s, struct slice needle);

/* At most the first `max` bytes, without the start of a UTF-8 sequence that `max` would split. */
struct slice slice_truncate_utf8(struct slice s, size_t max);

/* Without leading and trailing spaces, tabs, CRs and LFs. */
struct slice slice_trim(struct slice s);

/* Takes the part before the first `separator` off the front of *rest; *rest keeps what follows it.
 * Returns false when *rest is exhausted (ptr NULL). */
bool slice_split(struct slice *rest, char separator, struct slice *ret_part);

/* Is the word in this list, which is separated by spaces? Case is ignored. */
bool slice_has_word(struct slice list, struct slice word);

/* Decimal digits only, no sign, the whole slice; false on overflow or anything else. */
bool slice_parse_u64(struct slice s, uint64_t *ret_value);
bool slice_parse_u32(struct slice s, uint32_t *ret_value);

static inline char ascii_lower(char c)
{
	return c >= 'A' && c <= 'Z' ? (char)(c + 32) : c;
}

static inline char ascii_upper(char c)
{
	return c >= 'a' && c <= 'z' ? (char)(c - 32) : c;
}

static inline bool ascii_is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static inline bool ascii_is_alpha(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}
