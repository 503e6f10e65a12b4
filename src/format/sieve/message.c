/* Parses the pieces of a message on demand: see message.h. */

#include "format/sieve/message.h"

#include "base/writer.h"
#include "format/address.h"
#include "format/text/charset.h"
#include "format/text/encoded_word.h"
#include "format/text/encoding.h"
#include "format/header.h"
#include "format/text/html_text.h"
#include "format/mime_field.h"

#define FIRST_FIELDS 32

uint32_t view_name_hash(struct slice name)
{
	uint32_t hash = 0;
	for (size_t i = 0; i < name.len; i++)
		hash = hash * 33 + ((unsigned char)AT(name, i) | 0x20);
	return hash;
}

static struct view_header parse_header(struct message_view *view, struct slice rest, size_t room)
{
	struct view_header header = {
		.fields = arena_alloc_raw(view->arena, room * sizeof(struct view_field))};
	struct header_field field;
	while (header_next(&rest, &field)) {
		if (view->field_count == VIEW_FIELDS_MAX) {
			view->is_incomplete = true;
			break;
		}
		view->field_count++;
		if (header.count == room) {
			size_t bytes = room * sizeof(struct view_field);
			header.fields = arena_grow(view->arena, header.fields, bytes, 2 * bytes);
			room *= 2;
		}
		header.fields[header.count++] = (struct view_field){.name = field.name,
			.value = field.value,
			.raw = field.raw,
			.name_hash = view_name_hash(field.name)};
	}
	return header;
}

struct view_header *view_header(struct message_view *view)
{
	if (!view->has_header)
		view->header = parse_header(view, view->content, FIRST_FIELDS);
	view->has_header = true;
	return &view->header;
}

struct view_field *view_find_hashed(const struct view_header *header, struct slice name,
	uint32_t hash, const struct view_field *previous)
{
	for (size_t i = previous ? (size_t)(previous - header->fields) + 1 : 0; i < header->count;
		i++) {
		struct view_field *field = &header->fields[i];
		if (field->name_hash == hash && name.len && slice_equal_nocase(field->name, name))
			return field;
	}
	return NULL;
}

struct view_field *view_find(
	const struct view_header *header, struct slice name, const struct view_field *previous)
{
	return view_find_hashed(header, name, view_name_hash(name), previous);
}

struct slice view_text(struct message_view *view, struct view_field *field)
{
	if (!field->has_text)
		field->text = encoded_words_decode(view->arena, field->value);
	field->has_text = true;
	return field->text;
}

static bool needs_quotes(struct slice local)
{
	for (size_t i = 0; i < local.len; i++)
		if ((unsigned char)AT(local, i) <= ' ' ||
			memchr("()<>[]:;@\\,\"", AT(local, i), 12))
			return true;
	return local.len == 0;
}

static struct view_address address_of(struct arena *arena, struct slice local, struct slice domain)
{
	if (!domain.len)
		return (struct view_address){.all = local};
	bool quotes = needs_quotes(local);
	struct byte_writer all =
		writer_in(arena, (quotes ? 2 * local.len + 2 : local.len) + 1 + domain.len);
	if (quotes)
		PUT(&all, '"');
	for (size_t i = 0; i < local.len; i++) {
		if (AT(local, i) == '"' || AT(local, i) == '\\')
			PUT(&all, '\\');
		PUT(&all, AT(local, i));
	}
	if (quotes)
		PUT(&all, '"');
	PUT(&all, '@');
	PUT_BYTES(&all, domain);
	return (struct view_address){written(&all), local, domain};
}

static void parse_addresses(struct message_view *view, struct view_field *field)
{
	if (view->address_count >= VIEW_ADDRESSES_MAX) {
		view->is_incomplete = true;
		return;
	}
	struct address_list list;
	address_list_parse(view->arena, field->value, &list);
	view->address_count += list.count;
	view->is_incomplete |= list.count >= ADDRESSES_MAX;
	struct view_address *all = ARENA_ARRAY(view->arena, struct view_address, list.count);
	for (size_t i = 0; i < list.count; i++)
		if (list.items[i].kind == ADDRESS_MAILBOX)
			all[field->address_count++] =
				address_of(view->arena, list.items[i].local, list.items[i].host);
	field->addresses = all;
}

size_t view_addresses(
	struct message_view *view, struct view_field *field, const struct view_address **ret_all)
{
	if (!field->has_addresses)
		parse_addresses(view, field);
	field->has_addresses = true;
	*ret_all = field->addresses;
	return field->address_count;
}

struct view_address view_envelope_address(struct arena *arena, struct slice text)
{
	const char *at = text.len ? memrchr(text.ptr, '@', text.len) : NULL;
	if (!at)
		return (struct view_address){.all = text};
	struct slice local = slice_range(text, 0, (size_t)(at - text.ptr));
	struct slice domain = slice_from(text, local.len + 1);
	if (local.len >= 2 && AT(local, 0) == '"' && AT(local, local.len - 1) == '"') {
		struct byte_writer plain = writer_in(arena, local.len);
		for (size_t i = 1; i + 1 < local.len; i++) {
			i += AT(local, i) == '\\';
			PUT(&plain, AT(local, i));
		}
		return address_of(arena, written(&plain), domain);
	}
	return (struct view_address){text, local, domain};
}

static void list_parts(struct message_view *view, const struct mime_part *mime)
{
	struct view_part *part = &view->parts[view->part_count++];
	part->mime = mime;
	for (const struct mime_part *child = mime->first_child; child; child = child->next)
		list_parts(view, child);
	part->end = view->part_count;
}

size_t view_parts(struct message_view *view, struct view_part **ret_all)
{
	if (!view->parts) {
		const struct mime_part *root = mime_scan(view->arena, view->content);
		size_t count = 1;
		for (const struct mime_part *part = root; (part = mime_next(root, part));)
			count++;
		view->parts = ARENA_ARRAY(view->arena, struct view_part, count);
		list_parts(view, root);
	}
	*ret_all = view->parts;
	return view->part_count;
}

struct view_header *view_part_header(struct message_view *view, struct view_part *part)
{
	if (part == view->parts)
		return view_header(view);
	if (!part->has_header)
		part->header = parse_header(view, mime_header(part->mime, view->content), 4);
	part->has_header = true;
	return &part->header;
}

static bool is_html(const struct mime_part *mime)
{
	if (slice_equal_nocase(mime->type, SLICE("text")))
		return slice_equal_nocase(mime->subtype, SLICE("html"));
	return slice_equal_nocase(mime->type, SLICE("application")) &&
	       slice_equal_nocase(mime->subtype, SLICE("xhtml+xml"));
}

bool view_part_is_text(const struct view_part *part)
{
	return slice_equal_nocase(part->mime->type, SLICE("text")) || is_html(part->mime);
}

struct slice view_part_content(struct message_view *view, struct view_part *part)
{
	if (part->has_content)
		return part->content;
	const struct mime_part *mime = part->mime;
	part->has_content = true;
	part->content = mime_body(mime, view->content);
	if (mime->kind != MIME_LEAF)
		return part->content;
	part->content =
		transfer_decode(view->arena, transfer_encoding_of(mime->encoding), part->content);
	if (view_part_is_text(part)) {
		struct slice label =
			mime_parameter_bytes(view->arena, mime->parameters, SLICE("charset"));
		if (!label.len && is_html(mime))
			label = html_declared_charset(part->content);
		part->content = charset_decode(view->arena, label, part->content);
	}
	return part->content;
}

struct slice view_part_text(struct message_view *view, struct view_part *part)
{
	if (!part->has_text && view_part_is_text(part)) {
		part->text = view_part_content(view, part);
		if (is_html(part->mime))
			part->text = html_to_shown_text(view->arena, part->text);
	}
	part->has_text = true;
	return part->text;
}

struct slice view_parameter(
	struct arena *arena, const struct mime_parameter *first, struct slice name)
{
	for (const struct mime_parameter *p = first; p; p = p->next) {
		if (p->name.len != name.len + 1 || AT(p->name, name.len) != '*' ||
			!slice_starts_with_nocase(p->name, name))
			continue;
		struct slice charset, bytes;
		if (!encoded_parameter_split(arena, p->value, &charset, &bytes))
			return charset_decode(arena, SLICE_NONE, p->value);
		return bytes.len ? charset_decode(arena, charset, bytes) : SLICE("");
	}
	const struct mime_parameter *plain = mime_parameter_find(first, name);
	if (!plain)
		return SLICE_NONE;
	struct slice text = encoded_words_decode(arena, plain->value);
	return text.len ? text : SLICE("");
}

struct slice view_part_file_name(struct message_view *view, const struct view_part *part)
{
	struct slice name =
		view_parameter(view->arena, part->mime->disposition_parameters, SLICE("filename"));
	return name.len ? name : view_parameter(view->arena, part->mime->parameters, SLICE("name"));
}
