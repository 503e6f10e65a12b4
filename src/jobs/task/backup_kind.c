/* Runs a backup as tasks. The progress is stored at the backup's destination, not in the cursor, so
 * a step first reads what the destination has. */

#include "jobs/task/backup_kind.h"

#include <stdlib.h>

#include "jobs/backup/part.h"
#include "jobs/backup/prune.h"
#include "base/clock.h"
#include "base/log.h"
#include "jobs/backup/scrub.h"
#include "jobs/backup/settings.h"
#include "mail/store/account/known_damage.h"
#include "storage/cluster/nodes.h"
#include "jobs/task/backup_watch.h"
#include "jobs/task/task_private.h"

#define PART_KIND SLICE("backup-part")
#define WAIT_NS (300 * NS_PER_MS)
/* A node that has been silent for this long gets no part of the backup. */
#define SILENT_US (60 * US_PER_S)

enum {
	RUN,
	ACCOUNTS,
	CHANGED,
	MESSAGES,
	BYTES,
	OBJECTS,
	FAILED,
	PRUNED_RUNS,
	PRUNED_OBJECTS,
	DAMAGED_PACKS,
	REFUSED
};
const char *const task_backup_counts[] = {"run", "accounts", "changed", "messages", "written_bytes",
	"written_objects", "failed", "pruned_runs", "pruned_objects", "damaged_packs", "refused",
	NULL};

enum { OPTION_FULL = 1, OPTION_TAKE_OVER = 2, OPTION_PRUNE = 4 };

/* A backup task's state in memory. Any error discards the state. */
struct backup_work {
	struct op op; /* holds the plan */
	struct task_run *task;
	struct backup_store *store;
	struct backup_source source;
	struct backup_run run;
	bool is_finished, has_helpers;
	bool *is_part_done;
	struct backup_totals done; /* the sum of the finished parts */
	struct backup_part *part;  /* the part that this node works on */
	uint32_t part_number;
};

struct slice task_backup_input(struct arena *arena, const struct backup_request *request)
{
	struct buf input = buf_in(arena);
	buf_u8(&input, (request->is_full ? OPTION_FULL : 0) |
			       (request->takes_over ? OPTION_TAKE_OVER : 0) |
			       (request->only_prunes ? OPTION_PRUNE : 0));
	buf_u32(&input, request->removed_run);
	return buf_as_slice(&input);
}

static struct backup_request request_of(const struct task_run *task)
{
	struct reader input = reader_of(task->task->input);
	const uint8_t options = reader_u8(&input);
	return (struct backup_request){.id = task->id,
		.is_full = options & OPTION_FULL,
		.takes_over = options & OPTION_TAKE_OVER,
		.only_prunes = options & OPTION_PRUNE,
		.removed_run = reader_u32(&input)};
}

struct error *task_backup_find_open(struct op *op, struct engine *engine, struct uuid *ret_id)
{
	struct task_entry *tasks;
	size_t count;
	*ret_id = (struct uuid){0};
	TRY(task_list(op, engine, &tasks, &count));
	for (size_t i = count; i-- > 0;)
		if (slice_equal(tasks[i].task.kind, SLICE("backup")) &&
			!task_has_ended(&tasks[i].task))
			*ret_id = tasks[i].id;
	return NULL;
}

void task_backup_end(struct task_run *run)
{
	struct backup_work *work = run->own;
	if (!work)
		return;
	backup_part_free(work->part);
	backup_store_close(work->store);
	op_done(&work->op);
	free(work);
	run->own = NULL;
}

static void set_counts(struct task_run *task, uint32_t number, struct backup_totals totals)
{
	task->counts[RUN] = number;
	task->counts[ACCOUNTS] = totals.accounts;
	task->counts[CHANGED] = totals.changed;
	task->counts[MESSAGES] = totals.messages;
	task->counts[BYTES] = totals.bytes;
	task->counts[OBJECTS] = totals.objects;
}

static bool show_progress_and_pace(void *context, size_t rows)
{
	struct backup_work *work = context;
	struct task_run *task = work->task;
	if (work->part) {
		struct backup_totals totals = backup_part_totals(work->part);
		backup_totals_add(&totals, &work->done);
		set_counts(task, work->run.number, totals);
	}
	return !task->pace || task->pace(task->pace_context, rows);
}

static struct error *open_work(struct op *op, struct task_run *task)
{
	struct backup_work *work = HEAP_NEW(struct backup_work);
	*work = (struct backup_work){
		.task = task, .source = {task->store, task->stored, show_progress_and_pace, work}};
	op_init(&work->op, "backup");
	task->own = work;
	TRY(backup_store_open(op, &work->store));
	backup_store_replace_archived(work->store, true);
	return NULL;
}

static struct error *step_part(
	struct op *op, struct backup_work *work, uint32_t number, bool *ret_is_done)
{
	if (work->part && work->part_number != number) {
		backup_part_free(work->part);
		work->part = NULL;
	}
	if (!work->part)
		work->part = backup_part_new(&work->source, work->store, &work->run, number);
	work->part_number = number;
	TRY(backup_part_step(op, work->part, ret_is_done));
	/* A cursor that changes tells the task list that the task makes progress. */
	const struct backup_totals totals = backup_part_totals(work->part);
	task_set_cursor(work->task,
		slice_printf(&op->arena, "%u %llu %llu", number,
			(unsigned long long)totals.accounts, (unsigned long long)totals.bytes));
	return backup_keep_pace(op, &work->source, 0);
}

/* ---- The run ---- */

static struct error *count_nodes(struct op *op, struct engine *engine, uint32_t *ret_count)
{
	struct node_info *nodes;
	size_t count = 0;
	if (engine->is_shared)
		TRY(node_list(op, engine, &nodes, &count));
	*ret_count = 0;
	for (size_t i = 0; i < count; i++)
		*ret_count += slice_equal(nodes[i].datacenter, engine->datacenter) &&
			      nodes[i].seen_us + SILENT_US > clock_realtime_us();
	return NULL;
}

static struct error *begin_run(struct op *op, struct task_run *task)
{
	struct engine *engine = mail_store_engine(task->store);
	struct backup_request request = request_of(task);
	/* Only the task's first attempt may take the destination over. A later attempt must fail if
	 * the destination has vanished meanwhile. */
	request.takes_over &= !task->cursor.len;
	TRY(open_work(op, task));
	TRY(count_nodes(op, engine, &request.nodes));
	struct backup_work *work = task->own;
	TRY(op_error_copy(op, backup_run_begin(&work->op, work->store, engine, &request, &work->run,
				      &work->is_finished)));
	work->is_part_done = ARENA_ARRAY(&work->op.arena, bool, work->run.account_parts + 2);
	return NULL;
}

static struct slice helper_subject(
	struct arena *arena, const struct backup_run *run, uint32_t number)
{
	return slice_printf(arena, "part %u of %s", number, uuid_text(arena, run->id));
}

/* *ret_helper is NULL if the part has no task. */
static struct error *find_helper(struct op *op, struct backup_work *work, uint32_t number,
	const struct task_entry **ret_helper)
{
	struct slice subject = helper_subject(&op->arena, &work->run, number);
	struct task_entry *tasks;
	size_t count;
	*ret_helper = NULL;
	TRY(task_list(op, mail_store_engine(work->task->store), &tasks, &count));
	for (size_t i = 0; i < count; i++)
		if (slice_equal(tasks[i].task.subject, subject))
			*ret_helper = &tasks[i];
	return NULL;
}

/* Submits a task for each part of the accounts but the first, which this node takes. This node also
 * takes a part that gets no task because the task list is full. */
static struct error *submit_helpers(struct op *op, struct backup_work *work)
{
	for (uint32_t number = 2; number <= work->run.account_parts; number++) {
		const struct task_entry *helper;
		struct buf input = buf_in(&op->arena);
		struct uuid id;
		TRY(find_helper(op, work, number, &helper));
		if (helper)
			continue;
		buf_append(&input, uuid_as_slice(&work->run.id));
		buf_u32(&input, work->run.number);
		buf_u32(&input, number);
		struct error *err = task_submit(op, mail_store_engine(work->task->store),
			&(struct task_request){.kind = PART_KIND,
				.subject = helper_subject(&op->arena, &work->run, number),
				.rate = work->task->task->rate,
				.input = buf_as_slice(&input)},
			&id);
		if (err && err->kind != ERR_LIMIT)
			return err;
	}
	work->has_helpers = true;
	return NULL;
}

/* Claims a part for this node. *ret_is_ours is false if another live node is running the part. */
static struct error *claim(
	struct op *op, struct backup_work *work, uint32_t number, bool *ret_is_ours)
{
	const struct task_entry *helper = NULL;
	if (number > 1 && number <= work->run.account_parts)
		TRY(find_helper(op, work, number, &helper));
	*ret_is_ours = !helper || helper->task.state != TASK_RUNNING ||
		       helper->task.lease_until_us < clock_realtime_us();
	if (!*ret_is_ours || !helper || task_has_ended(&helper->task))
		return NULL;
	struct error *err = task_cancel(op, mail_store_engine(work->task->store), helper->id);
	return err && error_is_outage(err) ? err : NULL;
}

/* The tables come before all accounts, and the last part after them. */
static struct error *advance(struct op *op, struct backup_work *work, bool *ret_is_done)
{
	const uint32_t last = work->run.account_parts + 1;
	bool waits = false;
	*ret_is_done = false;
	if (work->is_part_done[0] && !work->has_helpers)
		TRY(submit_helpers(op, work));
	for (uint32_t number = 0; number < last + !waits; number++) {
		bool is_ours = work->part && work->part_number == number;
		if (work->is_part_done[number])
			continue;
		if (!is_ours)
			TRY(claim(op, work, number, &is_ours));
		waits |= !is_ours;
		if (!is_ours)
			continue;
		TRY(step_part(op, work, number, &work->is_part_done[number]));
		if (work->is_part_done[number]) {
			const struct backup_totals totals = backup_part_totals(work->part);
			backup_totals_add(&work->done, &totals);
			backup_part_free(work->part);
			work->part = NULL;
		}
		return NULL;
	}
	*ret_is_done = !waits;
	if (waits)
		clock_sleep_ns(WAIT_NS);
	return NULL;
}

static struct error *prune(struct op *op, struct backup_work *work, struct backup_survey *survey,
	struct prune_request request)
{
	struct task_run *task = work->task;
	struct prune_report pruned;
	backup_store_replace_archived(work->store, false);
	struct error *err = backup_prune(op, work->store, &work->source, survey, request, &pruned);
	backup_store_replace_archived(work->store, true);
	TRY(err);

	task->counts[PRUNED_RUNS] = pruned.runs;
	task->counts[PRUNED_OBJECTS] = pruned.objects;
	/* A refused pruning is counted only if the task does nothing but prune, because the backup
	 * run itself has succeeded. */
	task->counts[REFUSED] = pruned.refused && request_of(task).only_prunes;
	const char *const lines[] = {pruned.refused, pruned.unreadable, pruned.foreign};
	for (size_t i = 0; i < ARRAY_SIZE(lines); i++)
		if (lines[i])
			task_add_finding(task, slice_printf(&op->arena,
						       "not everything was pruned: %s", lines[i]));
	survey->state.warning =
		slice_from_cstr(pruned.unreadable ? pruned.unreadable : pruned.advice);
	return NULL;
}

static struct error *step_prune(struct op *op, struct task_run *task)
{
	struct engine *engine = mail_store_engine(task->store);
	struct backup_survey survey;
	TRY(open_work(op, task));
	struct backup_work *work = task->own;
	TRY(backup_survey_to_write(op, work->store, engine, false, &survey));
	TRY(prune(op, work, &survey,
		(struct prune_request){true, request_of(task).removed_run, true}));
	return backup_survey_save(op, engine, &survey, (struct uuid){0});
}

/* Extends the object locks of the run's packs. Unless backup.s3_extend_locks is set explicitly, a
 * retention that is missing or may not be read is no error, because that is usual for a bucket
 * without Object Lock. */
static struct error *extend_locks(
	struct op *op, struct backup_work *work, const struct run_manifest *manifest)
{
	struct error *err = backup_store_read_retention(op, work->store);
	if (!err)
		return backup_run_extend_locks(op, work->store, &work->source, manifest);
	if (backup_config.is_extension_set ||
		(err->kind != ERR_NOT_FOUND && err->kind != ERR_DENIED))
		return err;
	if (err->kind == ERR_DENIED)
		task_add_finding(work->task,
			SLICE("no locks were extended; if the bucket has Object Lock, allow "
			      "s3:GetBucketObjectLockConfiguration, and otherwise set "
			      "backup.s3_extend_locks to no"));
	return NULL;
}

/* Updates the store's record to the new run first, because pruning may remove the run that the
 * record named before. */
static struct error *report_and_prune(struct op *op, struct backup_work *work)
{
	struct task_run *task = work->task;
	struct engine *engine = mail_store_engine(task->store);
	struct run_manifest manifest;
	struct backup_survey survey;
	TRY(backup_survey_to_write(op, work->store, engine, false, &survey));
	const struct run_name *name = runs_find(survey.own, work->run.id);
	if (!name)
		return op_fail(op, ERR_UNAVAILABLE, "the destination does not list run %u",
			work->run.number);
	TRY(backup_store_copy(op, work->store, name->object));
	TRY(run_manifest_read(op, work->store, name->object, &manifest));
	set_counts(task, manifest.run.number, manifest.run.totals);
	if (backup_parts_cover_server(&op->arena, &manifest))
		TRY(known_damage_record_backup(op, engine, DAMAGE_ALL_ACCOUNTS, false));
	survey.state.failure = SLICE_NONE;
	survey.state.read_us = scrub_read_in_full_us(&manifest);
	TRY(scrub_count_archived(op, work->store, &manifest, &survey.state.archived_packs));
	survey.state.damage_us = scrub_unverified_since_us(&manifest, survey.state.damage_us);
	TRY(backup_survey_save(op, engine, &survey, (struct uuid){0}));
	TRY(prune(op, work, &survey, (struct prune_request){.applies_rule = true}));
	TRY(backup_survey_save(op, engine, &survey, (struct uuid){0}));
	task->counts[FAILED] = manifest.run.totals.problems;
	task->counts[DAMAGED_PACKS] = manifest.run.damaged_packs;
	for (size_t i = 0; i < manifest.problem_count; i++) {
		log_warn(op, "backup-incomplete", FIELD_U64("run", manifest.run.number),
			FIELD_SLICE("problem", manifest.problems[i]));
		task_add_finding(task, manifest.problems[i]);
	}
	struct error *err = backup_config.extends_locks ? extend_locks(op, work, &manifest) : NULL;
	return err && err->kind != ERR_CANCELLED
		       ? op_fail(op, ERR_INVALID,
				 "run %u is written, but its older packs were not locked again: %s",
				 manifest.run.number, error_chain(&op->arena, err))
		       : err;
}

static struct error *step_run(struct op *op, struct task_run *task, bool *ret_more)
{
	if (!task->own)
		TRY(begin_run(op, task));
	struct backup_work *work = task->own;
	bool is_done;
	*ret_more = !work->is_finished;
	if (work->is_finished)
		return report_and_prune(op, work);
	TRY(advance(op, work, &is_done));
	if (is_done)
		TRY(backup_run_finish(op, work->store, &work->run));
	work->is_finished = is_done;
	return NULL;
}

/* Removes the objects of an unfinished run, because no later run can use them without a manifest.
 * `failure` may be NULL. */
static struct error *abandon(struct op *op, struct task_run *task, const struct error *failure)
{
	struct engine *engine = mail_store_engine(task->store);
	struct backup_survey survey;
	struct prune_report pruned;
	const struct backup_work *ended = task->own;
	if (failure && !(ended && ended->is_finished))
		TRY(backup_watch_note_failure(op, engine, failure));

	task_backup_end(task);
	TRY(open_work(op, task));
	struct backup_work *work = task->own;
	/* Pacing would stop a cancelled task's cleanup at once. A failed task keeps pacing, because
	 * it must stop if it has lost its lease. */
	if (!failure)
		work->source.pace = NULL;
	TRY(backup_survey(op, work->store, engine, false, &survey));
	if (survey.refusal)
		return NULL;
	struct error *err = backup_prune(op, work->store, &work->source, &survey,
		(struct prune_request){.removes_unfinished = true}, &pruned);
	if (!failure || (err && err->kind == ERR_CANCELLED))
		return err;
	survey.state.failure = slice_from_cstr(error_chain(&op->arena, failure));
	TRY(backup_survey_save(op, engine, &survey, task->id));
	return err;
}

struct error *task_backup_cancelled(struct op *op, struct task_run *run)
{
	return request_of(run).only_prunes ? NULL : abandon(op, run, NULL);
}

struct error *task_backup_step(struct op *op, struct task_run *run, bool *ret_more)
{
	const bool only_prunes = request_of(run).only_prunes;
	*ret_more = false;
	struct error *err = only_prunes ? step_prune(op, run) : step_run(op, run, ret_more);
	const bool has_failed = err && !error_is_outage(err) && err->kind != ERR_CONFLICT;
	const struct error *left = has_failed && !only_prunes ? abandon(op, run, err) : NULL;
	if (left)
		log_warn(op, "task-left-something", FIELD_TEXT("kind", run->kind->name),
			FIELD_ERROR(op, left));
	if (err)
		task_backup_end(run);
	if (has_failed || (!err && !*ret_more))
		backup_watch_wake();
	return err;
}

/* ---- A helper ---- */

static struct error *step_helper(struct op *op, struct task_run *task, bool *ret_more)
{
	struct reader input = reader_of(task->task->input);
	struct uuid id = {0}, open;
	bool is_done;
	uuid_from_slice(reader_bytes(&input, sizeof(id)), &id);
	const uint32_t run_number = reader_u32(&input), part = reader_u32(&input);
	if (!reader_is_complete(&input))
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	TRY(task_backup_find_open(op, mail_store_engine(task->store), &open));
	*ret_more = uuid_equal(open, id);
	if (!*ret_more)
		return NULL;
	if (!task->own) {
		TRY(open_work(op, task));
		struct backup_work *work = task->own;
		/* A copy of the store inherits the original's tasks, so check that this store may
		 * write the backup. */
		struct backup_survey survey;
		TRY(backup_survey_to_write(
			op, work->store, mail_store_engine(task->store), false, &survey));
		TRY(op_error_copy(op,
			backup_run_read_plan(&work->op, work->store, run_number, id, &work->run)));
	}
	TRY(step_part(op, task->own, part, &is_done));
	*ret_more = !is_done;
	return NULL;
}

struct error *task_backup_part_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct error *err = step_helper(op, run, ret_more);
	if (err)
		task_backup_end(run);
	return err;
}
