#pragma once

/* The task `archive`, which writes an account's mail to a ZIP file in James's format. Its input is
 * the account's id. */

#include "base/setting.h"

struct engine;
struct task;
struct task_run;

extern const struct setting archive_settings[];

/* ERR_INVALID says why no such task can be started. */
MUST_CHECK struct error *task_archive_check(struct op *op);

/* Limits the archives of a caller who can neither fetch nor delete them. Fails with ERR_LIMIT if
 * the user or the domain already has the maximum number. */
MUST_CHECK struct error *task_archive_check_room(
	struct op *op, struct engine *engine, struct slice address);

extern const char *const task_archive_counts[];
bool task_archive_runs_here(const struct task *task);
struct error *task_archive_step(struct op *op, struct task_run *run, bool *ret_more);
struct error *task_archive_cancelled(struct op *op, struct task_run *run);
void task_archive_end(struct task_run *run);
