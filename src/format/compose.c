/* Writes header fields and text parts safely: see compose.h. */

#include "format/compose.h"

#include "base/lexer.h"
#include "format/text/charset.h"
#include "format/text/encoded_word.h"
#include "format/text/encoding.h"
#include "format/header.h"
#include "format/mime_field.h"
#include "format/text/quoted_printable.h"

#define FOLD_AT 76
#define LINE_BYTES_MAX 998
#define WORD_BYTES_MAX 700
#define ENCODED_BYTES_MAX 39 /* gives an encoded word of 64 characters */
#define MESSAGE_ID_MAX 250

/* Returns the text as valid UTF-8 on one line. */
static struct slice one_line(struct arena *arena, struct slice text)
{
	if (!utf8_is_valid(text))
		text = charset_decode(arena, SLICE("utf-8"), text);
	struct buf line = buf_in(arena);
	for (size_t i = 0; i < text.len; i++) {
		unsigned char c = (unsigned char)AT(text, i);
		if (c != '\n' || !i || AT(text, i - 1) != '\r')
			buf_append_char(&line, c < ' ' || c == 0x7f ? ' ' : (char)c);
	}
	return slice_trim(buf_as_slice(&line));
}

struct field {
	struct buf *out;
	size_t line_start;
	bool has_word;
};

static struct field begin_field(struct buf *out, struct slice name)
{
	struct field field = {.out = out, .line_start = out->len};
	buf_append(out, name);
	buf_append_char(out, ':');
	return field;
}

/* Writes the space before a word of this length, on a new line if the word would not fit. */
static void begin_word(struct field *field, size_t len)
{
	if (field->has_word && field->out->len - field->line_start + 1 + len > FOLD_AT) {
		buf_append(field->out, SLICE("\r\n"));
		field->line_start = field->out->len;
	}
	buf_append_char(field->out, ' ');
	field->has_word = true;
}

/* Takes a word and the space after it. Further spaces belong to the next word. */
static struct slice take_word(struct slice *rest)
{
	size_t len = 0;
	while (len < rest->len && AT(*rest, len) == ' ')
		len++;
	len += slice_find_char(slice_from(*rest, len), ' ');
	struct slice word = slice_range(*rest, 0, len);
	*rest = slice_from(*rest, len + 1);
	return word;
}

static void put_words(struct field *field, struct slice text)
{
	while (text.len) {
		struct slice word = take_word(&text);
		begin_word(field, word.len);
		buf_append(field->out, word);
	}
}

static void put_encoded(struct field *field, struct slice text)
{
	while (text.len) {
		struct slice piece = slice_truncate_utf8(text, ENCODED_BYTES_MAX);
		text = slice_from(text, piece.len);
		begin_word(field, strlen("=?utf-8?B?"
					 "?=") +
					  (piece.len + 2) / 3 * 4);
		buf_append(field->out, SLICE("=?utf-8?B?"));
		base64_encode(field->out, piece);
		buf_append(field->out, SLICE("?="));
	}
}

static bool needs_encoding(struct slice word)
{
	return !slice_is_ascii(word) || word.len > WORD_BYTES_MAX ||
	       slice_find(word, SLICE("=?")) < word.len;
}

void compose_field(struct buf *out, struct slice name, struct slice text)
{
	text = one_line(out->arena, text);
	/* Only the words from the first to the last that need encoding are encoded, so an address
	 * after a name stays readable. */
	size_t start = text.len, end = text.len;
	for (struct slice rest = text; rest.len;) {
		size_t at = text.len - rest.len;
		struct slice word = take_word(&rest);
		if (needs_encoding(word)) {
			start = MIN_OF(start, at);
			end = at + word.len;
		}
	}
	struct field field = begin_field(out, name);
	put_words(&field, slice_range(text, 0, start));
	put_encoded(&field, slice_range(text, start, end));
	put_words(&field, slice_from(text, end + 1));
	buf_append(out, SLICE("\r\n"));
}

void compose_script_field(struct buf *out, struct slice name, struct slice text)
{
	struct slice line = one_line(out->arena, text);
	bool is_ready = slice_is_ascii(line);
	for (struct slice rest = line; rest.len && is_ready;)
		is_ready = take_word(&rest).len <= WORD_BYTES_MAX;
	if (!is_ready) {
		compose_field(out, name, encoded_words_decode(out->arena, line));
		return;
	}
	struct field field = begin_field(out, name);
	put_words(&field, line);
	buf_append(out, SLICE("\r\n"));
}

void compose_words(struct buf *out, struct slice name, const struct slice *words, size_t count)
{
	struct field field = begin_field(out, name);
	for (size_t i = 0; i < count; i++) {
		begin_word(&field, words[i].len);
		buf_append(out, words[i]);
	}
	buf_append(out, SLICE("\r\n"));
}

/* Returns whether it wrote encoded words. */
static bool put_phrase(struct field *field, struct slice text)
{
	struct buf *out = field->out;
	struct slice phrase = one_line(out->arena, text);
	bool is_encoded = needs_encoding(phrase) || phrase.len > WORD_BYTES_MAX / 2;
	if (is_encoded) {
		put_encoded(field, phrase);
	} else if (phrase.len) {
		begin_word(field, phrase.len + 2);
		lex_append_quoted(out, phrase);
	}
	return is_encoded;
}

static void put_mailbox(struct field *field, struct mailbox mailbox)
{
	put_phrase(field, mailbox.name);
	begin_word(field, mailbox.address.len + 2);
	buf_printf(field->out, "<" SLICE_FMT ">", SLICE_ARG(mailbox.address));
}

void compose_mailbox(struct buf *out, const char *name, struct mailbox mailbox)
{
	struct field field = begin_field(out, slice_from_cstr(name));
	mailbox.name = slice_truncate_utf8(mailbox.name, WORD_BYTES_MAX / 2);
	put_mailbox(&field, mailbox);
	buf_append(out, SLICE("\r\n"));
}

void compose_groups(
	struct buf *out, struct slice name, const struct mailbox_group *groups, size_t count)
{
	struct field field = begin_field(out, name);
	for (const struct mailbox_group *group = groups; group < groups + count; group++) {
		bool is_named = one_line(out->arena, group->name).len > 0;
		if (field.has_word && (is_named || group->count))
			buf_append_char(out, ',');
		if (is_named)
			buf_append(out, put_phrase(&field, group->name) ? SLICE(" :") : SLICE(":"));
		for (size_t i = 0; i < group->count; i++) {
			buf_append(out, i ? SLICE(",") : SLICE(""));
			put_mailbox(&field, group->members[i]);
		}
		buf_append(out, is_named ? SLICE(";") : SLICE(""));
	}
	buf_append(out, SLICE("\r\n"));
}

/* A line ends in CRLF, LF or CR. */
static struct slice take_line(struct slice *rest)
{
	size_t len = 0;
	while (len < rest->len && AT(*rest, len) != '\r' && AT(*rest, len) != '\n')
		len++;
	struct slice line = slice_range(*rest, 0, len);
	*rest = slice_from(*rest, len);
	*rest = slice_from(*rest, slice_starts_with(*rest, SLICE("\r\n")) ? 2 : 1);
	return line;
}

bool has_proper_lines(struct slice text)
{
	if (slice_find_char(text, '\0') < text.len)
		return false;
	while (text.len)
		if (take_line(&text).len > LINE_BYTES_MAX)
			return false;
	return true;
}

static void put_lines(struct buf *out, struct slice text)
{
	while (text.len) {
		buf_append(out, take_line(&text));
		buf_append(out, SLICE("\r\n"));
	}
}

void compose_body(struct buf *out, struct slice text)
{
	bool is_plain = slice_is_ascii(text) && has_proper_lines(text);
	buf_printf(out, "Content-Transfer-Encoding: %s\r\n\r\n",
		is_plain ? "7bit" : "quoted-printable");
	if (is_plain)
		put_lines(out, text);
	while (!is_plain && text.len) {
		append_quoted_printable(out, take_line(&text));
		buf_append(out, SLICE("\r\n"));
	}
}

void compose_text(struct buf *out, const char *type, struct slice text)
{
	buf_printf(out, "Content-Type: %s; charset=utf-8\r\n", type);
	compose_body(
		out, utf8_is_valid(text) ? text : charset_decode(out->arena, SLICE("utf-8"), text));
}

const char *compose_entity(struct buf *out, struct slice entity)
{
	struct slice rest = slice_range(entity, 0, header_length(entity));
	struct slice body = slice_from(entity, rest.len);
	struct mime_part part = {0};
	mime_read_fields(out->arena, rest, false, &part);
	bool has_type = false;
	bool is_encoded = transfer_encoding_of(part.encoding) != ENCODING_IDENTITY;
	struct header_field field;
	while (header_next(&rest, &field)) {
		if (!field.name.len)
			return "it must begin with MIME header fields and an empty line";
		if (!slice_is_ascii(field.raw) || field.raw.len > WORD_BYTES_MAX)
			return "its header fields must be ASCII and at most 700 bytes long";
		if (!slice_starts_with_nocase(field.name, SLICE("Content-")) ||
			(!is_encoded &&
				slice_equal_nocase(field.name, SLICE("Content-Transfer-Encoding"))))
			continue;
		has_type |= slice_equal_nocase(field.name, SLICE("Content-Type"));
		struct field copy = begin_field(out, field.name);
		put_words(&copy, one_line(out->arena, header_unfold(out->arena, field.value)));
		buf_append(out, SLICE("\r\n"));
	}
	if (!has_type)
		buf_append(out, SLICE("Content-Type: text/plain; charset=utf-8\r\n"));
	if (!is_encoded && !slice_has_word(SLICE("multipart message"), part.type)) {
		compose_body(out, body);
		return NULL;
	}
	if (!has_proper_lines(body))
		return "it has a NUL byte or a line of more than 998 bytes";
	if (!is_encoded && !slice_is_ascii(body))
		buf_append(out, SLICE("Content-Transfer-Encoding: 8bit\r\n"));
	buf_append(out, SLICE("\r\n"));
	put_lines(out, body);
	return NULL;
}

struct slice message_id_next(struct slice *rest)
{
	for (;;) {
		*rest = slice_from(*rest, slice_find_char(*rest, '<'));
		size_t len = 1;
		while (len < rest->len && (unsigned char)AT(*rest, len) > ' ' &&
			(unsigned char)AT(*rest, len) < 0x7f && AT(*rest, len) != '<' &&
			AT(*rest, len) != '>')
			len++;
		struct slice id = slice_range(*rest, 0, len + 1);
		*rest = slice_from(*rest, len);
		if (!id.len ||
			(id.len > 2 && id.len <= MESSAGE_ID_MAX && AT(id, id.len - 1) == '>'))
			return id;
	}
}
