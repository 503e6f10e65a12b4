#include "base/parallel.h"

#include <stdatomic.h>

#include "base/sync.h"
#include "base/world.h"

#define THREADS ((size_t)16)
#define THREADS_WIDE ((size_t)48)

struct shared_work {
	parallel_work work;
	void *context;
	size_t count;
	atomic_size_t next;
};

struct worker {
	struct shared_work *all;
	struct op op;
	struct error *err;
	pthread_t thread;
	bool is_started;
};

static void *work_until_done(void *argument)
{
	struct worker *worker = argument;
	struct shared_work *all = worker->all;
	for (size_t index = all->next++; index < all->count; index = all->next++) {
		struct arena_mark mark = arena_mark(&worker->op.arena);
		worker->err = all->work(&worker->op, all->context, index);
		if (worker->err)
			all->next = all->count;
		else
			arena_release(&worker->op.arena, mark);
	}
	return NULL;
}

struct error *parallel_each_on(
	struct op *op, size_t threads, size_t count, parallel_work work, void *context)
{
	struct shared_work all = {.work = work, .context = context, .count = count};
	struct worker workers[PARALLEL_THREADS_MAX];
	struct error *err = NULL;
	/* The simulation has one thread. */
	size_t width = world_hooks || op->may_not_wait ? 1 : MIN_OF(count, threads);
	for (size_t i = 0; i < width; i++) {
		struct worker *worker = &workers[i];
		*worker = (struct worker){.all = &all, .op = *op};
		arena_init(&worker->op.arena);
		worker->op.overlapped = NULL;
		worker->op.watcher = NULL;
		/* The caller is the last worker, so the work is done even if no thread starts. */
		if (i + 1 < width)
			worker->is_started = thread_try_start(
				&worker->thread, "parallel", work_until_done, worker);
		else
			work_until_done(worker);
	}
	for (size_t i = 0; i < width; i++) {
		struct worker *worker = &workers[i];
		if (worker->is_started)
			thread_join(worker->thread);
		err = err ? err : op_error_copy(op, worker->err);
		op->has_to_wait |= worker->op.has_to_wait;
		op->has_unsent_change |= worker->op.has_unsent_change;
		op_done(&worker->op);
	}
	return err;
}

struct error *parallel_each(struct op *op, size_t count, parallel_work work, void *context)
{
	return parallel_each_on(op, THREADS, count, work, context);
}

struct error *parallel_each_wide(struct op *op, size_t count, parallel_work work, void *context)
{
	return parallel_each_on(op, THREADS_WIDE, count, work, context);
}
