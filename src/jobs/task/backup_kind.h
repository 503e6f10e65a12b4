#pragma once

/* The tasks `backup`, which makes one run and prunes, and `backup-part`, by which other nodes share
 * its work. */

#include "jobs/backup/take.h"

struct task_run;

/* Encodes the request's options as task input. A task without input has no options. */
struct slice task_backup_input(struct arena *arena, const struct backup_request *request);

/* Finds the backup task that is queued or running. *ret_id is nil if there is none. */
MUST_CHECK struct error *task_backup_find_open(
	struct op *op, struct engine *engine, struct uuid *ret_id);

extern const char *const task_backup_counts[];
struct error *task_backup_step(struct op *op, struct task_run *run, bool *ret_more);
struct error *task_backup_part_step(struct op *op, struct task_run *run, bool *ret_more);
struct error *task_backup_cancelled(struct op *op, struct task_run *run);
void task_backup_end(struct task_run *run);
