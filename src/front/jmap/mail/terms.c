/* Splits a search text into words and phrases. */

#include "front/jmap/mail/terms.h"

#include "base/ascii.h"
#include "base/buf.h"

/* The index of the quote that closes the phrase at the start of the text, or 0. */
static size_t phrase_end(struct slice text)
{
	for (size_t i = 1; i < text.len; i += 1 + (AT(text, i) == '\\'))
		if (AT(text, i) == AT(text, 0))
			return i;
	return 0;
}

static struct slice unescape(struct arena *arena, struct slice phrase)
{
	struct buf plain = buf_in(arena);
	for (size_t i = 0; i < phrase.len; i++) {
		i += AT(phrase, i) == '\\' && i + 1 < phrase.len;
		buf_append_char(&plain, AT(phrase, i));
	}
	return buf_as_slice(&plain);
}

size_t jmap_search_terms(struct arena *arena, struct slice text, struct slice **ret_terms)
{
	struct buf terms = buf_in(arena);
	while ((text = slice_trim(text)).len) {
		size_t end = AT(text, 0) == '"' || AT(text, 0) == '\'' ? phrase_end(text) : 0;
		struct slice term;
		if (end) {
			term = unescape(arena, slice_range(text, 1, end++));
		} else {
			while (end < text.len && !ascii_is_space(AT(text, end)))
				end++;
			term = slice_range(text, 0, end);
			while (slice_ends_with(term, SLICE("*")))
				term.len--;
		}
		if (term.len)
			buf_append(&terms, slice_of(&term, sizeof(term)));
		text = slice_from(text, end);
	}
	*ret_terms = (struct slice *)(void *)terms.ptr;
	return terms.len / sizeof(struct slice);
}
