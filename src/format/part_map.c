/* A map is the message's size, the MIME limits and the number of parts, and then each part. */

#include "format/part_map.h"

#include "format/mime_field.h"

#define SEGMENT_BYTES KIB(128)
#define LARGE_BODY KIB(16)
#define AFTER_MAX KIB(1)
#define PART_BYTES_MIN 9

/* ---- Making ---- */

/* This has no branches and no table, so that the compiler can vectorise the loop that counts
 * digits. */
static unsigned is_base64_digit(uint8_t c)
{
	return (unsigned)((uint8_t)((c | 32) - 'a') < 26) | (unsigned)((uint8_t)(c - '/') < 11) |
	       (unsigned)(c == '+');
}

/* Returns the length of the next segment, which ends after a whole group of four digits. It stops
 * before any padding, because padding changes how the rest is decoded. */
static size_t base64_segment(struct slice text, size_t *ret_decoded)
{
	const uint8_t *bytes = (const uint8_t *)text.ptr;
	size_t end = slice_find_char(slice_range(text, 0, SEGMENT_BYTES), '=');
	unsigned digits = 0;
	for (size_t i = 0; i < end; i++)
		digits += is_base64_digit(bytes[i]);
	while (digits % 4)
		digits -= is_base64_digit(bytes[--end]);
	*ret_decoded = (size_t)digits / 4 * 3;
	return end;
}

static void add_segments(
	struct arena *arena, enum transfer_encoding encoding, struct slice body, struct buf *out)
{
	while (body.len) {
		size_t decoded = 0;
		size_t length = encoding == ENCODING_BASE64 ? base64_segment(body, &decoded) : 0;
		if (!length) {
			struct arena_mark mark = arena_mark(arena);
			size_t line_end = SEGMENT_BYTES +
					  slice_find_char(slice_from(body, SEGMENT_BYTES), '\n') +
					  1;
			length =
				encoding == ENCODING_BASE64 ? body.len : MIN_OF(line_end, body.len);
			decoded =
				transfer_decode(arena, encoding, slice_range(body, 0, length)).len;
			arena_release(arena, mark);
		}
		buf_varint(out, length);
		buf_varint(out, decoded);
		body = slice_from(body, length);
	}
}

static bool is_encoded(enum transfer_encoding encoding)
{
	return encoding == ENCODING_BASE64 || encoding == ENCODING_QUOTED_PRINTABLE;
}

static bool is_large(const struct mime_part *part)
{
	return part->kind == MIME_LEAF && part->body_end - part->body_start >= LARGE_BODY;
}

static enum part_use use_of(struct arena *arena, struct slice message, const struct mime_part *part)
{
	/* Read the declared type from the header, because the scanner reports an attached message
	 * that it does not open as application/octet-stream. */
	struct mime_part declared = {0};
	if (!is_large(part))
		return PART_NEVER_LEFT_OUT;
	if (slice_equal_nocase(part->type, SLICE("text")))
		return slice_equal_nocase(part->disposition, SLICE("attachment"))
			       ? PART_ATTACHED_TEXT
			       : PART_TEXT;
	mime_read_fields(arena, mime_header(part, message), false, &declared);
	return slice_equal_nocase(declared.type, SLICE("message")) ? PART_ATTACHED_TEXT : PART_FILE;
}

static struct slice bytes_after(
	struct slice message, const struct mime_part *root, const struct mime_part *part)
{
	const struct mime_part *next = mime_next(root, part);
	while (next && !is_large(next))
		next = mime_next(root, next);
	struct slice after =
		slice_range(message, part->body_end, next ? next->body_start : message.len);
	return after.len <= AFTER_MAX ? after : SLICE_NONE;
}

struct slice part_map_make(struct arena *arena, struct slice message)
{
	struct arena scratch = {0};
	struct buf out = buf_in(arena), segments = buf_in(&scratch);
	const struct mime_part *root = mime_scan(&scratch, message);
	size_t count = 0;
	for (const struct mime_part *part = root; part; part = mime_next(root, part))
		count++;
	buf_varint(&out, message.len);
	buf_varint(&out, mime_limits.depth);
	buf_varint(&out, mime_limits.parts);
	buf_varint(&out, count);
	for (const struct mime_part *part = root; part; part = mime_next(root, part)) {
		const enum transfer_encoding encoding =
			part->kind == MIME_LEAF ? transfer_encoding_of(part->encoding)
						: ENCODING_IDENTITY;
		segments.len = 0;
		if (is_encoded(encoding))
			add_segments(&scratch, encoding, mime_body(part, message), &segments);
		buf_u8(&out, (uint8_t)part->depth);
		buf_u8(&out, (uint8_t)part->kind);
		buf_u8(&out, (uint8_t)encoding);
		buf_u8(&out, (uint8_t)use_of(&scratch, message, part));
		buf_varint(&out, part->header_start);
		buf_varint(&out, part->body_start);
		buf_varint(&out, part->body_end);
		buf_slice(&out, buf_as_slice(&segments));
		buf_slice(&out, is_large(part) ? bytes_after(message, root, part) : SLICE_NONE);
	}
	arena_done(&scratch);
	return buf_as_slice(&out);
}

/* ---- Reading ---- */

static bool add_up_segments(struct mapped_part *part)
{
	struct reader reader = reader_of(part->segments);
	uint64_t left = part->mime.body_end - part->mime.body_start;
	if (!is_encoded(part->encoding)) {
		part->decoded_size = left;
		return !part->segments.len;
	}
	while (reader.rest.len && !reader.failed) {
		const uint64_t length = reader_varint(&reader), decoded = reader_varint(&reader);
		if (length > left || decoded > length)
			return false;
		left -= length;
		part->decoded_size += decoded;
	}
	return !reader.failed && !left;
}

static bool read_part(struct reader *reader, uint64_t size, struct mapped_part *part)
{
	struct mime_part *mime = &part->mime;
	mime->depth = reader_u8(reader);
	mime->kind = reader_u8(reader);
	part->encoding = reader_u8(reader);
	part->use = reader_u8(reader);
	mime->header_start = reader_varint(reader);
	mime->body_start = reader_varint(reader);
	mime->body_end = reader_varint(reader);
	part->segments = reader_slice(reader);
	part->after = reader_slice(reader);
	return mime->kind <= MIME_MESSAGE && part->encoding <= ENCODING_UNKNOWN &&
	       part->use <= PART_NEVER_LEFT_OUT && mime->header_start <= mime->body_start &&
	       mime->body_start <= mime->body_end && mime->body_end <= size &&
	       add_up_segments(part);
}

static bool link_part(struct mime_part *previous, struct mime_part *part)
{
	struct mime_part *parent = previous;
	while (parent && parent->depth >= part->depth)
		parent = parent->parent;
	if (!parent || (parent == previous) == (previous->kind == MIME_LEAF))
		return false;
	*(parent->last_child ? &parent->last_child->next : &parent->first_child) = part;
	parent->last_child = part;
	part->parent = parent;
	return true;
}

bool part_map_read(struct arena *arena, struct slice bytes, uint64_t size, struct part_map *ret_map)
{
	struct reader reader = reader_of(bytes);
	if (reader_varint(&reader) != size || reader_varint(&reader) != mime_limits.depth ||
		reader_varint(&reader) != mime_limits.parts)
		return false;
	const uint64_t count = reader_varint(&reader);
	if (!count || count > reader.rest.len / PART_BYTES_MIN)
		return false;
	struct mapped_part *parts = ARENA_ARRAY(arena, struct mapped_part, count);
	for (size_t i = 0; i < count; i++)
		if (!read_part(&reader, size, &parts[i]) ||
			(i && !link_part(&parts[i - 1].mime, &parts[i].mime)))
			return false;
	*ret_map = (struct part_map){parts, count};
	return reader_is_complete(&reader) && parts[count - 1].mime.kind == MIME_LEAF;
}

/* ---- Abridged messages ---- */

uint64_t abridged_offset(const struct abridged *message, size_t offset)
{
	for (size_t i = message->omission_count; i-- > 0;) {
		const struct omission *omission = &message->omissions[i];
		if (omission->at < offset)
			return omission->part->mime.body_end + (offset - omission->at - 1);
	}
	return offset;
}

uint64_t abridged_header_start(const struct abridged *message, const struct mime_part *part)
{
	return abridged_offset(message, part->header_start);
}

uint64_t abridged_decoded_size(
	struct arena *arena, const struct abridged *message, const struct mime_part *part)
{
	if (part->kind != MIME_LEAF)
		return abridged_offset(message, part->body_end) -
		       abridged_offset(message, part->body_start);
	for (size_t i = 0; i < message->omission_count; i++)
		if (message->omissions[i].at == part->body_start)
			return message->omissions[i].part->decoded_size;
	return mime_decoded_body(arena, part, message->bytes).len;
}
