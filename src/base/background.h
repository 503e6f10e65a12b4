#pragma once

/* Threads that do background work, and a way for tests to wait until all of them are idle.
 *
 * Such a thread counts as busy except while it is in background_rest() or background_poll(). In
 * other threads, both functions are the same as condition_wait_until(). */

#include "base/buf.h"
#include "base/sync.h"

/* As thread_start(). `name`, and each condition that the thread rests on, must outlive it. */
void background_start(
	pthread_t *ret_thread, const char *name, void *(*run)(void *), void *argument);
/* As background_start(), but returns false if the system cannot start a thread. */
MUST_CHECK bool background_try_start(
	pthread_t *ret_thread, const char *name, void *(*run)(void *), void *argument);

/* Waits while nothing is due. Whenever it returns, the caller must look for work again. */
bool background_rest(struct condition *condition, struct mutex *mutex, uint64_t deadline_ns);

/* The same for a thread that finds its work by polling. While a test waits for the node to become
 * idle, it returns false before the deadline, so that the caller polls at once. */
bool background_poll(struct condition *condition, struct mutex *mutex, uint64_t deadline_ns);

/* Is a test waiting for this thread? Then work that is delayed only to be batched is due now. */
bool background_is_awaited(void);

/* Reports a write to the row store, which may give any thread new work. */
void background_count_write(void);

/* Waits until no background work is running or due. At the deadline it returns false, and appends
 * what is still busy to `busy`. */
bool background_await_idle(uint64_t deadline_ns, struct buf *busy);
