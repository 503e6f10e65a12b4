/* Restores one account from the backup. The first step chooses the run, and the second restores the
 * mail. A repeated step counts the mail that is already restored as present. */

#include "jobs/task/restore_account_kind.h"

#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "jobs/backup/staging.h"
#include "jobs/task/task_private.h"
#include "mail/store/account/known_damage.h"
#include "base/file.h"

/* For this long, other nodes leave the task to the node that has the staged account. */
#define STAGED_WAIT_US (600 * US_PER_S)

enum { TOTAL, RESTORED, PRESENT, FAILED, REPLACED, SCRIPTS, PURGED };
const char *const task_restore_account_counts[] = {
	"total", "restored", "present", "failed", "replaced", "scripts", "purged", NULL};

static struct blob_store *stored_content;

void task_restore_account_set_content(struct blob_store *stored)
{
	stored_content = stored;
}

struct slice task_restore_account_input(
	struct arena *arena, const struct account_restoration *request)
{
	struct buf input = buf_in(arena);
	buf_u32(&input, request->run);
	buf_slice(&input, request->account);
	buf_slice(&input, request->folder);
	buf_slice(&input, request->into);
	buf_u8(&input, request->has_chosen_target);
	buf_u8(&input, request->wants_scripts);
	buf_append(&input, uuid_as_slice(&request->staging));
	buf_u8(&input, request->allows_other_tenant);
	/* This byte is added only when it is needed, because a node of 0.9.0 refuses an input that
	 * has it. */
	if (request->wants_purged)
		buf_u8(&input, true);
	return buf_as_slice(&input);
}

/* A task of an earlier release may lack the fields after `into`. */
static bool decode(const struct task *task, struct account_restoration *request)
{
	struct reader input = reader_of(task->input);
	*request = (struct account_restoration){.run = reader_u32(&input), .to = task->subject};
	request->account = reader_slice(&input);
	request->folder = reader_slice(&input);
	request->into = reader_slice(&input);
	request->has_chosen_target = !slice_equal(request->account, request->to);
	if (input.rest.len) {
		request->has_chosen_target = reader_u8(&input);
		request->wants_scripts = reader_u8(&input);
		uuid_from_slice(reader_bytes(&input, sizeof(struct uuid)), &request->staging);
	}
	request->allows_other_tenant = input.rest.len && reader_u8(&input);
	request->wants_purged = input.rest.len && reader_u8(&input);
	return reader_is_complete(&input);
}

/* Returns the directory of the staged account, or NULL if the task reads the backup's
 * destination. */
static const char *staging_of(struct op *op, const struct task *task)
{
	struct account_restoration request;
	return decode(task, &request) && !uuid_is_nil(request.staging)
		       ? backup_staging_path(&op->arena, request.staging)
		       : NULL;
}

bool task_restore_account_runs_here(const struct task *task)
{
	AUTO_OP(op, "task");
	const char *staging = staging_of(&op, task);
	return !staging || access(staging, F_OK) == 0 || task->runs ||
	       task->created_us + STAGED_WAIT_US < clock_realtime_us();
}

static void add_finding(void *context, const char *text)
{
	task_add_finding(context, slice_from_cstr(text));
}

static struct error *recheck_target(struct op *op, struct task_run *run)
{
	struct user_info user;
	struct error *err = user_get(op, run->accounts, run->task->subject, &user);
	/* If the user has been renamed since the backup, the next check or scrub rechecks the
	 * damage. */
	if (err)
		return error_is_outage(err) ? err : NULL;

	TRY(known_damage_refresh(op, mail_store_engine(run->store)));
	return task_recheck_damage(op, run, user.account);
}

/* The cursor stores the chosen run, because a run that is made while the task waits may lack the
 * mail. */
static struct error *choose_run(
	struct op *op, struct task_run *run, struct backup_store *store, uint32_t wanted)
{
	struct run_manifest manifest;
	TRY(run_manifest_choose(op, store, wanted, &manifest));
	buf_u32(&run->cursor, manifest.run.number);
	return NULL;
}

struct error *task_restore_account_step(struct op *op, struct task_run *run, bool *ret_more)
{
	const struct backup_source server = {
		run->store, stored_content, run->pace, run->pace_context};
	uint64_t *counts = run->counts;
	const struct restoration_report report = {&counts[TOTAL], &counts[RESTORED],
		&counts[PRESENT], &counts[FAILED], &counts[REPLACED], &counts[SCRIPTS],
		&counts[PURGED], add_finding, run};
	const char *staging = staging_of(op, run->task);
	struct account_restoration request;
	*ret_more = false;
	if (!decode(run->task, &request))
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	if (staging && access(staging, F_OK) != 0)
		return op_fail(op, ERR_NOT_FOUND,
			"the node that had the checkpoint's mail has restarted, or runs no tasks; "
			"repeat the command");
	memset(run->counts, 0, sizeof(run->counts));
	run->findings.len = run->findings_left_out = 0;
	struct backup_store *store = staging ? backup_store_new_directory(staging) : NULL;
	if (!store)
		TRY(backup_store_open(op, &store));

	struct reader cursor = reader_of(buf_as_slice(&run->cursor));
	*ret_more = !run->cursor.len;
	request.chosen_run = reader_u32(&cursor);
	struct error *err = *ret_more ? choose_run(op, run, store, request.run)
				      : backup_restore_account(op, store, &server, run->accounts,
						&request, &report);
	backup_store_close(store);
	return err || *ret_more ? err : recheck_target(op, run);
}

void task_restore_account_end(struct task_run *run)
{
	AUTO_OP(op, "task");
	const char *staging = staging_of(&op, run->task);
	const struct error *err = staging ? file_remove_tree(&op, staging) : NULL;
	if (err)
		log_warn(&op, "task-left-something", FIELD_TEXT("kind", run->kind->name),
			FIELD_ERROR(&op, err));
}
