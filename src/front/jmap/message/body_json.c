/* Describes body parts, and decodes their text. */

#include "front/jmap/message/body_json.h"

#include "base/ascii.h"
#include "base/writer.h"
#include "format/text/charset.h"
#include "format/text/charset_label.h"
#include "format/text/encoding.h"
#include "format/search/find_text.h"
#include "format/mime_field.h"
#include "front/jmap/blob/blob_id.h"

static json_t *text_or_null(struct rendering *r, struct slice text)
{
	return text.len ? rendered_text(r, text) : json_null();
}

static bool is_text(const struct body_part *part)
{
	return slice_starts_with(part->type, SLICE("text/"));
}

static struct slice charset_of(struct arena *arena, const struct body_part *part)
{
	struct slice label = mime_parameter_bytes(arena, part->mime->parameters, SLICE("charset"));
	return label.len || !is_text(part) ? label : SLICE("us-ascii");
}

static json_t *cid_json(struct rendering *r, struct slice value)
{
	json_auto_t *ids = header_value_json(r, value, FORM_MESSAGE_IDS);
	return json_is_array(ids) ? json_incref(json_array_get(ids, 0)) : text_or_null(r, value);
}

static json_t *language_json(struct rendering *r, struct slice value)
{
	if (!value.len)
		return json_null();
	json_t *tags = json_array();
	while (value.len && r->bytes_left >= 0) {
		struct slice tag = mime_token(&value);
		if (tag.len)
			jmap_add(tags, rendered_text(r, tag));
		else
			value = slice_from(value, 1);
	}
	return tags;
}

/* White space is removed, because a long URI may be folded anywhere (RFC 2557 section 4.4.2). */
static json_t *location_json(struct rendering *r, struct slice value)
{
	struct buf uri = buf_in(r->arena);
	for (size_t i = 0; i < value.len; i++)
		if (AT(value, i) != ' ' && AT(value, i) != '\t')
			buf_append_char(&uri, AT(value, i));
	return text_or_null(r, buf_as_slice(&uri));
}

static json_t *part_property_json(const struct body_view *view, const struct body_part *part,
	struct header_fields fields, const struct property *property)
{
	struct rendering *r = view->rendering;
	const struct mime_part *mime = part->mime;
	switch ((enum part_property)property->kind) {
	case PART_ID:
		return text_or_null(r, slice_from_cstr(part->id));
	case PART_BLOB_ID:
		return part->id ? json_string(jmap_part_blob_id(r->arena, view->blob_id,
					  abridged_header_start(view->content, mime)))
				: json_null();
	case PART_SIZE:
		return json_integer(
			part->id ? (json_int_t)abridged_decoded_size(r->arena, view->content, mime)
				 : 0);
	case PART_HEADERS:
		return header_fields_json(r, fields);
	case PART_NAME:
		return text_or_null(r, part->name);
	case PART_TYPE:
		return rendered_text(r, part->type);
	case PART_CHARSET:
		return text_or_null(r, charset_of(r->arena, part));
	case PART_DISPOSITION:
		return text_or_null(r, ascii_lower_copy(r->arena, mime->disposition));
	case PART_CID:
		return cid_json(r, mime->id);
	case PART_LANGUAGE:
		return language_json(r, mime->language);
	case PART_LOCATION:
		return location_json(r, mime->location);
	case PART_HEADER:
		return header_property_json(r, fields, &property->header);
	case PART_SUB_PARTS:
		break;
	}
	return json_null();
}

json_t *body_part_json(const struct body_view *view, const struct body_part *part)
{
	struct rendering *r = view->rendering;
	const struct properties *wanted = &view->selection->part;
	struct arena_mark mark = arena_mark(r->arena);
	struct header_fields fields =
		header_fields_read(r->arena, mime_header(part->mime, view->body->message));
	json_t *object = json_object();
	for (size_t i = 0; i < wanted->count; i++) {
		const struct property *property = &wanted->items[i];
		if (!json_object_get(object, property->name) &&
			rendering_spend(r, strlen(property->name)))
			jmap_put(object, property->name,
				part_property_json(view, part, fields, property));
	}
	arena_release(r->arena, mark);
	if (part->id)
		return object;
	json_t *children = json_array();
	for (size_t i = 0; i < part->child_count && rendering_spend(r, 100); i++)
		jmap_add(children, body_part_json(view, &part->children[i]));
	jmap_put(object, "subParts", children);
	return object;
}

json_t *body_parts_json(const struct body_view *view, const struct part_list *list)
{
	json_t *parts = json_array();
	for (size_t i = 0; i < list->count && rendering_spend(view->rendering, 100); i++)
		jmap_add(parts, body_part_json(view, list->items[i]));
	return parts;
}

/* ---- Values ---- */

static bool has_charset_problem(struct slice label, struct slice bytes, struct slice text)
{
	const struct charset *charset = charset_find(label);
	if (!charset)
		return true;
	if (charset->kind == CHARSET_UTF8 || charset->kind == CHARSET_UNDECLARED)
		return !utf8_is_valid(bytes);
	return slice_find(text, SLICE("\uFFFD")) < text.len;
}

/* Replaces CRLF by LF, and returns at most `most` bytes. */
static struct slice with_plain_lines(struct arena *arena, struct slice text, size_t most)
{
	struct byte_writer plain = writer_in(arena, MIN_OF(text.len, most) + 1);
	for (size_t i = 0; i < text.len && plain.len < most; i++)
		if (AT(text, i) != '\r' || i + 1 == text.len || AT(text, i + 1) != '\n')
			PUT(&plain, AT(text, i));
	return written(&plain);
}

/* Returns the start of the unclosed tag at the end of the HTML, or the HTML's length if there is
 * none. */
static size_t open_tag_start(struct slice html)
{
	size_t start = html.len;
	char quote = 0, last = 0;
	for (size_t i = 0; i < html.len; i++) {
		char c = AT(html, i);
		if (start == html.len) {
			char next = i + 1 < html.len ? AT(html, i + 1) : '/';
			if (c == '<' && (ascii_is_alpha(next) || next == '/' || next == '!'))
				start = i;
		} else if (quote) {
			quote = c == quote ? '\0' : quote;
		} else if (last == '=' && (c == '"' || c == '\'')) {
			quote = c;
		} else if (c == '>') {
			start = html.len;
		}
		last = (uint8_t)c > ' ' ? c : last;
	}
	return start;
}

/* Cuts the text to at most `most` bytes, without splitting a character or an HTML tag. The text
 * must be longer than `most`. */
static struct slice truncated(struct slice text, size_t most, bool is_html)
{
	text = slice_truncate_utf8(text, most);
	return is_html ? slice_range(text, 0, open_tag_start(text)) : text;
}

static json_t *value_json(const struct body_view *view, const struct body_part *part)
{
	struct arena *arena = view->rendering->arena;
	const size_t most =
		view->selection->value_bytes_max ? view->selection->value_bytes_max : SIZE_MAX - 1;
	const bool is_html = slice_equal(part->type, SLICE("text/html"));
	struct slice bytes = jmap_part_bytes(arena, view->body->message, part->mime);
	struct slice label = charset_of(arena, part);
	struct slice text =
		charset_decode(arena, is_html ? html_charset(label, bytes) : label, bytes);
	bool has_problem = transfer_encoding_of(part->mime->encoding) == ENCODING_UNKNOWN ||
			   has_charset_problem(label, bytes, text);
	text = with_plain_lines(arena, text, most + 1);
	json_t *value = json_object();
	jmap_put(value, "value",
		rendered_text(
			view->rendering, text.len > most ? truncated(text, most, is_html) : text));
	jmap_put(value, "isEncodingProblem", json_boolean(has_problem));
	jmap_put(value, "isTruncated", json_boolean(text.len > most));
	return value;
}

static void add_values(const struct body_view *view, const struct part_list *list, json_t *values)
{
	for (size_t i = 0; i < list->count; i++) {
		const struct body_part *part = list->items[i];
		if (!is_text(part) || json_object_get(values, part->id) ||
			!rendering_spend(view->rendering, 400))
			continue;
		struct arena_mark mark = arena_mark(view->rendering->arena);
		jmap_put(values, part->id, value_json(view, part));
		arena_release(view->rendering->arena, mark);
	}
}

json_t *body_values_json(const struct body_view *view)
{
	json_t *values = json_object();
	if (view->selection->fetches_all)
		add_values(view, &view->body->leaves, values);
	if (view->selection->fetches_text)
		add_values(view, &view->body->text, values);
	if (view->selection->fetches_html)
		add_values(view, &view->body->html, values);
	return values;
}
