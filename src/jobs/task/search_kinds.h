#pragma once

/* The tasks that search across mailboxes, recall the hits, and put them back. The subject of each
 * is the id of the search, so only one of them runs for a search at a time. The input comes from
 * search_user_encode(). */

#include "jobs/recall/reach.h"
#include "jobs/task/task.h"

extern const char *const task_search_counts[], *const task_recall_counts[],
						       *const task_put_back_counts[];

struct error *task_search_step(struct op *op, struct task_run *run, bool *ret_more);
struct error *task_recall_step(struct op *op, struct task_run *run, bool *ret_more);
void task_recall_end(struct task_run *run);
struct error *task_put_back_step(struct op *op, struct task_run *run, bool *ret_more);

/* Decodes the input of one of those tasks. */
MUST_CHECK struct error *task_search_user(
	struct op *op, const struct task_run *run, struct search_user *ret_user);
