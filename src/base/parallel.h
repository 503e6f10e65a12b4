#pragma once

/* Runs independent requests to a remote store at the same time. */

#include "base/op.h"

/* `op` is not the caller's, so nothing that is allocated in it outlives the call. */
typedef struct error *(*parallel_work)(struct op *op, void *context, size_t index);

/* Calls `work` for each index below `count`, on up to 16 threads, with the operation's deadline and
 * modes. After an error no further call begins, and one of the errors is returned. */
MUST_CHECK struct error *parallel_each(
	struct op *op, size_t count, parallel_work work, void *context);

/* The same on up to 48 threads, for a restore, which has the stores to itself. */
MUST_CHECK struct error *parallel_each_wide(
	struct op *op, size_t count, parallel_work work, void *context);

#define PARALLEL_THREADS_MAX ((size_t)64)

/* The same on up to `threads` threads, which must not exceed PARALLEL_THREADS_MAX. */
MUST_CHECK struct error *parallel_each_on(
	struct op *op, size_t threads, size_t count, parallel_work work, void *context);
