#include <assert.h>

#include "format/text/charset.h"
#include "format/search/search_words.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* A query of a text's own words must match them exactly. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct arena arena = {0};
	struct search_words wanted;
	struct slice text = slice_of(bytes, size);
	struct slice folded = utf8_fold(&arena, text);
	for (int field = 0; field < TEXT_FIELD_COUNT; field++) {
		struct slice raw = search_words_make(&arena, (enum text_field)field, text);
		struct slice words = search_words_make(&arena, (enum text_field)field, folded);
		assert(utf8_is_valid(words) && utf8_is_valid(raw));
		search_words_ask(&arena, words, &wanted);
		assert(!wanted.count || search_words_likeness(&wanted, words) == WORD_IS_SAME ||
			field != TEXT_BODY);
	}
	arena_done(&arena);
	return 0;
}
