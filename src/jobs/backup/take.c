/* Plans a run, and combines its parts into a manifest. */

#include "jobs/backup/take.h"

#include "jobs/backup/part.h"
#include "base/clock.h"
#include "jobs/backup/scrub.h"
#include "jobs/backup/survey.h"
#include "storage/blob/blob_sealed.h"
#include "storage/copies/installation.h"
#include "storage/schema/feature_level.h"

#define ACCOUNT_PARTS_MAX 64
#define PROBLEMS_MAX 1000

static const char *plan_name(struct arena *arena, uint32_t number, struct uuid id)
{
	return arena_printf(arena, "%splan", run_prefix(arena, number, id));
}

struct error *backup_run_read_plan(struct op *op, struct backup_store *store, uint32_t number,
	struct uuid id, struct backup_run *ret_run)
{
	TRY(run_plan_read(op, store, plan_name(&op->arena, number, id), ret_run));
	return slice_equal(ret_run->key_name, backup_store_key_name(store))
		       ? NULL
		       : op_fail(op, ERR_INVALID, "run %u was begun with another backup.key_file",
				 number);
}

/* Chooses the base run, whose chunks are reused: this installation's last run with a readable
 * manifest. Pruning always keeps that run. */
static struct error *choose_base(
	struct op *op, struct backup_store *store, struct run_list own, struct backup_run *run)
{
	for (size_t i = own.count; i-- > 0;) {
		struct run_manifest last;
		struct error *err = run_manifest_read(op, store, own.items[i].object, &last);
		if (backup_error_is_damage(err))
			continue;
		if (err && err->kind == ERR_INVALID)
			return op_wrap(op, err,
				"put its key into backup.key_file; only holdfastctl backup run "
				"--full can do without run %u",
				own.items[i].number);
		TRY(err);
		if (!slice_equal(last.run.key_name, run->key_name))
			break;
		run->base = slice_from_cstr(own.items[i].object);
		run->has_sealed_content |= last.run.has_sealed_content;
		return scrub_choose_packs(op, store, &last, &run->packs_to_read);
	}
	return NULL;
}

static struct slice foreign_ids(struct arena *arena, struct run_list runs)
{
	struct buf ids = buf_in(arena);
	for (size_t i = 0; i < runs.count; i++)
		if (!runs.items[i].is_own)
			buf_append(&ids, uuid_as_slice(&runs.items[i].id));
	return buf_as_slice(&ids);
}

/* Writes the plan, which is a run's first object. If the destination refuses it, the run fails at
 * once instead of being retried. */
static struct error *write_plan(struct op *op, struct backup_store *store, struct engine *engine,
	const struct backup_request *request, const struct backup_survey *survey, uint32_t number)
{
	struct installation_ids ids;
	struct buf plan = buf_in(&op->arena);
	TRY(installation_ids_get(op, engine, &ids));
	struct backup_run run = {.format = BACKUP_FORMAT_FIRST,
		.id = request->id,
		.number = number,
		.release = SLICE(HOLDFAST_VERSION),
		.installation = ids.items[0],
		.datacenter = engine->datacenter,
		.key_name = backup_store_key_name(store),
		.has_sealed_content = blob_sealed_is_wanted(&blob_sealed_config),
		.has_content_key = blob_sealed_config.key_file != NULL,
		.foreign_runs = foreign_ids(&op->arena, survey->runs),
		.account_parts = MAX_OF(MIN_OF(request->nodes, (uint32_t)ACCOUNT_PARTS_MAX), 1U)};
	if (!request->is_full)
		TRY(choose_base(op, store, survey->own, &run));
	backup_record_put(&plan, RECORD_RUN, &run);
	struct error *err = backup_store_prepare(op, store);
	if (!err)
		err = backup_store_save(
			op, store, plan_name(&op->arena, number, run.id), buf_as_slice(&plan));
	return err && err->kind != ERR_EXISTS
		       ? op_fail(op, ERR_INVALID, "cannot write to the backup: %s",
				 error_chain(&op->arena, err))
		       : NULL;
}

static uint32_t next_number(struct run_list runs)
{
	return runs.count ? runs.items[runs.count - 1].number + 1 : 1;
}

struct error *backup_run_begin(struct op *op, struct backup_store *store, struct engine *engine,
	const struct backup_request *request, struct backup_run *ret_run, bool *ret_is_finished)
{
	struct run_manifest manifest;
	struct backup_survey survey;
	TRY(backup_survey_to_write(op, store, engine, request->takes_over, &survey));
	TRY(backup_survey_claim(op, engine, &survey, request->takes_over));
	const struct run_name *finished = runs_find(survey.runs, request->id);
	const uint32_t number = next_number(survey.runs);
	*ret_is_finished = finished != NULL;
	if (finished) {
		TRY(run_manifest_read(op, store, finished->object, &manifest));
		*ret_run = manifest.run;
		return NULL;
	}
	TRY(backup_survey_save(op, engine, &survey, request->id));
	struct error *err = backup_run_read_plan(op, store, number, request->id, ret_run);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err ? err : backup_store_prepare(op, store);
	TRY(write_plan(op, store, engine, request, &survey, number));
	return backup_run_read_plan(op, store, number, request->id, ret_run);
}

/* ---- The manifest ---- */

struct joining {
	struct backup_store *store;
	struct backup_run run;
	struct arena arena;
	struct hash_map packs; /* id -> struct backup_pack */
	struct buf records;
	size_t problems_listed;
};

static struct backup_pack *pack_of(struct joining *joining, uint64_t id)
{
	struct backup_pack *pack = hash_map_find(&joining->packs, slice_of(&id, sizeof(id)));
	if (!pack) {
		pack = ARENA_NEW(&joining->arena, struct backup_pack);
		pack->id = id;
		hash_map_put(&joining->packs, slice_of(&id, sizeof(id)), pack);
	}
	return pack;
}

static void add_weight(struct joining *joining, const struct backup_pack *record)
{
	struct backup_pack *pack = pack_of(joining, record->id);
	pack->weight = MIN_OF(pack->weight + record->weight, PACK_LOST_WEIGHT);
	pack->size = MAX_OF(pack->size, record->size);
	pack->read_us = MAX_OF(pack->read_us, record->read_us);
	pack->has_copy |= record->has_copy;
	pack->created_us = MAX_OF(pack->created_us, record->created_us);
}

static void list_problem(struct joining *joining, struct slice text)
{
	if (joining->problems_listed++ < PROBLEMS_MAX)
		backup_record_put(
			&joining->records, RECORD_PROBLEM, &(struct backup_problem){text});
}

static struct error *join_segment(
	struct op *op, struct joining *joining, const char *name, bool has_accounts)
{
	struct backup_record record;
	struct slice bytes;
	TRY(backup_store_copy(op, joining->store, name));
	TRY(backup_store_load(op, joining->store, name, &bytes));
	backup_record_put(&joining->records, RECORD_SEGMENT,
		&(struct backup_segment){slice_from_cstr(name), has_accounts});
	struct backup_records records = backup_records_of(op, bytes);
	while (backup_record_next(&records, &record)) {
		struct reader uses =
			reader_of(record.kind == RECORD_ENTRY ? record.entry.packs : SLICE_NONE);
		for (uint64_t pack, used; backup_next_pack_use(&uses, &pack, &used);)
			pack_of(joining, pack)->used += used;
		if (record.kind == RECORD_PACK && record.pack.weight == PACK_LOST_WEIGHT)
			joining->run.damaged_packs +=
				pack_of(joining, record.pack.id)->weight < PACK_LOST_WEIGHT;
		if (record.kind == RECORD_PACK)
			add_weight(joining, &record.pack);
		else if (record.kind == RECORD_PROBLEM)
			list_problem(joining, record.problem.text);
	}
	return records.err;
}

static struct error *join_part(struct op *op, struct joining *joining, uint32_t number)
{
	struct backup_progress progress;
	struct backup_names names;
	size_t count;
	TRY(backup_part_progress(op, joining->store, &joining->run, number, &progress, &count));
	TRY(backup_part_segments(op, joining->store, &joining->run, number, &names));
	uint64_t last = 0;
	if (names.count)
		slice_parse_u64(
			slice_from_cstr(strrchr(names.items[names.count - 1].name, '.') + 1),
			&last);
	if (!progress.is_last || last + 1 != names.count)
		return op_fail(op, ERR_CORRUPT,
			"a segment of part %u has gone from the destination", number);
	backup_totals_add(&joining->run.totals, &progress.totals);
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < names.count; i++)
		TRY(op_release(op, mark,
			join_segment(op, joining, names.items[i].name,
				number && number <= joining->run.account_parts)));
	return NULL;
}

static struct error *add_base_weights(struct op *op, struct joining *joining)
{
	struct run_manifest base;
	struct run_verdict verdict;
	if (!joining->run.base.len)
		return NULL;
	TRY(run_manifest_read(
		op, joining->store, arena_cstr(&op->arena, joining->run.base), &base));
	TRY(run_verdict_get(op, joining->store, base.run.number, base.run.id, &verdict));
	for (size_t i = 0; i < base.pack_count; i++) {
		if (!verdict.is_damaged)
			base.packs[i].read_us = MAX_OF(base.packs[i].read_us, verdict.at_us);
		add_weight(joining, &base.packs[i]);
	}
	/* The packs that this run has read back get a new read time. Their recorded size is
	 * cleared, so that list_pack() takes it from the listing. */
	struct reader ids = reader_of(joining->run.packs_to_read);
	for (uint64_t id = reader_u64(&ids); !ids.failed; id = reader_u64(&ids)) {
		pack_of(joining, id)->read_us = uuid_made_at_us(joining->run.id);
		pack_of(joining, id)->size = 0;
	}
	return NULL;
}

static void list_pack(struct op *op, struct joining *joining, struct backup_pack pack,
	const struct backup_object *object)
{
	if (!pack.used)
		return;
	if (object && !pack.size && object->size != UINT64_MAX)
		pack.size = object->size;
	if (!object || object->size < pack.size) {
		list_problem(
			joining, slice_printf(&op->arena,
					 "%s is missing or truncated; the next run replaces it",
					 pack_name(&op->arena, pack.id)));
		joining->run.totals.problems++;
		pack.weight = PACK_LOST_WEIGHT;
	}
	backup_record_put(&joining->records, RECORD_PACK, &pack);
}

static struct error *list_packs(struct op *op, struct joining *joining)
{
	struct hash_cursor cursor = {0};
	struct backup_names names;
	TRY(backup_store_list(op, joining->store, "packs/", &names));
	for (size_t i = 0; i < names.count; i++) {
		uint64_t id;
		const struct backup_pack *pack =
			pack_name_parse(names.items[i].name, &id)
				? hash_map_remove(&joining->packs, slice_of(&id, sizeof(id)))
				: NULL;
		if (pack)
			list_pack(op, joining, *pack, &names.items[i]);
	}
	for (void *pack; hash_map_next(&joining->packs, &cursor, NULL, &pack);)
		list_pack(op, joining, *(const struct backup_pack *)pack, NULL);
	return NULL;
}

static struct error *write_manifest(struct op *op, struct joining *joining)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct backup_run *run = &joining->run;
	struct run_list runs;
	TRY(op_release(op, mark, add_base_weights(op, joining)));
	for (uint32_t part = 0; part <= run->account_parts + 1; part++)
		TRY(op_release(op, mark, join_part(op, joining, part)));
	TRY(op_release(op, mark, list_packs(op, joining)));
	TRY(runs_list(op, joining->store, &runs));
	if (runs.count && uuid_equal(runs.items[runs.count - 1].id, run->id))
		return NULL;
	if (next_number(runs) != run->number)
		return op_fail(op, ERR_INVALID,
			"another run has been written to the destination since this one began");
	struct buf manifest = buf_in(&op->arena);
	run->packs_to_read = SLICE_NONE;
	/* The format is decided last, because a feature level may have been enabled during the
	 * run. */
	run->format = BACKUP_FORMAT_OF_LEVEL(features_in_use());
	run->has_copies = true;
	run->ended_us = clock_realtime_us();
	backup_record_put(&manifest, RECORD_RUN, run);
	buf_append(&manifest, buf_as_slice(&joining->records));
	return backup_store_save(
		op, joining->store, run_manifest_name(&op->arena, run), buf_as_slice(&manifest));
}

struct error *backup_run_finish(
	struct op *op, struct backup_store *store, const struct backup_run *run)
{
	struct joining joining = {.store = store, .run = *run};
	struct error *err = write_manifest(op, &joining);
	hash_map_done(&joining.packs);
	buf_done(&joining.records);
	arena_done(&joining.arena);
	return err;
}

struct error *backup_run_extend_locks(struct op *op, struct backup_store *store,
	const struct backup_source *source, const struct run_manifest *manifest)
{
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < manifest->pack_count; i++) {
		const struct backup_pack *pack = &manifest->packs[i];
		const char *name = pack_name(&op->arena, pack->id);
		if (pack->id >> 32 == manifest->run.number)
			continue;
		struct error *err = backup_store_lock(op, store, name);
		if (!err && pack->has_copy)
			err = backup_store_lock(op, store, backup_copy_name(&op->arena, name));
		/* A missing pack is skipped, so that the other packs still get locked. A later
		 * backup run replaces it. */
		TRY(op_release(op, mark, backup_error_is_damage(err) ? NULL : err));
		TRY(backup_keep_pace(op, source, 1));
	}
	return NULL;
}
