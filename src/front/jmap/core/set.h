#pragma once

/* The common parts of Foo/set (RFC 8620 section 5.3). */

#include "front/jmap/core/call.h"

/* Each function changes one object, or nothing if it fails. `report` takes the properties that the
 * server has set; create() must put the id there. A NULL function makes the change forbidden. Ids
 * come resolved, and an object is created after those whose creation ids it mentions. */
struct jmap_setter {
	/* NULL: the type has no state. */
	struct error *(*state)(struct jmap_call *call, void *context, const char **ret_state);
	struct error *(*create)(
		struct jmap_call *call, void *context, json_t *object, json_t *report);
	struct error *(*update)(struct jmap_call *call, void *context, const char *id,
		json_t *patch, json_t *report);
	struct error *(*destroy)(struct jmap_call *call, void *context, const char *id);
	/* Optional. Tries all updates (by id) or all destroys (an array) at once. A call that is
	 * refused must have changed nothing, and each object is then tried on its own. */
	struct error *(*update_all)(struct jmap_call *call, void *context, json_t *patches);
	struct error *(*destroy_all)(struct jmap_call *call, void *context, json_t *ids);
	/* Optional. Sorts the ids into an order in which they can be destroyed. */
	struct error *(*order_destroys)(struct jmap_call *call, void *context, json_t *ids);
	/* A client that is at oldState takes newState without asking for changes. So after a
	 * change, oldState is null unless this function finds that only the call's own commits lie
	 * between the two states. */
	bool (*has_only_own_changes)(
		struct jmap_call *call, const char *old_state, const char *new_state);
	bool is_arena_scratch; /* an object's allocations can be freed after that object */
};

/* Handles ifInState, maxObjectsInSet, creation ids and the whole response. */
MUST_CHECK struct error *jmap_set(
	struct jmap_call *call, const struct jmap_setter *setter, void *context);

/* Like jmap_set(), for Foo/copy and Email/import, which only create objects, from the required
 * argument `name`. */
MUST_CHECK struct error *jmap_set_creations(
	struct jmap_call *call, const char *name, const struct jmap_setter *setter, void *context);

/* Applies a PatchObject to a copy of the object, which the request owns. A null removes the member.
 * Fails with invalidPatch. */
MUST_CHECK struct error *jmap_patch(
	struct jmap_call *call, const json_t *object, json_t *patch, json_t **ret_patched);

/* Fails with invalidProperties unless every property outside `writable` (separated by spaces) is
 * the same in `before` and `after`. `before` is NULL for a new object. */
MUST_CHECK struct error *jmap_check_writable(
	struct jmap_call *call, json_t *before, json_t *after, const char *writable);
