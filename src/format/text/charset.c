/* Most mail is ASCII or valid UTF-8, and ICU is slow in comparison, so conversion and folding avoid
 * ICU where they can. Folding lowers the case of ASCII runs directly, and passes only the rest to
 * ICU. Normalisation needs buffers many times the size of its input, so long text is folded in
 * pieces of at most 64 KiB. A search carries the end of each piece over to the next, and so finds a
 * match that spans both. */

#include "format/text/charset.h"

#include <unicode/ucnv.h>
#include <unicode/ucnv_cb.h>
#include <unicode/unorm2.h>
#include <unicode/ustring.h>

#include "base/buf.h"
#include "base/writer.h"
#include "format/text/charset_label.h"

#define PIECE_SIZE KIB(64)
/* A shorter run of ASCII is not worth another call of ICU. */
#define ASCII_RUN_MIN 32

bool charset_is_known(struct slice charset)
{
	return charset_find(charset) != NULL;
}

/* The length of the ASCII text at the start, found eight bytes at a time. */
static size_t ascii_length(struct slice text)
{
	size_t at = 0;
	for (uint64_t eight; at + sizeof(eight) <= text.len; at += sizeof(eight)) {
		LOAD(&eight, text, at);
		if (eight & 0x8080808080808080U)
			break;
	}
	while (at < text.len && (unsigned char)AT(text, at) < 0x80)
		at++;
	return at;
}

static bool is_ascii(struct slice text)
{
	return ascii_length(text) == text.len;
}

/* Whether some byte sequence is a UTF-8 character beyond ASCII. */
static bool has_utf8_character(struct slice text)
{
	for (int32_t at = 0; at < (int32_t)text.len;) {
		UChar32 c;
		U8_NEXT(text.ptr, at, (int32_t)text.len, c);
		if (c >= 0x80)
			return true;
	}
	return false;
}

/* Guesses the charset of text that declares none. One valid multi-byte character is enough for
 * UTF-8, because the text may be damaged or truncated. */
static const struct charset *detect(struct slice bytes)
{
	if (slice_find(bytes, SLICE("\x1b$B")) < bytes.len && is_ascii(bytes))
		return charset_find(SLICE("iso-2022-jp"));
	if (slice_starts_with(bytes, SLICE("\xff\xfe")) ||
		slice_starts_with(bytes, SLICE("\xfe\xff")))
		return charset_find(SLICE("utf-16"));
	return charset_find(is_ascii(bytes) || has_utf8_character(bytes) ? SLICE("utf-8")
									 : SLICE("windows-1252"));
}

static struct slice from_latin10(struct arena *arena, struct slice bytes)
{
	static const uint16_t from_a0[0x100 - 0xa0] = {0xa0, 0x104, 0x105, 0x141, 0x20ac, 0x201e,
		0x160, 0xa7, 0x161, 0xa9, 0x218, 0xab, 0x179, 0xad, 0x17a, 0x17b, 0xb0, 0xb1, 0x10c,
		0x142, 0x17d, 0x201d, 0xb6, 0xb7, 0x17e, 0x10d, 0x219, 0xbb, 0x152, 0x153, 0x178,
		0x17c, 0xc0, 0xc1, 0xc2, 0x102, 0xc4, 0x106, 0xc6, 0xc7, 0xc8, 0xc9, 0xca, 0xcb,
		0xcc, 0xcd, 0xce, 0xcf, 0x110, 0x143, 0xd2, 0xd3, 0xd4, 0x150, 0xd6, 0x15a, 0x170,
		0xd9, 0xda, 0xdb, 0xdc, 0x118, 0x21a, 0xdf, 0xe0, 0xe1, 0xe2, 0x103, 0xe4, 0x107,
		0xe6, 0xe7, 0xe8, 0xe9, 0xea, 0xeb, 0xec, 0xed, 0xee, 0xef, 0x111, 0x144, 0xf2,
		0xf3, 0xf4, 0x151, 0xf6, 0x15b, 0x171, 0xf9, 0xfa, 0xfb, 0xfc, 0x119, 0x21b, 0xff};
	char *utf8 = arena_alloc_raw(arena, bytes.len * 3);
	int32_t len = 0;
	for (size_t i = 0; i < bytes.len; i++) {
		unsigned char c = (unsigned char)AT(bytes, i);
		UChar32 code = c < 0xa0 ? c : from_a0[c - 0xa0];
		U8_APPEND_UNSAFE(utf8, len, code);
	}
	return slice_of(utf8, (size_t)len);
}

/* Writes U+FFFD where ICU would write a control character for some charsets. ICU also reports two
 * adjacent escape sequences, which are normal where encoded words were joined. */
static void substitute(const void *context, UConverterToUnicodeArgs *args, const char *bytes,
	int32_t length, UConverterCallbackReason reason, UErrorCode *status)
{
	static const UChar replacement = 0xfffd;
	const struct charset *charset = context;
	if (reason > UCNV_IRREGULAR)
		return;
	*status = U_ZERO_ERROR;
	if (reason != UCNV_IRREGULAR || charset->kind != CHARSET_SHIFTING)
		ucnv_cbToUWriteUChars(args, &replacement, 1, 0, status);
}

bool charset_to_utf8(
	struct arena *arena, struct slice label, struct slice bytes, struct slice *ret_utf8)
{
	const struct charset *charset = charset_find(label);
	/* Refuse huge input, because ICU's lengths are int32_t and one byte may become four. */
	if (!charset || bytes.len > INT32_MAX / 8)
		return false;
	if (charset->kind == CHARSET_UNDECLARED)
		charset = detect(bytes);
	if (bytes.len == 0 || (charset->kind == CHARSET_UTF8 && utf8_is_valid(bytes)) ||
		(charset->kind == CHARSET_PLAIN && is_ascii(bytes))) {
		*ret_utf8 = bytes;
		return true;
	}
	if (charset->kind == CHARSET_LATIN10) {
		*ret_utf8 = from_latin10(arena, bytes);
		return true;
	}
	UErrorCode status = U_ZERO_ERROR;
	UConverter *converter = ucnv_open(charset->converter, &status);
	if (U_FAILURE(status))
		return false;
	ucnv_setToUCallBack(converter, substitute, charset, NULL, NULL, &status);
	size_t capacity = bytes.len * 3 + 16;
	char *utf8 = arena_alloc_raw(arena, capacity);
	int32_t len = ucnv_toAlgorithmic(UCNV_UTF8, converter, utf8, (int32_t)capacity, bytes.ptr,
		(int32_t)bytes.len, &status);
	if (status == U_BUFFER_OVERFLOW_ERROR) {
		status = U_ZERO_ERROR;
		utf8 = arena_alloc_raw(arena, (size_t)len + 1);
		len = ucnv_toAlgorithmic(UCNV_UTF8, converter, utf8, len + 1, bytes.ptr,
			(int32_t)bytes.len, &status);
	}
	ucnv_close(converter);
	if (U_FAILURE(status))
		return false;
	*ret_utf8 = slice_of(utf8, (size_t)len);
	return true;
}

struct slice charset_decode(struct arena *arena, struct slice label, struct slice bytes)
{
	struct slice utf8;
	if (charset_to_utf8(arena, label, bytes, &utf8) ||
		charset_to_utf8(arena, SLICE_NONE, bytes, &utf8))
		return utf8;
	return bytes;
}

bool utf8_is_valid(struct slice text)
{
	size_t i = 0;
	while (i < text.len) {
		unsigned char c = (unsigned char)AT(text, i);
		if (c < 0x80) {
			i += ascii_length(slice_from(text, i));
			continue;
		}
		size_t left = text.len - i;
		UChar32 code = 0;
		int32_t at = 0;
		U8_NEXT(SPAN(text, i, MIN_OF(left, 4)), at, (int32_t)MIN_OF(left, 4), code);
		if (code < 0)
			return false;
		i += (size_t)at;
	}
	return true;
}

/* Converts to UTF-16 in the arena, with U+FFFD for invalid UTF-8. text.len must be below 2^30. */
static UChar *to_utf16(struct arena *arena, struct slice text, int32_t *ret_len)
{
	UErrorCode status = U_ZERO_ERROR;
	UChar *wide = arena_alloc_raw(arena, (text.len + 1) * sizeof(*wide));
	u_strFromUTF8WithSub(wide, (int32_t)text.len + 1, ret_len, text.ptr, (int32_t)text.len,
		0xfffd, NULL, &status);
	return U_FAILURE(status) ? NULL : wide;
}

/* Normalisation turns one UTF-16 unit into at most this many (U+FDFA in NFKC). */
#define GROWTH 18

static UChar *normalise_wide(
	struct arena *arena, const UNormalizer2 *form, const UChar *wide, int32_t *inout_len)
{
	UErrorCode status = U_ZERO_ERROR;
	int32_t capacity = *inout_len * GROWTH + 16;
	UChar *normal = arena_alloc_raw(arena, (size_t)capacity * sizeof(*normal));
	*inout_len = unorm2_normalize(form, wide, *inout_len, normal, capacity, &status);
	return U_FAILURE(status) ? NULL : normal;
}

/* Applies `form`, and then `then` unless that is NULL. */
static bool normalise(struct arena *arena, const UNormalizer2 *form, const UNormalizer2 *then,
	struct slice text, struct slice *ret_text)
{
	int32_t len;
	if (text.len > PIECE_SIZE * 8)
		return false;
	UChar *wide = to_utf16(arena, text, &len);
	if (wide)
		wide = normalise_wide(arena, form, wide, &len);
	if (wide && then)
		wide = normalise_wide(arena, then, wide, &len);
	if (!wide)
		return false;
	UErrorCode status = U_ZERO_ERROR;
	char *utf8 = arena_alloc_raw(arena, (size_t)len * 3 + 1);
	int32_t utf8_len;
	u_strToUTF8WithSub(utf8, len * 3 + 1, &utf8_len, wide, len, 0xfffd, NULL, &status);
	if (U_FAILURE(status))
		return false;
	*ret_text = slice_of(utf8, (size_t)utf8_len);
	return true;
}

bool utf8_to_nfc(struct arena *arena, struct slice text, struct slice *ret_nfc)
{
	if (is_ascii(text)) {
		*ret_nfc = text;
		return true;
	}
	UErrorCode status = U_ZERO_ERROR;
	const UNormalizer2 *form = unorm2_getNFCInstance(&status);
	return U_SUCCESS(status) && utf8_is_valid(text) &&
	       normalise(arena, form, NULL, text, ret_nfc);
}

static struct slice fold_ascii(struct arena *arena, struct slice text)
{
	struct byte_writer folded = writer_in(arena, text.len + 1);
	size_t at = 0;
	/* The compiler vectorises a block, which needs no bounds check for each byte. */
	for (char block[32]; at + sizeof(block) <= text.len; at += sizeof(block)) {
		LOAD(&block, text, at);
		for (size_t i = 0; i < sizeof(block); i++)
			block[i] = ascii_lower(block[i]);
		PUT_BYTES(&folded, slice_of(block, sizeof(block)));
	}

	for (; at < text.len; at++)
		PUT(&folded, ascii_lower(AT(text, at)));
	return written(&folded);
}

static struct slice fold_unicode(struct arena *arena, struct slice text)
{
	UErrorCode status = U_ZERO_ERROR;
	const UNormalizer2 *form = unorm2_getNFKCCasefoldInstance(&status);
	const UNormalizer2 *decomposed = unorm2_getNFDInstance(&status);
	struct slice folded;
	if (U_FAILURE(status) || !normalise(arena, form, decomposed, text, &folded))
		return fold_ascii(arena, text);
	return folded;
}

/* Returns the length of the text before its first long run of ASCII. */
static size_t unicode_length(struct slice text)
{
	size_t end = 0;
	for (size_t at = 0; at < text.len && at < end + ASCII_RUN_MIN; at++)
		if ((unsigned char)AT(text, at) >= 0x80)
			end = at + 1;
	return end;
}

/* Folds text of at most PIECE_SIZE bytes. Only the runs that are not ASCII go to ICU. The result is
 * the same, because it is decomposed and no combining mark moves across an ASCII character. */
static struct slice fold_piece(struct arena *arena, struct slice text)
{
	if (is_ascii(text))
		return fold_ascii(arena, text);
	struct buf all = buf_heap();
	while (text.len) {
		struct arena_mark mark = arena_mark(arena);
		const size_t ascii = ascii_length(text);
		const struct slice run = slice_range(text, 0, ascii ? ascii : unicode_length(text));
		buf_append(&all, ascii ? fold_ascii(arena, run) : fold_unicode(arena, run));
		arena_release(arena, mark);
		text = slice_from(text, run.len);
	}
	struct slice folded = arena_dup(arena, buf_as_slice(&all));
	buf_done(&all);
	return folded;
}

/* Chooses where to split the text: after a line break if the piece has one, since nothing combines
 * with that, and otherwise at a character boundary. */
static size_t piece_length(struct slice text)
{
	if (text.len <= PIECE_SIZE)
		return text.len;
	const char *line = memrchr(text.ptr, '\n', PIECE_SIZE);
	if (line)
		return (size_t)(line - text.ptr) + 1;
	size_t end = PIECE_SIZE;
	while (end > PIECE_SIZE - 4 && ((unsigned char)AT(text, end) & 0xc0) == 0x80)
		end--;
	return end;
}

struct slice utf8_fold(struct arena *arena, struct slice text)
{
	if (text.len <= PIECE_SIZE)
		return fold_piece(arena, text);
	struct buf all = buf_heap();
	while (text.len) {
		struct arena_mark mark = arena_mark(arena);
		size_t length = piece_length(text);
		buf_append(&all, fold_piece(arena, slice_range(text, 0, length)));
		arena_release(arena, mark);
		text = slice_from(text, length);
	}
	struct slice folded = arena_dup(arena, buf_as_slice(&all));
	buf_done(&all);
	return folded;
}

bool utf8_contains(struct arena *arena, struct slice text, struct slice folded_needle)
{
	if (folded_needle.len == 0)
		return true;
	struct arena_mark mark = arena_mark(arena);
	size_t overlap = folded_needle.len - 1;
	char *tail = arena_alloc_raw(arena, overlap + 1);
	size_t tail_len = 0;
	bool found = false;
	while (text.len && !found) {
		struct arena_mark round = arena_mark(arena);
		size_t length = piece_length(text);
		struct slice piece = fold_piece(arena, slice_range(text, 0, length));
		struct byte_writer joined = writer_in(arena, tail_len + piece.len + 1);
		PUT_BYTES(&joined, slice_of(tail, tail_len));
		PUT_BYTES(&joined, piece);
		struct slice window = written(&joined);
		found = slice_find(window, folded_needle) < window.len;
		tail_len = MIN_OF(overlap, window.len);
		COPY_BYTES(tail, overlap, slice_from(window, window.len - tail_len));
		arena_release(arena, round);
		text = slice_from(text, length);
	}
	arena_release(arena, mark);
	return found;
}

static bool is_continuation(char c)
{
	return (c & 0xc0) == 0x80;
}

struct slice first_characters(struct slice text, uint64_t count)
{
	size_t len = 0;
	for (; len < text.len; len++)
		if (!is_continuation(AT(text, len)) && count-- == 0)
			break;
	return slice_range(text, 0, len);
}
