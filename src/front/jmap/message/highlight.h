#pragma once

/* Marks search terms in text, as HTML. It does no I/O. */

#include "base/arena.h"

#define SNIPPET_BYTES_MAX 255

/* Each term is folded (utf8_fold), has single spaces and is not empty. */
struct highlight_terms {
	struct slice *items;
	size_t count;
};

/* Normalises a word or phrase into a term. The result may be empty. */
struct slice highlight_term(struct arena *arena, struct slice text);

/* The whole text, escaped, with each match in <mark>. Empty if nothing matches. */
struct slice highlight_all(struct arena *arena, struct highlight_terms terms, struct slice text);

/* Like highlight_all(), but only for the text around the first match, in at most
 * SNIPPET_BYTES_MAX. */
struct slice highlight_first(struct arena *arena, struct highlight_terms terms, struct slice text);
