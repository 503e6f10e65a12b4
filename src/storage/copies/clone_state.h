#pragma once

/* Reads and changes the clone state, which says whether this store is the current one. The comment
 * at the top of clone_state.c defines the terms, states and invariants. Any thread. */

#include "storage/engine/engine.h"
#include "storage/schema/clone_state.h"

#define STORE_TAKE_OVER "holdfastctl store take-over"

MUST_CHECK struct error *clone_state_get(
	struct op *op, struct engine *engine, struct clone_state *ret_state);

/* Applies `edit` to the result of a serial read, and stores what it has changed. `edit` may be
 * called several times. `ret_state` may be NULL. */
typedef void (*clone_state_edit)(
	struct arena *arena, struct clone_state *state, const void *context);
MUST_CHECK struct error *clone_state_change(struct op *op, struct engine *engine,
	clone_state_edit edit, const void *context, struct clone_state *ret_state);

/* ---- Queries. A returned text gives the reason and the remedy; NULL means no obstacle. ---- */

static inline bool clone_state_shares_bucket(const struct clone_state *state)
{
	return state->copy || state->import_stops_removals.len;
}

const char *clone_state_stops_removals(struct arena *arena, const struct clone_state *state);
const char *clone_state_stops_backups(
	struct arena *arena, const struct clone_state *state, struct slice destination);
const char *clone_state_stops_pruning(
	struct arena *arena, const struct clone_state *state, struct slice destination);
const char *clone_state_finding(struct arena *arena, const struct clone_state *state);
/* Returns the advice on UIDVALIDITY that ends a finding about a possible rollback. */
const char *clone_state_renewal_advice(bool was_renewed);

/* ---- Changes ---- */

/* Records the server's name, within a clone_state_edit callback. A name that differs from the last
 * one makes the store a copy. */
void clone_state_set_name(struct arena *arena, struct clone_state *state, struct slice name);

MUST_CHECK struct error *clone_state_mark_adopted(struct op *op, struct engine *engine);
MUST_CHECK struct error *clone_state_mark_imported(
	struct op *op, struct engine *engine, bool shares_bucket);

/* Requests a counter jump. It is needed when the rows may lack this store's own last tokens, as
 * after a failover. Until the jump, no token counts as foreign. */
MUST_CHECK struct error *clone_state_request_counter_jump(struct op *op, struct engine *engine);

/* Records that every account has a new UIDVALIDITY. */
MUST_CHECK struct error *clone_state_record_renewal(struct op *op, struct engine *engine);

MUST_CHECK struct error *clone_state_take_over(struct op *op, struct engine *engine);

/* Lets a copy write and prune at the destination. For an import, `takes_over` makes it a full
 * take-over. */
MUST_CHECK struct error *clone_state_allow_destination(
	struct op *op, struct engine *engine, struct slice destination, bool takes_over);

/* `added` and `done` are sets of enum recovery_step. */
MUST_CHECK struct error *clone_state_change_recovery_steps(
	struct op *op, struct engine *engine, unsigned added, unsigned done);
