/* The grammar of RFC 5804 section 4. Lines may end with a bare LF, and literals may lack the +. */

#include "front/managesieve/syntax.h"

#define QUOTED_MAX 1024

/* Does the line, without its end, close with {size+}? */
static bool ends_with_literal(struct slice line, uint64_t *ret_size)
{
	const char *open = line.len ? memrchr(line.ptr, '{', line.len) : NULL;
	if (!open || !slice_ends_with(line, SLICE("}")))
		return false;
	size_t end = line.len - (slice_ends_with(line, SLICE("+}")) ? 2 : 1);
	return slice_parse_u64(slice_range(line, (size_t)(open - line.ptr) + 1, end), ret_size);
}

static struct slice without_line_end(struct slice line)
{
	line.len -= slice_ends_with(line, SLICE("\r\n")) ? 2 : 1;
	return line;
}

static void begin_command(struct syntax_framer *framer, unsigned mode, struct slice line)
{
	struct slice verb = slice_range(line, 0, slice_find_char(line, ' '));
	bool is_login =
		mode == SYNTAX_MODE_RESPONSE || slice_equal_nocase(verb, SLICE("AUTHENTICATE"));
	bool is_last = is_login || slice_equal_nocase(verb, SLICE("STARTTLS")) ||
		       slice_equal_nocase(verb, SLICE("UNAUTHENTICATE")) ||
		       slice_equal_nocase(verb, SLICE("LOGOUT"));
	framer->has_begun = true;
	framer->lane = is_login ? LANE_LOGIN : LANE_STORE;
	framer->flags = is_last ? COMMAND_ENDS_PIPELINE : 0;
}

static struct frame feed_literal(struct syntax_framer *framer, struct slice input)
{
	struct slice part = slice_range(input, 0, (size_t)MIN_OF(framer->literal_left, input.len));
	framer->literal_left -= part.len;
	if (!part.len)
		return (struct frame){.kind = FRAME_MORE};
	return (struct frame){.kind = framer->place == IN_BODY ? FRAME_BODY : FRAME_TEXT,
		.taken = part.len,
		.bytes = framer->place == IN_SKIPPED_LITERAL ? SLICE_NONE : part};
}

static void begin_literal(struct syntax_framer *framer, uint64_t size)
{
	bool is_inline = size <= SYNTAX_INLINE_MAX;
	framer->text_bytes += is_inline ? size : 0;
	framer->bodies += !is_inline;
	if (size > SYNTAX_BODY_MAX || framer->bodies > 1 ||
		framer->text_bytes > 3 * SYNTAX_INLINE_MAX)
		framer->flags |= COMMAND_TOO_BIG;
	framer->literal_left = size;
	framer->place = framer->flags & COMMAND_TOO_BIG ? IN_SKIPPED_LITERAL
			: is_inline                     ? IN_INLINE_LITERAL
							: IN_BODY;
}

struct frame syntax_feed(void *state, unsigned mode, struct slice input)
{
	struct syntax_framer *framer = state;
	uint64_t size;
	if (framer->literal_left)
		return feed_literal(framer, input);
	bool ends_body = framer->place == IN_BODY;
	framer->place = IN_LINE;
	if (ends_body)
		return (struct frame){.kind = FRAME_END_BODY};
	size_t end = slice_find_char(input, '\n');
	if (end == input.len)
		return (struct frame){.kind = FRAME_MORE};
	struct slice whole = slice_range(input, 0, end + 1), line = without_line_end(whole);
	if (!framer->has_begun)
		begin_command(framer, mode, line);
	framer->text_bytes += whole.len;
	if (ends_with_literal(line, &size)) {
		begin_literal(framer, size);
		return (struct frame){.kind = FRAME_TEXT,
			.taken = whole.len,
			.bytes = framer->flags & COMMAND_TOO_BIG ? SLICE_NONE : whole};
	}
	const struct frame frame = {.kind = FRAME_COMMAND,
		.taken = whole.len,
		.bytes = line,
		.lane = framer->lane,
		.flags = framer->flags};
	*framer = (struct syntax_framer){0};
	return frame;
}

static const char *take_quoted(struct arena *arena, struct slice *rest, struct slice *ret_text)
{
	struct buf text = buf_in(arena);
	for (size_t i = 1; i < rest->len && AT(*rest, i) != '\n'; i++) {
		if (AT(*rest, i) == '"') {
			*ret_text = text.len ? buf_as_slice(&text) : SLICE("");
			*rest = slice_from(*rest, i + 1);
			return NULL;
		}
		i += AT(*rest, i) == '\\' && i + 1 < rest->len;
		buf_append_char(&text, AT(*rest, i));
	}
	return "A quoted string is not closed";
}

static const char *take_literal(struct slice *rest, struct slice body, struct slice *ret_text)
{
	size_t end = slice_find_char(*rest, '\n');
	uint64_t size;
	if (end == rest->len)
		return "A literal's size must end its line";
	struct slice prefix = without_line_end(slice_range(*rest, 0, end + 1));
	if (slice_find_char(slice_from(prefix, 1), '{') < prefix.len - 1 ||
		!ends_with_literal(prefix, &size))
		return "Malformed literal";
	bool is_inline = size <= SYNTAX_INLINE_MAX;
	*rest = slice_from(*rest, end + 1);
	*ret_text = is_inline ? slice_range(*rest, 0, size) : body;
	*rest = slice_from(*rest, is_inline ? size : 0);
	return ret_text->len == size ? NULL : "Malformed literal";
}

const char *syntax_parse(struct arena *arena, struct slice line, struct slice body,
	struct syntax_command *ret_command)
{
	*ret_command = (struct syntax_command){0};
	for (;;) {
		while (slice_starts_with(line, SLICE(" ")))
			line = slice_from(line, 1);
		if (!line.len)
			return NULL;
		if (ret_command->count == ARRAY_SIZE(ret_command->words))
			return "Too many arguments";
		struct syntax_word *word = &ret_command->words[ret_command->count++];
		const char *problem = NULL;
		word->is_string = AT(line, 0) == '"' || AT(line, 0) == '{';
		if (AT(line, 0) == '"') {
			problem = take_quoted(arena, &line, &word->text);
		} else if (AT(line, 0) == '{') {
			problem = take_literal(&line, body, &word->text);
		} else {
			word->text = slice_range(line, 0, slice_find_char(line, ' '));
			line = slice_from(line, word->text.len);
		}
		if (problem)
			return problem;
	}
}

/* Some clients do not undo escapes, so a text that needs any is sent as a literal. */
void syntax_put_string(struct buf *out, struct slice text)
{
	bool is_plain = text.len <= QUOTED_MAX;
	for (size_t i = 0; i < text.len && is_plain; i++)
		is_plain = (unsigned char)AT(text, i) >= ' ' && AT(text, i) != '"' &&
			   AT(text, i) != '\\';
	if (is_plain)
		buf_append_char(out, '"');
	else
		buf_printf(out, "{%zu}\r\n", text.len);
	buf_append(out, text);
	if (is_plain)
		buf_append_char(out, '"');
}
