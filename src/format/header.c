#include "format/header.h"

#include "base/lexer.h"
#include "base/writer.h"

static bool line_is_empty(struct slice line)
{
	return line.len == 0 || AT(line, 0) == '\n' ||
	       (line.len >= 2 && AT(line, 0) == '\r' && AT(line, 1) == '\n');
}

size_t header_length(struct slice message)
{
	struct slice rest = message;
	while (rest.len) {
		struct slice line = lex_take_line(&rest);
		if (line_is_empty(line))
			return message.len - rest.len;
	}
	return message.len;
}

static bool line_continues(struct slice rest)
{
	return rest.len && (AT(rest, 0) == ' ' || AT(rest, 0) == '\t');
}

/* Returns the name before the colon, or an empty slice if it is no valid field name. */
static struct slice name_of(struct slice line, size_t colon)
{
	if (colon == line.len)
		return slice_range(line, 0, 0);
	size_t end = colon;
	while (end && (AT(line, end - 1) == ' ' || AT(line, end - 1) == '\t'))
		end--;
	for (size_t i = 0; i < end; i++)
		if (AT(line, i) <= ' ' || AT(line, i) == 0x7f)
			return slice_range(line, 0, 0);
	return slice_range(line, 0, end);
}

bool header_next(struct slice *rest, struct header_field *ret_field)
{
	if (rest->len == 0)
		return false;
	struct slice start = *rest;
	struct slice line = lex_take_line(rest);
	if (line_is_empty(line)) {
		*rest = start;
		return false;
	}
	while (line_continues(*rest))
		lex_take_line(rest);

	struct slice raw = slice_range(start, 0, start.len - rest->len);
	size_t colon = slice_find_char(line, ':');
	struct slice name = name_of(line, colon);
	struct slice text = lex_without_line_break(raw);
	ret_field->name = name;
	ret_field->value = name.len ? slice_from(text, colon + 1) : text;
	ret_field->raw = raw;
	return true;
}

bool header_find(struct slice header, struct slice name, struct header_field *ret_field)
{
	struct slice rest = header;
	struct header_field field;
	while (header_next(&rest, &field)) {
		if (slice_equal_nocase(field.name, name)) {
			*ret_field = field;
			return true;
		}
	}
	return false;
}

struct slice header_unfold(struct arena *arena, struct slice value)
{
	value = slice_trim(value);
	if (slice_find_char(value, '\n') == value.len && slice_find_char(value, '\r') == value.len)
		return value;
	struct byte_writer text = writer_in(arena, value.len);
	for (size_t i = 0; i < value.len; i++)
		if (AT(value, i) != '\r' && AT(value, i) != '\n')
			PUT(&text, AT(value, i));
	return written(&text);
}

bool header_is_within(struct slice header, struct header_limits limits)
{
	if (header.len > limits.bytes)
		return false;
	struct slice rest = header;
	struct header_field field;
	size_t count = 0;
	while (header_next(&rest, &field))
		if (++count > limits.fields)
			return false;
	return true;
}
