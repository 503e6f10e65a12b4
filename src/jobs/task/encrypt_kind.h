#pragma once

/* The task `encrypt`, which encrypts everything with the first key of content.key_file, and then
 * drops the store's need for the other keys and for content.accept_plain. Its input may name a
 * lost key, whose rows it then deletes. */

#include "storage/blob/blob.h"

struct task_run;

/* `stored` is the content store below compression and encryption, and `primary` is the lowest
 * layer. */
void task_encrypt_set_stores(
	struct blob_store *stored, struct blob_store *primary, bool has_fallback);

/* Fails with ERR_INVALID, and names the remedy, if the task cannot run with this node's
 * settings. */
MUST_CHECK struct error *task_encrypt_check(struct op *op, struct engine *engine);

extern const char *const task_encrypt_counts[];
struct error *task_encrypt_step(struct op *op, struct task_run *run, bool *ret_more);
