#pragma once

/* Pools of worker threads. Each lane has its own queue and threads, so an engine that hangs under
 * one kind of work does not block the others. To rule out deadlock, a worker waits only for I/O or
 * for a worker that is already running, never for a queued task. Thread-safe. */

#include "base/op.h"

enum lane {
	LANE_QUICK,   /* memory only: NOOP, CAPABILITY, EHLO */
	LANE_STORE,   /* short reads and writes of the stores */
	LANE_BULK,    /* long responses: FETCH, SEARCH, RETR */
	LANE_DELIVER, /* incoming mail */
	LANE_LOGIN,   /* logins, which may wait for a directory or an OpenID provider */
	LANE_AUTH,    /* password hashes, tens of milliseconds of CPU time each */
	LANE_COUNT,
};

/* Embed it in the work item. It can be in only one queue at a time. */
struct lane_task {
	void (*run)(struct lane_task *task);
	struct lane_task *next;
	/* The account that it works for; nil: none. One account gets only a part of a lane's
	 * threads. */
	struct uuid account;
	uint64_t tenant; /* the tenant's key, as in base/fair_share.h */
};

/* Starts each lane with one thread; more start and end with the load. `waits`: the stores are
 * remote, so work mostly waits, and lanes without a configured size get more threads. */
void lanes_start(bool waits);

/* Lets queued tasks finish, then joins the threads. */
void lanes_stop(void);

/* Runs task->run on a thread of the lane. The task belongs to the lane until then. */
void lane_submit(enum lane lane, struct lane_task *task);

/* Does a task wait for a thread, or for its tenant's share of them? */
bool lane_has_waiting_tasks(enum lane lane);
