#pragma once

/* Fills memory whose size the caller has computed beforehand, as decoders do. Unlike a buffer it
 * never grows: a wrong computation ends the process, with the file and line of the write. */

#include "base/arena.h"

struct byte_writer {
	char *bytes;
	size_t len;
	size_t room;
};

static inline struct byte_writer writer_in(struct arena *arena, size_t room)
{
	return (struct byte_writer){.bytes = arena_alloc_raw(arena, room), .room = room};
}

static inline __attribute__((always_inline)) void writer_put(
	struct byte_writer *writer, char c, const char *file, int line)
{
	writer->bytes[checked_index(writer->len, writer->room, file, line)] = c;
	writer->len++;
}

static inline void writer_put_bytes(
	struct byte_writer *writer, struct slice bytes, const char *file, int line)
{
	checked_copy(writer->bytes + writer->len, writer->room - writer->len, bytes, file, line);
	writer->len += bytes.len;
}

#define PUT(writer, c) writer_put(writer, c, __FILE__, __LINE__)
#define PUT_BYTES(writer, bytes) writer_put_bytes(writer, bytes, __FILE__, __LINE__)

/* Only what has been written. */
static inline struct slice written(const struct byte_writer *writer)
{
	return slice_of(writer->bytes, writer->len);
}

/* The same, followed by a NUL that is not part of the slice. The room must include it. */
static inline struct slice written_with_nul(struct byte_writer *writer)
{
	const struct slice text = written(writer);
	PUT(writer, '\0');
	return text;
}
