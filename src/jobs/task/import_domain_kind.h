#pragma once

/* The task that imports the users of a domain; jobs/migrate/domain does the work. The task runs
 * only on the node where it was submitted, because no other node has its secret. */

#include "jobs/migrate/domain/domain_import.h"
#include "jobs/task/task.h"

#define IMPORT_DOMAIN_KIND "import-domain"

/* The task's first counters are sums of the users' counters. */
#define DOMAIN_IMPORT_SUMS 9
extern const enum import_count task_import_domain_sums[DOMAIN_IMPORT_SUMS];
extern const char *const task_import_domain_counts[];

struct error *task_import_domain_step(struct op *op, struct task_run *run, bool *ret_more);
void task_import_domain_end(struct task_run *run);
bool task_import_domain_runs_here(const struct task *task);

/* Call it before the runner starts. It borrows the path of the data directory. */
void task_import_domain_set_node(struct uuid node_id, const char *directory);

struct domain_submission {
	struct slice domain;
	struct domain_plan plan; /* without its run, node and user count */
	struct slice secret;
	const struct chosen_user *users;
	size_t user_count;
	uint32_t rate;
	/* Puts the task on the list. */
	struct error *(*submit)(void *context, const struct task_request *request);
	void *context;
};

/* Fails with ERR_EXISTS if another import or export is working on one of the users. */
MUST_CHECK struct error *task_import_domain_submit(
	struct op *op, struct engine *engine, const struct domain_submission *submission);

/* Fails with ERR_EXISTS if an import of the user's domain has not finished with the user. An import
 * and an export of one account must not overlap, because each relies on the other's records being
 * complete. */
MUST_CHECK struct error *task_import_domain_refuse_beside(
	struct op *op, struct engine *engine, struct slice address, struct account_id account);

/* Removes the secrets of tasks that have ended, in whatever way. Call it often, from one thread. */
MUST_CHECK struct error *task_import_domain_drop_secrets(struct op *op, struct engine *engine);
