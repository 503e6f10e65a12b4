#pragma once

/* The background threads that work on the stores, and the stores' health findings. */

#include "runtime/storage.h"

/* Call it before storage_close(). It does nothing unless storage_start() was called. */
void storage_stop_working(struct storage *storage);

#define STORAGE_FAULTS_MORE 3

/* What an operator should mend, one sentence each, in the arena, with room for so many more. */
MUST_CHECK struct error *storage_find_faults(
	struct op *op, void *storage, struct slice **ret_findings, size_t *ret_count);

/* Starts the background work. */
void storage_start(struct storage *storage);
