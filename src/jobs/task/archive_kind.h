#pragma once

/* The task `archive`, which writes an account's mail to a ZIP file in James's format. Its input is
 * the account's id. */

#include "base/setting.h"

struct engine;
struct task;
struct task_run;

extern const struct setting archive_settings[];

/* Fails with ERR_INVALID if export.directory is not set. */
MUST_CHECK struct error *task_archive_check(struct op *op);

/* Fails with ERR_LIMIT if the user or the user's domain already has the maximum number of archives.
 * The limit is meant for tenants, who can neither fetch nor delete the files. */
MUST_CHECK struct error *task_archive_check_room(
	struct op *op, struct engine *engine, struct slice address);

extern const char *const task_archive_counts[];
bool task_archive_runs_here(const struct task *task);
struct error *task_archive_step(struct op *op, struct task_run *run, bool *ret_more);
struct error *task_archive_cancelled(struct op *op, struct task_run *run);
void task_archive_end(struct task_run *run);
