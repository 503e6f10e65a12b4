/* Matches a rule's patterns against texts and attachments. */

#include "mta/rules/patterns.h"

bool patterns_are_empty(const struct patterns *patterns)
{
	for (size_t type = 0; type < ARRAY_SIZE(patterns->by_type); type++)
		if (patterns->by_type[type].count)
			return false;
	return true;
}

struct error *patterns_match(struct op *op, const struct patterns *patterns, struct slice value,
	uint64_t *steps, bool *ret_matches)
{
	enum match_result result = MATCH_NO;
	for (size_t type = 0; type < ARRAY_SIZE(patterns->by_type) && result == MATCH_NO; type++)
		if (patterns->by_type[type].count)
			result = match_any(
				pattern_spec((enum match_type)type, patterns->is_case_sensitive),
				patterns->by_type[type].keys, patterns->by_type[type].count, value,
				steps, NULL);
	*ret_matches = result == MATCH_YES;
	if (result == MATCH_TOO_COSTLY)
		return op_fail(op, ERR_LIMIT,
			"matching takes too long for this message; simplify the pattern");
	return NULL;
}

struct error *all_parts(
	struct op *op, struct message_view *view, struct view_part **ret_parts, size_t *ret_count)
{
	*ret_count = view_parts(view, ret_parts);
	bool is_cut = *ret_count >= mime_limits.parts;
	for (size_t i = 0; i < *ret_count; i++)
		is_cut |= (*ret_parts)[i].mime->depth + 1 >= mime_limits.depth;
	if (is_cut)
		return op_fail(op, ERR_LIMIT,
			"the message has too many MIME parts, or nests them too deeply, to be "
			"examined");
	return NULL;
}

bool part_is_attachment(struct message_view *view, const struct view_part *part)
{
	const struct mime_part *mime = part->mime;
	if (mime->kind == MIME_MULTIPART)
		return false;
	return slice_equal_nocase(mime->disposition, SLICE("attachment")) ||
	       view_part_file_name(view, part).len ||
	       (!view_part_is_text(part) && !slice_equal_nocase(mime->type, SLICE("message")));
}

struct slice part_media_type(struct arena *arena, const struct mime_part *part)
{
	return slice_printf(
		arena, SLICE_FMT "/" SLICE_FMT, SLICE_ARG(part->type), SLICE_ARG(part->subtype));
}
