#pragma once

/* The task "quota-warnings". A changed domain or default quota commits nothing to the accounts, so
 * their warnings need this task. Its input is a domain, or empty for all. */

#include "jobs/task/task_private.h"

extern const char *const task_quota_warning_counts[];
MUST_CHECK struct error *task_quota_warning_step(
	struct op *op, struct task_run *run, bool *ret_more);

/* Submits the task if warnings are on and `domain` has users. `domain` may be empty. */
MUST_CHECK struct error *task_quota_warning_submit(
	struct op *op, struct accounts *accounts, struct slice domain);
