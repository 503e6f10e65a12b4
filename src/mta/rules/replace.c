/* Gives parts of a message new content. A part keeps the fields and parameters that remain true. */

#include "format/header.h"
#include "format/text/encoding.h"
#include "mta/rules/edit_parts.h"

/* Neither quoted-printable nor base64 text can contain this boundary. */
#define BOUNDARY "=_attachment"

bool part_is_replaceable(struct message_view *view, struct view_part *part)
{
	if (part->mime->kind != MIME_LEAF || part_is_implicit(part->mime) ||
		transfer_encoding_of(part->mime->encoding) == ENCODING_UNKNOWN)
		return false;
	for (const struct mime_part *outer = part->mime; outer; outer = outer->parent)
		if (part_is_protected(outer))
			return false;
	struct slice text = view_part_is_text(part) ? view_part_content(view, part) : SLICE("");
	return slice_find(text, SLICE("-----BEGIN PGP ")) == text.len;
}

bool replacement_is_text(const struct edit *edit, const struct view_part *part)
{
	return edit->type.len ? slice_starts_with_nocase(edit->type, SLICE("text/"))
			      : view_part_is_text(part);
}

/* Copies the parameters of the field as they are written, except those whose name starts with
 * `dropped`. */
static void append_parameters(
	struct buf *out, struct slice header, struct slice field_name, struct slice dropped)
{
	struct header_field field;
	if (!header_find(header, field_name, &field))
		return;
	struct slice rest = slice_from(field.value, slice_find_char(field.value, ';'));
	while (rest.len) {
		size_t end = 1;
		for (bool is_quoted = false; end < rest.len && (is_quoted || AT(rest, end) != ';');
			end++)
			if (is_quoted && AT(rest, end) == '\\')
				end++;
			else if (AT(rest, end) == '"')
				is_quoted = !is_quoted;
		struct slice parameter = slice_trim(slice_range(rest, 1, end));
		if (parameter.len &&
			!(dropped.len && slice_starts_with_nocase(parameter, dropped))) {
			buf_append(out, SLICE(";\r\n "));
			buf_append(out, parameter);
		}
		rest = slice_from(rest, end);
	}
}

/* Appends the filename parameter, encoded by RFC 2231 unless the name is plain. */
static void append_file_name(struct buf *out, struct slice name)
{
	bool is_plain = true;
	for (size_t i = 0; i < name.len; i++)
		is_plain &= ascii_is_alpha(AT(name, i)) || ascii_is_digit(AT(name, i)) ||
			    (AT(name, i) && strchr(" .-_", AT(name, i)));
	buf_append(out, is_plain ? SLICE(";\r\n filename=\"") : SLICE(";\r\n filename*=utf-8''"));
	for (size_t i = 0; i < name.len; i++)
		buf_printf(out, is_plain ? "%c" : "%%%02X", (unsigned char)AT(name, i));
	if (is_plain)
		buf_append_char(out, '"');
}

static void append_fields(
	struct buf *out, struct slice header, const struct view_part *part, const struct edit *edit)
{
	bool is_text = replacement_is_text(edit, part);
	struct header_field field;
	for (struct slice rest = header; header_next(&rest, &field);)
		if (is_content_field(field.name) && !is_type_or_coding_field(field.name) &&
			!(edit->is_attachment &&
				slice_equal_nocase(field.name, SLICE("Content-Disposition"))))
			append_field(out, &field);
	buf_append(out, SLICE("Content-Type: "));
	buf_append(out, edit->type.len ? edit->type : part_media_type(out->arena, part->mime));
	if (is_text)
		buf_append(out, SLICE("; charset=utf-8"));
	if (!edit->type.len)
		append_parameters(out, header, SLICE("Content-Type"),
			is_text ? SLICE("charset") : SLICE_NONE);
	if (edit->is_attachment)
		buf_append(out, SLICE("\r\nContent-Disposition: attachment"));
	if (edit->name.len)
		append_file_name(out, edit->name);
	else if (edit->is_attachment)
		append_parameters(out, header, SLICE("Content-Disposition"), SLICE_NONE);
	buf_append(out, SLICE("\r\n"));
}

static void replace(struct rewrite *rewrite, const struct view_part *part, const struct edit *edit)
{
	struct buf *out = &rewrite->out;
	/* Mail programs show a message's only part as its body, whatever the disposition says. */
	bool is_wrapped = edit->is_attachment && !part->mime->parent;
	rewrite_part(rewrite, part->mime, is_content_field);
	if (is_wrapped)
		buf_append(out, SLICE("Content-Type: multipart/mixed; boundary=\"" BOUNDARY
				      "\"\r\n\r\n--" BOUNDARY "\r\n"));
	append_fields(out, mime_header(part->mime, rewrite->content), part, edit);
	append_encoded_body(out, edit->text, replacement_is_text(edit, part),
		is_wrapped ? SLICE("\r\n") : slice_from(rewrite->content, rewrite->copied));
	if (is_wrapped)
		buf_append(out, SLICE("\r\n--" BOUNDARY "--\r\n"));
}

const struct edit *replacement_find(const struct edits *edits, size_t part)
{
	for (size_t i = edits->count; i--;)
		if (edits->items[i].kind == EDIT_REPLACE_PART && edits->items[i].part == part)
			return &edits->items[i];
	return NULL;
}

struct slice parts_replace(struct arena *arena, struct slice content, const struct edits *edits)
{
	struct message_view view = message_view_of(arena, content);
	struct rewrite rewrite = {.content = content, .out = buf_in(arena)};
	struct view_part *parts = NULL;
	size_t count = 0;
	for (size_t i = 0; i < edits->count && !count; i++)
		if (edits->items[i].kind == EDIT_REPLACE_PART)
			count = view_parts(&view, &parts);
	for (size_t i = 0; i < count; i++) {
		const struct edit *edit = replacement_find(edits, i);
		if (edit && part_is_replaceable(&view, &parts[i]))
			replace(&rewrite, &parts[i], edit);
	}
	return rewrite_finish(&rewrite);
}
