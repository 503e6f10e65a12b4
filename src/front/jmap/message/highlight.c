/* Finds search terms in text as search does, and writes the text with marks around them. */

#include "front/jmap/message/highlight.h"

#include "base/buf.h"
#include "base/writer.h"
#include "format/text/charset.h"

/* Long text is searched in windows that overlap by half. */
#define WINDOW_BYTES KIB(4)
#define CONTEXT_BYTES 40
#define OPEN "<mark>"
#define CLOSE "</mark>"

static bool is_continuation(char c)
{
	return ((uint8_t)c & 0xc0) == 0x80;
}

/* The first start of a character from `at` on. */
static size_t character_start(struct slice text, size_t at)
{
	while (at < text.len && is_continuation(AT(text, at)))
		at++;
	return MIN_OF(at, text.len);
}

static struct slice single_spaced(struct arena *arena, struct slice text)
{
	struct byte_writer spaced = writer_in(arena, text.len + 1);
	for (size_t i = 0; i < text.len; i++) {
		if ((uint8_t)AT(text, i) > ' ')
			PUT(&spaced, AT(text, i));
		else if (spaced.len && AT(written(&spaced), spaced.len - 1) != ' ')
			PUT(&spaced, ' ');
	}
	return slice_trim(written(&spaced));
}

struct slice highlight_term(struct arena *arena, struct slice text)
{
	return utf8_fold(arena, single_spaced(arena, text));
}

/* For each byte of the text, whether it is in a match. Folding changes lengths, so the text is
 * folded character by character, and `origins` leads from each folded byte back to its character.
 */
static bool *find_marks(struct arena *arena, struct highlight_terms terms, struct slice text)
{
	bool *marks = ARENA_ARRAY(arena, bool, text.len + 1);
	struct buf folded = buf_heap(), origins = buf_heap();
	for (size_t at = 0, end; at < text.len; at = end) {
		struct arena_mark mark = arena_mark(arena);
		end = character_start(text, at + 1);
		buf_append(&folded, utf8_fold(arena, slice_range(text, at, end)));
		while (origins.len < folded.len * sizeof(at))
			buf_append(&origins, slice_of(&at, sizeof(at)));
		arena_release(arena, mark);
	}
	const size_t *origin = (const void *)origins.ptr;
	for (const struct slice *term = terms.items; term < terms.items + terms.count; term++) {
		for (size_t at = 0; origin && at < folded.len; at += term->len) {
			at += slice_find(slice_from(buf_as_slice(&folded), at), *term);
			if (at == folded.len)
				break;
			size_t end = character_start(text, origin[at + term->len - 1] + 1);
			memset(marks + origin[at], true, end - origin[at]);
		}
	}
	buf_done(&folded);
	buf_done(&origins);
	return marks;
}

static size_t first_mark(const bool *marks, size_t count)
{
	size_t at = 0;
	while (at < count && !marks[at])
		at++;
	return at;
}

static struct slice escaped(struct slice character)
{
	switch (AT(character, 0)) {
	case '&':
		return SLICE("&amp;");
	case '<':
		return SLICE("&lt;");
	case '>':
		return SLICE("&gt;");
	case '"':
		return SLICE("&quot;");
	case '\'':
		return SLICE("&#39;");
	default:
		return character;
	}
}

static struct slice render(struct arena *arena, struct slice text, const bool *marks, size_t most)
{
	struct buf out = buf_in(arena);
	bool is_open = false;
	for (size_t at = 0, end; at < text.len; at = end) {
		end = character_start(text, at + 1);
		struct slice character = escaped(slice_range(text, at, end));
		struct slice tag = marks[at] == is_open ? SLICE("")
				   : is_open            ? SLICE(CLOSE)
							: SLICE(OPEN);
		if (out.len + tag.len + character.len + (marks[at] ? strlen(CLOSE) : 0) > most)
			break;
		buf_append(&out, tag);
		buf_append(&out, character);
		is_open = marks[at];
	}
	buf_append(&out, is_open ? SLICE(CLOSE) : SLICE(""));
	return buf_as_slice(&out);
}

struct slice highlight_all(struct arena *arena, struct highlight_terms terms, struct slice text)
{
	const bool *marks = find_marks(arena, terms, text);
	return first_mark(marks, text.len) < text.len ? render(arena, text, marks, SIZE_MAX)
						      : SLICE_NONE;
}

static bool has_match(struct arena *arena, struct highlight_terms terms, struct slice text)
{
	struct arena_mark mark = arena_mark(arena);
	struct slice folded = utf8_fold(arena, text);
	bool has = false;
	for (size_t i = 0; !has && i < terms.count; i++)
		has = slice_find(folded, terms.items[i]) < folded.len;
	arena_release(arena, mark);
	return has;
}

/* Returns the start of the whole words before the match that fit into CONTEXT_BYTES when
 * escaped. */
static size_t context_start(struct slice text, size_t match)
{
	size_t start = match, written = 0;
	for (size_t at = match; at-- > 0;) {
		written += escaped(slice_range(text, at, at + 1)).len;
		if (written > CONTEXT_BYTES)
			break;
		if (!at || AT(text, at - 1) == ' ')
			start = at;
	}
	return start;
}

struct slice highlight_first(struct arena *arena, struct highlight_terms terms, struct slice text)
{
	text = single_spaced(arena, text);
	for (size_t at = 0; at < text.len; at = character_start(text, at + WINDOW_BYTES / 2)) {
		if (!has_match(arena, terms,
			    slice_range(text, at, character_start(text, at + WINDOW_BYTES))))
			continue;
		struct slice window =
			slice_range(text, at, character_start(text, at + 2 * WINDOW_BYTES));
		const bool *marks = find_marks(arena, terms, window);
		size_t match = first_mark(marks, window.len);
		if (match == window.len)
			break;
		size_t start = context_start(window, match);
		return render(arena, slice_from(window, start), marks + start, SNIPPET_BYTES_MAX);
	}
	return SLICE_NONE;
}
