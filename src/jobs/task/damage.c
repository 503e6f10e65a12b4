/* Keeps the health findings about damaged mail until a task on any node has resolved the damage. */

#include "base/suspects.h"
#include "jobs/task/task_private.h"

#include <stdatomic.h>

#include "mail/repair/repair.h"
#include "mail/store/account/known_damage.h"
#include "mail/store/content/damage.h"

struct error *task_record_damage(struct op *op, struct task_run *run, struct account_id account,
	unsigned parts, const struct account_repair_report *report, const struct error *err)
{
	unsigned checked = 0, found = report->content_lost ? DAMAGE_CONTENT : 0;
	if (report->rows_lost || report->counts_wrong ||
		(err && err->kind == ERR_CORRUPT && !suspect_refusal(err)))
		found |= DAMAGE_ROWS;

	if (!err && !report->busy && parts & REPAIR_COUNTS)
		checked |= DAMAGE_ROWS;
	if (!err && !report->set_aside && parts & REPAIR_CONTENT)
		checked |= DAMAGE_CONTENT;
	return known_damage_record(op, mail_store_engine(run->store), account, checked, found);
}

struct error *task_recheck_damage(struct op *op, struct task_run *run, struct account_id account)
{
	const unsigned known = known_damage_of(account);
	const struct repair_scope scope = {
		.parts = REPAIR_COUNTS | (known & DAMAGE_CONTENT ? REPAIR_CONTENT : 0),
		.pace = run->pace,
		.pace_context = run->pace_context};
	struct account_repair_report report = {0};
	if (!(known & (DAMAGE_ROWS | DAMAGE_CONTENT)))
		return NULL;

	struct error *err = mail_store_repair_parts(op, run->store, account, &scope, &report);
	if (err && error_is_outage(err))
		return err;
	return task_record_damage(op, run, account, scope.parts, &report, err);
}

/* Returns true if the task clears the finding about damaged content. The read that found the damage
 * did not know its account, so any restore counts. If mail is still damaged, the next read raises
 * the finding again. */
static bool answers_damage(const struct task *task)
{
	uint64_t counts[TASK_COUNTS_MAX];
	task_counts(task, counts);
	if (slice_equal(task->kind, SLICE("check")) && !task->subject.len)
		return !counts[task_count_index(task_kind_find(task->kind), "content_lost")];
	return slice_equal(task->kind, SLICE("restore-account")) ||
	       slice_equal(task->kind, SLICE("accept-loss"));
}

const char *task_find_damage(const struct task_entry *tasks, size_t count)
{
	uint64_t found_us = content_damage_found_us;
	for (size_t i = 0; found_us && i < count; i++) {
		const struct task *task = &tasks[i].task;
		if (task->state == TASK_DONE && task->ended_us >= found_us && answers_damage(task))
			atomic_compare_exchange_strong(&content_damage_found_us, &found_us, 0);
	}
	return content_damage_found_us
		       ? "stored mail is damaged or missing; holdfastctl check names the accounts, "
			 "and holdfastctl restore-account ADDRESS brings their mail back"
		       : NULL;
}
