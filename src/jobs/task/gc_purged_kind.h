#pragma once

/* The task `gc-only-copy`, which collects only purged mail, and skips the clone check of
 * docs/design/copies.md. That check writes a token to the bucket, which a full bucket refuses. So
 * the operator states instead that no other copy of the store runs. */

#include "storage/blob/blob.h"
#include "storage/checkpoint/checkpoint.h"

struct task_run;

/* The server calls this before any task runs. `bucket` and `checkpoints` are borrowed, and may be
 * NULL. */
void task_gc_purged_set_stores(struct blob_store *bucket, struct checkpoints *checkpoints);

extern const char *const task_gc_purged_counts[];
struct error *task_gc_purged_step(struct op *op, struct task_run *run, bool *ret_more);
