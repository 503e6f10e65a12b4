#pragma once

/* The thread that looks at the backup's destination: it starts the scheduled runs, and reports a
 * backup that is missing or old. */

#include "jobs/task/runner.h"

struct backup_watch;
struct engine;

/* Starts the thread, or returns NULL if no writable destination is set. `data` is the data
 * directory. The arguments are borrowed. */
struct backup_watch *backup_watch_start(
	struct engine *engine, struct task_runner *runner, const char *data);

/* Accepts NULL. */
void backup_watch_stop(struct backup_watch *watch);

/* Makes the thread check the destination now. Call it when a run has ended on this node. */
void backup_watch_wake(void);

/* Starts a run now, whatever the schedule. Any thread may call this, even before
 * backup_watch_start(). */
void backup_watch_hurry(void);

/* A run has failed without a manifest. If the store's damage can be the cause, all mail is
 * deferred, because a restore would lose it. */
MUST_CHECK struct error *backup_watch_note_failure(
	struct op *op, struct engine *engine, const struct error *failure);

/* Returns the result of the last periodic check, so that the caller never waits for a mount that
 * hangs. */
bool backup_is_on_data_disk(void);
