#pragma once

/* The store's record of itself: what is needed to read its mail, and whether it may serve. Of this
 * record, only the list of released content stores is backed up and copied. Any thread. */

#include "storage/engine/engine.h"
#include "storage/schema/restore_mark.h"

/* A need is the name of a content store or an encryption key that mail may have been written with,
 * and that may therefore be required to read it. */
#define NEED_ROWS "the database" /* with the embedded engine, also the files beside it */
#define NEED_BUCKET "bucket "    /* followed by the bucket's name and the prefix */
#define NEED_KEY "key "          /* followed by the key's name and fingerprint */
#define NEED_PLAIN "no key"

struct store_needs {
	struct slice *items;
	size_t count;
};

bool store_need_is_content_store(struct slice need);
bool store_needs_have(struct store_needs needs, struct slice need);

/* Reads this data centre's needs. An empty list means that they have not been recorded yet. */
MUST_CHECK struct error *store_needs_get(
	struct op *op, struct engine *engine, struct store_needs *ret_needs);
MUST_CHECK struct error *store_need_set(
	struct op *op, struct engine *engine, struct slice need, bool is_needed);
MUST_CHECK struct error *store_needs_forget(struct op *op, struct engine *engine);

/* Drops a need, and lists it as released: a content store that another has replaced, or a key that
 * `store accept-loss` has given up. That list has no effect on a need that is recorded again. */
MUST_CHECK struct error *store_place_release(
	struct op *op, struct engine *engine, struct slice place);
MUST_CHECK struct error *store_place_was_released(
	struct op *op, struct engine *engine, struct slice place, bool *ret_was);
MUST_CHECK struct error *store_released_get(
	struct op *op, struct engine *engine, struct store_needs *ret_needs);
/* Records again that the store requires `need`, and removes it from the released needs. */
MUST_CHECK struct error *store_need_reinstate(
	struct op *op, struct engine *engine, struct slice need);

/* The partition of restore_mark_table that has this data centre's released stores. */
struct slice store_released_partition(struct op *op, const struct engine *engine);

MUST_CHECK struct error *store_state_get(
	struct op *op, struct engine *engine, struct store_state *ret_state);
MUST_CHECK struct error *store_state_set(
	struct op *op, struct engine *engine, const struct store_state *state);

/* Records in a live store which copy has filled it. The copy's id becomes the id of the store's
 * state. */
MUST_CHECK struct error *store_set_origin(struct op *op, struct engine *engine, struct uuid copy);

/* Fails with ERR_INVALID and the reason if a store in this state must not serve mail. */
MUST_CHECK struct error *store_require_live(struct op *op, const struct store_state *state);

/* Read and write the mark of an incomplete restore or copy. Setting NULL removes the mark. */
MUST_CHECK struct error *restore_mark_get(
	struct op *op, struct engine *engine, bool *ret_found, struct restore_mark *ret_mark);
MUST_CHECK struct error *restore_mark_set(
	struct op *op, struct engine *engine, const struct restore_mark *mark);
