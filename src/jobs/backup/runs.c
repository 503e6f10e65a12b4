/* Lists runs, and reads their manifests and segments. */

#include "jobs/backup/runs.h"

#include <stdlib.h>

#include "jobs/backup/settings.h"

#define MANIFESTS "manifests/"

const char *run_manifest_name(struct arena *arena, const struct backup_run *run)
{
	return arena_printf(arena, MANIFESTS "%08u.%s.%s", run->number, uuid_text(arena, run->id),
		run->totals.problems ? "incomplete" : "complete");
}

const char *run_prefix(struct arena *arena, uint32_t number, struct uuid id)
{
	return arena_printf(arena, "runs/%08u.%s.", number, uuid_text(arena, id));
}

static bool parse_name(const char *object, struct run_name *ret_name)
{
	struct slice rest = slice_from(slice_from_cstr(object), strlen(MANIFESTS)), number, id;
	if (!slice_split(&rest, '.', &number) || !slice_split(&rest, '.', &id))
		return false;
	*ret_name = (struct run_name){object, .is_complete = slice_equal(rest, SLICE("complete"))};
	return slice_parse_u32(number, &ret_name->number) && uuid_parse(id, &ret_name->id) &&
	       (ret_name->is_complete || slice_equal(rest, SLICE("incomplete")));
}

static int compare_runs(const void *left, const void *right)
{
	return strcmp(
		((const struct run_name *)left)->object, ((const struct run_name *)right)->object);
}

struct error *runs_list(struct op *op, struct backup_store *store, struct run_list *ret_runs)
{
	struct backup_names names, copies;
	TRY(backup_store_list(op, store, MANIFESTS, &names));
	TRY(backup_store_list(op, store, backup_copy_name(&op->arena, MANIFESTS), &copies));
	struct run_list runs = {
		ARENA_ARRAY(&op->arena, struct run_name, names.count + copies.count + 1), 0};
	for (size_t i = 0; i < names.count; i++)
		runs.count += parse_name(names.items[i].name, &runs.items[runs.count]);
	for (size_t i = 0; i < copies.count; i++) {
		const char *name = backup_original_name(&op->arena, copies.items[i].name);
		if (!backup_names_find(names, name))
			runs.count += parse_name(name, &runs.items[runs.count]);
	}
	qsort(runs.items, runs.count, sizeof(*runs.items), compare_runs);
	*ret_runs = runs;
	return NULL;
}

const struct run_name *runs_find(struct run_list runs, struct uuid id)
{
	for (size_t i = 0; i < runs.count; i++)
		if (uuid_equal(runs.items[i].id, id))
			return &runs.items[i];
	return NULL;
}

bool run_ids_contain(struct slice ids, struct uuid id)
{
	for (; ids.len; ids = slice_from(ids, sizeof(id)))
		if (slice_starts_with(ids, uuid_as_slice(&id)))
			return true;
	return false;
}

const struct run_name *runs_last_complete(struct run_list runs)
{
	for (size_t i = runs.count; i-- > 0;)
		if (runs.items[i].is_complete)
			return &runs.items[i];
	return NULL;
}

struct error *run_manifest_read(struct op *op, struct backup_store *store, const char *object,
	struct run_manifest *ret_manifest)
{
	struct arena *arena = &op->arena;
	struct run_manifest manifest = {0};
	struct backup_record record;
	struct slice bytes;
	TRY(backup_store_load(op, store, object, &bytes));
	struct backup_records records = backup_records_of(op, bytes);
	while (backup_record_next(&records, &record))
		if (record.kind == RECORD_RUN)
			manifest.run = record.run;
		else if (record.kind == RECORD_SEGMENT)
			*ARENA_PUSH(arena, manifest.segments, manifest.segment_count) =
				record.segment;
		else if (record.kind == RECORD_PACK)
			*ARENA_PUSH(arena, manifest.packs, manifest.pack_count) = record.pack;
		else if (record.kind == RECORD_PROBLEM)
			*ARENA_PUSH(arena, manifest.problems, manifest.problem_count) =
				record.problem.text;
	if (manifest.run.format > BACKUP_FORMAT_LATEST) {
		ret_manifest->run.format = manifest.run.format;
		return op_fail(op, ERR_INVALID, "%s has format %u, which requires a newer release",
			object, manifest.run.format);
	}
	TRY(records.err);
	if (strcmp(run_manifest_name(arena, &manifest.run), object) != 0)
		return op_fail(op, ERR_CORRUPT, "%s is not the manifest of that run", object);
	*ret_manifest = manifest;
	return NULL;
}

struct error *run_manifest_choose(struct op *op, struct backup_store *store, uint32_t number,
	struct run_manifest *ret_manifest)
{
	struct run_list runs;
	TRY(runs_list(op, store, &runs));
	const struct run_name *chosen = NULL;
	for (size_t i = 0; i < runs.count; i++)
		if (!number || runs.items[i].number == number)
			chosen = &runs.items[i];
	if (!runs.count)
		return op_fail(op, ERR_NOT_FOUND, "the destination has no backup%s",
			backup_config.s3.bucket && !backup_config.reads_versions
				? "; if it was deleted from a versioned bucket, set "
				  "backup.s3_read_versions"
				: "");
	if (!chosen)
		return op_fail(op, ERR_NOT_FOUND, "the backup has no run %u", number);
	struct error *err = run_manifest_read(op, store, chosen->object, ret_manifest);
	return backup_error_is_damage(err)
		       ? op_wrap(op, err,
				 "run %u is damaged, or backup.key_file or content.key_file is "
				 "wrong (holdfastctl "
				 "backup list shows the other runs, and --run chooses one)",
				 chosen->number)
		       : err;
}

struct error *run_plan_read(
	struct op *op, struct backup_store *store, const char *object, struct backup_run *ret_run)
{
	struct backup_record first;
	struct slice bytes;
	TRY(backup_store_load_one(op, store, object, &bytes));
	struct backup_records records = backup_records_of(op, bytes);
	if (!backup_record_next(&records, &first) || first.kind != RECORD_RUN ||
		!first.run.account_parts)
		return op_fail(op, ERR_CORRUPT, "%s is damaged", object);
	*ret_run = first.run;
	return NULL;
}

struct error *segment_entries(struct op *op, struct backup_store *store, struct slice name,
	struct entry_list *ret_entries)
{
	struct backup_record record;
	struct slice bytes;
	*ret_entries = (struct entry_list){0};
	TRY(backup_store_load(op, store, arena_cstr(&op->arena, name), &bytes));
	struct backup_records records = backup_records_of(op, bytes);
	while (backup_record_next(&records, &record))
		if (record.kind == RECORD_ENTRY)
			*ARENA_PUSH(&op->arena, ret_entries->items, ret_entries->count) =
				record.entry;
	return records.err;
}

const char *entry_title(struct arena *arena, const struct backup_entry *entry)
{
	if (entry->address.len)
		return arena_cstr(arena, entry->address);
	return uuid_version(entry->id) ? uuid_text(arena, entry->id) : "the server's tables";
}
