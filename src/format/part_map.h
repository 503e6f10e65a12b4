#pragma once

/* Where the parts of a message lie, so that one can be read without the others. Pure. */

#include "format/mime.h"
#include "format/text/encoding.h"

/* A smaller message has no stored map: it is read whole. */
#define PART_MAP_FROM KIB(64)

/* What a part's body is needed for. A reader that needs one kind of part also needs all later
 * kinds. */
enum part_use {
	PART_FILE,
	PART_ATTACHED_TEXT, /* search reads it, but it is not the message's text */
	PART_TEXT,
	PART_NEVER_LEFT_OUT, /* a container, or small */
};

struct mapped_part {
	struct mime_part mime; /* only its kind, its offsets and its links */
	enum transfer_encoding encoding;
	enum part_use use;
	uint64_t decoded_size;
	/* An encoded body as segments that decode by themselves: for each, its length and its
	 * decoded length as varints. */
	struct slice segments;
	/* The bytes between this body and the next large one or the end of the message, if they are
	 * few. Storing them here saves a read. */
	struct slice after;
};

struct part_map {
	struct mapped_part *parts; /* in the order of mime_next() */
	size_t count;
};

static inline const struct mapped_part *mapped_part_of(const struct mime_part *mime)
{
	return (const struct mapped_part *)mime;
}

struct slice part_map_make(struct arena *arena, struct slice message);

/* Parses a stored map, which borrows from `bytes`. Returns false if they are not the map of a
 * message of this size under the current mime_limits. */
bool part_map_read(
	struct arena *arena, struct slice bytes, uint64_t size, struct part_map *ret_map);

/* A message in which some bodies are replaced by one byte. It scans to the same tree. */
struct abridged {
	struct slice bytes;
	struct omission {
		size_t at; /* the offset of the byte that replaces the body */
		const struct mapped_part *part;
	} * omissions;
	size_t omission_count;
};

/* Converts an offset in the abridged bytes to one in the whole message. */
uint64_t abridged_offset(const struct abridged *message, size_t offset);

/* For a part scanned from the abridged bytes, these return the values for the whole message. */
uint64_t abridged_header_start(const struct abridged *message, const struct mime_part *part);
uint64_t abridged_decoded_size(
	struct arena *arena, const struct abridged *message, const struct mime_part *part);
