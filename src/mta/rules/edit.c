/* Applies a list of edits to a message, and edits its header. */

#include "mta/rules/edit.h"

#include "format/text/encoded_word.h"
#include "format/text/encoding.h"
#include "format/header.h"
#include "mta/rules/edit_parts.h"

#define FOLD_COLUMN 78
#define WORD_MAX 900
#define ENCODED_WORD_BYTES 39

void edits_append(struct arena *arena, struct edits *edits, const struct edit *more, size_t count)
{
	if (!count)
		return;
	edits->items = arena_grow(arena, edits->items, edits->count * sizeof(*more),
		(edits->count + count) * sizeof(*more));
	memcpy(edits->items + edits->count, more, count * sizeof(*more));
	edits->count += count;
}

int edits_compare(const struct edits *a, const struct edits *b)
{
	if (a->count != b->count)
		return a->count < b->count ? -1 : 1;
	for (size_t i = 0; i < a->count; i++) {
		const struct edit *left = &a->items[i], *right = &b->items[i];
		int order = (int)left->kind - (int)right->kind;
		order = order ? order : slice_compare(left->name, right->name);
		/* Recipients share the copy of a replaced part, which may be large, so identical
		 * slices are not compared byte by byte. */
		if (!order &&
			(left->text.ptr != right->text.ptr || left->text.len != right->text.len))
			order = slice_compare(left->text, right->text);
		order = order ? order : (left->part > right->part) - (left->part < right->part);
		order = order ? order : slice_compare(left->type, right->type);
		order = order ? order : left->is_attachment - right->is_attachment;
		order = order ? order : slice_compare(left->html, right->html);
		if (!order && left->filter != right->filter)
			order = (uintptr_t)left->filter < (uintptr_t)right->filter ? -1 : 1;
		if (order)
			return order;
	}
	return 0;
}

static bool needs_encoding(struct slice word)
{
	for (size_t i = 0; i < word.len; i++)
		if ((unsigned char)AT(word, i) < ' ' || (unsigned char)AT(word, i) >= 0x7f)
			return true;
	return word.len > WORD_MAX;
}

static void append_word(struct buf *out, struct slice word, size_t *column)
{
	if (word.len && *column + 1 + word.len > FOLD_COLUMN) {
		buf_append(out, SLICE("\r\n"));
		*column = 0;
	}
	buf_append_char(out, ' ');
	buf_append(out, word);
	*column += 1 + word.len;
}

/* Appends the text as encoded words (RFC 2047), without splitting a character. */
static void append_encoded(struct buf *out, struct slice text, size_t *column)
{
	while (text.len) {
		size_t len = MIN_OF(text.len, (size_t)ENCODED_WORD_BYTES);
		while (len > 1 && len < text.len && (AT(text, len) & 0xc0) == 0x80)
			len--;
		struct buf word = buf_heap();
		buf_append(&word, SLICE("=?utf-8?b?"));
		base64_encode(&word, slice_range(text, 0, len));
		buf_append(&word, SLICE("?="));
		append_word(out, buf_as_slice(&word), column);
		buf_done(&word);
		text = slice_from(text, len);
	}
}

/* Only the span of words that need it is encoded, so "Jörg <j@example.org>" stays an address. */
struct buf field_of(struct arena *arena, struct slice name, struct slice value)
{
	struct buf field = buf_in(arena), *out = &field;
	struct slice rest = value, word;
	size_t column = name.len + 1, from = value.len, to = value.len;
	while (slice_split(&rest, ' ', &word))
		if (needs_encoding(word)) {
			from = MIN_OF(from, (size_t)(word.ptr - value.ptr));
			to = (size_t)(word.ptr - value.ptr) + word.len;
		}
	buf_printf(out, SLICE_FMT ":", SLICE_ARG(name));
	for (rest = value; slice_split(&rest, ' ', &word);) {
		size_t at = (size_t)(word.ptr - value.ptr);
		if (at == from)
			append_encoded(out, slice_range(value, from, to), &column);
		else if (at < from || at > to)
			append_word(out, word, &column);
	}
	return field;
}

/* New fields go on top. Lines at the start of a message that begin with white space stay first,
 * because they would continue a new field. */
static struct slice edit_header(struct arena *arena, struct slice content, struct slice name,
	const struct buf *added, bool removes)
{
	struct slice rest = content;
	struct buf out = buf_in(arena);
	struct header_field field;
	buf_reserve(&out, content.len + KIB(1));
	while (rest.len && (AT(rest, 0) == ' ' || AT(rest, 0) == '\t') &&
		header_next(&rest, &field)) {
		buf_append(&out, field.raw);
		if (!slice_ends_with(field.raw, SLICE("\n")))
			buf_append(&out, SLICE("\r\n"));
	}
	if (added) {
		buf_append(&out, buf_as_slice(added));
		buf_append(&out, SLICE("\r\n"));
	}
	for (struct slice next = rest; removes && header_next(&next, &field); rest = next)
		if (!slice_equal_nocase(field.name, name))
			buf_append(&out, field.raw);
	buf_append(&out, rest);
	return out.len ? buf_as_slice(&out) : SLICE("");
}

/* A subject that already has the prefix, such as that of a reply, does not get it again. */
static struct slice prefix_subject(struct arena *arena, struct slice content, struct slice prefix)
{
	struct header_field old;
	struct slice raw =
		header_find(content, SLICE("Subject"), &old) ? slice_trim(old.value) : SLICE("");
	struct slice subject = encoded_words_decode(arena, raw);
	prefix = slice_trim(prefix);
	if (!prefix.len || slice_find(subject, prefix) < subject.len)
		return content;
	struct buf field = field_of(arena, SLICE("Subject"), prefix);
	/* Readers drop the space between two encoded words, so it must be inside the first. */
	if (needs_encoding(prefix) && slice_starts_with(raw, SLICE("=?"))) {
		size_t column = field.len = strlen("Subject:");
		append_encoded(
			&field, slice_printf(arena, SLICE_FMT " ", SLICE_ARG(prefix)), &column);
	}
	if (raw.len)
		buf_append(&field, field.len + slice_find_char(raw, '\n') > WORD_MAX
					   ? SLICE("\r\n ")
					   : SLICE(" "));
	buf_append(&field, raw);
	return edit_header(arena, content, SLICE("Subject"), &field, true);
}

static struct error *apply(struct op *op, const struct edit *edit, struct slice *content)
{
	struct arena *arena = &op->arena;
	switch (edit->kind) {
	case EDIT_ADD_FIELD:
	case EDIT_SET_FIELD: {
		struct buf field = field_of(arena, edit->name, edit->text);
		*content = edit_header(
			arena, *content, edit->name, &field, edit->kind == EDIT_SET_FIELD);
		break;
	}
	case EDIT_REMOVE_FIELD:
		*content = edit_header(arena, *content, edit->name, NULL, true);
		break;
	case EDIT_PREFIX_SUBJECT:
		*content = prefix_subject(arena, *content, edit->text);
		break;
	case EDIT_FOOTER:
		*content = footer_add(arena, *content, edit);
		break;
	case EDIT_STRIP:
		return attachments_strip(op, *content, edit->filter, content);
	case EDIT_REPLACE_PART:
	case EDIT_SIGN:
		break;
	}
	return NULL;
}

/* Each edit has its own arena, so memory does not grow with their number. */
struct error *edits_apply(
	struct op *op, const struct edits *edits, struct slice content, struct slice *ret_content)
{
	struct op steps[2];
	struct error *err = NULL;
	const struct edit *signing = NULL;
	size_t unused = 0;
	*ret_content = content;
	if (!edits->count)
		return NULL;
	op_init(&steps[0], "edit");
	op_init(&steps[1], "edit");
	*ret_content = parts_replace(&steps[1].arena, content, edits);
	for (size_t i = 0; i < edits->count && !err; i++) {
		const char *before = ret_content->ptr;
		op_done(&steps[unused]);
		op_init(&steps[unused], "edit");
		err = apply(&steps[unused], &edits->items[i], ret_content);
		unused ^= ret_content->ptr != before;
		signing = edits->items[i].kind == EDIT_SIGN ? &edits->items[i] : signing;
	}
	if (!err && signing)
		err = message_sign(&steps[unused], *ret_content, signing, ret_content);
	err = err ? op_error_copy(op, err) : NULL;
	if (ret_content->ptr != content.ptr)
		*ret_content = arena_dup(&op->arena, *ret_content);
	op_done(&steps[0]);
	op_done(&steps[1]);
	return err;
}
