#include "mta/mailauth/canonical.h"

#include <stdlib.h>

#include "base/ascii.h"

/* Takes one line off *rest, and returns it without its line break. */
static struct slice take_line(struct slice *rest)
{
	size_t end = slice_find_char(*rest, '\n');
	struct slice line = slice_range(*rest, 0, end);
	if (end < rest->len && line.len && AT(line, line.len - 1) == '\r')
		line.len--;
	*rest = slice_from(*rest, end + 1);
	return line;
}

struct split_message message_split(struct arena *arena, struct slice content)
{
	struct split_message message = {0};
	struct header_field field;
	struct slice rest = content;
	size_t count = 0;
	while (header_next(&rest, &field))
		count++;
	message.fields = ARENA_ARRAY(arena, struct header_field, count + 1);
	rest = content;
	while (header_next(&rest, &field))
		message.fields[message.field_count++] = field;
	take_line(&rest);
	message.body = rest;
	return message;
}

/* Collects the canonical body, so that it is hashed in large pieces. */
struct body_sink {
	struct sha256 *hash;
	uint64_t limit, length;
	size_t used;
	char pending[4096];
};

static void sink_flush(struct body_sink *sink)
{
	uint64_t room = sink->limit > sink->length ? sink->limit - sink->length : 0;
	sha256_add(sink->hash, slice_of(sink->pending, (size_t)MIN_OF(room, sink->used)));
	sink->length += sink->used;
	sink->used = 0;
}

static void sink_add(struct body_sink *sink, struct slice bytes)
{
	while (bytes.len) {
		size_t len = MIN_OF(bytes.len, sizeof(sink->pending) - sink->used);
		COPY_BYTES(sink->pending + sink->used, sizeof(sink->pending) - sink->used,
			slice_range(bytes, 0, len));
		sink->used += len;
		bytes = slice_from(bytes, len);
		if (sink->used == sizeof(sink->pending))
			sink_flush(sink);
	}
}

/* `line` must not end in white space. */
static void sink_add_relaxed(struct body_sink *sink, struct slice line)
{
	size_t start = 0;
	for (size_t i = 0; i < line.len; i++) {
		if (!ascii_is_blank(AT(line, i)) ||
			(AT(line, i) == ' ' && !ascii_is_blank(AT(line, i + 1))))
			continue;
		sink_add(sink, slice_range(line, start, i));
		sink_add(sink, SLICE(" "));
		while (ascii_is_blank(AT(line, i)))
			i++;
		start = i;
	}
	sink_add(sink, slice_from(line, start));
}

static struct body_hash hash_body(struct slice body, enum canonicalization canon, uint64_t limit)
{
	struct body_sink sink = {.hash = sha256_new(), .limit = limit};
	size_t empty_lines = 0;
	while (body.len) {
		struct slice line = take_line(&body);
		while (canon == CANON_RELAXED && line.len && ascii_is_blank(AT(line, line.len - 1)))
			line.len--;
		if (!line.len) {
			empty_lines++;
			continue;
		}
		for (; empty_lines; empty_lines--)
			sink_add(&sink, SLICE("\r\n"));
		if (canon == CANON_RELAXED)
			sink_add_relaxed(&sink, line);
		else
			sink_add(&sink, line);
		sink_add(&sink, SLICE("\r\n"));
	}
	if (canon == CANON_SIMPLE && !sink.length && !sink.used)
		sink_add(&sink, SLICE("\r\n"));
	sink_flush(&sink);
	struct body_hash hash = {.length = sink.length};
	sha256_end(sink.hash, hash.digest);
	return hash;
}

struct body_hash canonical_body_hash(
	struct split_message *message, enum canonicalization canon, uint64_t limit)
{
	if (limit != WHOLE_BODY)
		return hash_body(message->body, canon, limit);
	if (!message->has_hash[canon])
		message->hashes[canon] = hash_body(message->body, canon, limit);
	message->has_hash[canon] = true;
	return message->hashes[canon];
}

static void relaxed_field(struct buf *out, struct slice raw)
{
	size_t colon = slice_find_char(raw, ':');
	struct slice name = slice_trim(slice_range(raw, 0, colon));
	for (size_t i = 0; i < name.len; i++)
		buf_append_char(out, ascii_lower(AT(name, i)));
	buf_append_char(out, ':');
	size_t start = out->len;
	bool is_after_blank = false;
	for (struct slice rest = slice_from(raw, colon + 1); rest.len;) {
		struct slice line = take_line(&rest);
		for (size_t i = 0; i < line.len; i++) {
			if (!ascii_is_blank(AT(line, i))) {
				if (is_after_blank && out->len > start)
					buf_append_char(out, ' ');
				buf_append_char(out, AT(line, i));
			}
			is_after_blank = ascii_is_blank(AT(line, i));
		}
	}
}

void canonical_field(struct buf *out, enum canonicalization canon, struct slice raw)
{
	if (canon == CANON_RELAXED) {
		relaxed_field(out, raw);
		return;
	}
	while (raw.len) {
		buf_append(out, take_line(&raw));
		if (raw.len)
			buf_append(out, SLICE("\r\n"));
	}
}

void canonical_fields(struct buf *out, const struct split_message *message,
	enum canonicalization canon, struct slice names, const struct header_field *own)
{
	bool *is_used = heap_alloc(message->field_count + 1);
	struct slice name;
	while (slice_split(&names, ':', &name)) {
		name = slice_trim(name);
		/* A repeated name selects its fields from the bottom up (RFC 6376 5.4.2). */
		for (size_t i = message->field_count; name.len && i--;) {
			const struct header_field *field = &message->fields[i];
			if (is_used[i] || field == own || !slice_equal_nocase(field->name, name))
				continue;
			is_used[i] = true;
			canonical_field(out, canon, field->raw);
			buf_append(out, SLICE("\r\n"));
			break;
		}
	}
	free(is_used);
}
