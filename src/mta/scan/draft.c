/* A message that filters are changing. */

#include "mta/scan/draft.h"

static struct draft_field *make_room(struct draft *draft, size_t position)
{
	size_t size = sizeof(*draft->fields);
	draft->fields =
		arena_reserve(draft->arena, draft->fields, draft->count, &draft->capacity, size);
	struct draft_field *at = draft->fields + position;
	memmove(at + 1, at, (draft->count++ - position) * size);
	return at;
}

void draft_init(struct draft *draft, struct arena *arena, struct slice content)
{
	size_t length = header_length(content), used = 0;
	struct slice rest = slice_range(content, 0, length);
	struct header_field field;
	*draft = (struct draft){.arena = arena,
		.original = content,
		.capacity = 64,
		.body = slice_from(content, length)};
	draft->fields = ARENA_ARRAY(arena, struct draft_field, draft->capacity);
	while (header_next(&rest, &field)) {
		*make_room(draft, draft->count) = (struct draft_field){field, true};
		used += field.raw.len;
	}
	draft->separator = slice_range(content, used, length);
}

/* Appends the value so that it cannot end the field or the header: each further line is indented,
 * and blank lines are dropped. */
static void append_folded(struct buf *out, struct slice value)
{
	struct slice line;
	for (bool is_first = true; slice_split(&value, '\n', &line); is_first = false) {
		if (!is_first && !slice_trim(line).len)
			continue;
		if (!is_first)
			buf_append(out, AT(line, 0) == ' ' || AT(line, 0) == '\t'
						? SLICE("\r\n")
						: SLICE("\r\n\t"));
		for (size_t i = 0; i < line.len; i++)
			if (AT(line, i) != '\r' && AT(line, i) != '\0')
				buf_append_char(out, AT(line, i));
	}
}

void draft_insert(struct draft *draft, size_t position, struct slice name, struct slice value)
{
	struct buf out = buf_in(draft->arena);
	buf_append(&out, name);
	buf_append_char(&out, ':');
	append_folded(&out, value);
	buf_append(&out, SLICE("\r\n"));
	struct slice raw = buf_as_slice(&out);
	*make_room(draft, MIN_OF(position, draft->count)) =
		(struct draft_field){.field = {.name = slice_range(raw, 0, name.len),
					     .value = slice_range(raw, name.len + 1, raw.len - 2),
					     .raw = raw}};
	draft->is_changed = true;
}

void draft_remove(struct draft *draft, size_t position)
{
	if (position >= draft->count)
		return;
	struct draft_field *at = draft->fields + position;
	memmove(at, at + 1, (--draft->count - position) * sizeof(*at));
	draft->is_changed = true;
}

size_t draft_find(const struct draft *draft, struct slice name, size_t n)
{
	for (size_t i = 0; i < draft->count; i++)
		if (slice_equal_nocase(draft->fields[i].field.name, name) && --n == 0)
			return i;
	return draft->count;
}

void draft_replace(struct draft *draft, struct slice name, size_t n, struct slice value)
{
	size_t position = draft_find(draft, name, n);
	draft_remove(draft, position);
	draft_insert(draft, position, name, value);
}

void draft_replace_body(struct draft *draft, struct slice body)
{
	struct buf out = buf_in(draft->arena);
	struct slice line;
	buf_reserve(&out, body.len + 2);
	while (body.len && slice_split(&body, '\n', &line)) {
		buf_append(&out, line);
		buf_append(&out, slice_ends_with(line, SLICE("\r")) ? SLICE("\n") : SLICE("\r\n"));
	}
	draft->separator = SLICE("\r\n");
	draft->body = buf_as_slice(&out);
	draft->is_changed = true;
}

struct slice draft_content(const struct draft *draft)
{
	if (!draft->is_changed)
		return draft->original;
	struct buf out = buf_in(draft->arena);
	size_t length = draft->separator.len + draft->body.len + 2;
	for (size_t i = 0; i < draft->count; i++)
		length += draft->fields[i].field.raw.len;
	buf_reserve(&out, length);
	for (size_t i = 0; i < draft->count; i++) {
		struct slice raw = draft->fields[i].field.raw;
		buf_append(&out, raw);
		if (!slice_ends_with(raw, SLICE("\n")))
			buf_append(&out, SLICE("\r\n"));
	}
	buf_append(&out, draft->separator);
	buf_append(&out, draft->body);
	return buf_as_slice(&out);
}
