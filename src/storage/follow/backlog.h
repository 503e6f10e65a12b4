#pragma once

/* Schedules the accounts whose logs one follower has yet to process. A "turn" is one attempt of a
 * thread to process an account, from backlog_take() to backlog_end_turn(). Thread-safe. */

#include "base/due_queue.h"
#include "base/hash_map.h"
#include "base/metric.h"
#include "base/sync.h"
#include "storage/bus/bus.h"

/* A change notification from the bus, acknowledged when its last reference is dropped. */
struct held_notification {
	struct bus_work name;
	_Atomic size_t references;
	_Atomic bool is_abandoned; /* never acknowledged, so the bus gives it to another node */
	struct bus *bus;
};

/* The caller has the first reference. */
struct held_notification *held_notification_new(struct bus *bus, struct bus_work name);
/* Drops a reference. NULL is allowed. */
void held_notification_end(struct held_notification *hint);

enum turn_end {
	TURN_DONE,
	TURN_MORE,    /* there is more to do */
	TURN_RETRIES, /* a failure was stored, with the time of the next attempt */
	TURN_FAILED,  /* the backlog backs off exponentially */
};

struct turn {
	enum turn_end end;
	/* For TURN_RETRIES: the time of the next attempt, on the realtime clock. */
	uint64_t until_us;
};

struct backlog_options {
	/* The maximum number of notifications that are held unacknowledged. Further ones are
	 * acknowledged at once, and only the dirty markers then record their work. */
	size_t held_max;
	unsigned doublings; /* how often the pause after a failed turn may double, from 100 ms */
	/* Each metric may be NULL. */
	struct metric *waiting, *retrying, *forgotten, *lag;
};

/* The MODSEQs of the first and last commit for which an account waits. */
struct commit_range {
	uint64_t first, last;
};
#define ANY_COMMIT ((struct commit_range){0, UINT64_MAX})

struct waiting {
	struct due_entry entry; /* must be first; it is in the queue except during a turn */
	struct account_id account;
	uint64_t since_ns;   /* since when the follower has been behind on this account */
	uint64_t renewed_ns; /* when the account changed again during its turn; 0: it has not */
	unsigned failures;   /* the number of consecutive failed turns */
	unsigned faults;     /* those failures that the account itself caused */
	unsigned marks;      /* bits that the follower defines */
	struct commit_range commits, commits_of_turn;
	bool is_retrying;
	struct held_notification *hint, *turn_notification;
};

struct backlog {
	const struct backlog_options *options;
	struct mutex lock;        /* guards the fields below */
	struct condition wake;    /* wakes the threads in backlog_take() */
	struct condition stopped; /* wakes the threads in backlog_pause() */
	struct hash_map waiting;  /* account -> struct waiting */
	struct due_queue due;
	size_t held, retrying;
	/* `forgotten` counts the times that accounts may have been dropped from the backlog.
	 * `remembered` is the count that the last read of the dirty markers has covered. */
	uint64_t forgotten, remembered;
	uint64_t rescan_ns; /* the dirty markers are not read before this time */
	bool is_stopping;
};

/* Borrows the options. */
void backlog_init(struct backlog *backlog, const struct backlog_options *options);
/* Notifications that are still held stay unacknowledged. */
void backlog_done(struct backlog *backlog);

void backlog_stop(struct backlog *backlog);
bool backlog_is_stopping(struct backlog *backlog);
/* Waits until `until_ns`, or until the backlog is stopped. */
void backlog_pause(struct backlog *backlog, uint64_t until_ns);

/* Adds the account. An account that is already waiting keeps its due time. Takes a reference to
 * `hint`, if there is one and it is to be held. Returns false if the backlog is full. */
bool backlog_put(struct backlog *backlog, struct account_id account, uint64_t delay_ns,
	struct held_notification *hint);
/* Like backlog_put(), for a caller that knows the commits. */
bool backlog_put_commits(struct backlog *backlog, struct account_id account,
	struct commit_range commits, uint64_t delay_ns, struct held_notification *hint);
/* Like backlog_put, but an account that is already waiting becomes due within `delay_ns`, unless
 * its last turn has failed. */
void backlog_put_by(struct backlog *backlog, struct account_id account, uint64_t delay_ns);
/* Makes the account due at once, even after a failure, and adds the bits of `marks`, which the
 * follower defines, to its entry. Returns false if the backlog is full. */
bool backlog_hurry(struct backlog *backlog, struct account_id account, unsigned marks);

/* Changes the marks of a waiting account, and returns the earlier ones; 0 if it is not waiting. */
unsigned backlog_mark(
	struct backlog *backlog, struct account_id account, unsigned set, unsigned clear);

/* Waits until an account is due, and takes it. No other thread gets the account until it is given
 * back. Returns false if the backlog is stopped, or if *ret_forgotten is not 0. In the latter case
 * the caller must read the dirty markers and pass *ret_forgotten to backlog_remember.
 * `ret_forgotten` is NULL if the caller finds dropped accounts by itself. */
bool backlog_take(struct backlog *backlog, struct account_id *ret_account, uint64_t *ret_forgotten);
void backlog_end_turn(struct backlog *backlog, struct account_id account, const struct turn *turn);

/* Returns the range of commits that the running turn must process. */
struct commit_range backlog_commits(struct backlog *backlog, struct account_id account);

/* Records that the account itself has caused the current turn to fail. Returns the number of such
 * failures since its last success. */
unsigned backlog_count_fault(struct backlog *backlog, struct account_id account);

/* Records that accounts may have been lost, so that backlog_take() asks for the dirty markers to be
 * read. */
void backlog_forget(struct backlog *backlog);
void backlog_remember(struct backlog *backlog, uint64_t forgotten);
/* Call this if the dirty markers could not be read. They are read again at `at_ns`, and the waiting
 * accounts are processed in the meantime. */
void backlog_remember_later(struct backlog *backlog, uint64_t at_ns);

/* True if the account is waiting, or may have been forgotten. */
bool backlog_has(struct backlog *backlog, struct account_id account);

/* *ret_oldest_ns is when the oldest account began to wait, on the monotonic clock, or 0 if none
 * waits. */
void backlog_status(struct backlog *backlog, size_t *ret_waiting, size_t *ret_retrying,
	uint64_t *ret_oldest_ns);
