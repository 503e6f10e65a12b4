#include "mta/intake/header_repair.h"

#include "base/lexer.h"
#include "format/compose.h"
#include "format/header.h"
#include "format/text/encoded_word.h"
#include "mta/mailauth/authors.h"

static const struct single_field {
	const char *name;
	bool is_list;
} single_fields[] = {{"To", true}, {"Cc", true}, {"Reply-To", true}, {"Message-ID"}, {"Date"},
	{"Subject"}, {"Sender"}, {"In-Reply-To"}, {"References"}};

static bool is_named(const struct header_field *field, const char *name)
{
	return slice_equal_nocase(field->name, slice_from_cstr(name));
}

/* Writes the address field `first`, extended by the addresses of all fields of the same name in
 * `rest`. */
static void put_joined(struct buf *out, const struct header_field *first, struct slice rest)
{
	struct header_field field;
	if (!header_find(rest, first->name, &field)) {
		buf_append(out, first->raw);
		return;
	}
	bool has_any = slice_trim(first->value).len;
	buf_printf(out, SLICE_FMT ": ", SLICE_ARG(first->name));
	buf_append(out, slice_trim(first->value));
	while (header_next(&rest, &field)) {
		if (!slice_equal_nocase(field.name, first->name) || !slice_trim(field.value).len)
			continue;
		buf_append(out, has_any ? SLICE(",\r\n ") : SLICE(""));
		buf_append(out, slice_trim(field.value));
		has_any = true;
	}
	buf_append(out, SLICE("\r\n"));
}

static bool has_char(struct slice text, char c)
{
	return slice_find_char(text, c) < text.len;
}

/* Returns false if a quoted string is left open, because it may then hide the real address. */
static bool remove_quotes(struct arena *arena, struct slice *inout_name)
{
	struct buf plain = buf_in(arena);
	bool is_open = false;
	if (has_char(*inout_name, '"') && has_char(*inout_name, '\\'))
		return false;
	for (size_t i = 0; i < inout_name->len; i++)
		if (AT(*inout_name, i) == '"')
			is_open = !is_open;
		else
			buf_append_char(&plain, AT(*inout_name, i));
	*inout_name = buf_as_slice(&plain);
	return !is_open;
}

/* Only "NAME <ADDRESS>" is repaired, with or without a comment after it, and only if nothing else
 * in it can be read as another address. */
static void put_author(struct buf *out, const struct header_field *field)
{
	struct arena *arena = out->arena;
	const struct slice value = slice_trim(header_unfold(arena, field->value));
	const size_t start = slice_find_char(value, '<');
	const size_t end = start + slice_find_char(slice_from(value, start), '>') + 1;
	struct slice name = slice_trim(slice_range(value, 0, start));
	struct slice after = slice_from(value, end);
	const struct slice path = slice_range(value, start, MIN_OF(end, value.len));
	const bool has_other_address = has_char(name, '@') || has_char(after, '@');
	lex_skip_cfws_leniently(&after);
	if (authors_are_qualified(arena, value) || has_other_address || after.len ||
		!remove_quotes(arena, &name) || has_char(path, ',') ||
		!slice_ends_with(path, SLICE(">")) || !authors_are_qualified(arena, path))
		buf_append(out, field->raw);
	else
		compose_mailbox(out, "From",
			(struct mailbox){encoded_words_decode(arena, name),
				slice_trim(slice_range(path, 1, path.len - 1))});
}

struct slice header_repair(struct arena *arena, struct slice content)
{
	const struct slice header = slice_range(content, 0, header_length(content));
	struct buf out = buf_in(arena);
	struct header_field field;
	bool is_seen[ARRAY_SIZE(single_fields)] = {0};
	size_t done = 0;
	/* A malformed line may be the start of a text that has no header. */
	for (struct slice rest = header; header_next(&rest, &field) && field.name.len;
		done += field.raw.len) {
		size_t i = 0;
		while (i < ARRAY_SIZE(single_fields) && !is_named(&field, single_fields[i].name))
			i++;
		const bool is_single = i < ARRAY_SIZE(single_fields);
		/* An empty field is dropped if a later field has the same name. */
		if (is_single && (is_seen[i] || (!slice_trim(field.value).len &&
							header_find(rest, field.name,
								&(struct header_field){0}))))
			continue;
		if (is_single)
			is_seen[i] = true;

		if (is_single && single_fields[i].is_list)
			put_joined(&out, &field, rest);
		else if (is_named(&field, "From"))
			put_author(&out, &field);
		else
			buf_append(&out, field.raw);
	}
	if (slice_equal(buf_as_slice(&out), slice_range(content, 0, done)))
		return content;
	buf_append(&out, slice_from(content, done));
	return buf_as_slice(&out);
}
