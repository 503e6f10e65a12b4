#pragma once

/* The task `erase-purged`, which erases the subjects of purged mail from the mail log. */

#include "jobs/task/task_private.h"

extern const char *const task_erase_purged_counts[];

/* A read that fails counts as work, so that the task reports it. */
bool task_erase_purged_has_work(struct op *op, struct engine *engine, const struct search *search);

MUST_CHECK struct error *task_erase_purged_step(
	struct op *op, struct task_run *run, bool *ret_more);
