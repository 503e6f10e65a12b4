#pragma once

/* Runs file operations on a thread of their own. A system call on a hung mount cannot be
 * interrupted, so the caller abandons that thread. Any thread. */

#include "base/op.h"

/* One file operation. The struct owns everything that the operation uses, because the operation may
 * outlive its caller. */
struct mount_call {
	struct op op; /* its arena holds the arguments and results */
	const char *root, *name;
	struct slice bytes;
	uint64_t offset, length;
	void *items;
	size_t count;
	_Atomic uint64_t progress_ns; /* the operation sets it to now after each step */
	/* Private. */
	struct error *(*run)(struct mount_call *call);
	struct error *err;
	bool is_done, is_abandoned;
};

struct mount_call *mount_call_new(const char *root, const char *name);

/* Calls `run` on a new thread and waits for it. ERR_UNAVAILABLE: the call made no progress for
 * `patience_ns`, or another call has just hung. The operation may then still take effect later. The
 * caller may read the results only after a success. */
MUST_CHECK struct error *mount_call_run(struct op *op, struct mount_call *call,
	struct error *(*run)(struct mount_call *call), uint64_t patience_ns);

/* Frees the call. A call that hangs is freed later, when its operation returns. */
void mount_call_free(struct mount_call *call);

/* From now on, no call waits for more than two seconds. For a process that is stopping. */
void mount_calls_shorten_timeout(void);
