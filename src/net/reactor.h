#pragma once

/* A thread with an event loop. Only a descriptor's own reactor thread touches it; other threads
 * post tasks to that reactor. */

#include "base/macros.h"

struct reactor;
struct event_base;

/* Embed it in the work item. It can be in only one queue at a time. */
struct reactor_task {
	void (*run)(struct reactor_task *task);
	struct reactor_task *next;
};

struct reactor *reactor_new(unsigned number);
void reactor_start(struct reactor *reactor);

/* Ends the loop when the tasks posted so far have run, and joins the thread. */
void reactor_stop(struct reactor *reactor);
void reactor_free(struct reactor *reactor);

/* Any thread. */
void reactor_post(struct reactor *reactor, struct reactor_task *task);

/* Runs the task after a delay. Call it on the reactor's thread. */
void reactor_post_later(struct reactor *reactor, struct reactor_task *task, uint64_t delay_ns);

/* For attaching events to the loop. Use it before reactor_start, or on the reactor's thread. */
struct event_base *reactor_base(struct reactor *reactor);

/* Posts a probe to every running reactor. False: one has not run the previous call's probe yet. */
bool reactors_respond(void);
