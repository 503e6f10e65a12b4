/* Adds a footer to the text and HTML bodies of a message. A part keeps its charset and transfer
 * encoding if they can carry the footer. A part is left alone if it is signed or encrypted, or
 * cannot be converted without loss. */

#include <unicode/utf8.h>

#include "format/text/charset.h"
#include "format/text/encoding.h"
#include "format/text/html_text.h"
#include "format/text/quoted_printable.h"
#include "mta/rules/edit_parts.h"

#define LINE_MAX_BYTES 998

struct footing {
	struct arena *arena;
	const struct edit *edit;
	struct rewrite rewrite;
};

static bool contains(struct slice text, struct slice needle)
{
	return slice_find(text, needle) < text.len;
}

static struct slice parameter(struct footing *f, const struct mime_part *part, struct slice name)
{
	return view_parameter(f->arena, part->parameters, name);
}

static struct slice without_last_break(struct slice text)
{
	while (slice_ends_with(text, SLICE("\n")))
		text.len--;
	return text;
}

/* In format=flowed (RFC 3676), the footer's lines must neither join nor look quoted. */
static struct slice text_footer(struct footing *f, bool is_flowed)
{
	struct buf out = buf_in(f->arena);
	struct slice rest = without_last_break(f->edit->text), line;
	buf_append(&out, SLICE("\r\n"));
	while (slice_split(&rest, '\n', &line)) {
		if (is_flowed && !slice_equal(line, SLICE("-- "))) {
			while (slice_ends_with(line, SLICE(" ")))
				line.len--;
			if (line.len && (AT(line, 0) == ' ' || AT(line, 0) == '>' ||
						slice_starts_with(line, SLICE("From "))))
				buf_append_char(&out, ' ');
		}
		buf_append(&out, line);
		buf_append(&out, SLICE("\r\n"));
	}
	return buf_as_slice(&out);
}

/* The HTML footer is always ASCII, so it fits whatever charset the document declares. */
static struct slice html_footer(struct footing *f)
{
	bool is_markup = f->edit->html.len;
	struct slice text = without_last_break(is_markup ? f->edit->html : f->edit->text);
	struct buf out = buf_in(f->arena);
	buf_append(&out, is_markup ? SLICE("\r\n") : SLICE("\r\n<p>"));
	for (int32_t at = 0; at < (int32_t)text.len;) {
		UChar32 c;
		U8_NEXT_OR_FFFD((const uint8_t *)text.ptr, at, (int32_t)text.len, c);
		if (c == '\n')
			buf_append(&out, is_markup ? SLICE("\r\n") : SLICE("<br>\r\n"));
		else if (c > 0x7f || (!is_markup && (c == '<' || c == '>' || c == '&')))
			buf_printf(&out, "&#%d;", c);
		else
			buf_append_char(&out, (char)c);
	}
	buf_append(&out, is_markup ? SLICE("\r\n") : SLICE("</p>\r\n"));
	return buf_as_slice(&out);
}

/* The footer goes before the last </body>, or else before the last </html>, or else at the end. */
static size_t html_footer_offset(struct slice html)
{
	const struct slice tags[] = {SLICE("</body"), SLICE("</html")};
	for (size_t i = 0; i < ARRAY_SIZE(tags); i++)
		for (size_t at = html.len; at--;)
			if (AT(html, at) == '<' &&
				slice_starts_with_nocase(slice_from(html, at), tags[i]))
				return at;
	return html.len;
}

/* Does an ASCII byte anywhere in the text stand for its ASCII character? */
static bool extends_ascii(struct arena *arena, struct slice charset, struct slice body)
{
	const struct slice sample = SLICE("\r\n<a&#+-~{\\>");
	struct slice decoded;
	if (slice_find_char(body, '\0') < body.len || slice_find_char(body, '\x1b') < body.len)
		return false;
	return !charset_to_utf8(arena, charset, sample, &decoded) || slice_equal(decoded, sample);
}

/* Converts the body to UTF-8. Returns false if the conversion would lose characters. */
static bool convert(struct arena *arena, struct slice charset, struct slice *inout_body)
{
	const struct slice replacement = SLICE("\xef\xbf\xbd");
	if (!charset_is_known(charset) && !slice_is_ascii(*inout_body))
		return false;
	struct slice converted = charset_decode(arena, charset, *inout_body);
	if (!slice_equal(converted, *inout_body) && contains(converted, replacement))
		return false;
	*inout_body = converted;
	return true;
}

static bool may_be_boundary(const struct mime_part *part, struct slice line)
{
	for (const struct mime_part *outer = part->parent; outer; outer = outer->parent)
		if (slice_starts_with(line, SLICE("--")) &&
			slice_starts_with(slice_from(line, 2), outer->boundary))
			return true;
	return false;
}

/* Can the footer follow `before` without a transfer encoding? The footer's first line break ends a
 * line of the original text, which must not become a boundary either. */
static bool fits_unencoded(const struct mime_part *part, struct slice before, struct slice footer)
{
	size_t start = before.len;
	while (start && AT(before, start - 1) != '\n')
		start--;
	bool fits = !may_be_boundary(part, slice_from(before, start)) &&
		    (slice_is_ascii(footer) || slice_equal_nocase(part->encoding, SLICE("8bit")) ||
			    slice_equal_nocase(part->encoding, SLICE("binary")));
	for (struct slice line; fits && slice_split(&footer, '\n', &line);)
		fits = line.len <= LINE_MAX_BYTES && !may_be_boundary(part, line);
	return fits;
}

static void write_part(struct footing *f, const struct mime_part *part, struct slice body,
	enum transfer_encoding encoding, const char *new_type)
{
	struct buf *out = &f->rewrite.out;
	bool keeps_header =
		!new_type && encoding == transfer_encoding_of(part->encoding) && !part->md5.len;
	rewrite_part(&f->rewrite, part,
		keeps_header ? NULL
		: new_type   ? is_type_or_coding_field
			     : is_coding_field);
	if (new_type)
		buf_printf(out, "Content-Type: %s\r\n", new_type);
	if (!keeps_header)
		buf_printf(out, "Content-Transfer-Encoding: %s\r\n",
			encoding == ENCODING_BASE64 ? "base64"
			: encoding == ENCODING_QUOTED_PRINTABLE
				? "quoted-printable"
				: arena_cstr(f->arena, part->encoding));
	buf_append(out, SLICE("\r\n"));
	if (encoding == ENCODING_BASE64)
		append_base64_lines(out, body);
	else if (encoding == ENCODING_QUOTED_PRINTABLE)
		append_quoted_printable(out, body);
	else
		buf_append(out, body);
	/* A message ends with a line break, and so does what precedes a boundary. */
	struct slice rest = slice_from(f->rewrite.content, part->body_end);
	if (!slice_ends_with(buf_as_slice(out), SLICE("\n")) && (!rest.len || AT(rest, 0) == '-'))
		buf_append(out, SLICE("\r\n"));
}

static void add_to_text(struct footing *f, const struct mime_part *part, bool is_html)
{
	enum transfer_encoding encoding = transfer_encoding_of(part->encoding);
	struct slice body =
		transfer_decode(f->arena, encoding, mime_body(part, f->rewrite.content));
	struct slice charset = parameter(f, part, SLICE("charset"));
	bool is_flowed = slice_equal_nocase(parameter(f, part, SLICE("format")), SLICE("flowed"));
	bool deletes_spaces = slice_equal_nocase(parameter(f, part, SLICE("delsp")), SLICE("yes"));
	struct slice footer = is_html ? html_footer(f) : text_footer(f, is_flowed);
	const char *new_type = NULL;
	if (encoding == ENCODING_UNKNOWN || contains(body, SLICE("-----BEGIN PGP ")))
		return;
	if (is_html && !charset.len)
		charset = html_declared_charset(body);
	if (!slice_equal_nocase(charset, SLICE("utf-8")) &&
		!(slice_is_ascii(footer) && extends_ascii(f->arena, charset, body))) {
		if (!convert(f->arena, charset, &body))
			return;
		new_type = arena_printf(f->arena, "text/%s; charset=utf-8%s%s",
			is_html ? "html" : "plain", is_flowed ? "; format=flowed" : "",
			is_flowed && deletes_spaces ? "; delsp=yes" : "");
	}
	size_t offset = is_html ? html_footer_offset(body) : body.len;
	struct buf joined = buf_in(f->arena);
	buf_append(&joined, slice_range(body, 0, offset));
	if (!is_html && body.len && !slice_ends_with(body, SLICE("\n")))
		buf_append(&joined, SLICE("\r\n"));
	buf_append(&joined, footer);
	buf_append(&joined, slice_from(body, offset));
	if (encoding == ENCODING_IDENTITY &&
		(new_type || !fits_unencoded(part, slice_range(body, 0, offset), footer)))
		encoding = ENCODING_QUOTED_PRINTABLE;
	if (encoding == ENCODING_IDENTITY || !part_is_implicit(part))
		write_part(f, part, buf_as_slice(&joined), encoding, new_type);
}

static bool is_file(struct footing *f, const struct mime_part *part)
{
	return slice_equal_nocase(part->disposition, SLICE("attachment")) ||
	       parameter(f, part, SLICE("name")).len ||
	       view_parameter(f->arena, part->disposition_parameters, SLICE("filename")).len;
}

/* Adds the footer to every alternative of a multipart/alternative, and otherwise to the first part
 * that is not an attached file. */
static void add_to_part(struct footing *f, const struct mime_part *part)
{
	bool is_html = slice_equal_nocase(part->subtype, SLICE("html"));
	if (part_is_protected(part) || is_file(f, part))
		return;
	if (slice_equal_nocase(part->type, SLICE("text")) &&
		(is_html || slice_equal_nocase(part->subtype, SLICE("plain"))))
		add_to_text(f, part, is_html);
	if (part->kind != MIME_MULTIPART)
		return;
	for (const struct mime_part *child = part->first_child; child; child = child->next) {
		add_to_part(f, child);
		if (!is_file(f, child) && !slice_equal_nocase(part->subtype, SLICE("alternative")))
			return;
	}
}

struct slice footer_add(struct arena *arena, struct slice content, const struct edit *edit)
{
	struct footing f = {arena, edit, {.content = content, .out = buf_in(arena)}};
	add_to_part(&f, mime_scan(arena, content));
	return rewrite_finish(&f.rewrite);
}
