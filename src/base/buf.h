#pragma once

/* A growable byte buffer, with the big-endian and varint encoders that stored rows use, and a
 * reader that decodes them. A buffer lives in an arena, unless buf_heap() made it; then buf_done()
 * frees it. */

#include "base/arena.h"

struct buf {
	char *ptr;
	size_t len;
	size_t capacity;
	struct arena *arena; /* NULL: heap */
};

static inline struct buf buf_in(struct arena *arena)
{
	return (struct buf){.arena = arena};
}

static inline struct buf buf_heap(void)
{
	return (struct buf){0};
}

/* Heap buffers only. */
void buf_done(struct buf *buf);

/* Makes room for `more` bytes and returns where they go; the caller adds to len. */
char *buf_reserve(struct buf *buf, size_t more);

void buf_append(struct buf *buf, struct slice bytes);
void buf_append_char(struct buf *buf, char c);
void buf_printf(struct buf *buf, const char *format, ...) PRINTF_LIKE(2, 3);
void buf_vprintf(struct buf *buf, const char *format, va_list args) PRINTF_LIKE(2, 0);

/* Appends the number in decimal. Faster than buf_printf, for callers that write thousands. */
void buf_decimal(struct buf *buf, uint64_t value);

/* Big-endian, so that encoded numbers sort as bytes. */
void buf_u8(struct buf *buf, uint8_t value);
void buf_u16(struct buf *buf, uint16_t value);
void buf_u32(struct buf *buf, uint32_t value);
void buf_u64(struct buf *buf, uint64_t value);

/* LEB128, 1 to 10 bytes. */
void buf_varint(struct buf *buf, uint64_t value);

/* Varint length, then the bytes. */
void buf_slice(struct buf *buf, struct slice bytes);

static inline struct slice buf_as_slice(const struct buf *buf)
{
	return slice_of(buf->ptr, buf->len);
}

/* Reads what the writers above wrote. A read past the end sets `failed` and yields zeros, so a
 * decoder checks once at its end. */
struct reader {
	struct slice rest;
	bool failed;
};

static inline struct reader reader_of(struct slice bytes)
{
	return (struct reader){.rest = bytes};
}

/* The result points into the reader's input. */
static inline struct slice reader_bytes(struct reader *reader, size_t len)
{
	if (reader->failed || reader->rest.len < len) {
		reader->failed = true;
		return SLICE_NONE;
	}
	struct slice bytes = slice_of(reader->rest.ptr, len);
	reader->rest = slice_of(reader->rest.ptr + len, reader->rest.len - len);
	return bytes;
}

static inline uint8_t reader_u8(struct reader *reader)
{
	struct slice byte = reader_bytes(reader, 1);
	return byte.len ? (uint8_t)AT(byte, 0) : 0;
}

uint16_t reader_u16(struct reader *reader);
uint32_t reader_u32(struct reader *reader);
uint64_t reader_u64(struct reader *reader);

/* Reads the rest of a varint whose first byte has the continuation bit set. */
uint64_t reader_long_varint(struct reader *reader, uint8_t first);

/* Inline for speed: stored rows consist mostly of one-byte varints. */
static inline uint64_t reader_varint(struct reader *reader)
{
	uint8_t first = reader_u8(reader);
	return first & 0x80 ? reader_long_varint(reader, first) : first;
}

struct slice reader_slice(struct reader *reader);

/* Returns true if all input was consumed and no read went past its end. */
static inline bool reader_is_complete(const struct reader *reader)
{
	return !reader->failed && reader->rest.len == 0;
}
