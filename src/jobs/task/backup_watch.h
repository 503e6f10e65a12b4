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

/* Reports that the store is damaged, and starts a run now, whatever the schedule. Any thread may
 * call this, even before backup_watch_start(). */
void backup_watch_report_damage(void);

/* Call this when a run has failed before writing its manifest. If damage in the store can be the
 * cause, all incoming mail is deferred from then on, because no backup would have it. */
MUST_CHECK struct error *backup_watch_note_failure(
	struct op *op, struct engine *engine, const struct error *failure);

/* Returns the result of the last periodic check, so that the caller never waits for a mount that
 * hangs. */
bool backup_is_on_data_disk(void);
