#pragma once

/* Keeps one item of background work from ending the process at every start. What is being worked on
 * is noted in a mapped file, which costs no system call and outlives the process. Whatever is noted
 * there at a start is a suspect, and suspects run one at a time. Any thread. */

#include "base/op.h"

/* The first crash, and two more as the only suspect at work. */
#define SUSPECT_CRASHES_MAX 3

/* Stored. */
enum suspect_step {
	SUSPECT_QUEUE = 1,
	SUSPECT_INDEX = 2,
	SUSPECT_ATTACHMENTS = 3,
	SUSPECT_REPORT = 4,
};

/* Without this, or after it has failed, nothing is noted. */
MUST_CHECK struct error *suspects_open(struct op *op, const char *path);
/* Records a clean end. */
void suspects_close(void);

/* When this node last started after an unclean end, since 1970; 0: never. */
uint64_t suspects_last_crash_us(void);

/* The caller sets the first three members and zeroes the rest. */
struct suspect_guard {
	enum suspect_step step;
	struct uuid id;
	unsigned crashes; /* crashes known to the caller; suspect_enter() raises it to this node's
			     count */
	struct suspect_slot *slot;
	uint64_t turn;
};

enum suspect_verdict {
	SUSPECT_RUNS,
	SUSPECT_WAITS, /* another suspect is still at work after a second */
	SUSPECT_SET_ASIDE,
};

enum suspect_verdict suspect_enter(struct suspect_guard *guard);
/* The same, but it waits for its turn. False: the step is set aside. */
bool suspect_await(struct suspect_guard *guard);

/* The process has survived the step, which clears the item. Does nothing unless it ran. */
void suspect_leave(struct suspect_guard *guard);

unsigned suspect_crashes(enum suspect_step step, struct uuid id);
/* For a caller that keeps the count itself from now on. */
void suspect_forget(enum suspect_step step, struct uuid id);
