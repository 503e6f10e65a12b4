#pragma once

/* The common parts of Foo/get (RFC 8620 section 5.1). */

#include "front/jmap/core/call.h"

/* Resolves creation ids, removes duplicates and enforces maxObjectsInGet. *ret_ids is NULL if the
 * client wants all objects; the request owns it. */
MUST_CHECK struct error *jmap_get_ids(struct jmap_call *call, json_t **ret_ids);

/* Fails with requestTooLarge if `count` exceeds maxObjectsInGet. */
MUST_CHECK struct error *jmap_get_check_count(struct jmap_call *call, size_t count);

/* Answers from an array of whole objects, which must include those that the client asks for.
 * `properties` lists all property names, separated by spaces. */
MUST_CHECK struct error *jmap_get_from(
	struct jmap_call *call, const char *properties, const char *state, json_t *objects);
