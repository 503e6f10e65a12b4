#pragma once

/* What the calls of one request share. */

#include "front/jmap/core/call.h"

/* The number of JSON values is limited, because each takes up to 200 bytes of memory, however short
 * its text is. */
#define VALUES_MAX 250000

struct jmap_request {
	json_t *kept;        /* what jmap_keep() took */
	json_t *using;       /* NULL outside a request */
	json_t *created_ids; /* by creation id */
	json_t *responses;
	json_t *next_calls;        /* of jmap_call_next(): pairs of name and arguments */
	uint64_t referenced_bytes; /* copied by result references so far */
	size_t referenced_values;
	int64_t rendered_bytes; /* see jmap_rendered_bytes() */
};

extern const struct jmap_capability *const jmap_capabilities[];
extern const size_t jmap_capability_count;

/* Replaces the arguments whose names begin with '#' (RFC 8620 section 3.7). */
MUST_CHECK struct error *jmap_resolve_references(struct jmap_call *call);

/* Undoes the escapes of one JSON Pointer token (RFC 6901). Returns NULL if an escape is invalid. */
const char *jmap_pointer_token(struct arena *arena, struct slice token);

MUST_CHECK struct error *jmap_session_state(
	struct op *op, const struct jmap_user *user, const char **ret_state);
