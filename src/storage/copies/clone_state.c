#include "storage/copies/clone_state.h"

#include "base/clock.h"
#include "base/random.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/schema/backup.h"

#define ATTEMPTS 10
#define CONFLICT_PAUSE_NS (50 * NS_PER_MS)
#define BACKUP_TAKE_OVER "holdfastctl backup run --take-over"

bool standing_copies_stop_backups;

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

/* Also prepares the CAS that replaces the record. */
static struct error *read_record(struct op *op, struct engine *engine, enum read_level level,
	struct standing *ret_standing, struct cas *ret_cas)
{
	*ret_standing = (struct standing){0};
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
		if (!found || !row_decode(op, &standing_row, row.value, ret_standing))
			return NULL;
		*ret_standing = (struct standing){.copy = STANDING_POSSIBLE_COPY,
			.reason = SLICE("its record of that is damaged")};
	}
	return op_fail(op, ERR_CORRUPT, "every row of %s is damaged", standing_table.name);
}

static struct error *read_standing(struct op *op, struct engine *engine, enum read_level level,
	struct standing *ret_standing, struct cas *ret_cas)
{
	struct backup_state origin;
	uint64_t version;
	TRY(read_import(op, engine, &origin, &version));
	TRY(read_record(op, engine, level, ret_standing, ret_cas));
	ret_standing->import_stops_backups = origin.failure;
	ret_standing->import_stops_removals = origin.warning;
	return NULL;
}

struct error *standing_get(struct op *op, struct engine *engine, struct standing *ret_standing)
{
	struct cas unused;
	return read_standing(op, engine, READ_NORMAL, ret_standing, &unused);
}

static struct error *change_once(struct op *op, struct engine *engine, standing_edit edit,
	const void *context, struct standing *ret_standing)
{
	struct cas cas = {0};
	TRY(read_standing(op, engine, READ_SERIAL, ret_standing, &cas));
	const struct slice before = row_encode_in(&op->arena, &standing_row, ret_standing);
	edit(&op->arena, ret_standing, context);
	if (slice_equal(before, row_encode_in(&op->arena, &standing_row, ret_standing)))
		return NULL;

	ret_standing->revision++;
	const struct mutation put = {.table = &standing_table,
		.partition = cas.partition,
		.value = row_encode_in(&op->arena, &standing_row, ret_standing)};
	struct slice current;
	cas.mutations = &put;
	cas.mutation_count = 1;
	return engine_cas(engine, op, &cas, &current);
}

struct error *standing_change(struct op *op, struct engine *engine, standing_edit edit,
	const void *context, struct standing *ret_standing)
{
	USE_DISK_RESERVE(op);
	struct standing unused;
	for (int attempt = 1;; attempt++) {
		struct error *err = change_once(
			op, engine, edit, context, ret_standing ? ret_standing : &unused);
		if (!err || err->kind != ERR_CONFLICT || attempt == ATTEMPTS)
			return err;
		clock_sleep_ns(random_below(CONFLICT_PAUSE_NS) + 1);
	}
}

/* ---- Questions ---- */

static bool owns(const struct standing *standing, struct slice destination)
{
	for (struct reader all = reader_of(standing->destinations); all.rest.len && !all.failed;)
		if (slice_equal(reader_slice(&all), destination))
			return true;
	return false;
}

const char *standing_renewal_advice(bool was_renewed)
{
	if (!features_allow(FEATURE_LEVEL_8))
		return ". After a rollback, also run holdfastctl uidvalidity renew, unless the "
		       "server "
		       "has done that at its start";
	return was_renewed ? ". UIDVALIDITY has been renewed already"
			   : ". UIDVALIDITY has not been renewed; after a rollback, also run "
			     "holdfastctl uidvalidity renew";
}

/* A store does not advance its token after a rollback, so a renewal at this count came after it. */
static bool was_renewed_at_this_token(const struct standing *standing)
{
	return standing->renewed_us && standing->renewed_count == standing->count;
}

const char *standing_stops_removals(struct arena *arena, const struct standing *standing)
{
	if (standing->import_stops_removals.len)
		return arena_cstr(arena, standing->import_stops_removals);
	if (standing->copy)
		return arena_printf(arena,
			"this store %s a copy, because " SLICE_FMT
			", so it %s and removes nothing from a bucket; only if the original will "
			"never serve again, run " STORE_TAKE_OVER,
			standing->copy == STANDING_KNOWN_COPY ? "counts as" : "may be",
			SLICE_ARG(standing->reason),
			standing->copy == STANDING_KNOWN_COPY
				? "makes no backups to the site's destination"
				: "does not prune the site's backup");
	if (!standing->sign)
		return NULL;
	return arena_printf(arena,
		"%s, so removals from the bucket and the backup's pruning are paused; stop every "
		"other copy, and run " STORE_TAKE_OVER " on the store that stays%s",
		standing->sign == SIGN_TOKEN
			? "the bucket has a token that this store does not remember: a clone has "
			  "run, or this store was rolled back"
			: "a clone of this store has left a note in the bucket",
		standing->sign == SIGN_TOKEN
			? standing_renewal_advice(was_renewed_at_this_token(standing))
			: "");
}

const char *standing_finding(struct arena *arena, const struct standing *standing)
{
	return standing->import_stops_backups.len
		       ? arena_cstr(arena, standing->import_stops_backups)
		       : standing_stops_removals(arena, standing);
}

const char *standing_stops_backups(
	struct arena *arena, const struct standing *standing, struct slice destination)
{
	const bool is_known =
		standing->copy == STANDING_KNOWN_COPY || standing->import_stops_backups.len;
	return is_known ? standing_stops_pruning(arena, standing, destination) : NULL;
}

const char *standing_stops_pruning(
	struct arena *arena, const struct standing *standing, struct slice destination)
{
	return owns(standing, destination) ? NULL : standing_finding(arena, standing);
}

/* ---- Changes ---- */

/* A destination that the original owned is not the copy's. */
static void disown_destinations(struct arena *arena, struct standing *standing, const void *context)
{
	standing->destinations = SLICE_NONE;
}

static void become_copy(struct arena *arena, struct standing *standing, const void *reason)
{
	if (standing->copy != STANDING_KNOWN_COPY)
		standing->copy =
			standing_copies_stop_backups ? STANDING_KNOWN_COPY : STANDING_POSSIBLE_COPY;
	standing->reason = slice_from_cstr(reason);
	disown_destinations(arena, standing, NULL);
}

void standing_set_name(struct arena *arena, struct standing *standing, struct slice name)
{
	name.len -= slice_ends_with(name, SLICE("."));
	if (!name.len || slice_equal_nocase(name, standing->name))
		return;

	if (standing->name.len)
		become_copy(arena, standing,
			arena_printf(arena, "its server.name was " SLICE_FMT,
				SLICE_ARG(standing->name)));
	standing->name = name;
}

struct error *standing_mark_adopted(struct op *op, struct engine *engine)
{
	return standing_change(op, engine, become_copy, "it was adopted without --take-over", NULL);
}

struct error *standing_mark_imported(struct op *op, struct engine *engine, bool shares_bucket)
{
	const struct slice apart =
		SLICE("this store is a copy by `schema import`, and its source may still make "
		      "backups; if that no longer serves, or if the destination is this copy's "
		      "own, run " BACKUP_TAKE_OVER " or " STORE_TAKE_OVER);
	const struct slice shared =
		SLICE("this store is a copy by `schema import` that shares its source's bucket, so "
		      "it makes no backups and removes no content; only if the source will never "
		      "serve again, run " BACKUP_TAKE_OVER " or " STORE_TAKE_OVER);
	TRY(standing_change(op, engine, disown_destinations, NULL, NULL));
	TRY(standing_excuse_tokens(op, engine));
	return shares_bucket ? write_import(op, engine, shared, shared)
			     : write_import(op, engine, apart, SLICE_NONE);
}

static void excuse_tokens(struct arena *arena, struct standing *standing, const void *context)
{
	if (!standing->leap)
		standing->leap = LEAP_AFTER_LOSS;
}

struct error *standing_excuse_tokens(struct op *op, struct engine *engine)
{
	return features_allow(FEATURE_STANDING)
		       ? standing_change(op, engine, excuse_tokens, NULL, NULL)
		       : NULL;
}

/* Nothing is recorded in an embedded store that has no standing yet. The server looks for the
 * store's former server.name only when it creates that record at its start. */
static void record_renewal(struct arena *arena, struct standing *standing, const void *engine)
{
	if (!standing->revision && !((const struct engine *)engine)->is_shared)
		return;
	standing->renewed_us = clock_realtime_us();
	standing->renewed_count = standing->count;
}

/* An offline command opens an embedded store without its feature level. No other node can misread
 * the record there. A damaged store must still be able to finish its renewal and start. */
struct error *standing_record_renewal(struct op *op, struct engine *engine)
{
	if (engine->is_shared && !features_allow(FEATURE_LEVEL_8))
		return NULL;
	struct error *err = standing_change(op, engine, record_renewal, engine, NULL);
	return engine_skip_damaged(op, &standing_table, err) ? NULL : err;
}

static void become_current(struct arena *arena, struct standing *standing, const void *context)
{
	standing->copy = STANDING_NO_COPY;
	standing->reason = standing->destinations = SLICE_NONE;
	standing->sign = SIGN_NONE;
	standing->leap = LEAP_AFTER_TAKE_OVER;
}

/* The leap comes first, or an import would take its source's tokens for a sign. */
struct error *standing_take_over(struct op *op, struct engine *engine)
{
	TRY(standing_change(op, engine, become_current, NULL, NULL));
	struct error *err = write_import(op, engine, SLICE_NONE, SLICE_NONE);
	return err ? error_reclassify(err, ERR_UNCERTAIN) : NULL;
}

static void add_destination(struct arena *arena, struct standing *standing, const void *context)
{
	const struct slice *destination = context;
	if ((!standing->copy && !standing->import_stops_backups.len) ||
		owns(standing, *destination))
		return;

	struct buf all = buf_in(arena);
	buf_append(&all, standing->destinations);
	buf_slice(&all, *destination);
	standing->destinations = buf_as_slice(&all);
}

struct error *standing_own_destination(
	struct op *op, struct engine *engine, struct slice destination, bool takes_over)
{
	struct standing now;
	TRY(standing_change(op, engine, add_destination, &destination, &now));
	const bool is_import = now.import_stops_backups.len || now.import_stops_removals.len;
	return takes_over && is_import ? standing_take_over(op, engine) : NULL;
}

struct duties_change {
	unsigned added, done;
};

static void change_duties(struct arena *arena, struct standing *standing, const void *context)
{
	const struct duties_change *change = context;
	standing->duties = (uint8_t)((standing->duties | change->added) & ~change->done);
}

struct error *standing_change_duties(
	struct op *op, struct engine *engine, unsigned added, unsigned done)
{
	const struct duties_change change = {added, done};
	return features_allow(FEATURE_STANDING)
		       ? standing_change(op, engine, change_duties, &change, NULL)
		       : NULL;
}
