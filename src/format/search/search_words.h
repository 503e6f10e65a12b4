#pragma once

/* Splits texts into words, and measures their similarity, for FUZZY (RFC 6203). Every index and the
 * search without one use these same rules. The texts are already folded (search_texts.h), and
 * accents are removed here too. There is no stemming: prefix and edit-distance matches take its
 * place. Thread-safe. */

#include "format/search/search_texts.h"

/* Increase this whenever a change makes the tokenizer produce different words for the same input.
 */
#define SEARCH_WORDS_VERSION 1

/* Longer words are truncated. A letter that is replaced by two, such as "ae", counts as one. */
#define SEARCH_WORD_CHARACTERS_MAX 40

/* The groups that are split into words. Other header fields are not prose. */
#define SEARCH_WORDS_FIELDS (((1U << TEXT_FIELD_COUNT) - 1) & ~(1U << TEXT_OTHER_FIELDS))

/* Similarity scores, in percent. */
#define WORD_IS_SAME 100U
#define WORD_BEGINS 70U  /* a prefix */
#define WORD_IS_NEAR 50U /* one edit */
#define WORD_IS_FAR 30U  /* two edits */

/* Returns the text's words, which consist of letters and digits, separated by single spaces. */
struct slice search_words_make(struct arena *arena, enum text_field field, struct slice folded);

/* The same for a body. *ret_altered: those of the words that the text does not contain as they are,
 * because accents were dropped or letters replaced. Every other word is a substring of the text. */
struct slice search_words_make_body(
	struct arena *arena, struct slice folded, struct slice *ret_altered);

/* Is the text exactly one word, unaltered? */
bool search_words_is_one(struct arena *arena, struct slice folded);

/* The words of a query. All of them must match. */
struct search_words {
	struct slice items[8]; /* in the arena; further words are ignored */
	size_t count;
};

void search_words_ask(struct arena *arena, struct slice folded, struct search_words *ret_words);

/* Returns how many edits a query word tolerates. Its first letter must always match. */
unsigned search_word_edits(struct slice wanted);

/* May the query word match as a prefix? */
bool search_word_may_begin(struct slice wanted);

/* Returns the similarity score, or 0 for no match. */
unsigned search_word_likeness(struct slice wanted, struct slice word);

/* Returns the mean of the query words' best scores, or 0 unless each matches one of `words`. */
unsigned search_words_likeness(const struct search_words *wanted, struct slice words);
