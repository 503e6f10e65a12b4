/* Wraps a message's content in multipart/signed (RFC 8551 3.5.3). */

#include "format/text/encoding.h"
#include "mta/rules/edit_parts.h"
#include "mta/smime/smime.h"

#define LINE_MAX_BYTES 998

/* Would every server on the way pass these bytes on unchanged? */
static bool is_seven_bit(struct slice body)
{
	for (size_t i = 0, column = 0; i < body.len; i++) {
		unsigned char c = (unsigned char)AT(body, i);
		if (c == '\r' && i + 1 < body.len && AT(body, i + 1) == '\n') {
			column = 0;
			i++;
		} else if (!c || c > 0x7f || c == '\r' || c == '\n' || ++column > LINE_MAX_BYTES) {
			return false;
		}
	}
	return true;
}

static bool needs_encoding(const struct mime_part *part, struct slice content)
{
	for (const struct mime_part *outer = part->parent; outer; outer = outer->parent)
		if (part_is_protected(outer))
			return false;
	return part->kind == MIME_LEAF && !part_is_implicit(part) &&
	       !slice_equal_nocase(part->type, SLICE("message")) &&
	       transfer_encoding_of(part->encoding) == ENCODING_IDENTITY &&
	       !is_seven_bit(mime_body(part, content));
}

/* A server that converted an 8-bit part would break the signature (RFC 8551 3.1.3). */
static struct slice encode_parts(struct arena *arena, struct slice content)
{
	struct rewrite rewrite = {.content = content, .out = buf_in(arena)};
	const struct mime_part *root = mime_scan(arena, content);
	for (const struct mime_part *part = root; part; part = mime_next(root, part)) {
		if (!needs_encoding(part, content))
			continue;
		bool has_lines = slice_equal_nocase(part->type, SLICE("text")) &&
				 !slice_equal_nocase(part->encoding, SLICE("binary"));
		rewrite_part(&rewrite, part, is_coding_field);
		append_encoded_body(&rewrite.out, mime_body(part, content), has_lines,
			slice_from(content, part->body_end));
	}
	return rewrite_finish(&rewrite);
}

static void append_entity(struct buf *out, const struct mime_part *root, struct slice content)
{
	struct slice header = mime_header(root, content);
	struct header_field field;
	if (!header_find(header, SLICE("Content-Type"), &field))
		buf_append(out, SLICE("Content-Type: text/plain\r\n"));
	while (header_next(&header, &field))
		if (is_content_field(field.name))
			append_field(out, &field);
	buf_append(out, SLICE("\r\n"));
	buf_append(out, mime_body(root, content));
}

struct error *message_sign(
	struct op *op, struct slice content, const struct edit *edit, struct slice *ret_content)
{
	struct arena *arena = &op->arena;
	struct slice signature;
	content = encode_parts(arena, content);
	const struct mime_part *root = mime_scan(arena, content);
	const char *boundary = uuid_text(arena, uuid_random());
	struct rewrite rewrite = {.content = content, .out = buf_in(arena)};
	struct buf *out = &rewrite.out;
	buf_reserve(out, content.len + KIB(16));
	rewrite_part(&rewrite, root, is_content_field);
	buf_printf(out,
		"Content-Type: multipart/signed; protocol=\"application/pkcs7-signature\";\r\n"
		" micalg=sha-256; boundary=\"%s\"\r\n\r\n--%s\r\n",
		boundary, boundary);
	size_t start = out->len;
	append_entity(out, root, content);
	TRY(smime_sign(op, arena_cstr(arena, edit->name), slice_from(buf_as_slice(out), start),
		&signature));
	buf_printf(out,
		"\r\n--%s\r\nContent-Type: application/pkcs7-signature; name=smime.p7s\r\n"
		"Content-Disposition: attachment; filename=smime.p7s\r\n"
		"Content-Transfer-Encoding: base64\r\n\r\n",
		boundary);
	append_base64_lines(out, signature);
	buf_printf(out, "\r\n--%s--\r\n", boundary);
	*ret_content = buf_as_slice(out);
	return NULL;
}
