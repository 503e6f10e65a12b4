#pragma once

/* The task `sieve`, which applies one of a user's scripts to the mail in a folder. */

#include "mail/store/store.h"

struct task_run;

/* If `discards` is set, Sieve's `discard` expunges the message. Otherwise the message stays in its
 * folder. */
struct slice task_sieve_input(
	struct arena *arena, struct account_id account, struct slice script, bool discards);

extern const char *const task_sieve_counts[];
struct error *task_sieve_step(struct op *op, struct task_run *run, bool *ret_more);
void task_sieve_end(struct task_run *run);
