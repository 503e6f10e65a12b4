#pragma once

/* Keeps one mail or event from ending the process at every attempt. What is being worked on
 * is noted in a mapped file, which costs no system call and outlives the process. Whatever is noted
 * there at a start is a suspect, and suspects run one at a time. Any thread. */

#include "base/health.h"

/* The first crash, and two more as the only suspect at work. */
#define SUSPECT_CRASHES_MAX 3

/* Stored. */
enum suspect_step {
	SUSPECT_QUEUE = 1,
	SUSPECT_INDEX = 2,
	SUSPECT_ATTACHMENTS = 3,
	SUSPECT_REPORT = 4,
	SUSPECT_INTAKE = 5, /* with the local deliveries that bypass the queue */
	SUSPECT_EVENT = 6,
	SUSPECT_APPEND = 7,  /* a message that no other step has brought, such as an upload */
	SUSPECT_READING = 8, /* a stored message's content: suspect_begin_reading() */
};

/* Without this, or after it has failed, nothing is noted. Another `version` than the last one
 * releases every suspect. */
MUST_CHECK struct error *suspects_open(struct op *op, const char *path, const char *version);
/* Records a clean end. */
void suspects_close(void);

/* When this node last started after an unclean end, since 1970; 0: never. */
uint64_t suspects_last_crash_us(void);

/* The caller sets the first four members and zeroes the rest. */
struct suspect_guard {
	enum suspect_step step;
	struct uuid id;
	unsigned crashes; /* crashes known to the caller; suspect_enter() raises it to this node's
			     count */
	struct slice sender; /* or the user, for the steps that health names */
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

/* The parsing of a stored message follows its read, in any of many callers. So this step has no
 * scope: it lasts until the thread reads another message, enters another step, or ends `op` or its
 * task. Within another step it notes nothing. ERR_CORRUPT: the message is set aside. */
MUST_CHECK struct error *suspect_begin_reading(struct op *op, struct uuid message);

/* The sentence for the client if that was the cause of the error; else NULL. Readers skip such a
 * message like a damaged one, but nothing may report or repair it as damage. */
const char *suspect_refusal(const struct error *err);

/* Ends this thread's reading if it is that of `op`, or in any case with NULL. */
void suspect_end_reading(const struct op *op);

/* Is this thread within a step? */
bool suspect_is_guarded(void);

unsigned suspect_crashes(enum suspect_step step, struct uuid id);
/* For a caller that keeps the count itself from now on. */
void suspect_forget(enum suspect_step step, struct uuid id);

/* An id for an item that has none. */
struct uuid suspect_id_of(struct slice owner, struct slice bytes);

/* Forgets every crash, so that what was set aside runs again. */
void suspects_release(void);

/* Names the mail that is deferred at intake, refused at an append, or no longer read. The other
 * steps report theirs themselves. */
void suspects_find_faults(struct health_report *report);
