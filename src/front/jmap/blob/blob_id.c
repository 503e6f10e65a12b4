/* Parses blob ids, and finds the MIME parts that they name. */

#include "front/jmap/blob/blob_id.h"

#include "base/ascii.h"
#include "format/mime_field.h"

static bool is_name(struct slice name)
{
	return name.len && name.len <= JMAP_BLOB_NAME_MAX && ascii_all_alnum_or(name, "-");
}

bool jmap_blob_id_parse(struct slice text, struct jmap_blob_id *ret_id)
{
	struct slice step;
	if (text.len < 2 || !ascii_is_alpha(AT(text, 0)))
		return false;
	*ret_id = (struct jmap_blob_id){.kind = AT(text, 0)};
	text = slice_from(text, 1);
	if (!slice_split(&text, '_', &ret_id->name) || !is_name(ret_id->name))
		return false;
	while (slice_split(&text, '_', &step))
		if (ret_id->step_count == JMAP_BLOB_STEPS_MAX ||
			(step.len > 1 && AT(step, 0) == '0') ||
			!slice_parse_u32(step, &ret_id->steps[ret_id->step_count++]))
			return false;
	return true;
}

const char *jmap_part_blob_id(struct arena *arena, const char *message_id, size_t header_start)
{
	return arena_printf(arena, "%s_%zu", message_id, header_start);
}

const struct mime_part *jmap_next_part(const struct mime_part *part)
{
	if (part->kind == MIME_MULTIPART)
		return part->first_child;
	while (part && !part->next)
		part = part->parent;
	return part ? part->next : NULL;
}

struct slice jmap_part_bytes(
	struct arena *arena, struct slice message, const struct mime_part *part)
{
	return mime_decoded_body(arena, part, message);
}

const struct mime_part *jmap_find_part(const struct mime_part *root, size_t header_start)
{
	const struct mime_part *part = root;
	while (part && (part->kind == MIME_MULTIPART || part->header_start != header_start))
		part = jmap_next_part(part);
	return part;
}

bool jmap_blob_extract(struct arena *arena, const struct jmap_blob_id *id, struct slice source,
	struct slice *ret_bytes)
{
	for (size_t i = 0; i < id->step_count; i++) {
		const struct mime_part *part =
			jmap_find_part(mime_scan(arena, source), id->steps[i]);
		if (!part)
			return false;
		source = jmap_part_bytes(arena, source, part);
	}
	*ret_bytes = source;
	return true;
}
