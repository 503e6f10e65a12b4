#pragma once

/* Scans a message's MIME structure (RFC 2045, 2046) in one pass, into a tree of parts with exact
 * byte ranges. Bodies are neither decoded nor copied: every slice borrows from the message or lives
 * in the arena. Lines may end in CRLF or LF. Malformed mail gets the tree that a lenient reader
 * would see. Thread-safe. */

#include "base/setting.h"

#define MIME_DEPTH_MAX 100
#define MIME_PARTS_MAX 10000

/* The configured limits, which cannot exceed the two above. Changing them does not change a stored
 * BODYSTRUCTURE. */
struct mime_limits {
	uint64_t depth;
	uint64_t parts;
};

extern struct mime_limits mime_limits;
extern const struct setting mime_settings[];
#define MIME_PARAMETERS_MAX 64

enum mime_kind {
	MIME_LEAF,
	MIME_MULTIPART, /* has at least one child */
	MIME_MESSAGE,   /* has exactly one child: the message within */
};

struct mime_parameter {
	struct slice name;
	struct slice value; /* unquoted; RFC 2231-encoded if the name ends in `*` */
	struct mime_parameter *next;
};

struct mime_part {
	enum mime_kind kind;
	struct mime_part *parent, *first_child, *last_child, *next;
	uint32_t child_count;
	uint32_t depth;

	/* Offsets into the message. The header includes its empty line. */
	size_t header_start, body_start, body_end;
	uint32_t lines; /* line breaks in the body */

	struct slice type, subtype;
	struct mime_parameter *parameters;
	struct slice id, description, encoding; /* unfolded; the encoding defaults to "7BIT" */
	struct slice md5, language, location;
	struct slice disposition; /* the word alone; empty without the field */
	struct mime_parameter *disposition_parameters;

	/* Private to the scanner. */
	struct slice boundary;
	bool closed; /* it takes no more parts: closed, or at the limit */
	uint64_t lines_before;
};

/* Always returns a tree. A container deeper than mime_limits.depth becomes a leaf of type
 * application/octet-stream. Parts beyond mime_limits.parts become their multipart's epilogue. */
struct mime_part *mime_scan(struct arena *arena, struct slice message);

static inline struct slice mime_header(const struct mime_part *part, struct slice message)
{
	return slice_range(message, part->header_start, part->body_start);
}

static inline struct slice mime_body(const struct mime_part *part, struct slice message)
{
	return slice_range(message, part->body_start, part->body_end);
}

/* NULL if absent. */
const struct mime_parameter *mime_parameter_find(
	const struct mime_parameter *first, struct slice name);

/* Depth first, parents before children; NULL after the last. */
const struct mime_part *mime_next(const struct mime_part *root, const struct mime_part *part);
