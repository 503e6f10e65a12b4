/* An mbox file does not say which variant it is, and writers differ in how they quote "From ". So
 * the end of a message is found by evidence. A Content-Length is trusted only if it leads exactly
 * to a separator or to the end of the file. Otherwise the lines are scanned, and a "From " line
 * separates only if its date and the lines around it support that. Splitting copies nothing; the
 * quoting is removed in a separate step. */

#include "format/mbox.h"

#include <stdio.h>

#include "base/lexer.h"
#include "base/writer.h"
#include "format/header.h"

/* Limits the work that a false Content-Length causes in a file with CRLF. */
#define RECOUNT_BYTES_MAX MIB(64)

static const struct slice from_mark = SLICE_INIT("From ");

/* Returns the zone among the words after the time, in a form that date_parse_rfc5322() reads. */
static struct slice zone_of(const struct slice *words, size_t count)
{
	static const struct {
		struct slice name, offset;
	} zones[] = {{SLICE_INIT("CET"), SLICE_INIT("+0100")},
		{SLICE_INIT("MET"), SLICE_INIT("+0100")}, {SLICE_INIT("WEST"), SLICE_INIT("+0100")},
		{SLICE_INIT("CEST"), SLICE_INIT("+0200")},
		{SLICE_INIT("MEST"), SLICE_INIT("+0200")}, {SLICE_INIT("EET"), SLICE_INIT("+0200")},
		{SLICE_INIT("EEST"), SLICE_INIT("+0300")},
		{SLICE_INIT("JST"), SLICE_INIT("+0900")}};
	struct slice name = SLICE("+0000");
	/* The zone is next to the year; UUCP adds "remote from host" after it. */
	for (size_t i = MIN_OF(count, 3); i-- > 0;) {
		if (words[i].len == 5 && (AT(words[i], 0) == '+' || AT(words[i], 0) == '-'))
			return words[i];
		if (words[i].len <= 4 && ascii_is_alpha(AT(words[i], 0)))
			name = words[i];
	}
	for (size_t i = 0; i < ARRAY_SIZE(zones); i++)
		if (slice_equal(name, zones[i].name))
			return zones[i].offset;
	return name;
}

/* "From alice@example.org Sat Jan  3 01:05:34 1996", with an optional zone before or after the
 * year. */
static uint64_t from_date(struct slice line)
{
	struct slice words[16];
	size_t count = 0;
	struct slice word;
	char text[64];
	struct date date;
	while (slice_split(&line, ' ', &word))
		if (word.len) {
			if (count == ARRAY_SIZE(words))
				return 0;
			words[count++] = word;
		}
	for (size_t at = 2; at + 2 < count; at++) {
		struct slice year = SLICE_NONE;
		if (slice_find_char(words[at + 1], ':') == words[at + 1].len)
			continue;
		for (size_t i = at + 2; i < count; i++)
			if (words[i].len == 4 && ascii_is_digit(AT(words[i], 0)))
				year = words[i];
		if (!year.len || words[at].len > 2 || words[at - 1].len != 3 ||
			words[at + 1].len > 8)
			return 0;
		snprintf(text, sizeof(text), "%.*s %.*s %.*s %.*s %.*s", SLICE_ARG(words[at]),
			SLICE_ARG(words[at - 1]), SLICE_ARG(year), SLICE_ARG(words[at + 1]),
			SLICE_ARG(zone_of(words + at + 2, count - at - 2)));
		return date_parse_rfc5322(slice_from_cstr(text), &date) && date.seconds > 0
			       ? (uint64_t)date.seconds
			       : 0;
	}
	return 0;
}

static bool starts_with_field(struct slice text)
{
	size_t at = 0;
	while (at < text.len && AT(text, at) > ' ' && AT(text, at) < 0x7f && AT(text, at) != ':')
		at++;
	return at && at < text.len && AT(text, at) == ':';
}

static bool starts_with_two_fields(struct slice text)
{
	if (!starts_with_field(text))
		return false;
	do
		lex_take_line(&text);
	while (text.len && (AT(text, 0) == ' ' || AT(text, 0) == '\t'));
	return starts_with_field(text);
}

/* Not every writer quotes "From " in a body, and not every writer puts an empty line before a
 * separator or a date in it. So a separator needs two of three signs: an empty line before it, a
 * date, and a header after it. Thunderbird's bare separator needs only the header. */
static bool starts_with_separator(struct slice text, bool follows_empty_line)
{
	if (!slice_starts_with(text, from_mark))
		return false;
	struct slice line = lex_without_line_break(lex_take_line(&text));
	bool has_header = starts_with_field(text);
	if (from_date(line))
		return follows_empty_line || has_header;
	struct slice sender = slice_trim(slice_from(line, from_mark.len));
	if (!follows_empty_line || !has_header)
		return (!sender.len || slice_equal(sender, SLICE("-"))) &&
		       (starts_with_two_fields(text) ||
			       slice_starts_with(text, SLICE("X-Mozilla-")));
	/* A sentence that begins with "From " may be followed by a line such as "Note: ...". So
	 * unless the text after "From " looks like a sender, two header fields must follow. */
	return slice_find_char(sender, ' ') == sender.len ||
	       slice_starts_with(sender, SLICE("- ")) ||
	       slice_find_char(sender, '@') < slice_find_char(sender, ' ') ||
	       starts_with_two_fields(text);
}

static uint64_t rfc5322_seconds(struct slice text)
{
	struct date date;
	return date_parse_rfc5322(text, &date) && date.seconds > 0 ? (uint64_t)date.seconds : 0;
}

/* Thunderbird's separator has the local time of the last copy, so its Date field is better. */
static uint64_t received_of(const struct mbox_message *message)
{
	struct header_field field;
	struct slice sender_on = slice_from(message->from, from_mark.len);
	uint64_t separator = from_date(message->from);
	if (!separator)
		separator = rfc5322_seconds(slice_from(sender_on, slice_find_char(sender_on, ' ')));
	if (separator && !header_find(message->body, SLICE("X-Mozilla-Status"), &field))
		return separator;
	uint64_t written = header_find(message->body, SLICE("Date"), &field)
				   ? rfc5322_seconds(field.value)
				   : 0;
	return written ? written : separator;
}

/* git format-patch starts each patch with a commit id and this fixed date. */
static bool starts_with_patch(struct slice text)
{
	struct slice line = lex_without_line_break(lex_take_line(&text));
	return slice_ends_with(line, SLICE(" Mon Sep 17 00:00:00 2001")) &&
	       slice_find_char(slice_from(line, from_mark.len), ' ') >= 40 &&
	       slice_find_char(line, '@') == line.len;
}

/* Takes the first `length` bytes if they end exactly at the empty line before a separator or before
 * the end of the file. */
static bool take_length(struct slice *rest, size_t length, struct slice *ret_body)
{
	struct slice body = slice_range(*rest, 0, length);
	struct slice after = slice_from(*rest, length);
	if (slice_starts_with(after, SLICE("\n")) || slice_starts_with(after, SLICE("\r\n"))) {
		lex_take_line(&after);
		if (slice_ends_with(body, SLICE("\r")))
			return false;
	} else if (!slice_ends_with(body, SLICE("\n")) || slice_ends_with(body, SLICE("\n\n")) ||
		   slice_ends_with(body, SLICE("\n\r\n"))) {
		return false;
	}
	if (length > rest->len || (after.len && !starts_with_separator(after, true)))
		return false;
	*ret_body = body;
	*rest = after;
	return true;
}

/* Returns the size of the text that had `length` bytes before its line ends became CRLF. */
static size_t length_with_crlf(struct slice text, size_t length)
{
	for (size_t at = 0; at < length && at + 1 < text.len; at++)
		length += AT(text, at) == '\r' && AT(text, at + 1) == '\n';
	return length;
}

/* Takes a message by its Content-Length. A value that does not fit exactly is stale or came from
 * the sender, and is ignored. */
static bool take_counted(struct slice *rest, struct slice *ret_body)
{
	struct header_field field;
	uint64_t length;
	/* Stop at a separator, so that a file without empty lines takes linear time. */
	struct slice body = *rest;
	struct slice line;
	do
		line = lex_take_line(&body);
	while (lex_without_line_break(line).len && !slice_starts_with(line, from_mark));
	size_t header = rest->len - body.len;
	if (lex_without_line_break(line).len ||
		!header_find(slice_range(*rest, 0, header), SLICE("Content-Length"), &field) ||
		!slice_parse_u64(slice_trim(field.value), &length) || length > body.len)
		return false;
	return take_length(rest, header + length, ret_body) ||
	       (slice_equal(line, SLICE("\r\n")) && length <= RECOUNT_BYTES_MAX &&
		       take_length(rest, header + length_with_crlf(body, length), ret_body));
}

/* Takes the text up to the next separator. The "From " line of a git patch separates only if this
 * message is a patch too; otherwise the patch was pasted into the body. */
static struct slice take_to_separator(struct slice *rest, bool is_patch)
{
	struct slice body = slice_of(rest->ptr, 0);
	size_t empty_line = 0; /* the length of the last line, if it is empty */
	while (rest->len && !(starts_with_separator(*rest, empty_line != 0) &&
				    (is_patch || !starts_with_patch(*rest)))) {
		struct slice line = lex_take_line(rest);
		empty_line = lex_without_line_break(line).len ? 0 : line.len;
		body.len += line.len;
	}
	/* The last empty line belongs to the separator, also at the end of the file. */
	body.len -= empty_line;
	return body;
}

bool mbox_next(struct slice *rest, enum mbox_format format, struct mbox_message *ret_message)
{
	if (!slice_starts_with(*rest, from_mark))
		return false;
	ret_message->from = lex_without_line_break(lex_take_line(rest));
	bool is_counted =
		format != MBOX_RD && format != MBOX_O && take_counted(rest, &ret_message->body);
	if (!is_counted)
		ret_message->body = take_to_separator(rest, starts_with_patch(ret_message->from));
	ret_message->format = format != MBOX_AUTO ? format : is_counted ? MBOX_CL2 : MBOX_RD;
	ret_message->received = received_of(ret_message);
	return true;
}

static bool is_quoted(struct slice line, enum mbox_format format)
{
	size_t at = 0;
	while (at < line.len && AT(line, at) == '>')
		at++;
	return at && format != MBOX_CL2 && (format == MBOX_RD || at == 1) &&
	       slice_starts_with(slice_from(line, at), from_mark);
}

struct slice mbox_content(struct arena *arena, struct slice body, enum mbox_format format)
{
	struct buf content = buf_in(arena);
	buf_reserve(&content, body.len + body.len / 32 + 1);
	while (body.len) {
		struct slice line = lex_take_line(&body);
		buf_append(&content, slice_from(line, is_quoted(line, format)));
	}
	return lines_with_crlf(arena, buf_as_slice(&content));
}

static size_t count_bare(struct slice bytes)
{
	size_t count = 0;
	for (size_t i = 0; i < bytes.len; i++)
		count += AT(bytes, i) == '\n' && !(i && AT(bytes, i - 1) == '\r');
	return count;
}

struct slice lines_with_crlf(struct arena *arena, struct slice bytes)
{
	size_t bare = count_bare(bytes);
	if (!bare)
		return bytes;
	struct byte_writer out = writer_in(arena, bytes.len + bare);
	for (size_t i = 0; i < bytes.len; i++) {
		if (AT(bytes, i) == '\n' && !(i && AT(bytes, i - 1) == '\r'))
			PUT(&out, '\r');
		PUT(&out, AT(bytes, i));
	}
	return written(&out);
}

struct maildir_name maildir_name_parse(struct slice file)
{
	size_t at = slice_find(file, SLICE(":2,"));
	/* On file systems that forbid the colon, ";" or "!" takes its place. */
	if (at == file.len)
		at = MIN_OF(slice_find(file, SLICE(";2,")), slice_find(file, SLICE("!2,")));
	struct slice flags = slice_from(file, at + 3);
	/* What follows a comma is server-specific. */
	return (struct maildir_name){.unique = slice_range(file, 0, at),
		.flags = slice_range(flags, 0, slice_find_char(flags, ','))};
}

void maildir_keywords_parse(struct slice text, struct slice ret_names[static MAILDIR_KEYWORDS_MAX])
{
	struct slice line;
	memset(ret_names, 0, MAILDIR_KEYWORDS_MAX * sizeof(*ret_names));
	while (slice_split(&text, '\n', &line)) {
		uint32_t number;
		line = slice_trim(line);
		size_t space = MIN_OF(slice_find_char(line, ' '), slice_find_char(line, '\t'));
		if (slice_parse_u32(slice_range(line, 0, space), &number) &&
			number < MAILDIR_KEYWORDS_MAX)
			ret_names[number] = slice_trim(slice_from(line, space));
	}
}
