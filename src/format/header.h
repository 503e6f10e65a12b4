#pragma once

/* Iterates over the fields of an RFC 5322 header without copying. A malformed line is returned as a
 * field without a name, so that no bytes are lost. Thread-safe. */

#include "base/arena.h"

struct header_field {
	struct slice name;  /* without the colon; empty for a malformed line */
	struct slice value; /* still folded, without the last line break */
	struct slice raw;   /* the whole field with its line breaks */
};

/* Returns the header's length, including the empty line that ends it. Without one, it is the whole
 * message. */
size_t header_length(struct slice message);

/* Consumes the next field from *rest. False at the empty line or the end. */
bool header_next(struct slice *rest, struct header_field *ret_field);

/* Finds the first field with this name, ignoring case. */
bool header_find(struct slice header, struct slice name, struct header_field *ret_field);

/* Unfolds a value and trims its ends. The result borrows from `value` if it has no line break. */
struct slice header_unfold(struct arena *arena, struct slice value);

struct header_limits {
	size_t fields;
	size_t bytes;
};

/* True if the header is within both limits. */
bool header_is_within(struct slice header, struct header_limits limits);
