#include "format/text/flowed.h"

#include "base/buf.h"

struct line {
	size_t depth;       /* the number of quote marks */
	struct slice marks; /* the quote marks, with the space after them */
	struct slice text;
	struct slice ending; /* the line break */
};

static struct line take_line(struct slice *rest)
{
	struct slice whole = slice_range(*rest, 0, slice_find_char(*rest, '\n') + 1);
	struct line line = {0};
	size_t end = whole.len;
	*rest = slice_from(*rest, whole.len);
	end -= end && AT(whole, end - 1) == '\n';
	end -= end && AT(whole, end - 1) == '\r';
	while (line.depth < end && AT(whole, line.depth) == '>')
		line.depth++;
	/* RFC 3676 4.4: one leading space is stuffing. */
	size_t start = line.depth + (line.depth < end && AT(whole, line.depth) == ' ');
	line.marks = slice_range(whole, 0, line.depth ? start : 0);
	line.text = slice_range(whole, start, end);
	line.ending = slice_from(whole, end);
	return line;
}

static bool is_signature_separator(const struct line *line)
{
	return slice_equal(line->text, SLICE("-- "));
}

/* RFC 3676 4.5: a paragraph also ends where the depth of quotation changes. */
static bool flows_into(const struct line *line, const struct line *next)
{
	return slice_ends_with(line->text, SLICE(" ")) && line->depth == next->depth &&
	       !is_signature_separator(line) && !is_signature_separator(next);
}

struct slice flowed_join(struct arena *arena, struct slice text, bool deletes_space)
{
	struct buf out = buf_in(arena);
	bool continues = false;
	while (text.len) {
		struct line line = take_line(&text);
		struct slice ahead = text;
		struct line next = take_line(&ahead);
		if (!continues)
			buf_append(&out, line.marks);
		continues = text.len && flows_into(&line, &next);
		buf_append(&out,
			slice_range(line.text, 0, line.text.len - (continues && deletes_space)));
		if (!continues)
			buf_append(&out, line.ending);
	}
	return buf_as_slice(&out);
}
