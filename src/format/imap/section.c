#include "format/imap/section.h"

#include "base/ascii.h"
#include "base/hash_map.h"
#include "base/writer.h"
#include "format/header.h"

static const struct mime_part *child_at(const struct mime_part *part, uint32_t number)
{
	const struct mime_part *child = part->first_child;
	for (uint32_t i = 1; child && i < number; i++)
		child = child->next;
	return number ? child : NULL;
}

/* Part `number` of a message: its parts if it is a multipart, else its only body is part 1. */
static const struct mime_part *part_of_message(const struct mime_part *message, uint32_t number)
{
	if (message->kind == MIME_MULTIPART)
		return child_at(message, number);
	return number == 1 ? message : NULL;
}

const struct mime_part *section_part(
	const struct mime_part *root, const uint32_t *parts, size_t part_count)
{
	const struct mime_part *part = root;
	for (size_t i = 0; part && i < part_count; i++) {
		if (i == 0)
			part = part_of_message(root, parts[0]);
		else if (part->kind == MIME_MESSAGE)
			part = part_of_message(part->first_child, parts[i]);
		else
			part = child_at(part, parts[i]);
	}
	return part;
}

/* More field names than this are looked up in a hash map. */
#define NAMES_FEW 16

struct picking {
	const struct section *section;
	struct hash_map names; /* in lower case; used above NAMES_FEW */
};

static bool is_named(struct arena *arena, const struct picking *picking, struct slice name)
{
	const struct section *section = picking->section;
	if (section->field_count > NAMES_FEW) {
		struct arena_mark mark = arena_mark(arena);
		bool is = hash_map_find(&picking->names, ascii_lower_copy(arena, name)) != NULL;
		arena_release(arena, mark);
		return is;
	}
	for (size_t i = 0; i < section->field_count; i++)
		if (slice_equal_nocase(section->fields[i], name))
			return true;
	return false;
}

struct slice section_pick_fields(
	struct arena *arena, struct slice header, const struct section *section)
{
	struct byte_writer picked = writer_in(arena, header.len + 2);
	struct picking picking = {.section = section};
	for (size_t i = 0; section->field_count > NAMES_FEW && i < section->field_count; i++)
		hash_map_put(&picking.names, ascii_lower_copy(arena, section->fields[i]), &picking);
	struct slice rest = header;
	struct header_field field;
	while (header_next(&rest, &field)) {
		if (is_named(arena, &picking, field.name) != (section->text == SECTION_FIELDS))
			continue;
		PUT_BYTES(&picked, field.raw);
	}
	hash_map_done(&picking.names);
	/* Keep the message's own empty line, or add one if it has none. */
	struct slice end = rest.len ? rest : SLICE("\r\n");
	PUT_BYTES(&picked, slice_range(end, 0, 2));
	return written(&picked);
}

bool section_range(const struct mime_part *root, const struct section *section, size_t *ret_from,
	size_t *ret_to)
{
	const struct mime_part *part = section_part(root, section->parts, section->part_count);
	const bool is_all = section->text == SECTION_ALL;
	if (!part || (section->text == SECTION_MIME && !section->part_count))
		return false;
	/* HEADER and TEXT refer to a message, so a numbered part must be an attached one. */
	if (section->part_count && !is_all && section->text != SECTION_MIME) {
		if (part->kind != MIME_MESSAGE)
			return false;
		part = part->first_child;
	}
	const bool is_body = section->text == SECTION_TEXT || (is_all && section->part_count);
	*ret_from = is_body ? part->body_start : part->header_start;
	*ret_to = is_body || is_all ? part->body_end : part->body_start;
	return true;
}

bool section_locate(struct arena *arena, struct slice message, const struct mime_part *root,
	const struct section *section, struct slice *ret_bytes)
{
	size_t from, to;
	if (!section_range(root, section, &from, &to))
		return false;
	*ret_bytes = slice_range(message, from, to);
	if (section_picks_fields(section))
		*ret_bytes = section_pick_fields(arena, *ret_bytes, section);
	return true;
}
