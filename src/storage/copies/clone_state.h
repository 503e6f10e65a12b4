#pragma once

/* The owner of the record that says whether this store is the current one. docs/design/copies.md
 * lists its states. Any thread. */

#include "storage/engine/engine.h"
#include "storage/schema/clone_state.h"
#include "storage/schema/feature_level.h"

#define FEATURE_STANDING FEATURE_LEVEL_7
#define STORE_TAKE_OVER "holdfastctl store take-over"

extern bool standing_copies_stop_backups; /* backup.stop_on_copy */

MUST_CHECK struct error *standing_get(
	struct op *op, struct engine *engine, struct standing *ret_standing);

/* Applies `edit` to the result of a serial read, and stores what it has changed. It may be called
 * several times. `ret_standing` may be NULL. */
typedef void (*standing_edit)(struct arena *arena, struct standing *standing, const void *context);
MUST_CHECK struct error *standing_change(struct op *op, struct engine *engine, standing_edit edit,
	const void *context, struct standing *ret_standing);

/* ---- Questions. A text says why, and what to do. NULL: nothing is in the way. ---- */

static inline bool standing_shares_bucket(const struct standing *standing)
{
	return standing->copy || standing->import_stops_removals.len;
}

const char *standing_stops_removals(struct arena *arena, const struct standing *standing);
const char *standing_stops_backups(
	struct arena *arena, const struct standing *standing, struct slice destination);
const char *standing_stops_pruning(
	struct arena *arena, const struct standing *standing, struct slice destination);
const char *standing_finding(struct arena *arena, const struct standing *standing);
/* The end of a finding that may mean a rollback. */
const char *standing_renewal_advice(bool was_renewed);

/* ---- Changes ---- */

/* For an edit. A name that differs from the last one makes the store a copy. */
void standing_set_name(struct arena *arena, struct standing *standing, struct slice name);

MUST_CHECK struct error *standing_mark_adopted(struct op *op, struct engine *engine);
MUST_CHECK struct error *standing_mark_imported(
	struct op *op, struct engine *engine, bool shares_bucket);

/* The rows may lack this store's own last tokens, as after a failover. */
MUST_CHECK struct error *standing_excuse_tokens(struct op *op, struct engine *engine);

/* Records that every account has a new UIDVALIDITY. A cluster needs feature level 8 for that. */
MUST_CHECK struct error *standing_record_renewal(struct op *op, struct engine *engine);

MUST_CHECK struct error *standing_take_over(struct op *op, struct engine *engine);

/* Lets a copy write and prune there. For an import, `takes_over` makes it a full take-over. */
MUST_CHECK struct error *standing_own_destination(
	struct op *op, struct engine *engine, struct slice destination, bool takes_over);

/* Both are sets of enum standing_duty. Below FEATURE_STANDING it does nothing. */
MUST_CHECK struct error *standing_change_duties(
	struct op *op, struct engine *engine, unsigned added, unsigned done);
