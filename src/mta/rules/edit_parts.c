/* Replaces MIME parts in a message, and encodes their bodies. */

#include "mta/rules/edit_parts.h"

#include "format/text/encoding.h"
#include "format/text/quoted_printable.h"

#define BASE64_LINE_BYTES 57

bool is_coding_field(struct slice name)
{
	return slice_equal_nocase(name, SLICE("Content-Transfer-Encoding")) ||
	       slice_equal_nocase(name, SLICE("Content-MD5")) ||
	       slice_equal_nocase(name, SLICE("Content-Length"));
}

bool is_type_or_coding_field(struct slice name)
{
	return is_coding_field(name) || slice_equal_nocase(name, SLICE("Content-Type"));
}

bool is_content_field(struct slice name)
{
	return slice_starts_with_nocase(name, SLICE("Content-"));
}

void append_field(struct buf *out, const struct header_field *field)
{
	buf_append(out, field->raw);
	if (!slice_ends_with(field->raw, SLICE("\n")))
		buf_append(out, SLICE("\r\n"));
}

void rewrite_part(
	struct rewrite *rewrite, const struct mime_part *part, bool (*drops)(struct slice name))
{
	struct buf *out = &rewrite->out;
	struct slice header = mime_header(part, rewrite->content);
	struct header_field field;
	bool needs_version = drops && (!part->parent || part->parent->kind == MIME_MESSAGE);
	buf_append(out, slice_range(rewrite->content, rewrite->copied, part->header_start));
	if (out->len && AT(*out, out->len - 1) != '\n')
		buf_append(out, SLICE("\r\n"));
	while (header_next(&header, &field)) {
		needs_version &= !slice_equal_nocase(field.name, SLICE("MIME-Version"));
		if (!drops || !drops(field.name))
			append_field(out, &field);
	}
	if (needs_version)
		buf_append(out, SLICE("MIME-Version: 1.0\r\n"));
	rewrite->copied = part->body_end;
	rewrite->has_changed = true;
}

struct slice rewrite_finish(struct rewrite *rewrite)
{
	if (!rewrite->has_changed)
		return rewrite->content;
	buf_append(&rewrite->out, slice_from(rewrite->content, rewrite->copied));
	return buf_as_slice(&rewrite->out);
}

void append_base64_lines(struct buf *out, struct slice bytes)
{
	for (size_t at = 0; at < bytes.len; at += BASE64_LINE_BYTES) {
		base64_encode(out, slice_range(bytes, at, at + BASE64_LINE_BYTES));
		buf_append(out, SLICE("\r\n"));
	}
}

void append_encoded_body(struct buf *out, struct slice bytes, bool is_text, struct slice rest)
{
	buf_printf(out, "Content-Transfer-Encoding: %s\r\n\r\n",
		is_text ? "quoted-printable" : "base64");
	if (is_text)
		append_quoted_printable(out, bytes);
	else
		append_base64_lines(out, bytes);
	/* An empty part shares its last line break with the next boundary. */
	if (slice_starts_with(rest, SLICE("-")))
		buf_append(out, SLICE("\r\n"));
	else if (!rest.len && !slice_ends_with(buf_as_slice(out), SLICE("\n")))
		buf_append(out, SLICE("=\r\n"));
}

bool part_is_protected(const struct mime_part *part)
{
	static const char *const subtypes[] = {"pkcs7-mime", "x-pkcs7-mime", "pkcs7-signature",
		"x-pkcs7-signature", "pgp-signature", "pgp-encrypted"};
	if (slice_equal_nocase(part->type, SLICE("multipart")))
		return slice_equal_nocase(part->subtype, SLICE("signed")) ||
		       slice_equal_nocase(part->subtype, SLICE("encrypted"));
	for (size_t i = 0; i < ARRAY_SIZE(subtypes); i++)
		if (slice_equal_nocase(part->subtype, slice_from_cstr(subtypes[i])))
			return slice_equal_nocase(part->type, SLICE("application"));
	return false;
}
