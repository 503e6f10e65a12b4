/* One walk over the MIME tree passes each text to a visitor, and a search is just a visitor that
 * stops at the first match. Memory is released after each part, so only one part's decoded text is
 * held at a time. A header field is offered in up to three forms, because the user may type an
 * address or a space otherwise than the sender wrote it. An attached message in a transfer encoding
 * is decoded and walked too, to a limited depth. */

#include "format/search/find_text.h"

#include "base/ascii.h"
#include "base/buf.h"
#include "format/address.h"
#include "format/text/charset.h"
#include "format/text/charset_label.h"
#include "format/text/encoded_word.h"
#include "format/text/encoding.h"
#include "format/text/flowed.h"
#include "format/header.h"
#include "format/text/html_text.h"
#include "format/mime_field.h"

/* An attached message in a transfer encoding is decoded and scanned again, up to this depth. */
#define ENCODED_DEPTH_MAX 3

/* The text, and again with each run of blanks as one space if that differs: a sender may fold a
 * field with a tab or an indent where the user typed a space. */
static bool visit_spaced(struct arena *arena, struct slice text, text_visitor visit, void *context)
{
	if (!visit(context, arena, text))
		return false;
	if (slice_find_char(text, '\t') == text.len && slice_find(text, SLICE("  ")) == text.len)
		return true;
	struct buf single = buf_in(arena);
	for (size_t i = 0; i < text.len; i++)
		if (!ascii_is_blank(AT(text, i)))
			buf_append_char(&single, AT(text, i));
		else if (!i || !ascii_is_blank(AT(text, i - 1)))
			buf_append_char(&single, ' ');
	return visit(context, arena, buf_as_slice(&single));
}

static bool is_address_field(struct slice name)
{
	static const struct slice names[] = {
		SLICE_INIT("From"), SLICE_INIT("To"), SLICE_INIT("Cc"), SLICE_INIT("Bcc")};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (slice_equal_nocase(name, names[i]))
			return true;
	return false;
}

/* "Name <local@host>, <local@host>", without the quotes, comments and spaces of the field. */
static struct slice parsed_addresses(struct arena *arena, struct slice value)
{
	struct address_list list;
	struct buf out = buf_in(arena);
	address_list_parse(arena, value, &list);
	for (size_t i = 0; i < list.count; i++) {
		const struct header_address *address = &list.items[i];
		if (address->kind != ADDRESS_MAILBOX)
			continue;
		buf_append(&out, out.len ? SLICE(", ") : SLICE(""));
		buf_append(&out, address->name);
		buf_append(&out, address->name.len ? SLICE(" <") : SLICE("<"));
		buf_append(&out, address->local);
		buf_append(&out, address->host.len ? SLICE("@") : SLICE(""));
		buf_append(&out, address->host);
		buf_append_char(&out, '>');
	}
	return encoded_words_decode(arena, buf_as_slice(&out));
}

bool field_value_visit(
	struct arena *arena, const struct header_field *field, text_visitor visit, void *context)
{
	struct slice value = encoded_words_decode(arena, field->value);
	if (!visit_spaced(arena, value, visit, context))
		return false;
	if (!is_address_field(field->name))
		return true;
	struct slice parsed = parsed_addresses(arena, field->value);
	return slice_equal(parsed, value) || visit(context, arena, parsed);
}

bool field_whole_visit(
	struct arena *arena, const struct header_field *field, text_visitor visit, void *context)
{
	return visit_spaced(arena, encoded_words_decode(arena, field->raw), visit, context);
}

bool header_texts_visit(struct arena *arena, struct slice header, text_visitor visit, void *context)
{
	struct header_field field;
	bool goes_on = true;
	while (goes_on && header_next(&header, &field)) {
		struct arena_mark mark = arena_mark(arena);
		goes_on = field_whole_visit(arena, &field, visit, context);
		arena_release(arena, mark);
	}
	return goes_on;
}

/* Decodes a file name by RFC 2231, or by RFC 2047, which is forbidden there but common. */
static bool visit_name(struct arena *arena, const struct mime_parameter *first, struct slice name,
	text_visitor visit, void *context)
{
	for (const struct mime_parameter *p = first; p; p = p->next) {
		bool is_encoded = slice_ends_with(p->name, SLICE("*"));
		struct slice text;
		if (!slice_equal_nocase(slice_range(p->name, 0, p->name.len - is_encoded), name))
			continue;
		if (!is_encoded || !encoded_parameter_decode(arena, p->value, &text))
			text = encoded_words_decode(arena, p->value);
		if (!visit(context, arena, text))
			return false;
	}
	return true;
}

static bool has_parameter(
	struct arena *arena, const struct mime_part *part, struct slice name, struct slice value)
{
	return slice_equal_nocase(mime_parameter_bytes(arena, part->parameters, name), value);
}

/* Where the header declares no charset, a <meta> element may. It is ignored if the text is valid
 * UTF-8, or if it claims UTF-16 although it was readable as ASCII. */
struct slice html_charset(struct slice label, struct slice html)
{
	const struct charset *charset = charset_find(label);
	if (charset && charset->kind != CHARSET_UNDECLARED)
		return label;
	struct slice declared = html_declared_charset(html);
	charset = charset_find(declared);
	return charset && charset->kind != CHARSET_WIDE && !utf8_is_valid(html) ? declared : label;
}

static struct slice part_text(struct arena *arena, struct slice message,
	const struct mime_part *part, size_t most,
	struct slice (*of_html)(struct arena *arena, struct slice html))
{
	struct slice label = mime_parameter_bytes(arena, part->parameters, SLICE("charset"));
	struct slice body = transfer_decode(arena, transfer_encoding_of(part->encoding),
		slice_range(mime_body(part, message), 0, most));
	if (slice_equal_nocase(part->subtype, SLICE("html")))
		return of_html(arena, charset_decode(arena, html_charset(label, body), body));
	struct slice utf8 = charset_decode(arena, label, body);
	if (!slice_equal_nocase(part->subtype, SLICE("plain")) ||
		!has_parameter(arena, part, SLICE("format"), SLICE("flowed")))
		return utf8;
	return flowed_join(arena, utf8, has_parameter(arena, part, SLICE("delsp"), SLICE("yes")));
}

struct slice part_shown_text(
	struct arena *arena, struct slice message, const struct mime_part *part, size_t most)
{
	return part_text(arena, message, part, most, html_to_shown_text);
}

struct walk {
	text_visitor visit;
	void *context;
	bool wants_part_headers; /* visit the parts' headers instead of the body's texts */
	unsigned depth;
};

static bool walk_message(struct arena *arena, struct slice message, struct walk *walk);

/* The scanner calls an attached message in base64 or quoted-printable application/octet-stream. */
static bool is_encoded_message(
	struct arena *arena, struct slice message, const struct mime_part *part)
{
	struct mime_part declared = {0};
	enum transfer_encoding encoding = transfer_encoding_of(part->encoding);
	if (part->kind != MIME_LEAF || !slice_equal_nocase(part->subtype, SLICE("octet-stream")) ||
		(encoding != ENCODING_BASE64 && encoding != ENCODING_QUOTED_PRINTABLE))
		return false;
	mime_read_fields(arena, mime_header(part, message), false, &declared);
	return slice_equal_nocase(declared.type, SLICE("message"));
}

static bool walk_encoded(
	struct arena *arena, struct slice message, const struct mime_part *part, struct walk *walk)
{
	struct slice inner = mime_decoded_body(arena, part, message);
	walk->depth++;
	bool goes_on = (walk->wants_part_headers ||
			       header_texts_visit(arena, inner, walk->visit, walk->context)) &&
		       walk_message(arena, inner, walk);
	walk->depth--;
	return goes_on;
}

/* Delivery reports and the like are leaves of type message. */
static bool is_textual(const struct mime_part *part)
{
	return part->kind == MIME_LEAF && (slice_equal_nocase(part->type, SLICE("text")) ||
						  slice_equal_nocase(part->type, SLICE("message")));
}

static bool visit_body(struct arena *arena, struct slice message, const struct mime_part *part,
	text_visitor visit, void *context)
{
	if (!visit_name(arena, part->disposition_parameters, SLICE("filename"), visit, context) ||
		!visit_name(arena, part->parameters, SLICE("name"), visit, context))
		return false;
	if (part->kind == MIME_MESSAGE)
		return header_texts_visit(
			arena, mime_header(part->first_child, message), visit, context);
	return !is_textual(part) ||
	       visit(context, arena, part_text(arena, message, part, SIZE_MAX, html_to_text));
}

static bool walk_part(
	struct arena *arena, struct slice message, const struct mime_part *part, struct walk *walk)
{
	bool goes_on = true;
	if (!walk->wants_part_headers)
		goes_on = visit_body(arena, message, part, walk->visit, walk->context);
	else if (part->parent && part->parent->kind == MIME_MULTIPART)
		goes_on = header_texts_visit(
			arena, mime_header(part, message), walk->visit, walk->context);
	if (goes_on && walk->depth < ENCODED_DEPTH_MAX && is_encoded_message(arena, message, part))
		return walk_encoded(arena, message, part, walk);
	return goes_on;
}

static bool walk_message(struct arena *arena, struct slice message, struct walk *walk)
{
	struct arena_mark mark = arena_mark(arena);
	const struct mime_part *root = mime_scan(arena, message);
	bool goes_on = true;
	for (const struct mime_part *part = root; part && goes_on; part = mime_next(root, part)) {
		struct arena_mark round = arena_mark(arena);
		goes_on = walk_part(arena, message, part, walk);
		arena_release(arena, round);
	}
	arena_release(arena, mark);
	return goes_on;
}

bool body_texts_visit(struct arena *arena, struct slice message, text_visitor visit, void *context)
{
	struct walk walk = {.visit = visit, .context = context};
	return walk_message(arena, message, &walk);
}

bool part_headers_visit(
	struct arena *arena, struct slice message, text_visitor visit, void *context)
{
	struct walk walk = {.visit = visit, .context = context, .wants_part_headers = true};
	return walk_message(arena, message, &walk);
}

bool text_lacks(void *folded, struct arena *arena, struct slice text)
{
	return !utf8_contains(arena, text, *(const struct slice *)folded);
}

bool header_contains(struct arena *arena, struct slice header, struct slice folded)
{
	return !header_texts_visit(arena, header, text_lacks, &folded);
}

bool body_contains(struct arena *arena, struct slice message, struct slice folded)
{
	return !body_texts_visit(arena, message, text_lacks, &folded);
}
