/* Applies the retention rule. Manifests are removed first, so that a run is never listed after some
 * of its objects have been removed. */

#include "jobs/backup/prune.h"

#include <time.h>

#include "node/clock_guard.h"
#include "jobs/backup/settings.h"
#include "base/clock.h"

#define DAY_S 86400
#define NUMBER_DIGITS 8
/* The last runs in an older format are kept until they are this old, so that a downgrade stays
 * possible. */
#define WAY_BACK_US (UINT64_C(30) * DAY_S * US_PER_S)
/* After this many refused removals in a row, the destination is assumed to allow none. */
#define REFUSALS_MAX 20

enum period { BY_RUN, BY_DAY, BY_WEEK, BY_MONTH, PERIOD_COUNT };

/* Returns the retention period that the run falls in. Periods are in UTC, and weeks begin on
 * Monday. */
static uint64_t period_of(const struct run_name *run, enum period period)
{
	time_t seconds = (time_t)(uuid_made_at_us(run->id) / US_PER_S);
	struct tm parts;
	gmtime_r(&seconds, &parts);
	const uint64_t day = (uint64_t)seconds / DAY_S;
	const uint64_t periods[PERIOD_COUNT] = {run->number, day, (day + 3) / 7,
		(uint64_t)parts.tm_year * 12 + (uint64_t)parts.tm_mon};
	return periods[period];
}

/* Chooses the runs to keep: the last of each retention period, and the last one without
 * problems. */
static bool *choose_kept(struct arena *arena, struct run_list runs)
{
	const uint64_t wanted[PERIOD_COUNT] = {MAX_OF(backup_config.keep_last, 1U),
		backup_config.keep_daily, backup_config.keep_weekly, backup_config.keep_monthly};
	const struct run_name *complete = runs_last_complete(runs);
	bool *is_kept = ARENA_ARRAY(arena, bool, runs.count + 1);
	for (enum period period = 0; period < PERIOD_COUNT; period++) {
		uint64_t kept = 0, last = UINT64_MAX;
		for (size_t i = runs.count; i-- > 0 && kept < wanted[period];) {
			if (period_of(&runs.items[i], period) == last)
				continue;
			last = period_of(&runs.items[i], period);
			is_kept[i] = true;
			kept++;
		}
	}
	if (complete)
		is_kept[complete - runs.items] = true;
	return is_kept;
}

/* Keeps the last run and the last complete run of the older format, because an older release cannot
 * restore runs of a newer format. */
static void keep_way_back(struct run_list former, bool *is_kept)
{
	const struct run_name *ways[] = {
		former.count ? &former.items[former.count - 1] : NULL, runs_last_complete(former)};
	for (size_t i = 0; i < ARRAY_SIZE(ways); i++)
		if (ways[i] && uuid_made_at_us(ways[i]->id) + WAY_BACK_US > clock_realtime_us())
			is_kept[ways[i] - former.items] = true;
}

struct pruning {
	struct backup_store *store;
	const struct backup_source *source;
	const struct backup_survey *survey;
	struct prune_report *report;
	uint32_t last;         /* the objects of runs after this one are not removed */
	uint32_t unreadable;   /* the last unreadable run; it may need any pack up to its number */
	uint32_t damaged;      /* the last unreadable run that no newer release has written */
	uint32_t archived;     /* the last run whose manifest is in archive storage */
	struct hash_map packs; /* the ids of the packs that the remaining runs use */
	struct hash_map prefixes; /* the name prefixes of the remaining runs */
	unsigned refusals;
};

/* A bucket with Object Lock refuses a removal until the lock has expired. A later run then removes
 * the object. */
static struct error *remove_object(
	struct op *op, struct pruning *pruning, const char *name, uint64_t *count)
{
	struct arena_mark mark = arena_mark(&op->arena);
	if (pruning->refusals == REFUSALS_MAX)
		return NULL;
	TRY(backup_keep_pace(op, pruning->source, 1));
	struct error *err = op_release(op, mark, backup_store_remove(op, pruning->store, name));
	pruning->refusals = err ? pruning->refusals + 1 : 0;
	*count += !err;
	if (!err)
		return NULL;
	pruning->report->refused = error_chain(&op->arena, err);
	pruning->report->advice = arena_printf(&op->arena,
		"old runs or packs cannot be removed; let the server delete at the destination, "
		"and run holdfastctl backup prune (%s)",
		pruning->report->refused);
	return NULL;
}

/* ---- Runs ---- */

static struct error *remove_manifest(
	struct op *op, struct pruning *pruning, const struct run_name *run)
{
	TRY(remove_object(op, pruning, backup_copy_name(&op->arena, run->object), &(uint64_t){0}));
	return remove_object(op, pruning, run->object, &pruning->report->runs);
}

/* Reads a run, and adds the ids of its packs to `packs` unless that is NULL. *ret_format is 0 if
 * the run is unreadable. */
static struct error *read_run(struct op *op, struct pruning *pruning, const struct run_name *run,
	struct hash_map *packs, uint32_t *ret_format)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct run_manifest manifest = {0};
	struct error *err = run_manifest_read(op, pruning->store, run->object, &manifest);
	*ret_format = err ? 0 : manifest.run.format;
	if (backup_error_is_refusal(err))
		pruning->archived = run->number;
	if (err && manifest.run.format <= BACKUP_FORMAT_LATEST)
		pruning->damaged = run->number;
	for (size_t i = 0; !err && packs && i < manifest.pack_count; i++)
		hash_map_put(packs, pack_key(&manifest.packs[i].id), pruning);
	return op_release(op, mark, err && error_is_outage(err) ? err : NULL);
}

static struct error *apply_rule(struct op *op, struct pruning *pruning)
{
	const struct run_list own = pruning->survey->own;
	struct run_list readable = {ARENA_ARRAY(&op->arena, struct run_name, own.count + 1), 0};
	struct run_list former = readable; /* the runs before the first one in the newest format */
	uint32_t newest_format = 0;
	if (!clock_is_trusted()) {
		pruning->report->refused = "the clock has jumped; see holdfastctl health";
		return NULL;
	}
	for (size_t i = 0; i < own.count; i++) {
		uint32_t format;
		TRY(read_run(op, pruning, &own.items[i], NULL, &format));
		if (!format)
			continue;
		if (format > newest_format)
			former.count = readable.count;
		newest_format = MAX_OF(newest_format, format);
		readable.items[readable.count++] = own.items[i];
	}
	bool *is_kept = choose_kept(&op->arena, readable);
	keep_way_back(former, is_kept);
	for (size_t i = 0; i < readable.count; i++)
		if (!is_kept[i])
			TRY(remove_manifest(op, pruning, &readable.items[i]));
	return NULL;
}

/* Removes the run that the operator has chosen. The last run and our own last run are refused,
 * because the stored backup state names them and the next run's number follows from them. */
static struct error *remove_chosen(struct op *op, struct pruning *pruning, uint32_t number)
{
	const struct run_list runs = pruning->survey->runs, own = pruning->survey->own;

	/* A clone's run that finished at the same time as ours has the same number. The clone's is
	 * removed first. */
	const struct run_name *chosen = NULL;
	for (size_t i = 0; i < runs.count; i++)
		if (runs.items[i].number == number && (!chosen || chosen->is_own))
			chosen = &runs.items[i];
	if (!chosen)
		return op_fail(op, ERR_NOT_FOUND, "the backup has no run %u", number);

	if (runs.items[runs.count - 1].number == number ||
		(own.count && own.items[own.count - 1].number == number))
		return op_fail(
			op, ERR_INVALID, "run %u is the last one; make a new run first", number);
	return remove_manifest(op, pruning, chosen);
}

static void report_unreadable(struct arena *arena, const struct pruning *pruning)
{
	if (pruning->archived)
		pruning->report->unreadable = arena_printf(arena,
			"run %u is in an archive class, so it and all packs up to it stay; remove "
			"the "
			"bucket's lifecycle rule, thaw the backup's objects, and run holdfastctl "
			"backup prune",
			pruning->archived);
	else if (pruning->damaged)
		pruning->report->unreadable = arena_printf(arena,
			"run %u cannot be read, so it and all packs up to it stay; correct "
			"backup.key_file or content.key_file and make a run or, if backup verify "
			"cannot read it "
			"either, give it up with holdfastctl backup prune --remove %u",
			pruning->damaged, pruning->damaged);
	else if (pruning->unreadable)
		pruning->report->unreadable = arena_printf(arena,
			"run %u is from a newer release, so it and all packs up to it stay; keep "
			"it, "
			"because it may have mail that this store lacks, and give the backup a new "
			"destination",
			pruning->unreadable);
}

/* Returns advice that lists other installations' runs except those in `is_skipped`, or NULL. */
static const char *describe_foreign(struct arena *arena, const struct pruning *pruning,
	struct run_list runs, const bool *is_skipped)
{
	struct buf numbers = buf_in(arena);
	for (size_t i = 0; i < runs.count; i++)
		if (!(is_skipped && is_skipped[i]) &&
			!runs_find(pruning->survey->own, runs.items[i].id))
			buf_printf(&numbers, "%s%u", numbers.len ? ", " : "", runs.items[i].number);
	if (!numbers.len)
		return NULL;
	return arena_printf(arena,
		"these runs are not this installation's, so they may have mail that it lacks, and "
		"stay "
		"until holdfastctl backup prune --remove N: " SLICE_FMT,
		SLICE_ARG(buf_as_slice(&numbers)));
}

/* Records which packs the remaining runs use. The runs are listed again, because the destination
 * may have refused to remove one. */
static struct error *note_remaining(struct op *op, struct pruning *pruning)
{
	const struct run_list before = pruning->survey->runs;
	struct prune_report *report = pruning->report;
	struct run_list runs;
	TRY(runs_list(op, pruning->store, &runs));
	if (before.count && !runs_find(runs, before.items[before.count - 1].id))
		return op_fail(op, ERR_UNAVAILABLE, "the destination does not list its last run");

	pruning->archived = pruning->damaged = 0;
	for (const struct run_name *run = runs.items; run != runs.items + runs.count; run++) {
		uint32_t format;
		TRY(read_run(op, pruning, run, &pruning->packs, &format));
		hash_map_put(&pruning->prefixes,
			slice_from_cstr(run_prefix(&op->arena, run->number, run->id)), pruning);
		if (!format)
			pruning->unreadable = run->number;
	}

	report_unreadable(&op->arena, pruning);
	report->foreign = describe_foreign(&op->arena, pruning, runs, NULL);
	if (!report->advice)
		report->advice =
			describe_foreign(&op->arena, pruning, runs, choose_kept(&op->arena, runs));
	return NULL;
}

/* ---- Their objects ---- */

static bool is_unused(const struct pruning *pruning, const char *object)
{
	const struct slice name = slice_from_cstr(object);
	const size_t start = strlen("runs/"), end = start + NUMBER_DIGITS;
	uint32_t number;
	uint64_t id;
	/* Every conflict marker here is obsolete, because a valid one prevents pruning. */
	if (slice_starts_with(name, SLICE(BACKUP_CONFLICT_MARKERS)))
		return true;
	if (slice_starts_with(name, SLICE("packs/")))
		return pack_name_parse(object, &id) && id >> 32 <= pruning->last &&
		       id >> 32 > pruning->unreadable &&
		       !hash_map_find(&pruning->packs, pack_key(&id));
	return slice_starts_with(name, SLICE("runs/")) &&
	       slice_parse_u32(slice_range(name, start, end), &number) && number <= pruning->last &&
	       !hash_map_find(&pruning->prefixes, slice_range(name, 0, end + UUID_TEXT_LENGTH + 2));
}

/* Segments are removed before packs, so that an unfinished run cannot be resumed with segments
 * whose packs are gone. */
static struct error *remove_unused(struct op *op, struct pruning *pruning)
{
	static const char *const folders[] = {"runs/", "copies/", "packs/"};
	for (size_t k = 0; k < ARRAY_SIZE(folders); k++) {
		struct backup_names names;
		TRY(backup_store_list(op, pruning->store, folders[k], &names));
		for (size_t i = 0; i < names.count; i++)
			if (is_unused(
				    pruning, backup_original_name(&op->arena, names.items[i].name)))
				TRY(remove_object(op, pruning, names.items[i].name,
					&pruning->report->objects));
	}
	return NULL;
}

static struct error *prune(struct op *op, struct pruning *pruning, struct prune_request request)
{
	if (request.removed_run)
		TRY(remove_chosen(op, pruning, request.removed_run));
	if (request.applies_rule)
		TRY(apply_rule(op, pruning));
	TRY(note_remaining(op, pruning));
	return remove_unused(op, pruning);
}

struct error *backup_prune(struct op *op, struct backup_store *store,
	const struct backup_source *source, const struct backup_survey *survey,
	struct prune_request request, struct prune_report *ret_report)
{
	const struct run_list runs = survey->runs;
	struct pruning pruning = {.store = store,
		.source = source,
		.survey = survey,
		.report = ret_report,
		.last = (runs.count ? runs.items[runs.count - 1].number : 0) +
			request.removes_unfinished};
	*ret_report = (struct prune_report){.refused = survey->stops_pruning};
	if (survey->stops_pruning)
		return request.removed_run ? op_fail(op, ERR_INVALID, "%s", survey->stops_pruning)
					   : NULL;

	struct error *err = prune(op, &pruning, request);
	hash_map_done(&pruning.packs);
	hash_map_done(&pruning.prefixes);
	return err;
}
