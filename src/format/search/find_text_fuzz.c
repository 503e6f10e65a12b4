/* Fuzzes the decoding of a whole message, and checks that the index has every text that a search
 * looks at. */

#include <assert.h>

#include "format/text/charset.h"
#include "format/search/find_text.h"
#include "format/text/flowed.h"
#include "format/text/html_text.h"
#include "format/search/search_texts.h"
#include "format/text/casemap.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static bool check_indexed(void *context, struct arena *arena, struct slice text)
{
	const struct slice *indexed = context;
	struct slice folded = utf8_fold(arena, text);
	assert(utf8_is_valid(text));
	assert(!folded.len || slice_find(*indexed, folded) < indexed->len);
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct arena arena = {0};
	struct search_texts texts;
	struct header_field field;
	struct slice message = slice_of(bytes, size), header = message;
	search_texts_make(&arena, message, header_length(message), SIZE_MAX, &texts);
	while (header_next(&header, &field))
		field_value_visit(
			&arena, &field, check_indexed, &texts.fields[text_field_of(field.name)]);
	body_texts_visit(&arena, message, check_indexed, &texts.fields[TEXT_BODY]);
	part_headers_visit(&arena, message, check_indexed, &texts.fields[TEXT_OTHER_FIELDS]);
	assert(flowed_join(&arena, message, size % 2).len <= size);
	assert(html_declared_charset(message).len <= size);
	assert(utf8_is_valid(casemap_key(&arena, message)));
	arena_done(&arena);
	return 0;
}
