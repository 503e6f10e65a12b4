/* Searches and caches the folded texts of one message: see texts.h. */

#include "search/query/texts.h"

#include "format/text/charset.h"
#include "format/search/find_text.h"

/* Ends each kept text. It is not UTF-8, so no needle reaches across it. */
#define SEPARATOR ((char)0xff)

static bool visit_texts(struct arena *arena, const struct kept_texts *which, struct slice bytes,
	text_visitor visit, void *context)
{
	struct header_field field;
	if (which->source == TEXTS_OF_HEADER)
		return header_texts_visit(arena, bytes, visit, context);
	if (which->source == TEXTS_OF_BODY)
		return body_texts_visit(arena, bytes, visit, context);
	if (which->source == TEXTS_OF_PART_HEADERS)
		return part_headers_visit(arena, bytes, visit, context);
	while (header_next(&bytes, &field))
		if (slice_equal_nocase(field.name, which->field) &&
			!field_value_visit(arena, &field, visit, context))
			return false;
	return true;
}

static bool collect(void *context, struct arena *arena, struct slice text)
{
	buf_append(context, utf8_fold(arena, text));
	buf_append_char(context, SEPARATOR);
	return true;
}

static void fold_all(struct arena *arena, struct kept_texts *kept, struct slice bytes)
{
	struct buf all = buf_heap();
	struct arena_mark mark = arena_mark(arena);
	visit_texts(arena, kept, bytes, collect, &all);
	arena_release(arena, mark);
	kept->folded = arena_dup(arena, buf_as_slice(&all));
	kept->is_folded = true;
	buf_done(&all);
}

bool query_texts_contain(struct arena *arena, struct query_texts *texts, enum text_source source,
	struct slice bytes, const struct search_node *node)
{
	const struct kept_texts wanted = {.source = source, .field = node->field};
	struct slice needle = node->text;
	for (size_t i = 0; i < texts->count; i++) {
		struct kept_texts *kept = &texts->kept[i];
		if (kept->source != source || !slice_equal_nocase(kept->field, wanted.field))
			continue;
		if (!kept->is_folded)
			fold_all(arena, kept, bytes);
		return needle.len ? slice_find(kept->folded, needle) < kept->folded.len
				  : kept->folded.len > 0;
	}
	/* The first key on these texts stops at its match, and only records the source. A second
	 * key folds and caches them. */
	if (texts->count < QUERY_TEXTS_KEPT)
		texts->kept[texts->count++] = wanted;
	struct arena_mark mark = arena_mark(arena);
	bool is_found = !visit_texts(arena, &wanted, bytes, text_lacks, &needle);
	arena_release(arena, mark);
	return is_found;
}
