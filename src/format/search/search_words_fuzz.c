#include <assert.h>

#include "base/utf8.h"
#include "format/text/charset.h"
#include "format/search/search_words.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static bool has_word_over_limit(struct slice words)
{
	struct slice word;
	while (slice_split(&words, ' ', &word))
		if (utf8_count(word) > SEARCH_WORD_CHARACTERS_MAX)
			return true;
	return false;
}

static void expect_match(
	struct arena *arena, struct slice query, struct slice words, unsigned least)
{
	struct search_words wanted;
	search_words_ask(arena, query, &wanted);
	assert(!wanted.count || search_words_likeness(&wanted, words) >= least);
}

/* A query of the text, or of its words, must match those words exactly. Replaced letters can take a
 * word over the length limit; as a query, that word is truncated and matches as a prefix. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct arena arena = {0};
	struct slice text = slice_of(bytes, size);
	struct slice folded = utf8_fold(&arena, text);
	for (int field = 0; field < TEXT_FIELD_COUNT; field++) {
		struct slice raw = search_words_make(&arena, (enum text_field)field, text);
		struct slice words = search_words_make(&arena, (enum text_field)field, folded);
		assert(utf8_is_valid(words) && utf8_is_valid(raw));
		if (field != TEXT_BODY)
			continue;
		expect_match(&arena, folded, words, WORD_IS_SAME);
		expect_match(&arena, words, words,
			has_word_over_limit(words) ? WORD_BEGINS : WORD_IS_SAME);
	}
	arena_done(&arena);
	return 0;
}
