#pragma once

/* The task `restore-account`. Its subject is the address that the mail goes to. */

#include "jobs/backup/restore_account.h"

struct task;
struct task_run;

/* Call this before any task runs. `stored` is the content store below compression and
 * encryption. */
void task_restore_account_set_content(struct blob_store *stored);

struct slice task_restore_account_input(
	struct arena *arena, const struct account_restoration *request);

extern const char *const task_restore_account_counts[];
bool task_restore_account_runs_here(const struct task *task);
struct error *task_restore_account_step(struct op *op, struct task_run *run, bool *ret_more);
void task_restore_account_end(struct task_run *run);
