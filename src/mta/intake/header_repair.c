#include "mta/intake/header_repair.h"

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

/* Writes the list `first` with the addresses of the fields of that name in `rest`. */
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

/* Only "NAME <ADDRESS>" is repaired, and only if the name cannot be read as another address. */
static void put_author(struct buf *out, const struct header_field *field)
{
	struct arena *arena = out->arena;
	const struct slice value = slice_trim(header_unfold(arena, field->value));
	const size_t bracket = slice_find_char(value, '<');
	const struct slice name = slice_trim(slice_range(value, 0, bracket));
	const struct slice path = slice_from(value, bracket);
	if (authors_are_qualified(arena, value) || slice_find_char(name, '@') < name.len ||
		slice_find_char(name, '"') < name.len || slice_find_char(path, ',') < path.len ||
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
		/* An empty field gives way to a later one of its name. */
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
