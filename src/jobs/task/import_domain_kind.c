#include "jobs/task/import_domain_kind.h"

#include <stdatomic.h>

#include "base/clock.h"
#include "base/text_file.h"
#include "jobs/task/task_private.h"

enum {
	MESSAGES,
	USERS = DOMAIN_IMPORT_SUMS,
	USERS_DONE,
	USERS_WAITING,
	USERS_FAILED,
	TOTAL,
	SECONDS_LEFT,
	COUNTS
};
const char *const task_import_domain_counts[COUNTS + 1] = {"messages", "added", "there_already",
	"updated", "moved", "left_out", "failed", "differences", "bytes", "users", "users_done",
	"users_waiting", "users_failed", "total", "seconds_left", NULL};
const enum import_count task_import_domain_sums[DOMAIN_IMPORT_SUMS] = {IMPORT_MESSAGES,
	IMPORT_ADDED, IMPORT_THERE, IMPORT_UPDATED, IMPORT_MOVED, IMPORT_LEFT_OUT, IMPORT_FAILED,
	IMPORT_DIFFERENCES, IMPORT_BYTES};

static struct {
	struct uuid id;
	const char *directory; /* where this node keeps the imports' credentials; may be NULL */
	/* The number of submissions in progress. Their secrets must not be dropped, because a
	 * secret is written before its task is listed. */
	atomic_uint submitting;
	atomic_bool may_have_secrets;
} node;

void task_import_domain_set_node(struct uuid node_id, const char *directory)
{
	node.id = node_id;
	node.directory = directory;
	node.may_have_secrets = true;
}

/* ---- Running ---- */

/* Any node may take a task whose input is damaged, and fail it. */
bool task_import_domain_runs_here(const struct task *task)
{
	AUTO_OP(op, "task");
	struct domain_plan plan;
	return !domain_plan_decode(&op.arena, task->input, &plan) || uuid_equal(plan.node, node.id);
}

static bool pace(void *context, size_t messages)
{
	const struct task_run *run = context;
	return !run->pace || run->pace(run->pace_context, messages);
}

static void report_finding(void *context, struct slice line)
{
	task_add_finding(context, line);
}

static struct error *begin(struct op *op, struct task_run *run)
{
	const struct domain_import_config config = {
		run->store, run->accounts, run->task->subject, pace, run};
	struct domain_import *import = NULL;
	struct domain_plan plan;
	struct slice secret;
	if (!domain_plan_decode(&op->arena, run->task->input, &plan))
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	TRY(import_secret_read(op, node.directory, plan.run, &secret));
	struct error *err = domain_import_open(op, &config, &plan, secret, &import);
	text_wipe(secret);
	TRY(err);
	run->own = import;
	run->counts[USERS] = plan.user_count;
	return NULL;
}

/* Estimates the time left from the average rate since the task began, including its waits for daily
 * limits. Returns 0 if unknown. */
static uint64_t seconds_left(const struct task *task, const struct domain_totals *totals)
{
	const uint64_t now_us = clock_realtime_us(), done = totals->counts[IMPORT_MESSAGES];
	const double elapsed_s = (double)(now_us - MIN_OF(now_us, task->started_us)) / US_PER_S;
	const uint64_t waiting_s = (MAX_OF(totals->last_retry_us, now_us) - now_us) / US_PER_S;
	if (!done || done == totals->total)
		return waiting_s;
	return 1 + MAX_OF(waiting_s,
			   (uint64_t)(elapsed_s * (double)(totals->total - done) / (double)done));
}

struct error *task_import_domain_step(struct op *op, struct task_run *run, bool *ret_more)
{
	if (!run->own)
		TRY(begin(op, run));
	struct error *err = domain_import_step(op, run->own, ret_more);

	/* The counts are sums of what is stored for each user, so they are right after an error
	 * too. */
	const struct domain_totals totals = domain_import_totals(run->own);
	const bool has_advanced = totals.counts[IMPORT_MESSAGES] != run->counts[MESSAGES] ||
				  totals.total != run->counts[TOTAL];
	run->counts[USERS_DONE] = totals.users_done;
	run->counts[USERS_WAITING] = totals.users_waiting;
	run->counts[USERS_FAILED] = totals.users_failed;
	run->counts[TOTAL] = totals.total;
	run->counts[SECONDS_LEFT] = !err && *ret_more ? seconds_left(run->task, &totals) : 0;
	for (size_t i = 0; i < DOMAIN_IMPORT_SUMS; i++)
		run->counts[i] = totals.counts[task_import_domain_sums[i]];
	/* Resuming needs no cursor. A changing cursor shows progress, so that the task list does
	 * not abandon the task as one that keeps crashing its node. */
	if (!err && (totals.is_idle || has_advanced))
		task_set_cursor(run,
			slice_printf(&op->arena, "%llu", (unsigned long long)clock_realtime_us()));
	if (!err && !*ret_more)
		domain_import_tell(op, run->own, report_finding, run);
	return err;
}

void task_import_domain_end(struct task_run *run)
{
	domain_import_close(run->own);
	run->own = NULL;
}

/* ---- Submitting ---- */

static bool is_open_import(struct op *op, const struct task *task, struct domain_plan *ret_plan)
{
	return !task_has_ended(task) && slice_equal(task->kind, SLICE(IMPORT_DOMAIN_KIND)) &&
	       domain_plan_decode(&op->arena, task->input, ret_plan);
}

static struct error *refuse_for(struct op *op, const struct task_entry *entry)
{
	return op_fail(op, ERR_EXISTS,
		"the task %s (" SLICE_FMT " of " SLICE_FMT
		") has not ended; wait for it, or cancel it",
		uuid_text(&op->arena, entry->id), SLICE_ARG(entry->task.kind),
		SLICE_ARG(entry->task.subject));
}

static struct error *refuse_if_busy(
	struct op *op, struct engine *engine, const struct domain_submission *submission)
{
	struct task_entry *tasks;
	size_t count;
	TRY(task_list(op, engine, &tasks, &count));
	for (const struct task_entry *one = tasks; one < tasks + count; one++) {
		if (task_has_ended(&one->task) ||
			!(slice_starts_with(one->task.kind, SLICE("import")) ||
				slice_starts_with(one->task.kind, SLICE("export"))))
			continue;
		bool is_about_them = slice_equal(one->task.subject, submission->domain);
		for (size_t i = 0; i < submission->user_count; i++)
			is_about_them |=
				slice_equal(one->task.subject, submission->users[i].address);
		if (is_about_them)
			return refuse_for(op, one);
	}
	return NULL;
}

struct error *task_import_domain_refuse_beside(
	struct op *op, struct engine *engine, struct slice address, struct account_id account)
{
	const struct slice domain = slice_from(address, slice_find_char(address, '@') + 1);
	struct task_entry *tasks;
	size_t count;
	TRY(task_list(op, engine, &tasks, &count));
	for (const struct task_entry *one = tasks; one < tasks + count; one++) {
		struct user_progress progress;
		struct domain_plan plan;
		bool is_found;
		if (!slice_equal(one->task.subject, domain) ||
			!is_open_import(op, &one->task, &plan))
			continue;
		TRY(user_progress_get(op, engine, account, &is_found, &progress));
		if (is_found && uuid_equal(progress.row.run, plan.run) &&
			!user_import_has_ended(progress.row.state))
			return refuse_for(op, one);
	}
	return NULL;
}

/* The task is submitted last. The next submission replaces the rows of an interrupted one, and the
 * leftover secret is removed later. */
struct error *task_import_domain_submit(
	struct op *op, struct engine *engine, const struct domain_submission *submission)
{
	struct domain_plan plan = submission->plan;
	plan.run = uuid_v7();
	plan.node = node.id;
	plan.user_count = (uint32_t)submission->user_count;
	const struct task_request request = {.kind = SLICE(IMPORT_DOMAIN_KIND),
		.subject = submission->domain,
		.rate = submission->rate,
		.source = import_request_source(&op->arena, &plan.source),
		.input = domain_plan_encode(&op->arena, &plan)};
	TRY(refuse_if_busy(op, engine, submission));
	TRY(user_progress_begin(
		op, engine, plan.run, plan.source.host, submission->users, submission->user_count));

	node.submitting++;
	struct error *err = import_secret_write(op, node.directory, plan.run, submission->secret);
	if (!err)
		err = submission->submit(submission->context, &request);
	node.may_have_secrets = true;
	node.submitting--;
	return err;
}

/* ---- Secrets ---- */

static struct error *drop_unused(struct op *op, struct engine *engine, bool *ret_keeps_some)
{
	struct task_entry *tasks;
	struct uuid *runs;
	size_t run_count, task_count;
	TRY(import_secret_list(op, node.directory, &runs, &run_count));
	*ret_keeps_some = node.submitting != 0;
	if (!run_count || *ret_keeps_some)
		return NULL;

	TRY(task_list(op, engine, &tasks, &task_count));
	for (size_t i = 0; i < run_count; i++) {
		struct domain_plan plan;
		bool is_used = false;
		for (size_t k = 0; k < task_count && !is_used; k++)
			is_used = is_open_import(op, &tasks[k].task, &plan) &&
				  uuid_equal(plan.run, runs[i]);
		*ret_keeps_some |= is_used;
		if (!is_used)
			TRY(import_secret_remove(op, node.directory, runs[i]));
	}
	return NULL;
}

struct error *task_import_domain_drop_secrets(struct op *op, struct engine *engine)
{
	bool keeps_some = false;
	if (!atomic_exchange(&node.may_have_secrets, false))
		return NULL;
	struct error *err = drop_unused(op, engine, &keeps_some);
	if (err || keeps_some)
		node.may_have_secrets = true;
	return err;
}
