#include "format/text/preview.h"

#include <unicode/uchar.h>
#include <unicode/utf8.h>

#include "base/buf.h"
#include "base/utf8.h"
#include "format/search/find_text.h"

/* The limit is large because style sheets may come before the first word. */
#define TEXT_BYTES_MAX KIB(256)
#define TEXT_BYTES_FIRST KIB(2)
/* A character or an entity at the end of a cut text may be incomplete. */
#define CUT_MARGIN 64

static bool is_blank(UChar32 c)
{
	return u_isUWhiteSpace(c) || u_charType(c) == U_CONTROL_CHAR;
}

/* Joiners have a purpose between letters. On their own, senders use them as padding to keep the
 * body out of the preview. */
static bool is_padding(UChar32 c, bool stands_alone)
{
	return stands_alone && u_hasBinaryProperty(c, UCHAR_DEFAULT_IGNORABLE_CODE_POINT);
}

static struct slice first_words(struct arena *arena, struct slice text, size_t *ret_unread)
{
	struct buf out = buf_in(arena);
	bool is_apart = false;
	int32_t at = 0, len = (int32_t)MIN_OF(text.len, INT32_MAX);
	for (size_t count = 0; at < len && count < PREVIEW_CHARACTERS_MAX;) {
		UChar32 c;
		U8_NEXT_OR_FFFD(text.ptr, at, len, c);
		if (is_blank(c)) {
			is_apart = out.len > 0;
			continue;
		}
		if (is_padding(c, is_apart || out.len == 0))
			continue;
		if (is_apart && ++count < PREVIEW_CHARACTERS_MAX)
			buf_append_char(&out, ' ');
		if (count == PREVIEW_CHARACTERS_MAX)
			break;
		is_apart = false;
		utf8_append(&out, c);
		count++;
	}
	*ret_unread = text.len - (size_t)at;
	return buf_as_slice(&out);
}

static bool is_read(const struct mime_part *part)
{
	return part->kind == MIME_LEAF && slice_equal_nocase(part->type, SLICE("text")) &&
	       !slice_equal_nocase(part->disposition, SLICE("attachment")) &&
	       (slice_equal_nocase(part->subtype, SLICE("plain")) ||
		       slice_equal_nocase(part->subtype, SLICE("html")));
}

/* Returns the first words of a part. It decodes a short prefix first and a longer one only if
 * necessary, because every delivery makes a preview. */
static struct slice words_of(
	struct arena *arena, struct slice message, const struct mime_part *part)
{
	for (size_t most = TEXT_BYTES_FIRST;; most = MIN_OF(most * 8, TEXT_BYTES_MAX)) {
		size_t unread;
		struct slice words =
			first_words(arena, part_shown_text(arena, message, part, most), &unread);
		if (unread > CUT_MARGIN || most >= part->body_end - part->body_start ||
			most == TEXT_BYTES_MAX)
			return words;
	}
}

struct slice preview_make(struct arena *arena, struct slice message)
{
	return preview_of_parts(arena, message, mime_scan(arena, message));
}

struct slice preview_of_parts(
	struct arena *arena, struct slice message, const struct mime_part *root)
{
	struct slice words = SLICE("");
	/* An encrypted message gets no preview, even if it has a readable part. */
	if (slice_equal_nocase(root->subtype, SLICE("encrypted")))
		return words;
	for (const struct mime_part *part = root; part && !words.len; part = mime_next(root, part))
		if (is_read(part))
			words = words_of(arena, message, part);
	return words;
}
