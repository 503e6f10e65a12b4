#include "base/ascii.h"
#include "format/text/quoted_printable.h"
#include "mta/intake/long_lines.h"

#include "format/text/encoding.h"
#include "mta/rules/edit_parts.h"

/* The length of the first line without its end. */
static size_t line_length(struct slice text)
{
	size_t end = slice_find_char(text, '\n');
	return end - (end && AT(text, end - 1) == '\r');
}

static bool has_long_line(struct slice text)
{
	for (; text.len > LONG_LINE_MAX; text = slice_from(text, slice_find_char(text, '\n') + 1))
		if (line_length(text) > LONG_LINE_MAX)
			return true;
	return false;
}

static bool is_encoding_field(struct slice name)
{
	return slice_equal_nocase(name, SLICE("Content-Transfer-Encoding"));
}

static struct slice encode_bodies(struct arena *arena, struct slice content)
{
	struct rewrite rewrite = {.content = content, .out = buf_in(arena)};
	const struct mime_part *root = mime_scan(arena, content);
	for (const struct mime_part *part = root; part; part = mime_next(root, part)) {
		enum transfer_encoding encoding = transfer_encoding_of(part->encoding);
		struct slice body = mime_body(part, content);
		if (part->kind != MIME_LEAF || encoding == ENCODING_UNKNOWN || !has_long_line(body))
			continue;
		bool is_base64 = encoding == ENCODING_BASE64;
		rewrite_part(&rewrite, part, is_encoding_field);
		buf_printf(&rewrite.out, "Content-Transfer-Encoding: %s\r\n\r\n",
			is_base64 ? "base64" : "quoted-printable");
		(is_base64 ? append_base64_lines : append_quoted_printable)(
			&rewrite.out, transfer_decode(arena, encoding, body));
		if (part->body_end == content.len &&
			!slice_ends_with(buf_as_slice(&rewrite.out), SLICE("\n")))
			buf_append(&rewrite.out, is_base64 ? SLICE("\r\n") : SLICE("=\r\n"));
	}
	return rewrite_finish(&rewrite);
}

/* Where to break a line that is longer than `room`: before white space, else after a comma, else
 * between two UTF-8 characters. */
static size_t find_break(struct slice line, size_t room)
{
	for (size_t at = room; at > 1; at--)
		if (ascii_is_blank(AT(line, at)) && !ascii_is_blank(AT(line, at - 1)))
			return at;
	for (size_t at = room; at > 1; at--)
		if (AT(line, at - 1) == ',')
			return at;
	size_t at = room;
	while (at > room - 3 && ((uint8_t)AT(line, at) & 0xc0) == 0x80)
		at--;
	return at;
}

static struct slice fold(struct arena *arena, struct slice rest)
{
	struct buf out = buf_in(arena);
	for (size_t room = LONG_LINE_MAX; rest.len;) {
		bool is_long = line_length(slice_range(rest, 0, room + 2)) > room;
		size_t end = is_long ? find_break(rest, room) : slice_find_char(rest, '\n') + 1;
		buf_append(&out, slice_range(rest, 0, end));
		rest = slice_from(rest, end);
		bool needs_space = is_long && !ascii_is_blank(AT(rest, 0));
		if (is_long)
			buf_append(&out, needs_space ? SLICE("\r\n ") : SLICE("\r\n"));
		room = LONG_LINE_MAX - needs_space;
	}
	return buf_as_slice(&out);
}

struct slice long_lines_repair(struct arena *arena, struct slice content)
{
	if (!has_long_line(content))
		return content;
	content = encode_bodies(arena, content);
	return has_long_line(content) ? fold(arena, content) : content;
}
