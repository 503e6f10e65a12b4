/* Tests an attachment's name as any mail program may read it. Mail programs disagree on repeated
 * fields and parameters, on missing or stray quotes, and on which encodings they undo. */

#include "base/buf.h"
#include "format/header.h"
#include "format/mime_field.h"
#include "format/text/encoded_word.h"
#include "mta/rules/patterns.h"

#define STEPS_PER_BYTE 50

struct search {
	struct op *op;
	const struct patterns *patterns;
	uint64_t *steps;
	struct slice found;
};

/* Windows saves "a.exe. " as "a.exe". */
static struct error *test_name(struct search *s, struct slice name)
{
	bool matches = false;
	while (name.len &&
		(AT(name, name.len - 1) == '.' || (unsigned char)AT(name, name.len - 1) <= ' '))
		name.len--;
	if (name.len && !s->found.len)
		TRY(patterns_match(s->op, s->patterns, name, s->steps, &matches));
	if (matches)
		s->found = name;
	return NULL;
}

/* Tests the name, and also its base: the part after a directory, and before a NUL or the name of an
 * NTFS stream. */
static struct error *test_forms(struct search *s, struct slice name)
{
	TRY(test_name(s, name));
	struct slice base = slice_range(name, 0, slice_find_char(name, '\0'));
	for (size_t at = base.len; at-- > 0;)
		if (AT(base, at) == '/' || AT(base, at) == '\\') {
			base = slice_from(base, at + 1);
			break;
		}
	base = slice_range(base, 0, slice_find_char(base, ':'));
	return base.len < name.len ? test_name(s, base) : NULL;
}

static struct error *charge(struct search *s, size_t bytes)
{
	if (*s->steps / STEPS_PER_BYTE <= bytes)
		return op_fail(
			s->op, ERR_LIMIT, "the attachments have too many names to be examined");
	*s->steps -= (bytes + 1) * STEPS_PER_BYTE;
	return NULL;
}

/* Tests the value as it is, and decoded by RFC 2047 and by RFC 2231, regardless of which encoding
 * the parameter claims. */
static struct error *test_value(struct search *s, struct slice value)
{
	struct arena *arena = &s->op->arena;
	struct mime_parameter as_extended = {.name = SLICE("n*"), .value = value};
	struct slice charset, bytes;
	TRY(charge(s, value.len));
	TRY(test_forms(s, encoded_words_decode(arena, value)));
	if (!encoded_parameter_split(arena, value, &charset, &bytes))
		as_extended.value = slice_printf(arena, "''" SLICE_FMT, SLICE_ARG(value));
	TRY(test_forms(s, view_parameter(arena, &as_extended, SLICE("n"))));
	return test_forms(s, value);
}

/* Tests the name that a program sees if it takes the raw text and only drops the quotes. */
static struct error *test_unquoted(struct search *s, struct slice text)
{
	struct buf value = buf_in(&s->op->arena);
	for (size_t i = 0; i < text.len; i++)
		if (AT(text, i) != '"' &&
			(AT(text, i) != '\\' || (i + 1 < text.len && AT(text, i + 1) != '"')))
			buf_append_char(&value, AT(text, i));
	struct slice name = slice_trim(buf_as_slice(&value));
	if (name.len > 2 && AT(name, 0) == '\'' && AT(name, 1) != '\'' &&
		AT(name, name.len - 1) == '\'')
		name = slice_range(name, 1, name.len - 1);
	return test_value(s, name);
}

static bool is_name_parameter(struct slice name)
{
	name = slice_range(name, 0, slice_find_char(name, '*'));
	return slice_equal_nocase(name, SLICE("name")) ||
	       slice_equal_nocase(name, SLICE("filename"));
}

/* Tests the field as lenient programs parse it: a parameter need not follow a semicolon, and its
 * value may end at a semicolon, at a closing quote or at the end of the field. */
static struct error *test_loosely(struct search *s, struct slice field)
{
	for (size_t at = 0; at < field.len && !s->found.len; at++) {
		if (AT(field, at) != '=')
			continue;
		size_t end = at;
		while (end && (AT(field, end - 1) == ' ' || AT(field, end - 1) == '\t'))
			end--;
		size_t start = end;
		while (start && !memchr("; \t\"=)", AT(field, start - 1), 6))
			start--;
		struct slice name = slice_range(field, start, end);
		/* A single piece of a continued name is not tested. */
		if (!is_name_parameter(name) || slice_find_char(name, '*') + 1 < name.len)
			continue;
		struct slice rest = slice_trim(slice_from(field, at + 1));
		struct arena_mark mark = arena_mark(&s->op->arena);
		TRY(test_unquoted(s, slice_range(rest, 0, slice_find_char(rest, ';'))));
		TRY(test_unquoted(s, rest));
		if (slice_starts_with(rest, SLICE("\"")))
			TRY(test_unquoted(
				s, slice_range(rest, 0,
					   1 + slice_find_char(slice_from(rest, 1), '"'))));
		if (!s->found.len)
			arena_release(&s->op->arena, mark);
	}
	return NULL;
}

struct error *patterns_match_file_name(struct op *op, const struct patterns *patterns,
	const struct message_view *view, const struct view_part *part, uint64_t *steps,
	struct slice *ret_name)
{
	struct search s = {op, patterns, steps};
	struct slice header = mime_header(part->mime, view->content);
	struct header_field field;
	*ret_name = SLICE_NONE;
	while (!patterns_are_empty(patterns) && !s.found.len && header_next(&header, &field)) {
		if (!slice_equal_nocase(field.name, SLICE("Content-Type")) &&
			!slice_equal_nocase(field.name, SLICE("Content-Disposition")))
			continue;
		for (const struct mime_parameter *p = mime_parameters(&op->arena, field.value); p;
			p = p->next)
			if (is_name_parameter(p->name))
				TRY(slice_ends_with(p->name, SLICE("*"))
						? test_forms(&s, view_parameter(&op->arena, p,
									 slice_range(p->name, 0,
										 p->name.len - 1)))
						: test_value(&s, p->value));
		TRY(test_loosely(&s, header_unfold(&op->arena, field.value)));
	}
	*ret_name = s.found;
	return NULL;
}
