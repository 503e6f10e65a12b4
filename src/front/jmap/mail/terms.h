#pragma once

/* Splits the text of a search into terms, each of which must be found (RFC 8621 section 4.4.1). It
 * does no I/O. */

#include "base/arena.h"

/* The terms are the words, and the phrases in single or double quotes. In a phrase, a backslash
 * escapes the next character. A quote that is never closed is an ordinary character. A "*" at the
 * end of a word asks for a prefix, and is dropped, because every term is found as a substring. */
size_t jmap_search_terms(struct arena *arena, struct slice text, struct slice **ret_terms);
