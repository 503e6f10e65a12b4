/* Keeps the health finding about damaged mail until a task on any node has dealt with it. */

#include "jobs/task/task_private.h"

#include <stdatomic.h>

#include "mail/store/content/damage.h"

/* A read does not know its account, so any restore counts. If mail is still damaged, the next read
 * of it raises the finding again. */
static bool answers_damage(const struct task *task)
{
	uint64_t counts[TASK_COUNTS_MAX];
	task_counts(task, counts);
	if (slice_equal(task->kind, SLICE("check")) && !task->subject.len)
		return !counts[task_count_index(task_kind_find(task->kind), "content_lost")];
	return slice_equal(task->kind, SLICE("restore-account"));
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
