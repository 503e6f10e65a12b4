/* Writes the FETCH response for one message. The summary, the header and the content are each read
 * only when an item first needs them, and are then shared by the other items. A large message is
 * read by ranges instead, and the rest of a long literal may be left to the session's backlog for
 * later steps. After an error the partial response is removed from the output, so the client never
 * sees it. */

#include "base/clock.h"
#include "format/date.h"
#include "format/text/encoding.h"
#include "format/imap/bodystructure.h"
#include "format/imap/imap_string.h"
#include "format/text/preview.h"
#include "front/imap/cmd/imap_fetch.h"
#include "front/imap/imap_private.h"
#include "format/list_fields.h"
#include "front/imap/imap_backlog.h"

/* The parts of one message that have been read so far. */
struct content {
	struct fetch_message *message;
	bool has_summary;
	struct message_summary summary;
	bool has_asked_details, has_details;
	struct message_summary details;
	bool has_header, has_bytes;
	struct slice header, bytes;
	const struct mime_part *root;
	struct part_map map; /* where the parts of a large message are */
	uint64_t written;    /* bytes of the response, those still to be read included */
};

static struct error *read_summary(
	struct op *op, struct imap_session *session, struct content *content)
{
	if (content->has_summary)
		return NULL;
	TRY(message_summary_get(op, session->store, session->selected.owner, content->message->row,
		&content->summary));
	content->has_summary = true;
	return NULL;
}

static struct error *read_details(
	struct op *op, struct imap_session *session, struct content *content)
{
	if (content->has_asked_details)
		return NULL;
	content->has_asked_details = true;
	return message_details_find(op, session->store, content->message->row,
		&content->has_details, &content->details);
}

static struct error *read_header(
	struct op *op, struct imap_session *session, struct content *content)
{
	if (content->has_header)
		return NULL;
	const struct message *row = content->message->row;
	if (content->has_bytes)
		content->header = slice_range(content->bytes, 0, row->header_length);
	else
		TRY(message_content(
			op, session->store, row, 0, row->header_length, &content->header));
	content->has_header = true;
	return NULL;
}

static struct error *read_bytes(
	struct op *op, struct imap_session *session, struct content *content)
{
	if (content->has_bytes)
		return NULL;
	TRY(message_content(
		op, session->store, content->message->row, 0, SIZE_MAX, &content->bytes));
	content->has_bytes = true;
	return NULL;
}

static const struct mime_part *scan(struct op *op, struct content *content)
{
	if (!content->root)
		content->root = mime_scan(&op->arena, content->bytes);
	return content->root;
}

/* Locates a section of the message as a whole, which needs no MIME scan. */
static struct error *locate_whole(struct op *op, struct imap_session *session,
	struct content *content, const struct section *section, struct slice *ret_bytes)
{
	if (section->text == SECTION_ALL || section->text == SECTION_TEXT) {
		TRY(read_bytes(op, session, content));
		*ret_bytes =
			section->text == SECTION_ALL
				? content->bytes
				: slice_from(content->bytes, content->message->row->header_length);
		return NULL;
	}
	if (list_fields_cover(section)) {
		TRY(read_details(op, session, content));
		if (content->has_details && content->details.list_fields.len) {
			*ret_bytes = section_pick_fields(
				&op->arena, content->details.list_fields, section);
			return NULL;
		}
	}
	TRY(read_header(op, session, content));
	*ret_bytes = section->text == SECTION_HEADER
			     ? content->header
			     : section_pick_fields(&op->arena, content->header, section);
	return NULL;
}

static struct error *locate(struct op *op, struct imap_session *session, struct content *content,
	const struct fetch_item *item, struct slice *ret_bytes, bool *ret_found)
{
	const struct section *section = &item->section;
	*ret_found = true;
	if (section->part_count == 0)
		return locate_whole(op, session, content, section, ret_bytes);
	TRY(read_bytes(op, session, content));
	*ret_found =
		section_locate(&op->arena, content->bytes, scan(op, content), section, ret_bytes);
	return NULL;
}

/* `more` is the number of further bytes that will follow, which may contain NUL. */
static void write_literal(struct buf *out, struct slice bytes, uint64_t more, bool is_binary)
{
	bool is_literal8 = is_binary && (more || slice_find_char(bytes, 0) < bytes.len);
	buf_append(out, is_literal8 ? SLICE("~{") : SLICE("{"));
	buf_decimal(out, bytes.len + more);
	buf_append(out, SLICE("}\r\n"));
	/* Reserve room for the end of the response too, or appending that end would copy the whole
	 * buffer. */
	buf_reserve(out, bytes.len + 256);
	imap_append_literal_bytes(out, bytes, is_binary);
}

static void write_label(struct buf *out, const struct fetch_item *item)
{
	buf_append(out, item->label);
	if (item->has_partial)
		buf_printf(out, "<%u>", item->offset);
	buf_append_char(out, ' ');
}

static struct slice clip(const struct fetch_item *item, struct slice bytes)
{
	if (!item->has_partial)
		return bytes;
	return slice_range(bytes, item->offset, (size_t)item->offset + item->length);
}

static struct error *write_section(struct op *op, struct imap_session *session,
	struct content *content, const struct fetch_item *item)
{
	struct slice bytes;
	bool found = true;
	TRY(locate(op, session, content, item, &bytes, &found));
	write_label(session->out, item);
	if (!found)
		buf_append(session->out, SLICE("NIL"));
	else
		write_literal(session->out, clip(item, bytes), 0, false);
	return NULL;
}

/* The decoded body of a part (RFC 3516 4.3). */
static struct error *decode(struct op *op, struct imap_session *session, struct content *content,
	const struct fetch_item *item, struct slice *ret_bytes, bool *ret_found)
{
	TRY(locate(op, session, content, item, ret_bytes, ret_found));
	if (!*ret_found || item->section.part_count == 0)
		return NULL;
	const struct mime_part *part =
		section_part(scan(op, content), item->section.parts, item->section.part_count);
	enum transfer_encoding encoding =
		part->kind == MIME_LEAF ? transfer_encoding_of(part->encoding) : ENCODING_IDENTITY;
	content->message->has_unknown_encoding = encoding == ENCODING_UNKNOWN;
	if (encoding == ENCODING_UNKNOWN)
		return op_fail(op, ERR_INVALID, "Unknown transfer encoding");
	*ret_bytes = transfer_decode(&op->arena, encoding, *ret_bytes);
	return NULL;
}

static struct error *write_binary(struct op *op, struct imap_session *session,
	struct content *content, const struct fetch_item *item)
{
	struct slice bytes = SLICE_NONE;
	bool found;
	TRY(decode(op, session, content, item, &bytes, &found));
	write_label(session->out, item);
	if (item->kind == FETCH_BINARY_SIZE)
		buf_printf(session->out, "%zu", found ? bytes.len : 0);
	else if (!found)
		buf_append(session->out, SLICE("NIL"));
	else
		write_literal(session->out, clip(item, bytes), 0, true);
	return NULL;
}

/* Finds the section of a large message. The section is decoded unless the item is BODY[]. */
static struct error *find_download(struct op *op, struct imap_session *session,
	struct content *content, const struct fetch_item *item, struct download *ret_download,
	bool *ret_found)
{
	const struct message *row = content->message->row;
	const struct section *section = &item->section;
	const struct mime_part whole = {.body_start = row->header_length, .body_end = row->size};
	size_t from = 0, to = 0;
	if (section->part_count && !content->map.count)
		TRY(message_part_map(op, session->store, row, &content->map));
	const struct mime_part *root = section->part_count ? &content->map.parts->mime : &whole;
	*ret_found = section_range(root, section, &from, &to);
	*ret_download = download_of_range(session->store, row, from, to);
	if (!*ret_found || item->kind == FETCH_SECTION || !section->part_count)
		return NULL;
	const struct mapped_part *part =
		mapped_part_of(section_part(root, section->parts, section->part_count));
	content->message->has_unknown_encoding = part->encoding == ENCODING_UNKNOWN;
	if (part->encoding == ENCODING_UNKNOWN)
		return op_fail(op, ERR_INVALID, "Unknown transfer encoding");
	*ret_download = download_of_part(session->store, row, part);
	return NULL;
}

static struct error *write_download(struct op *op, struct imap_session *session,
	struct content *content, const struct fetch_item *item, struct download *download)
{
	const bool is_binary = item->kind == FETCH_BINARY,
		   picks = section_picks_fields(&item->section);
	struct slice bytes;
	if (item->has_partial && !picks)
		download_clip(download, item->offset, item->length);
	TRY(content->message->may_leave_backlog && !picks ? download_first(op, download, &bytes)
							  : download_rest(op, download, &bytes));
	if (picks)
		bytes = clip(item, section_pick_fields(&op->arena, bytes, &item->section));
	write_literal(session->out, bytes, download_left(download), is_binary);
	content->written += download_left(download);
	if (download_left(download))
		imap_backlog_add(session, download, is_binary);
	return NULL;
}

/* A small message is read once for all items. For a large message, each item reads its own
 * range. */
static struct error *write_content(struct op *op, struct imap_session *session,
	struct content *content, const struct fetch_item *item)
{
	struct download download;
	bool found;
	if (content->message->row->size < PART_MAP_FROM ||
		(!item->section.part_count && section_picks_fields(&item->section)))
		return item->kind == FETCH_SECTION ? write_section(op, session, content, item)
						   : write_binary(op, session, content, item);
	TRY(find_download(op, session, content, item, &download, &found));
	struct arena_mark mark = arena_mark(&op->arena);
	write_label(session->out, item);
	if (item->kind == FETCH_BINARY_SIZE)
		buf_decimal(session->out, download_left(&download));
	else if (!found)
		buf_append(session->out, SLICE("NIL"));
	else
		return op_release(op, mark, write_download(op, session, content, item, &download));
	return NULL;
}

static struct error *write_summary(
	struct op *op, struct imap_session *session, struct content *content, enum fetch_kind kind)
{
	TRY(read_summary(op, session, content));
	struct buf *out = session->out;
	if (kind == FETCH_ENVELOPE) {
		buf_append(out, SLICE("ENVELOPE "));
		buf_append(out, content->summary.envelope);
		return NULL;
	}
	const struct slice structure =
		kind == FETCH_BODY ? content->summary.body : content->summary.bodystructure;
	buf_append(out, kind == FETCH_BODY ? SLICE("BODY ") : SLICE("BODYSTRUCTURE "));
	if (session->has_rev2)
		buf_append(out, structure);
	else
		bodystructure_copy_for_rev1(out, structure);
	return NULL;
}

static void write_date(struct buf *out, struct slice name, uint64_t us)
{
	buf_append(out, name);
	buf_append(out, SLICE(" \""));
	date_print_imap(out, (struct date){(int64_t)(us / US_PER_S), 0});
	buf_append_char(out, '"');
}

/* Most messages begin with their text, so the preview is tried on this prefix first. */
#define PREVIEW_LEAD_BYTES KIB(256)
/* The largest message for which a LAZY preview is made on demand. */
#define PREVIEW_LAZY_BYTES KIB(64)

/* Makes the preview for a message whose summary has none. */
static struct error *make_preview(struct op *op, struct imap_session *session,
	struct content *content, struct slice *ret_text)
{
	const struct message *row = content->message->row;
	struct slice bytes = content->bytes;
	if (!content->has_bytes)
		TRY(message_content(op, session->store, row, 0, PREVIEW_LEAD_BYTES, &bytes));
	*ret_text = preview_make(&op->arena, bytes);
	if (ret_text->len == 0 && bytes.len < row->size) {
		TRY(read_bytes(op, session, content));
		*ret_text = preview_make(&op->arena, content->bytes);
	}
	return NULL;
}

static struct error *write_preview_text(struct op *op, struct imap_session *session,
	struct content *content, const struct fetch_item *item)
{
	struct buf *out = session->out;
	TRY(read_details(op, session, content));
	struct slice text = content->details.preview.len ? content->details.preview : SLICE("");
	if (!content->has_details && item->is_lazy &&
		content->message->row->size > PREVIEW_LAZY_BYTES) {
		buf_append(out, SLICE("NIL"));
		return NULL;
	}
	if (!content->has_details)
		TRY(make_preview(op, session, content, &text));
	if (imap_speaks_utf8(session))
		imap_print_utf8(out, text);
	else
		imap_print_string(out, text);
	return NULL;
}

/* PREVIEW (RFC 8970), and SNIPPET, its name in the drafts. */
static struct error *write_preview(struct op *op, struct imap_session *session,
	struct content *content, const struct fetch_item *item)
{
	bool is_snippet = item->kind == FETCH_SNIPPET;
	buf_append(session->out, is_snippet ? SLICE("SNIPPET (FUZZY ") : SLICE("PREVIEW "));
	TRY(write_preview_text(op, session, content, item));
	if (is_snippet)
		buf_append_char(session->out, ')');
	return NULL;
}

static struct error *write_item(struct op *op, struct imap_session *session,
	struct content *content, const struct fetch_item *item)
{
	struct buf *out = session->out;
	const struct fetch_message *message = content->message;
	switch (item->kind) {
	case FETCH_UID:
		imap_write_uid(session, message->at.uid);
		return NULL;
	case FETCH_FLAGS:
		imap_write_flags(session, message->snapshot, &message->at);
		return NULL;
	case FETCH_MODSEQ:
		imap_write_modseq(session, message->at.modseq);
		return NULL;
	case FETCH_INTERNALDATE:
		write_date(out, SLICE("INTERNALDATE"), message->row->internal_date_us);
		return NULL;
	case FETCH_SAVEDATE:
		/* The save date of an expunged message is unknown (RFC 8514 4.2). */
		if (message->row->is_expunged)
			buf_append(out, SLICE("SAVEDATE NIL"));
		else
			write_date(out, SLICE("SAVEDATE"), message->row->save_date_us);
		return NULL;
	case FETCH_PREVIEW:
	case FETCH_SNIPPET:
		return write_preview(op, session, content, item);
	case FETCH_SIZE:
		buf_append(out, SLICE("RFC822.SIZE "));
		buf_decimal(out, message->row->size);
		return NULL;
	case FETCH_EMAILID:
		buf_printf(out, "EMAILID (M%s)", uuid_text(&op->arena, message->row->id.uuid));
		return NULL;
	case FETCH_THREADID:
		/* THREADID is NIL until the upgrade task has reached an old message (RFC 8474 5.2).
		 * It is also NIL in another user's folder, where it would reveal mail in that
		 * user's other folders. */
		if (uuid_is_nil(message->row->thread_id) ||
			!principal_owns(imap_principal(session), session->selected.owner))
			buf_append(out, SLICE("THREADID NIL"));
		else
			buf_printf(out, "THREADID (T%s)",
				uuid_text(&op->arena, message->row->thread_id));
		return NULL;
	case FETCH_ENVELOPE:
	case FETCH_BODY:
	case FETCH_BODYSTRUCTURE:
		return write_summary(op, session, content, item->kind);
	case FETCH_SECTION:
	case FETCH_BINARY:
	case FETCH_BINARY_SIZE:
	default:
		return write_content(op, session, content, item);
	}
}

/* Writes the items that the response must have although they were not requested. */
static void write_unasked(struct imap_session *session, const struct fetch_request *request,
	const struct fetch_message *message, bool by_uid, bool *first)
{
	struct buf *out = session->out;
	if (by_uid && !request->wants_uid) {
		imap_write_uid(session, message->at.uid);
		*first = false;
	}
	if (message->seen_changed && !request->wants_flags) {
		buf_append(out, *first ? SLICE("") : SLICE(" "));
		imap_write_flags(session, message->snapshot, &message->at);
		*first = false;
	}
	bool tells_modseq =
		request->has_changed_since ||
		(session->has_condstore && (message->seen_changed || request->wants_flags));
	if (tells_modseq && !request->wants_modseq) {
		buf_append(out, *first ? SLICE("") : SLICE(" "));
		imap_write_modseq(session, message->at.modseq);
		*first = false;
	}
}

/* A response is built in memory, so limit its size. Otherwise a client could request a large
 * section many times in one command. */
#define LINE_COPIES_MAX 4
#define LINE_BESIDES_MAX MIB(4)

static struct error *write_all(struct op *op, struct imap_session *session,
	const struct fetch_request *request, struct fetch_message *message)
{
	struct content content = {.message = message};
	bool first = true;
	uint64_t most = LINE_BESIDES_MAX;
	if (request->need > FETCH_NEEDS_SNAPSHOT)
		most += message->row->size * LINE_COPIES_MAX;
	/* Setting \Seen is reported like any flag change. */
	bool by_uid = message->seen_changed
			      ? imap_names_uid(session, request->by_uid)
			      : (request->by_uid || session->has_qresync) && !session->has_uidonly;
	imap_write_fetch_start(session, message->sequence, message->at.uid);
	write_unasked(session, request, message, by_uid, &first);
	for (size_t i = 0; i < request->item_count; i++) {
		if (!first)
			buf_append_char(session->out, ' ');
		first = false;
		const struct buf *out = session->out;
		const size_t start = out->len;
		TRY(write_item(op, session, &content, &request->items[i]));
		content.written += out->len - start;
		if (content.written > most)
			return op_fail(op, ERR_LIMIT, "The response would be too large");
	}
	buf_append(session->out, SLICE(")\r\n"));
	return NULL;
}

struct error *imap_fetch_write(struct op *op, struct imap_session *session,
	const struct fetch_request *request, struct fetch_message *message)
{
	size_t start = session->out->len;
	struct error *err = write_all(op, session, request, message);
	/* Discard the partial response. */
	if (err && message->may_leave_backlog)
		imap_backlog_drop(session);
	if (err)
		session->out->len = start;
	return err;
}
