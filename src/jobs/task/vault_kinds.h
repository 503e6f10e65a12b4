#pragma once

/* The tasks `vault-restore` and `vault-purge`, which take all deleted mail that matches a filter.
 */

#include "mail/vault/vault.h"

struct task_run;

/* A purge has no target and no destination. */
struct vault_order {
	struct account_id account, target;
	struct slice destination; /* empty: the folder that each message was deleted from */
	struct vault_filter filter;
};

struct slice task_vault_input(struct arena *arena, const struct vault_order *order);

extern const char *const task_restore_counts[];
struct error *task_restore_step(struct op *op, struct task_run *run, bool *ret_more);
extern const char *const task_purge_counts[];
struct error *task_purge_step(struct op *op, struct task_run *run, bool *ret_more);
void task_vault_end(struct task_run *run);
