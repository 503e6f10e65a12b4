#include "format/summary.h"

#include <xxhash.h>

#include "base/buf.h"
#include "format/attachments.h"
#include "format/imap/bodystructure.h"
#include "format/date.h"
#include "format/imap/envelope.h"
#include "format/header.h"
#include "format/list_fields.h"
#include "format/text/preview.h"

uint64_t message_id_hash(struct slice value)
{
	value = slice_trim(value);
	size_t open = slice_find_char(value, '<');
	size_t close = slice_find_char(value, '>');
	if (open < close && close < value.len)
		value = slice_range(value, open + 1, close);
	if (value.len == 0)
		return 0;
	uint64_t hash = XXH3_64bits(value.ptr, value.len);
	return hash ? hash : 1;
}

static bool has_parameter(const struct mime_parameter *first, struct slice starred)
{
	return mime_parameter_find(first, starred) ||
	       mime_parameter_find(first, slice_range(starred, 0, starred.len - 1));
}

static bool is_attachment(const struct mime_part *part)
{
	if (part->kind == MIME_MULTIPART)
		return false;
	if (slice_equal_nocase(part->disposition, SLICE("attachment")))
		return true;
	/* Any other part is an attachment unless a mail client shows it inline or processes it
	 * itself. Apple Mail marks its attachments as inline, and gives pictures a Content-ID that
	 * nothing refers to. */
	bool has_name = has_parameter(part->parameters, SLICE("name*")) ||
			has_parameter(part->disposition_parameters, SLICE("filename*"));
	bool is_related =
		part->parent && slice_equal_nocase(part->parent->subtype, SLICE("related"));
	if (part->disposition.len && !has_name)
		return false;
	if (media_type_is_listed("text/plain text/html", part->type, part->subtype))
		return has_name && part->parent && part != part->parent->first_child;
	if (media_type_is_listed("image/* audio/* video/*", part->type, part->subtype))
		return has_name && (!part->id.ptr || (part->disposition.len && !is_related));
	return !media_type_is_listed("application/pgp-signature application/pkcs7-signature "
				     "application/x-pkcs7-signature",
		part->type, part->subtype);
}

static bool has_attachment(const struct mime_part *root)
{
	for (const struct mime_part *part = root; part; part = mime_next(root, part))
		if (is_attachment(part))
			return true;
	return false;
}

static struct slice move_to(struct arena *arena, struct buf *heap)
{
	struct slice copy = arena_dup(arena, buf_as_slice(heap));
	buf_done(heap);
	return copy;
}

struct error *mime_summarise(
	struct op *op, struct slice message, struct message_summary *ret_summary)
{
	if (message.len > UINT32_MAX)
		return op_fail(op, ERR_LIMIT, "The message is larger than 4 GiB");
	struct arena scratch = {0};
	struct mime_part *root = mime_scan(&scratch, message);
	struct envelope fields;
	envelope_read(mime_header(root, message), &fields);

	struct buf envelope = buf_heap();
	struct buf body = buf_heap();
	struct buf bodystructure = buf_heap();
	envelope_print(&envelope, &scratch, &fields);
	bodystructure_print(&body, &scratch, message, root, false);
	bodystructure_print(&bodystructure, &scratch, message, root, true);

	struct date sent = {0};
	bool has_date = fields.date.ptr &&
			date_parse_rfc5322(header_unfold(&op->arena, fields.date), &sent);
	*ret_summary = (struct message_summary){
		.is_current = true,
		.header_length = (uint32_t)(root->body_start - root->header_start),
		.envelope = move_to(&op->arena, &envelope),
		.body = move_to(&op->arena, &body),
		.bodystructure = move_to(&op->arena, &bodystructure),
		.sent_at = has_date ? sent.seconds : 0,
		.message_id_hash = message_id_hash(fields.message_id),
		.preview = arena_dup(&op->arena, preview_of_parts(&scratch, message, root)),
		.references = header_references(&op->arena, mime_header(root, message)),
		.list_fields = list_fields_pick(&op->arena, mime_header(root, message)),
		.has_attachment = has_attachment(root),
	};
	arena_done(&scratch);
	return NULL;
}
