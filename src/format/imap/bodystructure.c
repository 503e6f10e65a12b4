#include "format/imap/bodystructure.h"

#include "format/imap/envelope.h"
#include "format/header.h"
#include "format/imap/imap_string.h"
#include "format/mime_field.h"

struct printer {
	struct buf *out;
	struct arena *scratch;
	struct slice message;
	bool extended;
};

static void print_part(struct printer *printer, const struct mime_part *part);

/* Bounds the size of a BODYSTRUCTURE. Beyond this, parts are still listed, but their parameters and
 * texts are NIL. */
#define WORDS_MAX MIB(4)

static bool is_full(const struct buf *out)
{
	return out->len > WORDS_MAX;
}

static void print_parameters(struct buf *out, const struct mime_parameter *first)
{
	if (!first || is_full(out)) {
		buf_append(out, SLICE("NIL"));
		return;
	}
	buf_append_char(out, '(');
	for (const struct mime_parameter *p = first; p; p = p->next) {
		imap_print_string(out, p->name);
		buf_append_char(out, ' ');
		imap_print_string(out, p->value);
		if (p->next)
			buf_append_char(out, ' ');
	}
	buf_append_char(out, ')');
}

static void print_disposition(struct buf *out, const struct mime_part *part)
{
	if (part->disposition.len == 0 || is_full(out)) {
		buf_append(out, SLICE("NIL"));
		return;
	}
	buf_append_char(out, '(');
	imap_print_string(out, part->disposition);
	buf_append_char(out, ' ');
	print_parameters(out, part->disposition_parameters);
	buf_append_char(out, ')');
}

/* Content-Language is a list of tokens (RFC 3282). */
static void print_language(struct buf *out, struct slice text)
{
	size_t count = 0;
	while (text.len && !is_full(out)) {
		struct slice token = mime_token(&text);
		if (token.len) {
			buf_append_char(out, count++ ? ' ' : '(');
			imap_print_string(out, token);
		}
		text = slice_from(text, token.len ? 0 : 1);
	}
	buf_append(out, count ? SLICE(")") : SLICE("NIL"));
}

static void print_nstring_after_space(struct buf *out, struct slice text)
{
	buf_append_char(out, ' ');
	imap_print_nstring(out, is_full(out) ? SLICE_NONE : text);
}

/* The extension data that multiparts and single parts share. */
static void print_extension(struct buf *out, const struct mime_part *part)
{
	buf_append_char(out, ' ');
	print_disposition(out, part);
	buf_append_char(out, ' ');
	print_language(out, part->language);
	print_nstring_after_space(out, part->location);
}

static void print_multipart(struct printer *printer, const struct mime_part *part)
{
	struct buf *out = printer->out;
	for (const struct mime_part *child = part->first_child; child; child = child->next)
		print_part(printer, child);
	buf_append_char(out, ' ');
	imap_print_string(out, part->subtype);
	if (!printer->extended)
		return;
	buf_append_char(out, ' ');
	print_parameters(out, part->parameters);
	print_extension(out, part);
}

static void print_message_within(struct printer *printer, const struct mime_part *part)
{
	const struct mime_part *child = part->first_child;
	struct envelope envelope = {0};
	if (!is_full(printer->out))
		envelope_read(mime_header(child, printer->message), &envelope);
	buf_append_char(printer->out, ' ');
	envelope_print(printer->out, printer->scratch, &envelope);
	buf_append_char(printer->out, ' ');
	print_part(printer, child);
}

static void print_leaf(struct printer *printer, const struct mime_part *part)
{
	struct buf *out = printer->out;
	bool is_text = slice_equal_nocase(part->type, SLICE("text"));
	imap_print_string(out, part->type);
	buf_append_char(out, ' ');
	imap_print_string(out, part->subtype);
	buf_append_char(out, ' ');
	/* RFC 2045 5.2: text without a charset is US-ASCII, and clients expect that to be
	 * stated. */
	if (is_text && !part->parameters)
		buf_append(out, SLICE("(\"charset\" \"us-ascii\")"));
	else
		print_parameters(out, part->parameters);
	print_nstring_after_space(out, part->id);
	print_nstring_after_space(out, part->description);
	print_nstring_after_space(out, part->encoding);
	buf_printf(out, " %zu", part->body_end - part->body_start);
	if (part->kind == MIME_MESSAGE)
		print_message_within(printer, part);
	if (is_text || part->kind == MIME_MESSAGE)
		buf_printf(out, " %u", part->lines);
	if (!printer->extended)
		return;
	print_nstring_after_space(out, part->md5);
	print_extension(out, part);
}

static void print_part(struct printer *printer, const struct mime_part *part)
{
	buf_append_char(printer->out, '(');
	if (part->kind == MIME_MULTIPART)
		print_multipart(printer, part);
	else
		print_leaf(printer, part);
	buf_append_char(printer->out, ')');
}

void bodystructure_print(struct buf *out, struct arena *scratch, struct slice message,
	const struct mime_part *part, bool extended)
{
	struct printer printer = {out, scratch, message, extended};
	print_part(&printer, part);
}

/* ---- For IMAP4rev1 ---- */

static bool next_is(struct slice rest, char c)
{
	return rest.len && AT(rest, 0) == c;
}

/* Returns the length of the string, literal or single character with which `text` begins. */
static size_t token_length(struct slice text)
{
	size_t at = 1, literal = 0;
	if (next_is(text, '"')) {
		while (at < text.len && AT(text, at) != '"')
			at += AT(text, at) == '\\' ? 2 : 1;
		at++;
	} else if (next_is(text, '{')) {
		for (; at < text.len && AT(text, at) != '}' && literal < text.len; at++)
			literal = literal * 10 + (unsigned char)AT(text, at) % 16;
		at += strlen("}\r\n") + literal;
	}
	return MIN_OF(at, text.len);
}

/* Takes one field, which may be a list, and the space before it. */
static struct slice take_field(struct slice *inout_rest)
{
	const struct slice text = *inout_rest;
	size_t at = next_is(text, ' ');
	for (size_t depth = 0; at < text.len; at += token_length(slice_from(text, at))) {
		if (!depth && (AT(text, at) == ' ' || AT(text, at) == ')'))
			break;
		depth += AT(text, at) == '(';
		depth -= AT(text, at) == ')';
	}
	*inout_rest = slice_from(text, at);
	return slice_range(text, 0, at);
}

static void copy_part(struct buf *out, struct slice *inout_rest, unsigned depth);

static void copy_leaf(struct buf *out, struct slice *inout_rest, unsigned depth)
{
	enum { FIELDS_AFTER_SUBTYPE = 5, FIELDS_OF_MESSAGE = 3 };
	const struct slice type = take_field(inout_rest), subtype = take_field(inout_rest);
	buf_append(out, type);
	buf_append(out, subtype);
	if (!slice_equal_nocase(type, SLICE("\"message\"")))
		return;
	for (int i = 0; i < FIELDS_AFTER_SUBTYPE; i++)
		buf_append(out, take_field(inout_rest));
	if (!slice_starts_with(*inout_rest, SLICE(" (")))
		return;
	if (slice_equal_nocase(subtype, SLICE(" \"global\""))) {
		for (int i = 0; i < FIELDS_OF_MESSAGE; i++)
			take_field(inout_rest);
		return;
	}
	buf_append(out, take_field(inout_rest));
	buf_append_char(out, ' ');
	*inout_rest = slice_from(*inout_rest, next_is(*inout_rest, ' '));
	copy_part(out, inout_rest, depth + 1);
}

static void copy_part(struct buf *out, struct slice *inout_rest, unsigned depth)
{
	if (!next_is(*inout_rest, '(') || depth > 2 * MIME_DEPTH_MAX) {
		buf_append(out, take_field(inout_rest));
		return;
	}
	buf_append_char(out, '(');
	*inout_rest = slice_from(*inout_rest, 1);
	if (!next_is(*inout_rest, '('))
		copy_leaf(out, inout_rest, depth);
	while (next_is(*inout_rest, '('))
		copy_part(out, inout_rest, depth + 1);
	while (inout_rest->len && !next_is(*inout_rest, ')'))
		buf_append(out, take_field(inout_rest));
	buf_append_char(out, ')');
	*inout_rest = slice_from(*inout_rest, next_is(*inout_rest, ')'));
}

/* This converts the printed form, because that is what old summaries have stored. */
void bodystructure_copy_for_rev1(struct buf *out, struct slice printed)
{
	copy_part(out, &printed, 0);
}
