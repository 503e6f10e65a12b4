#pragma once

/* The threads of a node that run tasks. */

#include "users/directory/account.h"
#include "base/health.h"
#include "base/setting.h"
#include "storage/cluster/nodes.h"

struct task_runner;
struct accounts;
struct blob_store;
struct search;

extern const struct setting task_settings[];

/* Starts the threads. It copies `node` and borrows the rest. `search` is NULL without an index. */
struct task_runner *task_runner_start(struct mail_store *store, struct accounts *accounts,
	struct search *search, const struct node_info *node);

/* Makes this node run backups too. Call it once, after task_runner_start(). `stored` is the content
 * store below compression and encryption. */
void task_runner_take_backups(struct task_runner *runner, struct blob_store *stored);

/* Makes this node submit tasks but run none, as with tasks.at_once 0. Call it before
 * task_runner_start(). */
void task_runner_abstain(void);

/* Reports periodic tasks that have failed or do not end, and damaged mail that no task has
 * restored. */
void task_runner_find_faults(
	struct op *op, struct task_runner *runner, struct health_report *report);

/* Makes the runner look for tasks now. Accepts NULL. */
void task_runner_wake(struct task_runner *runner);

/* Stops the threads, and returns running tasks to the list for another runner to resume. Accepts
 * NULL. */
void task_runner_stop(struct task_runner *runner);

/* False if tasks.at_once is 0. Accepts NULL. */
bool task_runner_takes_tasks(const struct task_runner *runner);
