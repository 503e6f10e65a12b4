#pragma once

/* The task `expire`, which deletes the mail that has been in a folder since before some time. */

#include "base/op.h"

struct task_run;

/* `folder` is a path, or a special use such as \Trash. */
struct slice task_expire_input(struct arena *arena, struct slice folder, uint64_t before_us);

/* Returns the bit of a special use such as \Trash, or 0 if `folder` names none. */
uint32_t task_expire_special_use(struct slice folder);

extern const char *const task_expire_counts[];
struct error *task_expire_step(struct op *op, struct task_run *run, bool *ret_more);

/* The task `retention`, which expunges old mail by the rules of expiry_rules.h. */
struct error *task_retention_step(struct op *op, struct task_run *run, bool *ret_more);
