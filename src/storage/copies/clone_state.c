/* This folder decides whether a store may remove content from its bucket and prune its backup.
 *
 * A clone, such as a copied VM or database, has the original's installation id, bucket and backup
 * destination, but not its newer rows. It would remove the original's new mail as orphans. A store
 * that was rolled back has the same gap, and would also reuse UIDs and send its queue again.
 * Neither can tell that from its own rows, so each store compares them with what it finds in the
 * bucket and at the destination. docs/design/copies.md has the full rules.
 *
 * TERMS
 *
 * Clone state: the record, one for each data centre, that holds the results (schema/clone_state.h).
 *
 * Token: a counter and a random number, stored in the clone state and as the name of an empty
 * object in each bucket. The store advances it every five minutes, which is one period. A token in
 * a bucket is foreign if its counter is at least the store's and its random number differs.
 *
 * Conflict marker: an object that a store writes when it finds a foreign token, or a later backup
 * run that it has not recorded. It tells the other store that there are two.
 *
 * Evidence: a foreign token or a conflict marker in a bucket. jobs/backup/survey.c evaluates what
 * is at the backup destination.
 *
 * Adoption: `schema adopt`, with which the operator accepts a restored or copied database.
 *
 * Take-over: the operator's statement that this store is the only one left.
 *
 * Counter jump: an advance of the counter past every token in the buckets. It follows a take-over,
 * failover, restore or import, after which the buckets may have tokens that the rows lack.
 *
 * Recovery step: work that must follow a rollback, namely renewing UIDVALIDITY and putting the
 * queue on hold (programs/runtime/recovery_steps.c).
 *
 * STATES
 *
 *   State          Entered by                   Removes and prunes  Backs up  Publishes
 *   current        a new store, or a take-over  yes                 yes       tokens
 *   contested      evidence                     no                  yes       conflict markers
 *   possible copy  a damaged record, or one     no                  yes       nothing
 *                  that an older release wrote
 *   known copy     adoption, a new server.name  no                  no        nothing
 *                  or an import
 *
 * The table is about the original's bucket and destination. A copy writes and prunes at a
 * destination of its own, and an import that has filled its own bucket removes from that. A known
 * copy also holds the queued mail that it has inherited, because the original sends that.
 *
 * INVARIANTS
 *
 * (1) Only this file changes the clone state's row, by compare-and-set after a serial read.
 *
 * (2) Only a take-over makes a store current again. Evidence stays recorded after the object that
 *     showed it has gone.
 *
 * (3) A token is in the rows before it is in a bucket, and a node lists the buckets before it reads
 *     the rows. So a store without a clone never finds a foreign token, unless it has lost commits.
 *
 * (4) The counter advances only after the previous token is in every bucket, except in a jump. So
 *     a store whose writes fail cannot overtake its clone unnoticed.
 *
 * (5) After its start, and after each counter jump, a node removes no content until it has
 *     completed TOKEN_WAIT_PERIODS periods in a row without evidence. By then another running store
 *     has advanced its own token or written a conflict marker. Only `gc --only-copy` and commands
 *     that fill a store skip this wait, as does the removal of a probe.
 *
 * (6) A node reads the clone state and lists the buckets again before each batch of removals. If
 *     either fails, it removes nothing.
 *
 * (7) Recovery steps are stored in the same write as the evidence of the rollback, and each is
 *     cleared only after it is done. So a crash repeats a step, and never skips it.
 *
 * (8) No state refuses a client. A false alarm pauses removals, backups and inherited mail, and
 * loses none. */

#include "storage/copies/clone_state.h"

#include "base/clock.h"
#include "base/random.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/schema/backup.h"

#define ATTEMPTS 10
#define CONFLICT_PAUSE_NS (50 * NS_PER_MS)
#define BACKUP_TAKE_OVER "holdfastctl backup run --take-over"

/* ---- The rows ---- */

static struct error *read_import(struct op *op, struct engine *engine,
	struct backup_state *ret_origin, uint64_t *ret_version)
{
	struct engine_row row;
	bool found;
	TRY(engine_get(engine, op, &backup_state_table, BACKUP_RESTORED,
		key_kind_row(&op->arena, 0), READ_NORMAL, &found, &row));

	*ret_origin = (struct backup_state){0};
	*ret_version = found ? row.version : 0;
	if (found && engine_skip_damaged(op, &backup_state_table,
			     row_decode(op, &backup_state_row, row.value, ret_origin)))
		*ret_origin = (struct backup_state){
			.warning = SLICE("the record of this store's origin is damaged, so it "
					 "removes nothing from a bucket; unless it is a copy of a "
					 "store that still serves, run " STORE_TAKE_OVER)};
	return NULL;
}

static struct error *write_import(struct op *op, struct engine *engine, struct slice stops_backups,
	struct slice stops_removals)
{
	USE_DISK_RESERVE(op);
	struct backup_state origin;
	uint64_t version;
	TRY(read_import(op, engine, &origin, &version));
	if (!version && !stops_backups.len)
		return NULL;

	origin.failure = stops_backups;
	origin.warning = stops_removals;
	const struct mutation put = {&backup_state_table, BACKUP_RESTORED,
		key_kind_row(&op->arena, 0), row_encode_in(&op->arena, &backup_state_row, &origin),
		rows_version_above(version), false};
	return engine_write(engine, op, &put, 1, DURABLE_HERE);
}

/* Reads the first row that is not damaged, and prepares the CAS that replaces it. */
static struct error *read_record(struct op *op, struct engine *engine, enum read_level level,
	struct clone_state *ret_state, struct cas *ret_cas)
{
	*ret_state = (struct clone_state){0};
	for (uint8_t number = 0; number < UINT8_MAX; number++) {
		struct buf partition = buf_in(&op->arena);
		struct engine_row row;
		bool found;
		buf_u8(&partition, number);
		buf_append(&partition, engine->datacenter);
		TRY(engine_get(engine, op, &standing_table, buf_as_slice(&partition), SLICE_NONE,
			level, &found, &row));

		*ret_cas = (struct cas){.table = &standing_table,
			.partition = buf_as_slice(&partition),
			.expected = found ? row.value : SLICE_NONE};
		if (!found || !row_decode(op, &standing_row, row.value, ret_state))
			return NULL;
		*ret_state = (struct clone_state){
			.copy = COPY_SUSPECTED, .reason = SLICE("its record of that is damaged")};
	}
	return op_fail(op, ERR_CORRUPT, "every row of %s is damaged", standing_table.name);
}

static struct error *read_state(struct op *op, struct engine *engine, enum read_level level,
	struct clone_state *ret_state, struct cas *ret_cas)
{
	struct backup_state origin;
	uint64_t version;
	TRY(read_import(op, engine, &origin, &version));
	TRY(read_record(op, engine, level, ret_state, ret_cas));
	ret_state->import_stops_backups = origin.failure;
	ret_state->import_stops_removals = origin.warning;
	return NULL;
}

struct error *clone_state_get(struct op *op, struct engine *engine, struct clone_state *ret_state)
{
	struct cas unused;
	return read_state(op, engine, READ_NORMAL, ret_state, &unused);
}

static struct error *change_once(struct op *op, struct engine *engine, clone_state_edit edit,
	const void *context, struct clone_state *ret_state)
{
	struct cas cas = {0};
	TRY(read_state(op, engine, READ_SERIAL, ret_state, &cas));
	const struct slice before = row_encode_in(&op->arena, &standing_row, ret_state);
	edit(&op->arena, ret_state, context);
	if (slice_equal(before, row_encode_in(&op->arena, &standing_row, ret_state)))
		return NULL;

	ret_state->revision++;
	const struct mutation put = {.table = &standing_table,
		.partition = cas.partition,
		.value = row_encode_in(&op->arena, &standing_row, ret_state)};
	struct slice current;
	cas.mutations = &put;
	cas.mutation_count = 1;
	return engine_cas(engine, op, &cas, &current);
}

struct error *clone_state_change(struct op *op, struct engine *engine, clone_state_edit edit,
	const void *context, struct clone_state *ret_state)
{
	USE_DISK_RESERVE(op);
	struct clone_state unused;
	for (int attempt = 1;; attempt++) {
		struct error *err =
			change_once(op, engine, edit, context, ret_state ? ret_state : &unused);
		if (!err || err->kind != ERR_CONFLICT || attempt == ATTEMPTS)
			return err;
		clock_sleep_ns(random_below(CONFLICT_PAUSE_NS) + 1);
	}
}

/* ---- Queries ---- */

static bool owns(const struct clone_state *state, struct slice destination)
{
	for (struct reader all = reader_of(state->destinations); all.rest.len && !all.failed;)
		if (slice_equal(reader_slice(&all), destination))
			return true;
	return false;
}

const char *clone_state_renewal_advice(bool was_renewed)
{
	return was_renewed ? ". UIDVALIDITY has been renewed already"
			   : ". UIDVALIDITY has not been renewed; after a rollback, also run "
			     "holdfastctl uidvalidity renew";
}

/* Was UIDVALIDITY renewed at the token's current count? A store does not advance its token after a
 * rollback, so such a renewal came after the rollback. */
static bool was_renewed_at_this_token(const struct clone_state *state)
{
	return state->renewed_us && state->renewed_count == state->count;
}

const char *clone_state_stops_removals(struct arena *arena, const struct clone_state *state)
{
	if (state->import_stops_removals.len)
		return arena_cstr(arena, state->import_stops_removals);
	if (state->copy)
		return arena_printf(arena,
			"this store %s a copy, because " SLICE_FMT
			", so it %s and removes nothing from a bucket; only if the original will "
			"never serve again, run " STORE_TAKE_OVER,
			state->copy == COPY_KNOWN ? "counts as" : "may be",
			SLICE_ARG(state->reason),
			state->copy == COPY_KNOWN ? "holds the queued mail that it has inherited, "
						    "makes no backups to the original's destination"
						  : "does not prune the original's backup");
	if (!state->evidence)
		return NULL;
	return arena_printf(arena,
		"%s, so removals from the bucket and the backup's pruning are paused; stop every "
		"other copy, and run " STORE_TAKE_OVER " on the store that stays%s",
		state->evidence == EVIDENCE_FOREIGN_TOKEN
			? "the bucket has a token that this store does not remember: a clone has "
			  "run, or this store was rolled back"
			: "a clone of this store has left a note in the bucket",
		state->evidence == EVIDENCE_FOREIGN_TOKEN
			? clone_state_renewal_advice(was_renewed_at_this_token(state))
			: "");
}

const char *clone_state_finding(struct arena *arena, const struct clone_state *state)
{
	return state->import_stops_backups.len ? arena_cstr(arena, state->import_stops_backups)
					       : clone_state_stops_removals(arena, state);
}

const char *clone_state_stops_backups(
	struct arena *arena, const struct clone_state *state, struct slice destination)
{
	const bool is_known = state->copy == COPY_KNOWN || state->import_stops_backups.len;
	return is_known ? clone_state_stops_pruning(arena, state, destination) : NULL;
}

const char *clone_state_stops_pruning(
	struct arena *arena, const struct clone_state *state, struct slice destination)
{
	return owns(state, destination) ? NULL : clone_state_finding(arena, state);
}

/* ---- Changes ---- */

/* A copy does not own the backup destinations that it has inherited from the original. */
static void disown_destinations(struct arena *arena, struct clone_state *state, const void *context)
{
	state->destinations = SLICE_NONE;
}

/* Mail that is on hold after a restore may have been sent already, so no take-over releases it. */
static void become_copy(struct arena *arena, struct clone_state *state, const void *reason)
{
	state->copy = COPY_KNOWN;
	state->reason = slice_from_cstr(reason);
	state->pending_steps |= RECOVERY_HOLD_INHERITED;
	if (!(state->pending_steps & RECOVERY_REPORT_HELD))
		state->pending_steps |= RECOVERY_RELEASE_INHERITED;
	disown_destinations(arena, state, NULL);
}

void clone_state_set_name(struct arena *arena, struct clone_state *state, struct slice name)
{
	name.len -= slice_ends_with(name, SLICE("."));
	if (!name.len || slice_equal_nocase(name, state->name))
		return;

	if (state->name.len)
		become_copy(arena, state,
			arena_printf(
				arena, "its server.name was " SLICE_FMT, SLICE_ARG(state->name)));
	state->name = name;
}

struct error *clone_state_mark_adopted(struct op *op, struct engine *engine)
{
	return clone_state_change(
		op, engine, become_copy, "it was adopted without --take-over", NULL);
}

struct error *clone_state_mark_imported(struct op *op, struct engine *engine, bool shares_bucket)
{
	const struct slice apart =
		SLICE("this store is a copy by `schema import`, and its source may still make "
		      "backups; if that no longer serves, or if the destination is this copy's "
		      "own, run " BACKUP_TAKE_OVER " or " STORE_TAKE_OVER);
	const struct slice shared =
		SLICE("this store is a copy by `schema import` that shares its source's bucket, so "
		      "it makes no backups and removes no content; only if the source will never "
		      "serve again, run " BACKUP_TAKE_OVER " or " STORE_TAKE_OVER);
	TRY(clone_state_change(op, engine, disown_destinations, NULL, NULL));
	TRY(clone_state_request_counter_jump(op, engine));
	return shares_bucket ? write_import(op, engine, shared, shared)
			     : write_import(op, engine, apart, SLICE_NONE);
}

static void request_counter_jump(
	struct arena *arena, struct clone_state *state, const void *context)
{
	if (!state->pending_jump)
		state->pending_jump = JUMP_AFTER_LOSS;
}

struct error *clone_state_request_counter_jump(struct op *op, struct engine *engine)
{
	return clone_state_change(op, engine, request_counter_jump, NULL, NULL);
}

/* Records a renewal of UIDVALIDITY, except in an embedded store that has no clone state yet. The
 * server must create that record itself when it starts, because only then does it look for the
 * store's former server.name. */
static void record_renewal(struct arena *arena, struct clone_state *state, const void *engine)
{
	if (!state->revision && !((const struct engine *)engine)->is_shared)
		return;
	state->renewed_us = clock_realtime_us();
	state->renewed_count = state->count;
}

/* A damaged clone state is ignored here, so that the store can finish renewing UIDVALIDITY and
 * start. */
struct error *clone_state_record_renewal(struct op *op, struct engine *engine)
{
	struct error *err = clone_state_change(op, engine, record_renewal, engine, NULL);
	return engine_skip_damaged(op, &standing_table, err) ? NULL : err;
}

static void become_current(struct arena *arena, struct clone_state *state, const void *context)
{
	state->copy = COPY_NONE;
	state->pending_steps &= (uint8_t)~RECOVERY_HOLD_INHERITED;
	state->reason = state->destinations = SLICE_NONE;
	state->evidence = EVIDENCE_NONE;
	state->pending_jump = JUMP_AFTER_TAKE_OVER;
}

/* The counter jump is requested before the import's mark is cleared. Otherwise an imported store
 * would mistake its source's tokens for those of a clone. */
struct error *clone_state_take_over(struct op *op, struct engine *engine)
{
	TRY(clone_state_change(op, engine, become_current, NULL, NULL));
	struct error *err = write_import(op, engine, SLICE_NONE, SLICE_NONE);
	return err ? error_reclassify(err, ERR_UNCERTAIN) : NULL;
}

static void add_destination(struct arena *arena, struct clone_state *state, const void *context)
{
	const struct slice *destination = context;
	if ((!state->copy && !state->import_stops_backups.len) || owns(state, *destination))
		return;

	struct buf all = buf_in(arena);
	buf_append(&all, state->destinations);
	buf_slice(&all, *destination);
	state->destinations = buf_as_slice(&all);
}

struct error *clone_state_allow_destination(
	struct op *op, struct engine *engine, struct slice destination, bool takes_over)
{
	struct clone_state now;
	TRY(clone_state_change(op, engine, add_destination, &destination, &now));
	const bool is_import = now.import_stops_backups.len || now.import_stops_removals.len;
	return takes_over && is_import ? clone_state_take_over(op, engine) : NULL;
}

struct steps_change {
	unsigned added, done;
};

static void change_recovery_steps(
	struct arena *arena, struct clone_state *state, const void *context)
{
	const struct steps_change *change = context;
	state->pending_steps = (uint8_t)((state->pending_steps | change->added) & ~change->done);
}

struct error *clone_state_change_recovery_steps(
	struct op *op, struct engine *engine, unsigned added, unsigned done)
{
	const struct steps_change change = {added, done};
	return clone_state_change(op, engine, change_recovery_steps, &change, NULL);
}
