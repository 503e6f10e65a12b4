/* Finds out whether the node is idle, in passes. A pass wakes every background thread, and ends
 * when each has looked for work and come to rest again. */

#include "base/background.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/clock.h"

/* The node is idle after this many consecutive passes without a write to the row store. One pass is
 * not enough, because a thread may hand work to another that the pass has already seen. The longest
 * such chain has three threads: the bus, a consumer and the JMAP pusher. */
#define QUIET_PASSES 3

struct worker {
	struct worker *next;
	const char *name;
	void *(*run)(void *);
	void *argument;
	struct condition *_Atomic rests_on; /* NULL while the thread is busy */
	uint64_t woke_in;                   /* the pass in which it last began to look for work */
	_Atomic uint64_t rested_in;         /* set to woke_in once that work is done */
};

static struct mutex lock = MUTEX_INIT; /* guards the list */
static struct worker *workers;
static _Thread_local struct worker *self;
static _Atomic uint64_t current_pass, writes;

static void *run_worker(void *argument)
{
	self = argument;
	void *result = self->run(self->argument);

	AUTO_LOCK(&lock);
	struct worker **at = &workers;
	while (*at != self)
		at = &(*at)->next;
	*at = self->next;
	free(self);
	return result;
}

void background_start(pthread_t *ret_thread, const char *name, void *(*run)(void *), void *argument)
{
	struct worker *worker = HEAP_NEW(struct worker);
	AUTO_LOCK(&lock);
	*worker = (struct worker){workers, name, run, argument};
	workers = worker;
	thread_start(ret_thread, name, run_worker, worker);
}

bool background_try_start(
	pthread_t *ret_thread, const char *name, void *(*run)(void *), void *argument)
{
	struct worker *worker = HEAP_NEW(struct worker);
	AUTO_LOCK(&lock);
	*worker = (struct worker){workers, name, run, argument};
	if (!thread_try_start(ret_thread, name, run_worker, worker)) {
		free(worker);
		return false;
	}
	workers = worker;
	return true;
}

bool background_rest(struct condition *condition, struct mutex *mutex, uint64_t deadline_ns)
{
	if (!self)
		return condition_wait_until(condition, mutex, deadline_ns);

	self->rests_on = condition;
	self->rested_in = self->woke_in;
	condition_wait_until(condition, mutex, deadline_ns);
	self->rests_on = NULL;
	self->woke_in = current_pass;
	/* Report a passed deadline even if the thread was woken as well. */
	return clock_monotonic_ns() < deadline_ns;
}

bool background_poll(struct condition *condition, struct mutex *mutex, uint64_t deadline_ns)
{
	return background_rest(condition, mutex, deadline_ns) && !background_is_awaited();
}

bool background_is_awaited(void)
{
	return self && self->woke_in != self->rested_in;
}

void background_count_write(void)
{
	writes++;
}

/* Wakes the threads that have not finished this pass, and lists them. A wake-up without the
 * thread's mutex can be lost, so the caller repeats this. */
static bool wake_unfinished(uint64_t pass, struct buf *names)
{
	bool is_any = false;
	AUTO_LOCK(&lock);
	for (const struct worker *worker = workers; worker; worker = worker->next) {
		if (worker->rested_in >= pass)
			continue;
		struct condition *condition = worker->rests_on;
		if (condition)
			condition_broadcast(condition);
		if (names)
			buf_printf(names, "%s%s", is_any ? ", " : "", worker->name);
		is_any = true;
	}
	return is_any;
}

bool background_await_idle(uint64_t deadline_ns, struct buf *busy)
{
	for (unsigned quiet = 0; quiet < QUIET_PASSES;) {
		const uint64_t writes_before = writes, pass = ++current_pass;
		while (wake_unfinished(pass, NULL)) {
			clock_sleep_ns(NS_PER_MS);
			if (clock_monotonic_ns() > deadline_ns && wake_unfinished(pass, busy))
				return false;
		}

		quiet = writes == writes_before ? quiet + 1 : 0;
		if (!quiet && clock_monotonic_ns() > deadline_ns) {
			buf_append(busy, SLICE("writes to the row store"));
			return false;
		}
	}
	return true;
}
