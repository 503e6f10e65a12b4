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

/* tasks.* */
extern const struct setting task_settings[];
extern const size_t task_setting_count;

/* Starts the threads. It copies `node` and borrows the rest. `search` is NULL without an index. */
struct task_runner *task_runner_start(struct mail_store *store, struct accounts *accounts,
	struct search *search, const struct node_info *node);

/* Once, after the start: this node also runs backups. `stored` is the content store below
 * compression and encryption. */
void task_runner_take_backups(struct task_runner *runner, struct blob_store *stored);

/* Before the start: this node runs no tasks, as with tasks.at_once 0. It still submits them. */
void task_runner_abstain(void);

/* Periodic tasks that have failed or do not end, and damaged mail that no task has restored. */
void task_runner_find_faults(
	struct op *op, struct task_runner *runner, struct health_report *report);

/* Makes the runner look for tasks now. Accepts NULL. */
void task_runner_wake(struct task_runner *runner);

/* Stops the threads, and returns running tasks to the list for another runner to resume. Accepts
 * NULL. */
void task_runner_stop(struct task_runner *runner);

/* False if tasks.at_once is 0. Accepts NULL. */
bool task_runner_takes_tasks(const struct task_runner *runner);
