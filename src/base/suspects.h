#pragma once

/* Keeps one mail or event from crashing the process at every attempt. Each item in progress is
 * recorded in a mapped file, which costs no system call and outlives the process. An item that is
 * still recorded at the next start is a suspect, and suspects run one at a time. Thread-safe. */

#include "base/health.h"

/* An item is set aside after this many crashes: the first, and two more while no other suspect
 * runs. */
#define SUSPECT_CRASHES_MAX 3

/* These numbers are stored in the mapped file, so they must not change. */
enum suspect_step {
	SUSPECT_QUEUE = 1,
	SUSPECT_INDEX = 2,
	SUSPECT_ATTACHMENTS = 3,
	SUSPECT_REPORT = 4,
	SUSPECT_INTAKE = 5, /* includes the local deliveries that bypass the queue */
	SUSPECT_EVENT = 6,
	SUSPECT_APPEND = 7,  /* storing a message outside any other step, as for an upload */
	SUSPECT_READING = 8, /* a stored message's content: suspect_begin_reading() */
};

/* Maps the file. Until this has succeeded, nothing is recorded. If `version` differs from that of
 * the last run, all crash counts are reset. */
MUST_CHECK struct error *suspects_open(struct op *op, const char *path, const char *version);
/* Marks the shutdown as clean, and unmaps the file. */
void suspects_close(void);

/* When this node last started after an unclean end, since 1970; 0: never. */
uint64_t suspects_last_crash_us(void);

/* The caller sets the first four members and zeroes the rest. */
struct suspect_guard {
	enum suspect_step step;
	struct uuid id;
	unsigned crashes; /* crashes known to the caller; suspect_enter() raises it to this node's
			     count */
	struct slice sender; /* the sender or user, for the health finding */
	struct suspect_slot *slot;
	uint64_t turn;
};

enum suspect_verdict {
	SUSPECT_RUNS,
	SUSPECT_WAITS, /* another suspect is still at work after a second */
	SUSPECT_SET_ASIDE,
};

enum suspect_verdict suspect_enter(struct suspect_guard *guard);
/* Calls suspect_enter() until it is the item's turn. Returns false if the item is set aside. */
bool suspect_await(struct suspect_guard *guard);

/* Ends the step, and resets the item's crash count because the process has survived. It does
 * nothing unless suspect_enter() let the step run. */
void suspect_leave(struct suspect_guard *guard);

/* Begins the step SUSPECT_READING. Many callers parse a message after they have read it, so this
 * step has no scope: it lasts until the thread reads another message, enters another step, or ends
 * `op` or its task. Within another step it records nothing. ERR_CORRUPT: the message is set
 * aside. */
MUST_CHECK struct error *suspect_begin_reading(struct op *op, struct uuid message);

/* Returns the sentence for the client if the error is about a message that is set aside; else NULL.
 * Readers skip such a message like a damaged one, but nothing may report or repair it as damage. */
const char *suspect_refusal(const struct error *err);

/* Ends this thread's SUSPECT_READING step if `op` began it or is NULL. */
void suspect_end_reading(const struct op *op);

/* Is this thread within a step? */
bool suspect_is_guarded(void);

unsigned suspect_crashes(enum suspect_step step, struct uuid id);
/* Resets the item's crash count, for a caller that stores the count itself from now on. */
void suspect_forget(enum suspect_step step, struct uuid id);

/* An id for an item that has none. */
struct uuid suspect_id_of(struct slice owner, struct slice bytes);

/* Forgets every crash, so that what was set aside runs again. */
void suspects_release(void);

/* Adds a finding for each mail that is set aside at intake, at an append or at a read. The other
 * steps report their items themselves. */
void suspects_find_faults(struct health_report *report);
