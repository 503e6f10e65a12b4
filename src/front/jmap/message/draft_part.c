/* Checks and writes the body parts of a draft. */

#include "format/text/encoding.h"
#include "format/mbox.h"
#include "front/jmap/message/draft_private.h"
#include "front/jmap/message/methods.h"
#include "format/compose.h"

#define DEPTH_MAX 20
#define CID_BYTES_MAX 900
#define BASE64_LINE_BYTES 57

static struct error *refuse(
	struct draft *draft, const struct draft_header *header, const char *name, const char *why)
{
	return jmap_fail_property(draft->call, draft_path(draft, header, name), "%s %s", name, why);
}

/* ---- The header ---- */

static struct error *check_source(
	struct draft *draft, const struct draft_header *header, json_t *part)
{
	const char *part_id = json_string_value(json_object_get(part, "partId"));
	const json_t *blob_id = jmap_member(part, "blobId"),
		     *children = jmap_member(part, "subParts");
	if (children && (!json_array_size(children) || part_id || blob_id))
		return refuse(draft, header, "subParts",
			"must have parts, and excludes partId and blobId");
	if (!children && !part_id == !blob_id)
		return refuse(draft, header, "partId", "or blobId must be given, but not both");
	if (part_id && !json_object_get(draft->values, part_id))
		return refuse(draft, header, "partId", "is not in bodyValues");
	if (part_id && jmap_member(part, "charset"))
		return refuse(draft, header, "charset", "cannot be given with partId");
	if (part_id && jmap_member(part, "size"))
		return refuse(draft, header, "size", "cannot be given with partId");
	return NULL;
}

bool draft_is_language(struct slice tag)
{
	bool is_valid = draft_is_word(tag);
	for (const char *c = tag.ptr; is_valid && *c; c++)
		is_valid = ascii_is_alpha(*c) || ascii_is_digit(*c) || *c == '-' || *c == '_';
	return is_valid;
}

/* Spaces are allowed, because some senders use a file name with spaces as the cid, and their HTML
 * refers to it. */
bool draft_is_cid(struct slice text)
{
	struct slice word;
	bool is_valid = text.len && text.len <= CID_BYTES_MAX;
	while (is_valid && slice_split(&text, ' ', &word))
		is_valid = !word.len || draft_is_word(word);
	return is_valid;
}

static struct error *write_language(
	struct draft *draft, struct draft_header *header, const json_t *tags)
{
	const size_t count = json_array_size(tags);
	struct slice *words = ARENA_ARRAY(draft->out->arena, struct slice, count + 1);
	bool is_valid = json_is_array(tags);
	for (size_t i = 0; is_valid && i < count; i++) {
		struct slice tag = json_slice(json_array_get(tags, i));
		is_valid = draft_is_language(tag);
		words[i] = slice_printf(draft->out->arena, SLICE_FMT "%s", SLICE_ARG(tag),
			i + 1 < count ? "," : "");
	}
	if (!is_valid)
		return refuse(draft, header, "language", "must be an array of language tags");
	TRY(draft_claim_field(draft, header, "language", SLICE("Content-Language")));
	if (count)
		compose_words(draft->out, SLICE("Content-Language"), words, count);
	return NULL;
}

/* Writes the property "cid" or "location" as its header field. */
static struct error *write_reference(
	struct draft *draft, struct draft_header *header, const char *name, const json_t *value)
{
	const bool is_cid = strcmp(name, "cid") == 0;
	const struct slice field = is_cid ? SLICE("Content-ID") : SLICE("Content-Location");
	if (!(is_cid ? draft_is_cid : draft_is_word)(json_slice(value)))
		return refuse(draft, header, name,
			is_cid ? "must be one line without angle brackets"
			       : "must be a string without spaces or angle brackets");
	TRY(draft_claim_field(draft, header, name, field));
	buf_printf(draft->out, is_cid ? SLICE_FMT ": <%s>\r\n" : SLICE_FMT ": %s\r\n",
		SLICE_ARG(field), json_string_value(value));
	return NULL;
}

static struct error *write_property(
	struct draft *draft, struct draft_header *header, const char *name, const json_t *value)
{
	struct header_property property;
	if (jmap_is_listed("partId blobId name type charset disposition", name))
		return json_is_string(value) ? NULL
					     : refuse(draft, header, name, "must be a string");
	if (jmap_is_listed("size subParts", name))
		return NULL;
	if (jmap_is_listed("cid location", name))
		return write_reference(draft, header, name, value);
	if (strcmp(name, "language") == 0)
		return write_language(draft, header, value);
	if (!header_property_parse(name, false, &property) ||
		slice_equal_nocase(property.field, SLICE("Content-Transfer-Encoding")))
		return refuse(draft, header, name, "cannot be set");
	if (slice_equal_nocase(property.field, SLICE("Content-Type")))
		return NULL;
	return draft_write_field(draft, header, name, &property, value);
}

/* ---- Content ---- */

static bool is_fit_for_smtp(struct slice bytes)
{
	for (size_t i = 0; i < bytes.len; i++)
		if ((AT(bytes, i) == '\n') != (i && AT(bytes, i - 1) == '\r'))
			return false;
	return !slice_ends_with(bytes, SLICE("\r")) && has_proper_lines(bytes);
}

/* Writes Content-Transfer-Encoding and the body. RFC 2046 forbids encoding an attached message, so
 * it gets base64 only if SMTP could not carry it otherwise. */
static void write_bytes(
	struct buf *out, struct arena *scratch, struct slice type, struct slice bytes)
{
	const bool is_message = slice_starts_with(type, SLICE("message/"));
	const struct slice lines = is_message ? lines_with_crlf(scratch, bytes) : bytes;
	if ((is_message || (slice_starts_with(type, SLICE("text/")) && slice_is_ascii(lines))) &&
		is_fit_for_smtp(lines)) {
		buf_printf(out, "Content-Transfer-Encoding: %cbit\r\n\r\n",
			slice_is_ascii(lines) ? '7' : '8');
		buf_append(out, lines);
		return;
	}
	buf_append(out, SLICE("Content-Transfer-Encoding: base64\r\n\r\n"));
	buf_reserve(out, (bytes.len / BASE64_LINE_BYTES + 1) * 78 + KIB(4));
	for (size_t at = 0; at < bytes.len; at += BASE64_LINE_BYTES) {
		base64_encode(out, slice_range(bytes, at, at + BASE64_LINE_BYTES));
		buf_append(out, SLICE("\r\n"));
	}
}

static struct error *copy_blob(struct draft *draft, struct slice type, const struct jmap_blob *blob)
{
	struct slice bytes;
	TRY(jmap_blob_load(draft->call, blob, &bytes));
	draft->blob_bytes += bytes.len;
	if (draft->blob_bytes <= jmap_attachment_bytes_max())
		write_bytes(draft->out, &draft->call->op->arena, type, bytes);
	return NULL;
}

static struct error *write_blob(struct draft *draft, struct slice type, const char *id)
{
	struct op *op = draft->call->op;
	struct jmap_blob blob;
	struct error *err = draft->find(draft->call, draft->call->account, id, &blob);
	struct arena_mark mark = arena_mark(&op->arena);
	if (!err)
		err = op_release(op, mark, copy_blob(draft, type, &blob));
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	jmap_put(draft->not_found, id, json_true());
	return NULL;
}

static void write_text(struct draft *draft, struct slice type, struct slice text)
{
	if (slice_starts_with(type, SLICE("message/"))) {
		write_bytes(draft->out, draft->out->arena, type, text);
		return;
	}
	compose_body(draft->out, text);
	if (text.len && AT(text, text.len - 1) != '\n' && AT(text, text.len - 1) != '\r')
		draft->out->len -= strlen("\r\n");
}

static struct error *write_leaf(struct draft *draft, const json_t *part, struct slice type)
{
	const char *part_id = json_string_value(json_object_get(part, "partId"));
	if (part_id) {
		struct slice text = json_slice(
			json_object_get(json_object_get(draft->values, part_id), "value"));
		/* The total text is limited, because several parts may repeat one body value. */
		draft->text_bytes += text.len;
		if (draft->text_bytes <= jmap_limits.request_bytes)
			write_text(draft, type, text);
	} else {
		TRY(write_blob(draft, type, json_string_value(json_object_get(part, "blobId"))));
	}
	if (draft->blob_bytes > jmap_attachment_bytes_max())
		return jmap_fail(
			draft->call, "tooLarge", "The blobs exceed maxSizeAttachmentsPerEmail");
	if (draft->text_bytes > jmap_limits.request_bytes)
		return jmap_fail(
			draft->call, "tooLarge", "The text of the parts exceeds maxSizeRequest");
	return NULL;
}

static struct error *write_children(struct draft *draft, const struct draft_header *header,
	const json_t *children, const char *boundary, unsigned depth)
{
	struct buf *out = draft->out;
	buf_append(out, SLICE("Content-Transfer-Encoding: "));
	const size_t start = out->len;
	buf_append(out, SLICE("7bit\r\n\r\n"));
	for (size_t i = 0; i < json_array_size(children); i++) {
		json_auto_t *fields = json_object();
		struct draft_header inner = {
			arena_printf(out->arena, "%s/subParts/%zu", header->path, i), fields};
		buf_printf(out, "--%s\r\n", boundary);
		TRY(draft_write_part(draft, &inner, json_array_get(children, i), depth + 1));
		buf_append(out, SLICE("\r\n"));
	}
	buf_printf(out, "--%s--\r\n", boundary);
	if (!slice_is_ascii(slice_from(buf_as_slice(out), start)))
		AT(*out, start) = '8';
	return NULL;
}

static const char *path_of(
	const struct draft *draft, const struct draft_header *header, const json_t *part)
{
	for (size_t i = 0; i < draft->listed_count; i++)
		if (draft->listed[i].part == part)
			return draft->listed[i].path;
	return header->path ? header->path : "bodyStructure";
}

/* Twake Mail puts a part's header fields into its body value, and leaves the partId that an
 * attachment had in its first message beside the blobId. */
static json_t *normalise(struct draft *draft, json_t *given)
{
	const char *part_id = json_string_value(json_object_get(given, "partId")), *name;
	json_t *body_value = part_id ? json_object_get(draft->values, part_id) : NULL, *value;
	json_t *part = jmap_keep(draft->call, json_copy(given));
	if (part_id && !body_value && jmap_member(part, "blobId"))
		json_object_del(part, "partId");
	json_object_foreach (body_value, name, value)
		if (slice_starts_with(slice_from_cstr(name), SLICE("header:")) &&
			!json_object_get(part, name))
			json_object_set(part, name, value);
	if (jmap_member(part, "blobId"))
		draft_repair_attachment(part);
	return part;
}

struct error *draft_write_part(
	struct draft *draft, struct draft_header *header, json_t *part, unsigned depth)
{
	struct arena *arena = draft->out->arena;
	const json_t *children = jmap_member(part, "subParts");
	const char *boundary =
		children ? arena_printf(arena, "=_%s", uuid_text(arena, uuid_random())) : NULL;
	const char *name;
	json_t *value;
	struct slice type;
	header->path = path_of(draft, header, part);
	if (!json_is_object(part))
		return jmap_fail_property(
			draft->call, header->path, "A body part must be an object");
	if (++draft->part_count > DRAFT_PARTS_MAX || depth > DEPTH_MAX)
		return jmap_fail(draft->call, "tooLarge",
			"An Email can have at most %d parts, %d levels deep", DRAFT_PARTS_MAX,
			DEPTH_MAX);
	part = normalise(draft, part);
	json_object_foreach (part, name, value)
		if (!json_is_null(value))
			TRY(write_property(draft, header, name, value));
	TRY(check_source(draft, header, part));
	if (!depth)
		draft_write_defaults(draft, header);
	TRY(draft_write_type(draft, header, part, boundary, &type));
	return children ? write_children(draft, header, children, boundary, depth)
			: write_leaf(draft, part, type);
}
