/* Decides which runs at the backup's destination belong to this store, and whether the store may
 * add and prune runs there. The store records each run before it writes the run, and a survey
 * compares that record with the destination's listing. An unknown newest run may come from another
 * installation or a clone, or may show that this store was rolled back. A missing last run suggests
 * an unmounted disk or wrong settings. In such cases the survey refuses new runs, and names the
 * remedy. */

#include "jobs/backup/survey.h"

#include "jobs/backup/settings.h"
#include "storage/copies/clone_state.h"
#include "storage/copies/installation.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "node/disk_room.h"

#define STATE_KEY SLICE("\0")
#define DESTINATIONS_MAX 1000
#define OTHER_DISKS_MAX 31
#define TAKE_OVER "holdfastctl backup run --take-over"

static struct slice destination_key(struct arena *arena, const struct engine *engine)
{
	const struct backup_config *c = &backup_config;
	struct buf key = buf_in(arena);
	buf_append(&key, engine->datacenter);
	if (c->directory)
		buf_printf(&key, " %s", c->directory);
	else
		buf_printf(&key, " %s/%s/%s", c->s3.endpoint, c->s3.bucket,
			c->s3_prefix ? c->s3_prefix : "");
	while (AT(key, key.len - 1) == '/')
		key.len--;
	return buf_as_slice(&key);
}

static bool is_on_own_disk(void)
{
	return backup_config.directory && !disk_is_that_of_data(backup_config.directory);
}

/* Reads the stored record of one destination. A missing or damaged row gives a zeroed record. */
static struct error *read_state(struct op *op, struct engine *engine, struct slice partition,
	struct backup_state *ret_state, uint64_t *ret_version)
{
	struct engine_row row;
	bool found;
	TRY(engine_get(
		engine, op, &backup_state_table, partition, STATE_KEY, READ_NORMAL, &found, &row));
	*ret_version = found ? row.version : 0;
	if (!found || engine_skip_damaged(op, &backup_state_table,
			      row_decode(op, &backup_state_row, row.value, ret_state)))
		*ret_state = (struct backup_state){0};
	return NULL;
}

/* Returns the record of each disk that has been used at the destination, beginning with `stored`
 * itself. Damaged records are skipped. */
static struct backup_disks disks_of(struct op *op, const struct backup_state *stored)
{
	struct backup_disks disks = {0};
	struct backup_state disk = *stored;
	disk.other_disks = SLICE_NONE;
	*ARENA_PUSH(&op->arena, disks.items, disks.count) = disk;
	for (struct reader all = reader_of(stored->other_disks); all.rest.len && !all.failed;)
		if (!engine_skip_damaged(op, &backup_state_table,
			    row_decode(op, &backup_state_row, reader_slice(&all), &disk)))
			*ARENA_PUSH(&op->arena, disks.items, disks.count) = disk;
	return disks;
}

/* Encodes the records of the other disks, which are those whose last run is not at the
 * destination. */
static struct slice encode_other_disks(struct arena *arena, const struct backup_survey *survey)
{
	struct buf others = buf_in(arena);
	for (size_t i = 0, count = 0; i < survey->disks.count && count < OTHER_DISKS_MAX; i++) {
		const struct backup_state *disk = &survey->disks.items[i];
		if (uuid_is_nil(disk->last_run) || runs_find(survey->runs, disk->last_run))
			continue;
		buf_slice(&others, row_encode_in(arena, &backup_state_row, disk));
		count++;
	}
	return buf_as_slice(&others);
}

struct error *backup_survey_check_record(struct op *op, struct engine *engine)
{
	struct backup_state state;
	uint64_t version;
	return read_state(op, engine, destination_key(&op->arena, engine), &state, &version);
}

static struct error *write_state(struct op *op, struct engine *engine, struct slice partition,
	const struct backup_state *state, uint64_t version)
{
	USE_DISK_RESERVE(op);
	const struct mutation put = {&backup_state_table, partition, STATE_KEY,
		row_encode_in(&op->arena, &backup_state_row, state), version, false};
	return engine_write(engine, op, &put, 1, DURABLE_HERE);
}

struct error *backup_record_restored(struct op *op, struct engine *engine, struct uuid run)
{
	/* The restored store has the same installation id, but does not know the clone detection
	 * tokens that it wrote to the bucket after the backup. The counter jump keeps those tokens
	 * from being taken for a clone's (docs/design/copies.md). */
	TRY(clone_state_request_counter_jump(op, engine));
	return write_state(op, engine, BACKUP_RESTORED, &(struct backup_state){.last_run = run},
		rows_version_above(0));
}

struct error *backup_survey_save(
	struct op *op, struct engine *engine, struct backup_survey *survey, struct uuid begun)
{
	const struct run_list own = survey->own;
	struct buf ids = buf_in(&op->arena);
	for (size_t i = 0; i < own.count; i++)
		buf_append(&ids, uuid_as_slice(&own.items[i].id));
	if (!uuid_is_nil(begun))
		buf_append(&ids, uuid_as_slice(&begun));
	survey->state.runs = buf_as_slice(&ids);
	survey->state.last_run = own.count ? own.items[own.count - 1].id : (struct uuid){0};
	survey->state.other_disks = encode_other_disks(&op->arena, survey);
	survey->state.is_on_own_disk = is_on_own_disk();
	survey->version = rows_version_above(survey->version);
	return write_state(
		op, engine, destination_key(&op->arena, engine), &survey->state, survey->version);
}

/* ---- Other destinations ---- */

/* What the stored records of all destinations say together. The other destinations matter, because
 * a backup may have been moved from one destination to another. */
struct records {
	bool have_newest; /* some record names the newest run at this destination */
	/* The last run begun in this data centre; nil: no run is recorded. */
	struct uuid last_begun;
	struct backup_state latest; /* the record that names last_begun */
	uint64_t latest_version;
};

static struct error *read_records(
	struct op *op, struct engine *engine, struct uuid newest, struct records *ret_records)
{
	struct buf prefix = buf_in(&op->arena);
	struct slice *keys;
	size_t count;
	buf_append(&prefix, engine->datacenter);
	buf_u8(&prefix, ' ');
	TRY(engine_partitions(
		engine, op, &backup_state_table, SLICE_NONE, DESTINATIONS_MAX, &keys, &count));

	*ret_records = (struct records){0};
	for (size_t i = 0; i < count; i++) {
		struct backup_state state;
		uint64_t version;
		TRY(read_state(op, engine, keys[i], &state, &version));
		const struct backup_disks disks = disks_of(op, &state);
		for (size_t k = 0; k < disks.count; k++) {
			const struct slice runs = disks.items[k].runs;
			struct uuid last;
			ret_records->have_newest |= run_ids_contain(runs, newest);
			if (slice_starts_with(keys[i], buf_as_slice(&prefix)) &&
				runs.len >= sizeof(last) &&
				uuid_from_slice(slice_from(runs, runs.len - sizeof(last)), &last) &&
				uuid_compare(last, ret_records->last_begun) > 0)
				*ret_records = (struct records){
					ret_records->have_newest, last, disks.items[k], version};
		}
	}
	return NULL;
}

static void mark_own_runs(struct backup_survey *survey)
{
	const struct run_list runs = survey->runs;
	for (size_t i = 0; i < runs.count; i++)
		runs.items[i].is_own = run_ids_contain(survey->state.runs, runs.items[i].id);
}

/* Returns true if the record that names the last begun run may replace this destination's record. A
 * damaged record is never replaced, because the runs that only it listed would then seem to come
 * from a clone. */
static bool may_use_latest_record(const struct backup_survey *survey, const struct records *records)
{
	const bool is_damaged = survey->version && !survey->state.runs.len;
	return !is_damaged && !uuid_is_nil(records->last_begun) &&
	       !run_ids_contain(survey->state.runs, records->last_begun);
}

static void use_latest_record(struct backup_survey *survey, const struct records *records)
{
	survey->state = (struct backup_state){.runs = records->latest.runs,
		.last_run = records->latest.last_run,
		.taken_over = records->latest.taken_over,
		.damage_us = records->latest.damage_us};
	survey->version = MAX_OF(survey->version, records->latest_version);
	mark_own_runs(survey);
}

/* ---- Adoption ---- */

static struct error *is_from_this_installation(
	struct op *op, struct engine *engine, const struct backup_run *run, bool *ret_does)
{
	struct installation_ids ids;
	TRY(installation_ids_get(op, engine, &ids));
	*ret_does = false;
	for (size_t i = 0; i < ids.count; i++)
		*ret_does |= uuid_equal(ids.items[i], run->installation) &&
			     slice_equal(engine->datacenter, run->datacenter);
	return NULL;
}

/* Marks `run` and the earlier runs as our own, except those that `run` itself lists as foreign. */
static void adopt_up_to(struct run_list runs, const struct backup_run *run)
{
	for (struct run_name *name = runs.items; name != runs.items + runs.count; name++)
		name->is_own |= uuid_equal(name->id, run->id) ||
				(name->number < run->number &&
					!run_ids_contain(run->foreign_runs, name->id));
}

static const char *foreign_text(struct op *op, const struct run_name *run)
{
	return arena_printf(&op->arena,
		"run %u was written by another installation or data centre, or by a copy of this "
		"one; set another destination or, if that one no longer makes backups, "
		"run " TAKE_OVER "; if this server is to replace it, stop it and get the mail back "
		"with holdfastctl restore",
		run->number);
}

static struct error *adopt_newest(struct op *op, struct backup_store *store, struct engine *engine,
	const struct records *records, struct backup_survey *survey)
{
	const struct run_name *newest = &survey->runs.items[survey->runs.count - 1];
	struct run_manifest manifest;
	bool is_ours;
	struct error *err = run_manifest_read(op, store, newest->object, &manifest);
	if (err) {
		survey->refusal = arena_printf(&op->arena,
			"run %u cannot be read, so it may be another installation's; correct "
			"backup.key_file, set another destination, or add runs beside it "
			"with " TAKE_OVER " (%s)",
			newest->number, err->message);
		return error_is_outage(err) ? err : NULL;
	}
	TRY(is_from_this_installation(op, engine, &manifest.run, &is_ours));
	if (is_ours) {
		/* This store records each run before it writes it. So a run that began after the
		 * last recorded one was written by a clone. */
		if (may_use_latest_record(survey, records) &&
			uuid_compare(newest->id, records->last_begun) > 0)
			use_latest_record(survey, records);
		else
			adopt_up_to(survey->runs, &manifest.run);
		return NULL;
	}
	struct backup_state restored;
	uint64_t version;
	TRY(read_state(op, engine, BACKUP_RESTORED, &restored, &version));
	survey->awaits_take_over = runs_find(survey->runs, restored.last_run) != NULL;
	survey->refusal =
		uuid_equal(restored.last_run, newest->id)
			? arena_printf(&op->arena,
				  "this server was restored from run %u, which another "
				  "installation wrote; if that one no longer makes backups, "
				  "run " TAKE_OVER "; else set another destination",
				  newest->number)
			: foreign_text(op, newest);
	return NULL;
}

/* Checks a destination that has no manifest. Packs there are accepted only if they belong to our
 * own unfinished first run. Any others may be a backup that is still being written or copied, so
 * the survey gets a refusal. */
static struct error *require_empty(struct op *op, struct backup_store *store, struct engine *engine,
	struct backup_survey *survey)
{
	struct backup_names packs, names;
	bool is_ours = false;
	TRY(backup_store_list(op, store, "packs/", &packs));
	TRY(backup_store_list(op, store, "runs/", &names));
	for (size_t i = 0; packs.count && i < names.count; i++) {
		struct backup_run plan;
		if (!slice_ends_with(slice_from_cstr(names.items[i].name), SLICE(".plan")))
			continue;
		struct error *err = run_plan_read(op, store, names.items[i].name, &plan);
		if (err && error_is_outage(err))
			return err;
		is_ours = false;
		if (!err && plan.number == 1)
			TRY(is_from_this_installation(op, engine, &plan, &is_ours));
	}
	if (packs.count && !is_ours)
		survey->refusal = "the destination has packs but no run; if a backup is being "
				  "copied there, wait; else set another destination, or give those "
				  "packs up with " TAKE_OVER;
	return NULL;
}

static struct error *take_over(struct op *op, struct backup_store *store, struct engine *engine,
	struct backup_survey *survey)
{
	struct backup_state restored;
	struct run_manifest manifest;
	uint64_t version;
	survey->refusal = NULL;
	if (survey->runs.count)
		survey->state.taken_over = survey->runs.items[survey->runs.count - 1].id;
	TRY(read_state(op, engine, BACKUP_RESTORED, &restored, &version));
	const struct run_name *origin = runs_find(survey->runs, restored.last_run);
	if (!origin)
		return NULL;
	struct error *err = run_manifest_read(op, store, origin->object, &manifest);
	if (!err)
		adopt_up_to(survey->runs, &manifest.run);
	return err && error_is_outage(err) ? err : NULL;
}

/* ---- Clones and rollbacks ---- */

/* Sets survey->later_run if the newest run has this installation's id although this store has not
 * recorded it. That indicates a clone or a rollback. An unreadable run is treated as another
 * installation's. */
static struct error *find_later_run(struct op *op, struct backup_store *store,
	struct engine *engine, const struct records *records, struct backup_survey *survey)
{
	const struct run_name *newest = &survey->runs.items[survey->runs.count - 1];
	struct run_manifest manifest;
	bool is_ours;
	struct error *err = run_manifest_read(op, store, newest->object, &manifest);
	if (err)
		return error_is_outage(err) ? err : NULL;
	TRY(is_from_this_installation(op, engine, &manifest.run, &is_ours));
	const bool began_last = uuid_compare(newest->id, records->last_begun) > 0;

	/* A run that began before our last attempt can be a clone's too. A clone has the same
	 * schedule, so its run may have begun just before ours, and kept ours from finishing. */
	const bool overlaps =
		!records->have_newest && uuid_compare(newest->id, survey->state.last_run) > 0;
	if (!is_ours || !(began_last || overlaps))
		return NULL;

	survey->later_run = newest;
	survey->later_run_suggests_rollback = began_last;
	survey->awaits_take_over = true;
	survey->refusal = arena_printf(&op->arena,
		"this store does not remember run %u: it was written by a copy of this one, or "
		"this store was rolled back; stop every other copy, and run " STORE_TAKE_OVER
		" on the store that stays%s",
		newest->number,
		clone_state_renewal_advice(
			survey->clone_state.renewed_us > uuid_made_at_us(newest->id)));
	return NULL;
}

static const char *conflict_marker_name(struct arena *arena, const struct run_name *run)
{
	return arena_printf(arena, BACKUP_CONFLICT_MARKERS "%s", uuid_text(arena, run->id));
}

static struct error *find_conflict_marker(
	struct op *op, struct backup_store *store, struct backup_survey *survey)
{
	struct backup_names markers;
	TRY(backup_store_list(op, store, BACKUP_CONFLICT_MARKERS, &markers));
	for (size_t i = survey->runs.count; i-- > 0 && !survey->conflict;) {
		const struct run_name *run = &survey->runs.items[i];
		if (uuid_equal(run->id, survey->state.taken_over))
			break;
		if (run->is_own &&
			backup_names_find(markers, conflict_marker_name(&op->arena, run)))
			survey->conflict = arena_printf(&op->arena,
				"a clone of this store has left a note on run %u; stop every other "
				"copy, and run " STORE_TAKE_OVER " on the store that stays",
				run->number);
	}
	survey->awaits_take_over |= survey->conflict != NULL;
	return NULL;
}

static void record_later_run(
	struct arena *arena, struct clone_state *clone_state, const void *survey)
{
	clone_state->behind_version = ((const struct backup_survey *)survey)->version;
}

struct error *backup_survey_mark_conflict(struct op *op, struct backup_store *store,
	struct engine *engine, const struct backup_survey *survey)
{
	struct backup_names markers;
	if (!survey->later_run)
		return NULL;
	TRY(clone_state_change(op, engine, record_later_run, survey, NULL));

	const char *name = conflict_marker_name(&op->arena, survey->later_run);
	TRY(backup_store_list(op, store, name, &markers));
	struct error *err = markers.count
				    ? NULL
				    : backup_store_put(op, store, name,
					      SLICE("A copy of the store has seen this run.\n"));
	return err && err->kind != ERR_EXISTS ? err : NULL;
}

static bool is_unused(const struct backup_survey *survey)
{
	return !survey->runs.count && !survey->state.runs.len;
}

static void apply_clone_state(
	struct arena *arena, struct slice destination, struct backup_survey *survey)
{
	const char *pause = clone_state_stops_pruning(arena, &survey->clone_state, destination);
	survey->stops_pruning = pause ? pause : survey->conflict;

	const char *refusal = clone_state_stops_backups(arena, &survey->clone_state, destination);
	if (refusal && !is_unused(survey)) {
		survey->refusal = refusal;
		/* A store that is known to be a copy expects to find unrecorded runs, which the
		 * original has written. */
		survey->later_run = NULL;
	}
}

struct error *backup_survey_claim(
	struct op *op, struct engine *engine, const struct backup_survey *survey, bool takes_over)
{
	return takes_over || is_unused(survey)
		       ? clone_state_allow_destination(
				 op, engine, destination_key(&op->arena, engine), takes_over)
		       : NULL;
}

/* ---- The survey ---- */

static bool is_unknown(const struct backup_survey *survey, const struct run_name *run)
{
	return !run->is_own && !uuid_equal(run->id, survey->state.taken_over);
}

static struct error *explain_newest(struct op *op, struct backup_store *store,
	struct engine *engine, const struct run_name *newest, struct backup_survey *survey)
{
	struct records records;
	TRY(read_records(op, engine, newest->id, &records));

	/* If the last run of another destination is here, the backup was moved, and that
	 * destination's record applies. */
	if (may_use_latest_record(survey, &records) &&
		runs_find(survey->runs, records.latest.last_run))
		use_latest_record(survey, &records);
	else if (!survey->state.runs.len)
		TRY(adopt_newest(op, store, engine, &records, survey));
	if (survey->refusal || !is_unknown(survey, newest))
		return NULL;

	survey->refusal = foreign_text(op, newest);
	return find_later_run(op, store, engine, &records, survey);
}

/* Returns the record of the disk that is now at the destination. That is the record which names the
 * newest listed run, or else the one that was written last. A copy of the store always gets the
 * latter, because its other records describe the disks of the original. */
static const struct backup_state *find_disk(const struct backup_survey *survey)
{
	const struct backup_disks disks = survey->disks;
	if (survey->clone_state.copy || survey->clone_state.import_stops_backups.len)
		return disks.items;
	for (size_t i = survey->runs.count; i-- > 0;)
		for (size_t k = 0; k < disks.count; k++)
			if (run_ids_contain(disks.items[k].runs, survey->runs.items[i].id))
				return &disks.items[k];
	return disks.items;
}

static struct error *compare(struct op *op, struct backup_store *store, struct engine *engine,
	struct backup_survey *survey)
{
	const struct backup_state *state = &survey->state;
	const struct run_list runs = survey->runs;
	const struct run_name *newest = runs.count ? &runs.items[runs.count - 1] : NULL;
	const bool has_finished_one = !uuid_is_nil(state->last_run);
	mark_own_runs(survey);
	if (newest && is_unknown(survey, newest))
		return explain_newest(op, store, engine, newest, survey);

	/* An unmounted disk is detected by its file system, because the directory below the mount
	 * point may still have runs from before the disk was added. */
	const bool is_unmounted = survey->disks.items->is_on_own_disk && !is_on_own_disk() &&
				  !runs_find(runs, survey->disks.items->last_run);
	if (has_finished_one && (is_unmounted || !runs_find(runs, state->last_run)))
		survey->refusal =
			"the last run has gone from the destination; mount its disk or "
			"correct the settings or, to go on without it or on a new disk, "
			"run " TAKE_OVER
			"; for a test start on a copy of the data, set backup.read_only instead";
	else if (!newest && !state->runs.len)
		return require_empty(op, store, engine, survey);
	return NULL;
}

struct error *backup_survey(struct op *op, struct backup_store *store, struct engine *engine,
	bool takes_over, struct backup_survey *ret_survey)
{
	const struct slice key = destination_key(&op->arena, engine);
	struct backup_survey survey = {0};
	uint64_t before;
	TRY(read_state(op, engine, key, &survey.state, &survey.version));
	/* The listing is repeated until the stored state is the same before and after it. Otherwise
	 * a run that began or ended meanwhile would look foreign, or lost. */
	do {
		before = survey.version;
		TRY(runs_list(op, store, &survey.runs));
		TRY(read_state(op, engine, key, &survey.state, &survey.version));
	} while (before != survey.version);
	TRY(clone_state_get(op, engine, &survey.clone_state));
	survey.disks = disks_of(op, &survey.state);
	survey.state = *find_disk(&survey);

	TRY(compare(op, store, engine, &survey));
	if (survey.runs.count)
		TRY(find_conflict_marker(op, store, &survey));
	apply_clone_state(&op->arena, key, &survey);

	if (takes_over)
		TRY(take_over(op, store, engine, &survey));
	for (size_t i = 0; i < survey.runs.count; i++)
		if (survey.runs.items[i].is_own)
			*ARENA_PUSH(&op->arena, survey.own.items, survey.own.count) =
				survey.runs.items[i];
	*ret_survey = survey;
	return NULL;
}

struct error *backup_survey_to_write(struct op *op, struct backup_store *store,
	struct engine *engine, bool takes_over, struct backup_survey *ret_survey)
{
	TRY(backup_survey(op, store, engine, takes_over, ret_survey));
	return ret_survey->refusal ? op_fail(op, ERR_INVALID, "%s", ret_survey->refusal) : NULL;
}

struct error *backup_survey_destination(
	struct op *op, struct engine *engine, struct backup_survey *ret_survey)
{
	struct backup_store *store;
	TRY(backup_store_open(op, &store));
	struct error *err = backup_survey(op, store, engine, false, ret_survey);
	backup_store_close(store);
	return err;
}
