#pragma once

/* A job that runs again and again on a thread of its own, so that one which hangs delays no other.
 * Its owner embeds the struct; a zeroed one is a job that is not running. A job that keeps failing,
 * or whose round does not end, is a health finding. */

#include <stdatomic.h>

#include "base/health.h"
#include "base/sync.h"

/* Does one round of work, and sets the pause before the next even if it fails. */
typedef struct error *(*periodic_round)(struct op *op, void *context, uint64_t *ret_pause_ns);

/* What a round returns when no work was due, which is neither a success nor a failure. */
extern struct error periodic_not_due;

struct periodic {
	atomic_bool is_stopping; /* a long round reads this, and returns early */
	/* A round may take a day instead of an hour; set before the start. */
	bool has_long_rounds;
	/* Set before the start, to word the finding or to change its threshold from 3. */
	struct health_signal failures;
	_Atomic uint64_t succeeded_ns; /* the end of the last successful round, or the start */
	/* Private. */
	const char *name;
	struct periodic *next;
	uint64_t round_begun_ns; /* 0 between rounds */
	periodic_round round;
	void *context;
	uint64_t first_pause_ns;
	pthread_t thread;
	struct condition changed;
	bool is_running, is_woken;
};

/* `name` is the thread's, of up to 15 characters. */
void periodic_start(struct periodic *job, const char *name, uint64_t first_pause_ns,
	periodic_round round, void *context);

/* Ends the current pause, or skips the next. Any thread, whether or not the job is running. */
void periodic_wake(struct periodic *job);

/* Asks the job to stop without waiting for it, so that several can finish at the same time. */
void periodic_cancel(struct periodic *job);

/* Cancels the job and waits for its round to end. */
void periodic_stop(struct periodic *job);

/* Adds one health finding for all the jobs whose round has run for too long. */
void periodic_find_stuck(struct health_report *report);
