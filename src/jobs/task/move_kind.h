#pragma once

/* The task kinds "move", whose subject is an address or a domain and whose input is an encoded
 * struct move_order, and "move-follow", which the nodes submit for all users. */

#include "jobs/task/task.h"

extern const char *const task_move_counts[];
struct error *task_move_step(struct op *op, struct task_run *run, bool *ret_more);

/* Asks move.mail_host whether it takes mail for an address. ERR_UNAVAILABLE: it does not answer. */
typedef struct error *(*relay_check)(struct op *op, void *context, struct slice address);

/* Sets the relay check that dry runs use. Call it before any task runs. */
void task_move_set_relay_check(relay_check check, void *context);
