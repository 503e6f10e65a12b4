/* Replaces attachments with a short notice. */

#include "base/escape.h"
#include "format/text/quoted_printable.h"
#include "mta/rules/edit_parts.h"

#define MATCH_STEPS UINT64_C(1000000000)
#define NOTICE_NAME_MAX 200

static struct error *is_stripped(struct op *op, struct message_view *view,
	const struct view_part *part, const struct attachment_filter *filter, uint64_t *steps,
	bool *ret_is_stripped)
{
	const struct mime_part *mime = part->mime, *parent = mime->parent;
	bool is_attachment = part_is_attachment(view, part);
	struct slice name;
	if (!filter) {
		/* A signature and an encrypted body look like attachments, but are not. */
		*ret_is_stripped =
			is_attachment && !part_is_protected(mime) &&
			!(parent && slice_equal_nocase(parent->subtype, SLICE("encrypted")));
		return NULL;
	}
	TRY(patterns_match_file_name(op, &filter->names, view, part, steps, &name));
	*ret_is_stripped = name.len;
	if (name.len || !is_attachment)
		return NULL;
	return patterns_match(
		op, &filter->types, part_media_type(&op->arena, mime), steps, ret_is_stripped);
}

static void append_notice(struct buf *out, struct message_view *view, const struct view_part *part)
{
	struct slice name = view_part_file_name(view, part);
	struct buf notice = buf_in(view->arena);
	if (!name.len)
		name = part_media_type(view->arena, part->mime);
	buf_append(&notice, SLICE("The mail server removed the attachment \""));
	escape_text(&notice, slice_range(name, 0, NOTICE_NAME_MAX), "");
	buf_append(&notice, SLICE("\".\r\n"));
	buf_append(out, SLICE("Content-Type: text/plain; charset=utf-8\r\n"
			      "Content-Transfer-Encoding: quoted-printable\r\n\r\n"));
	append_quoted_printable(out, buf_as_slice(&notice));
}

struct error *attachments_strip(struct op *op, struct slice content,
	const struct attachment_filter *filter, struct slice *ret_content)
{
	struct message_view view = message_view_of(&op->arena, content);
	struct rewrite rewrite = {.content = content, .out = buf_in(&op->arena)};
	uint64_t steps = MATCH_STEPS;
	struct view_part *parts;
	size_t count;
	TRY(all_parts(op, &view, &parts, &count));
	for (size_t i = 0; i < count;) {
		bool strips;
		TRY(is_stripped(op, &view, &parts[i], filter, &steps, &strips));
		if (strips) {
			rewrite_part(&rewrite, parts[i].mime, is_content_field);
			append_notice(&rewrite.out, &view, &parts[i]);
			/* An empty part shares its last line break with the next boundary. */
			if (slice_starts_with(slice_from(content, rewrite.copied), SLICE("-")))
				buf_append(&rewrite.out, SLICE("\r\n"));
		}
		i = strips ? parts[i].end : i + 1;
	}
	*ret_content = rewrite_finish(&rewrite);
	return NULL;
}
