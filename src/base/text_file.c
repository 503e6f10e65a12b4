/* Detects the encoding of saved text and converts it to UTF-8 with LF line ends. */

#include "base/text_file.h"

#include <errno.h>
#include <stdlib.h>
#include <unicode/utf16.h>
#include <unicode/utf8.h>

#define UTF8_MARK "\xef\xbb\xbf"
#define DOS_END_OF_FILE '\x1a'

struct encoding {
	size_t width; /* of a code unit, in bytes */
	bool is_big_endian;
};

/* Detects the encoding by the byte order mark, or by the NULs that two leading ASCII characters
 * have in UTF-16. */
static struct encoding detect(struct slice bytes)
{
	const char *b = bytes.ptr;
	if (slice_starts_with(bytes, SLICE("\xff\xfe\0\0")))
		return (struct encoding){4, false};
	if (slice_starts_with(bytes, SLICE("\0\0\xfe\xff")))
		return (struct encoding){4, true};
	bool is_long = bytes.len >= 4;
	if (slice_starts_with(bytes, SLICE("\xff\xfe")) ||
		(is_long && b[0] && !b[1] && b[2] && !b[3]))
		return (struct encoding){2, false};
	if (slice_starts_with(bytes, SLICE("\xfe\xff")) ||
		(is_long && !b[0] && b[1] && !b[2] && b[3]))
		return (struct encoding){2, true};
	return (struct encoding){1, false};
}

static uint32_t unit_at(struct slice bytes, size_t at, struct encoding encoding)
{
	uint32_t unit = 0;
	for (size_t i = 0; i < encoding.width; i++) {
		size_t offset = encoding.is_big_endian ? i : encoding.width - 1 - i;
		unit = unit << 8 | (uint8_t)AT(bytes, at + offset);
	}
	return unit;
}

/* `out` has room for one and a half times the input. */
static bool transcode(struct slice bytes, struct encoding encoding, uint8_t *out, size_t *ret_len)
{
	size_t len = 0;
	bool is_valid = bytes.len % encoding.width == 0;
	for (size_t at = 0; is_valid && at < bytes.len; at += encoding.width) {
		uint32_t code = unit_at(bytes, at, encoding);
		if (encoding.width == 2 && U16_IS_LEAD(code) && at + 2 < bytes.len &&
			U16_IS_TRAIL(unit_at(bytes, at + 2, encoding))) {
			at += 2;
			code = (uint32_t)U16_GET_SUPPLEMENTARY(code, unit_at(bytes, at, encoding));
		}
		is_valid = code <= 0x10ffff && !U_IS_SURROGATE(code);
		if (is_valid)
			U8_APPEND_UNSAFE(out, len, code);
	}
	*ret_len = len;
	return is_valid;
}

/* Joined files have a byte order mark at the start of each part, so any line may begin with one.
 * Returns the new length. */
static size_t normalise(char *text, size_t len)
{
	size_t out = 0;
	for (size_t at = 0; at < len; at++) {
		bool begins_line = !out || text[out - 1] == '\n';
		if (begins_line &&
			slice_starts_with(slice_of(text + at, len - at), SLICE(UTF8_MARK))) {
			at += strlen(UTF8_MARK) - 1;
		} else if (text[at] == '\r') {
			at += at + 1 < len && text[at + 1] == '\n';
			text[out++] = '\n';
		} else if (!(begins_line && text[at] == DOS_END_OF_FILE && at + 1 == len)) {
			text[out++] = text[at];
		}
	}
	explicit_bzero(text + out, len - out + 1);
	return out;
}

struct error *text_decode(struct op *op, struct slice bytes, struct slice *ret_text)
{
	struct encoding encoding = detect(bytes);
	size_t len = bytes.len;
	char *text = arena_alloc_raw(&op->arena, len + (encoding.width > 1 ? len / 2 : 0) + 1);
	*ret_text = SLICE("");
	if (encoding.width == 1) {
		if (len)
			memcpy(text, bytes.ptr, len);
	} else if (!transcode(bytes, encoding, (uint8_t *)text, &len)) {
		explicit_bzero(text, len);
		return op_fail(op, ERR_INVALID,
			"it begins as UTF-%zu but is cut off or mixes encodings; save it as UTF-8",
			encoding.width * 8);
	}
	*ret_text = slice_of(text, normalise(text, len));
	return NULL;
}

void text_wipe(struct slice text)
{
	if (text.len)
		explicit_bzero((void *)(uintptr_t)text.ptr, text.len);
}

/* Unlike realloc(), this wipes the old block, which may hold a secret. */
static char *grow(char *bytes, size_t len, size_t capacity)
{
	char *larger = heap_alloc(capacity);
	memcpy(larger, bytes, len);
	explicit_bzero(bytes, len);
	free(bytes);
	return larger;
}

static bool ends_line(struct slice bytes)
{
	struct encoding encoding = detect(bytes);
	return bytes.len % encoding.width == 0 &&
	       unit_at(bytes, bytes.len - encoding.width, encoding) == '\n';
}

static struct error *cannot_read(struct op *op, const char *name, const char *cause)
{
	return op_fail(op, ERR_INVALID, "cannot read %s: %s", name, cause);
}

static struct error *read_stream(struct op *op, FILE *stream, const char *name, size_t max_bytes,
	bool is_one_line, struct slice *ret_text)
{
	size_t len = 0, capacity = KIB(4);
	char *bytes = heap_alloc(capacity);
	*ret_text = SLICE("");
	for (bool has_more = true; has_more && len <= max_bytes;) {
		if (len == capacity) {
			capacity = MIN_OF(capacity * 2, max_bytes + 1);
			bytes = grow(bytes, len, capacity);
		}
		size_t wanted = is_one_line ? 1 : capacity - len;
		size_t got = fread(bytes + len, 1, wanted, stream);
		len += got;
		has_more = got == wanted && !(is_one_line && ends_line(slice_of(bytes, len)));
	}
	struct error *err;
	if (ferror(stream))
		err = op_fail(op, ERR_INVALID, "%s", strerror(errno));
	else if (len > max_bytes)
		err = op_fail(op, ERR_INVALID, "it is too large (over %zu bytes)", max_bytes);
	else
		err = text_decode(op, slice_of(bytes, len), ret_text);
	explicit_bzero(bytes, len);
	free(bytes);
	return err ? cannot_read(op, name, err->message) : NULL;
}

struct error *text_stream_read(
	struct op *op, FILE *stream, const char *name, size_t max_bytes, struct slice *ret_text)
{
	return read_stream(op, stream, name, max_bytes, false, ret_text);
}

struct error *text_stream_read_line(
	struct op *op, FILE *stream, const char *name, size_t max_bytes, struct slice *ret_text)
{
	return read_stream(op, stream, name, max_bytes, true, ret_text);
}

struct error *text_file_read(
	struct op *op, const char *path, size_t max_bytes, struct slice *ret_text)
{
	*ret_text = SLICE("");
	FILE *file = fopen(path, "re");
	if (!file)
		return cannot_read(op, path, strerror(errno));
	(void)setvbuf(file, NULL, _IONBF, 0); /* stdio's buffer would keep a copy of a secret */
	struct error *err = text_stream_read(op, file, path, max_bytes, ret_text);
	(void)fclose(file);
	return err;
}

struct error *text_file_require_utf8(struct op *op, const char *path, bool allows_mark)
{
	char bytes[4];
	FILE *file = fopen(path, "re");
	if (!file)
		return NULL;
	struct slice start = slice_of(bytes, fread(bytes, 1, sizeof(bytes), file));
	(void)fclose(file);
	size_t width = detect(start).width;
	if (width > 1)
		return op_fail(op, ERR_INVALID, "%s is UTF-%zu; save it as UTF-8", path, width * 8);
	if (!allows_mark && slice_starts_with(start, SLICE(UTF8_MARK)))
		return op_fail(op, ERR_INVALID,
			"%s begins with a byte order mark; save it without one", path);
	return NULL;
}
