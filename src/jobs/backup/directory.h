#pragma once

/* The functions of store.h for a destination that is the directory `root`. On a mount that
 * hangs, they fail with ERR_UNAVAILABLE. */

#include "jobs/backup/store.h"

MUST_CHECK struct error *backup_directory_prepare(struct op *op, const char *root);
MUST_CHECK struct error *backup_directory_put(
	struct op *op, const char *root, const char *name, struct slice bytes);
MUST_CHECK struct error *backup_directory_get(struct op *op, const char *root, const char *name,
	uint64_t offset, uint64_t length, struct slice *ret_bytes);
/* Appends the objects with this prefix to `names`, unsorted. */
MUST_CHECK struct error *backup_directory_list(
	struct op *op, const char *root, const char *prefix, struct backup_names *names);
MUST_CHECK struct error *backup_directory_remove(struct op *op, const char *root, const char *name);
/* Is the directory on the same disk as the data directory? Returns false if it does not respond. */
bool backup_directory_is_on_data_disk(struct op *op, const char *root);
