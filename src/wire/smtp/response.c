/* Parses an SMTP server's replies. */

#include "wire/smtp/response.h"

#include <stdio.h>

#include "base/escape.h"

/* The code at the start of a line, whatever follows it ("250OK"); 0 if there is none. */
static unsigned code_of(struct slice line)
{
	uint32_t code;
	bool has_code = line.len >= 3 && slice_parse_u32(slice_range(line, 0, 3), &code) &&
			code >= 200 && code <= 599 &&
			(line.len == 3 || !ascii_is_digit(AT(line, 3)));
	return has_code ? code : 0;
}

static bool is_continued(struct slice line)
{
	return line.len > 3 && AT(line, 3) == '-';
}

enum smtp_parsed smtp_response_parse(struct slice input, struct smtp_response *ret_response)
{
	input = slice_range(input, 0, SMTP_RESPONSE_MAX);
	bool has_begun = false;
	for (size_t at = 0;;) {
		struct slice rest = slice_from(input, at);
		size_t end = slice_find_char(rest, '\n');
		if (end == rest.len)
			return input.len == SMTP_RESPONSE_MAX ? SMTP_TOO_LONG : SMTP_INCOMPLETE;
		struct slice line = slice_range(rest, 0, end);
		unsigned code = code_of(line);
		if (!code && !has_begun && slice_trim(line).len)
			return SMTP_MALFORMED;
		has_begun |= code != 0;
		at += end + 1;
		if (code && !is_continued(line)) {
			*ret_response = (struct smtp_response){code, slice_range(input, 0, at)};
			return SMTP_COMPLETE;
		}
	}
}

/* Takes the next line that has a code off *rest, and returns the text after the code. */
static bool next_text(struct slice *rest, struct slice *ret_text)
{
	struct slice line;
	while (slice_split(rest, '\n', &line))
		if (code_of(line)) {
			*ret_text = slice_trim(slice_from(line, 3 + is_continued(line)));
			return true;
		}
	return false;
}

struct slice smtp_printable(struct arena *arena, struct slice text)
{
	struct buf out = buf_in(arena);
	escape_text(&out, slice_range(text, 0, SMTP_TEXT_MAX + 4), "");
	return slice_truncate_utf8(buf_as_slice(&out), SMTP_TEXT_MAX);
}

struct slice smtp_response_text(struct arena *arena, const struct smtp_response *response)
{
	struct buf out = buf_in(arena);
	buf_decimal(&out, response->code);
	struct slice rest = response->raw;
	struct slice text;
	while (out.len <= SMTP_TEXT_MAX && next_text(&rest, &text)) {
		if (text.len)
			buf_append_char(&out, ' ');
		buf_append(&out, text);
	}
	return smtp_printable(arena, buf_as_slice(&out));
}

struct slice smtp_response_name(const struct smtp_response *response)
{
	struct slice rest = response->raw;
	struct slice text = SLICE("");
	(void)next_text(&rest, &text);
	return slice_range(text, 0, slice_find_char(text, ' '));
}

void smtp_response_status(
	const struct smtp_response *response, char ret_status[static SMTP_STATUS_SIZE])
{
	struct slice word = smtp_response_name(response);
	uint32_t parts[3] = {0};
	struct slice part;
	size_t count = 0;
	while (count < 3 && slice_split(&word, '.', &part) && part.len <= 3 &&
		slice_parse_u32(part, &parts[count]))
		count++;
	if (count < 3 || word.ptr || parts[0] != response->code / 100)
		parts[1] = parts[2] = 0;
	(void)snprintf(ret_status, SMTP_STATUS_SIZE, "%u.%u.%u", response->code / 100 % 10,
		parts[1] % 1000, parts[2] % 1000);
}

static const struct {
	struct slice keyword;
	enum smtp_extension extension;
} keywords[] = {
	{SLICE_INIT("PIPELINING"), SMTP_OFFERS_PIPELINING},
	{SLICE_INIT("SIZE"), SMTP_OFFERS_SIZE},
	{SLICE_INIT("8BITMIME"), SMTP_OFFERS_8BITMIME},
	{SLICE_INIT("CHUNKING"), SMTP_OFFERS_CHUNKING},
	{SLICE_INIT("BINARYMIME"), SMTP_OFFERS_BINARYMIME},
	{SLICE_INIT("SMTPUTF8"), SMTP_OFFERS_SMTPUTF8},
	{SLICE_INIT("DSN"), SMTP_OFFERS_DSN},
	{SLICE_INIT("MT-PRIORITY"), SMTP_OFFERS_MT_PRIORITY},
	{SLICE_INIT("STARTTLS"), SMTP_OFFERS_STARTTLS},
	{SLICE_INIT("REQUIRETLS"), SMTP_OFFERS_REQUIRETLS},
};

static unsigned parse_mechanisms(struct slice list)
{
	unsigned extensions = 0;
	struct slice word;
	while (slice_split(&list, ' ', &word))
		if (slice_equal_nocase(word, SLICE("PLAIN")))
			extensions |= SMTP_OFFERS_AUTH_PLAIN;
		else if (slice_equal_nocase(word, SLICE("LOGIN")))
			extensions |= SMTP_OFFERS_AUTH_LOGIN;
		else if (slice_equal_nocase(word, SLICE("XOAUTH2")))
			extensions |= SMTP_OFFERS_AUTH_XOAUTH2;
	return extensions;
}

struct smtp_offer smtp_response_offer(const struct smtp_response *response)
{
	struct smtp_offer offer = {0};
	struct slice rest = response->raw;
	struct slice text;
	(void)next_text(&rest, &text); /* the server's name */
	while (next_text(&rest, &text)) {
		size_t end = MIN_OF(slice_find_char(text, ' '), slice_find_char(text, '='));
		struct slice keyword = slice_range(text, 0, end);
		struct slice value = slice_trim(slice_from(text, end + 1));
		for (size_t i = 0; i < ARRAY_SIZE(keywords); i++)
			if (slice_equal_nocase(keyword, keywords[i].keyword))
				offer.extensions |= keywords[i].extension;
		if (slice_equal_nocase(keyword, SLICE("AUTH")))
			offer.extensions |= parse_mechanisms(value);
		if (slice_equal_nocase(keyword, SLICE("SIZE")) &&
			!slice_parse_u64(value, &offer.max_size))
			offer.max_size = 0;
	}
	return offer;
}
