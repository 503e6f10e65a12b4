#include "jobs/backup/survey.h"

#include "jobs/backup/settings.h"
#include "storage/blob/installation.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/schema/feature_level.h"

#define STATE_KEY SLICE("\0")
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

/* A damaged row counts as none. */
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
	return write_state(op, engine, BACKUP_RESTORED, &(struct backup_state){.last_run = run},
		rows_version_above(0));
}

/* Until a take-over, the row's `failure` is the refusal of backups, and its `warning` that of
 * removals from the bucket (storage/blob/blob_s3.c). */
struct error *backup_record_imported(struct op *op, struct engine *engine, bool shares_bucket)
{
	struct backup_state origin;
	uint64_t version;
	TRY(read_state(op, engine, BACKUP_RESTORED, &origin, &version));
	origin.failure = SLICE("this store is a copy by `schema import`, and its source may still "
			       "make backups; if that no longer serves, or if the destination is "
			       "this copy's own, run " TAKE_OVER);
	if (shares_bucket)
		origin.failure = SLICE("this store is a copy by `schema import` that shares its "
				       "source's bucket, so it makes no backups and removes no "
				       "content; only if the source will never serve again, "
				       "run " TAKE_OVER);
	origin.warning = shares_bucket ? origin.failure : SLICE_NONE;
	return write_state(op, engine, BACKUP_RESTORED, &origin, rows_version_above(version));
}

struct error *backup_end_import(struct op *op, struct engine *engine)
{
	struct backup_state origin;
	uint64_t version;
	TRY(read_state(op, engine, BACKUP_RESTORED, &origin, &version));
	/* A damaged row is rewritten too, because it stops removals. */
	if (!version)
		return NULL;
	origin.failure = origin.warning = SLICE_NONE;
	return write_state(op, engine, BACKUP_RESTORED, &origin, rows_version_above(version));
}

struct error *backup_survey_save(
	struct op *op, struct engine *engine, struct backup_survey *survey, struct uuid begun)
{
	const struct run_list own = survey->own;
	struct buf ids = buf_in(&op->arena);
	if (!features_allow(FEATURE_LEVEL_3))
		return NULL;
	for (size_t i = 0; i < own.count; i++)
		buf_append(&ids, uuid_as_slice(&own.items[i].id));
	if (!uuid_is_nil(begun))
		buf_append(&ids, uuid_as_slice(&begun));
	survey->state.runs = buf_as_slice(&ids);
	survey->state.last_run = own.count ? own.items[own.count - 1].id : (struct uuid){0};
	survey->version = rows_version_above(survey->version);
	return write_state(
		op, engine, destination_key(&op->arena, engine), &survey->state, survey->version);
}

/* ---- Adoption ---- */

static struct error *names_us(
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

/* What was foreign to the installation that wrote the run stays so. */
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
		"one; to get its mail back, stop this server and run holdfastctl restore; else set "
		"another destination or, if that one no longer makes backups, "
		"run " TAKE_OVER,
		run->number);
}

static struct error *adopt_newest(struct op *op, struct backup_store *store, struct engine *engine,
	struct backup_survey *survey)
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
	TRY(names_us(op, engine, &manifest.run, &is_ours));
	if (is_ours) {
		adopt_up_to(survey->runs, &manifest.run);
		return NULL;
	}
	struct backup_state restored;
	uint64_t version;
	TRY(read_state(op, engine, BACKUP_RESTORED, &restored, &version));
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

/* Packs without a manifest are our own first run, or else a backup that is still being written or
 * copied here. */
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
			TRY(names_us(op, engine, &plan, &is_ours));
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

/* ---- The survey ---- */

static struct error *compare(struct op *op, struct backup_store *store, struct engine *engine,
	struct backup_survey *survey)
{
	const struct backup_state *state = &survey->state;
	const struct run_list runs = survey->runs;
	const struct run_name *newest = runs.count ? &runs.items[runs.count - 1] : NULL;
	const bool has_finished_one = !uuid_is_nil(state->last_run);
	for (size_t i = 0; i < runs.count; i++)
		runs.items[i].is_own = run_ids_contain(state->runs, runs.items[i].id);
	if (newest && !newest->is_own && !uuid_equal(newest->id, state->taken_over)) {
		if (!state->runs.len)
			return adopt_newest(op, store, engine, survey);
		survey->refusal = foreign_text(op, newest);
	} else if (has_finished_one && !runs_find(runs, state->last_run)) {
		survey->refusal = "the last run has gone from the destination; mount its disk or "
				  "correct the settings or, to go on without it, run " TAKE_OVER;
	} else if (!newest && !state->runs.len) {
		return require_empty(op, store, engine, survey);
	}
	return NULL;
}

struct error *backup_survey(struct op *op, struct backup_store *store, struct engine *engine,
	bool takes_over, struct backup_survey *ret_survey)
{
	const struct slice key = destination_key(&op->arena, engine);
	struct backup_survey survey = {0};
	uint64_t before;
	TRY(read_state(op, engine, key, &survey.state, &survey.version));
	/* A run that begins or ends meanwhile would look foreign, or lost. */
	do {
		before = survey.version;
		TRY(runs_list(op, store, &survey.runs));
		TRY(read_state(op, engine, key, &survey.state, &survey.version));
	} while (before != survey.version);
	TRY(compare(op, store, engine, &survey));

	struct backup_state origin;
	uint64_t origin_version;
	TRY(read_state(op, engine, BACKUP_RESTORED, &origin, &origin_version));
	if (origin.failure.len)
		survey.refusal = arena_cstr(&op->arena, origin.failure);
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
