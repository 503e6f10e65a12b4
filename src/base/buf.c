#include "base/buf.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/poison.h"

void buf_done(struct buf *buf)
{
	if (!buf->arena)
		free(buf->ptr);
	*buf = (struct buf){.arena = buf->arena};
}

static void grow(struct buf *buf, size_t more)
{
	/* A sum that overflows becomes a size that the allocators refuse. */
	size_t needed = more > SIZE_MAX - buf->len ? SIZE_MAX : buf->len + more;
	size_t wanted = MAX_OF(needed, MAX_OF(buf->capacity * 2, (size_t)64));
	UNPOISON(buf->ptr, buf->capacity);
	if (buf->arena)
		buf->ptr = arena_grow(buf->arena, buf->ptr, buf->capacity, wanted);
	else
		buf->ptr = heap_realloc(buf->ptr, wanted);
	buf->capacity = wanted;
	POISON(buf->ptr + buf->len, wanted - buf->len);
}

/* Under ASan, capacity is addressable only once it has been reserved. */
char *buf_reserve(struct buf *buf, size_t more)
{
	if (buf->len > buf->capacity)
		bounds_exceeded(buf->len, buf->capacity, __FILE__, __LINE__);
	if (buf->capacity - buf->len < more || !buf->ptr)
		grow(buf, more);
	UNPOISON(buf->ptr + buf->len, more);
	return buf->ptr + buf->len;
}

void buf_append(struct buf *buf, struct slice bytes)
{
	if (!bytes.len)
		return;
	memcpy(buf_reserve(buf, bytes.len), bytes.ptr, bytes.len);
	buf->len += bytes.len;
}

void buf_append_char(struct buf *buf, char c)
{
	*buf_reserve(buf, 1) = c;
	buf->len++;
}

void buf_vprintf(struct buf *buf, const char *format, va_list args)
{
	va_list again;
	char *at = buf_reserve(buf, 1);
	size_t room = HAS_ASAN ? 1 : buf->capacity - buf->len;
	va_copy(again, args);
	int length = vsnprintf(at, room, format, again);
	va_end(again);
	if (length < 0)
		abort();
	if ((size_t)length >= room) {
		at = buf_reserve(buf, (size_t)length + 1);
		vsnprintf(at, (size_t)length + 1, format, args);
	}
	buf->len += (size_t)length;
}

void buf_printf(struct buf *buf, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	buf_vprintf(buf, format, args);
	va_end(args);
}

void buf_decimal(struct buf *buf, uint64_t value)
{
	char digits[20];
	size_t at = sizeof(digits);
	do {
		digits[--at] = (char)('0' + value % 10);
		value /= 10;
	} while (value);
	buf_append(buf, slice_of(digits + at, sizeof(digits) - at));
}

static void append_big_endian(struct buf *buf, uint64_t value, size_t size)
{
	char *at = buf_reserve(buf, size);
	for (size_t i = 0; i < size; i++)
		at[i] = (char)(value >> (8 * (size - 1 - i)));
	buf->len += size;
}

void buf_u8(struct buf *buf, uint8_t value)
{
	buf_append_char(buf, (char)value);
}

void buf_u16(struct buf *buf, uint16_t value)
{
	append_big_endian(buf, value, 2);
}

void buf_u32(struct buf *buf, uint32_t value)
{
	append_big_endian(buf, value, 4);
}

void buf_u64(struct buf *buf, uint64_t value)
{
	append_big_endian(buf, value, 8);
}

void buf_varint(struct buf *buf, uint64_t value)
{
	while (value >= 0x80) {
		buf_u8(buf, (uint8_t)(value | 0x80));
		value >>= 7;
	}
	buf_u8(buf, (uint8_t)value);
}

void buf_slice(struct buf *buf, struct slice bytes)
{
	buf_varint(buf, bytes.len);
	buf_append(buf, bytes);
}

static uint64_t read_big_endian(struct reader *reader, size_t size)
{
	struct slice bytes = reader_bytes(reader, size);
	uint64_t value = 0;
	for (size_t i = 0; i < bytes.len; i++)
		value = value << 8 | (uint8_t)AT(bytes, i);
	return value;
}

uint16_t reader_u16(struct reader *reader)
{
	return (uint16_t)read_big_endian(reader, 2);
}

uint32_t reader_u32(struct reader *reader)
{
	return (uint32_t)read_big_endian(reader, 4);
}

uint64_t reader_u64(struct reader *reader)
{
	return read_big_endian(reader, 8);
}

uint64_t reader_long_varint(struct reader *reader, uint8_t first)
{
	uint64_t value = first & 0x7f;
	for (unsigned shift = 7; shift < 64; shift += 7) {
		uint8_t byte = reader_u8(reader);
		value |= (uint64_t)(byte & 0x7f) << shift;
		if (!(byte & 0x80))
			return value;
	}
	reader->failed = true;
	return 0;
}

struct slice reader_slice(struct reader *reader)
{
	uint64_t len = reader_varint(reader);
	if (len > reader->rest.len)
		reader->failed = true;
	return reader_bytes(reader, (size_t)len);
}
