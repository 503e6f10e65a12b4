#include "net/session/lane.h"

#include <assert.h>
#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>
#include <time.h>

#include "base/sync.h"
#include "net/session/session_private.h"
#include "base/hash_map.h"
#include "base/suspects.h"

#define IDLE_MAX_S 20

enum worker_state { WORKER_UNUSED, WORKER_RUNNING, WORKER_ENDED };

struct worker {
	enum worker_state state; /* under the queue's lock */
	struct lane_queue *queue;
	pthread_t thread;
	struct worker *next_idle; /* under the queue's lock */
	struct lane_task *given;  /* handed to an idle worker; NULL: it must exit */
	bool was_spare;           /* no other was idle when it was given its task */
	struct uuid account;      /* of its last task, which may be freed by now */
	sem_t wake;
};

/* What one account has in a lane. */
struct share {
	size_t admitted;                /* tasks that are queued or running */
	struct lane_task *first, *last; /* each is admitted when one of those ends */
};

/* Never has both queued tasks and idle workers. */
struct lane_queue {
	struct mutex lock;
	struct lane_task *first, **last; /* under lock */
	struct worker *idle;             /* under lock */
	bool stopping;                   /* under lock */
	struct worker *workers;
	size_t worker_count;
	size_t running_count; /* under lock */
	bool has_starting;    /* under lock: a new worker has not looked for a task yet */
	const char *name;
	struct hash_map shares; /* under lock: account -> struct share */
	size_t share_max;       /* 0: accounts are not counted */
};

static struct lane_queue queues[LANE_COUNT];

static void *work(void *argument);

/* With the lock held. A worker that is about to be busy leaves a spare one behind. The submitter
 * does not start it, because a thread inherits its creator's priority. If the system has no thread
 * left, tasks wait for the running workers. */
static void ensure_spare(struct lane_queue *queue)
{
	if (queue->idle || queue->has_starting || queue->stopping ||
		queue->running_count == queue->worker_count)
		return;
	struct worker *worker = queue->workers;
	while (worker->state == WORKER_RUNNING)
		worker++;
	if (worker->state == WORKER_ENDED)
		thread_join(worker->thread);
	queue->has_starting = thread_try_start(&worker->thread, queue->name, work, worker);
	worker->state = queue->has_starting ? WORKER_RUNNING : WORKER_UNUSED;
	queue->running_count += queue->has_starting;
}

/* The first idle worker stays as the spare. One that is not listed has just been given a task. */
static bool retire(struct worker *worker)
{
	struct lane_queue *queue = worker->queue;
	AUTO_LOCK(&queue->lock);
	for (struct worker *before = queue->idle; before; before = before->next_idle)
		if (before->next_idle == worker) {
			before->next_idle = worker->next_idle;
			worker->state = WORKER_ENDED;
			queue->running_count--;
			return true;
		}
	return false;
}

/* False if the worker has retired. A jump of the clock changes only when it does. */
static bool wait_for_task(struct worker *worker)
{
	while (sem_timedwait(
		       &worker->wake, &(struct timespec){.tv_sec = time(NULL) + IDLE_MAX_S}) != 0)
		if (errno == ETIMEDOUT && retire(worker))
			return false;
	return true;
}

/* These three are called with the lock held. */
static void append(struct lane_queue *queue, struct lane_task *task)
{
	task->next = NULL;
	*queue->last = task;
	queue->last = &task->next;
}

/* False: the account has its share, so the task waits for one of the account's own. */
static bool admit(struct lane_queue *queue, struct lane_task *task)
{
	if (!queue->share_max || uuid_is_nil(task->account))
		return true;
	struct share *share = hash_map_find(&queue->shares, uuid_as_slice(&task->account));
	if (!share) {
		share = HEAP_NEW(struct share);
		hash_map_put(&queue->shares, uuid_as_slice(&task->account), share);
	}
	if (share->admitted < queue->share_max) {
		share->admitted++;
		return true;
	}

	task->next = NULL;
	*(share->first ? &share->last->next : &share->first) = task;
	share->last = task;
	return false;
}

/* The caller takes a task next, so none is left queued beside an idle worker. */
static void release(struct lane_queue *queue, struct uuid account)
{
	struct share *share = hash_map_find(&queue->shares, uuid_as_slice(&account));
	if (!share)
		return;
	struct lane_task *task = share->first;
	if (task) {
		share->first = task->next;
		append(queue, task);
	} else if (!--share->admitted) {
		free(hash_map_remove(&queue->shares, uuid_as_slice(&account)));
	}
}

/* Returns the worker's next task, waiting if there is none. Idle workers form a stack, because the
 * last one to run still has warm CPU caches. Each waits on its own semaphore: waiters on a shared
 * condition would contend for its lock when they wake. */
static struct lane_task *take(struct worker *worker, bool is_new)
{
	struct lane_queue *queue = worker->queue;
	{
		AUTO_LOCK(&queue->lock);
		if (!is_new)
			release(queue, worker->account);
		struct lane_task *task = queue->first;
		queue->has_starting &= !is_new;
		if (task) {
			ensure_spare(queue);
			queue->first = task->next;
			if (!queue->first)
				queue->last = &queue->first;
		}
		if (task || queue->stopping)
			return task;
		worker->next_idle = queue->idle;
		queue->idle = worker;
	}
	if (!wait_for_task(worker))
		return NULL;
	if (worker->was_spare) {
		AUTO_LOCK(&queue->lock);
		ensure_spare(queue);
	}
	return worker->given;
}

static void give(struct worker *worker, struct lane_task *task)
{
	worker->given = task;
	sem_post(&worker->wake);
}

static void *work(void *argument)
{
	struct worker *worker = argument;
	for (struct lane_task *task = take(worker, true); task; task = take(worker, false)) {
		worker->account = task->account;
		task->run(task);
		suspect_end_reading(NULL); /* a long command goes on in another thread */
	}
	return NULL;
}

static void queue_start(struct lane_queue *queue, const char *name, uint64_t threads)
{
	*queue = (struct lane_queue){
		.worker_count = threads ? (size_t)threads : 1, .running_count = 1, .name = name};
	mutex_init(&queue->lock);
	queue->last = &queue->first;
	queue->workers = heap_alloc(queue->worker_count * sizeof(*queue->workers));
	for (size_t i = 0; i < queue->worker_count; i++) {
		struct worker *worker = &queue->workers[i];
		*worker = (struct worker){.queue = queue};
		sem_init(&worker->wake, 0, 0);
	}
	queue->workers->state = WORKER_RUNNING;
	thread_start(&queue->workers->thread, name, work, queue->workers);
}

static void queue_stop(struct lane_queue *queue)
{
	AUTO_LOCK(&queue->lock);
	queue->stopping = true;
	while (queue->idle) {
		struct worker *worker = queue->idle;
		queue->idle = worker->next_idle;
		give(worker, NULL);
	}
}

static void queue_join(struct lane_queue *queue)
{
	for (size_t i = 0; i < queue->worker_count; i++) {
		if (queue->workers[i].state != WORKER_UNUSED)
			thread_join(queue->workers[i].thread);
		sem_destroy(&queue->workers[i].wake);
	}
	free(queue->workers);
}

/* With remote stores, more threads pay: a waiting thread is cheap, and concurrent requests are
 * batched. A group commit cannot have more changes than there are threads to submit them. */
static uint64_t threads_of(enum lane lane, bool waits)
{
	static const uint64_t usual[LANE_COUNT] = {
		[LANE_STORE] = 32, [LANE_BULK] = 16, [LANE_DELIVER] = 64, [LANE_LOGIN] = 16};
	static const uint64_t waiting[LANE_COUNT] = {
		[LANE_STORE] = 256, [LANE_BULK] = 64, [LANE_DELIVER] = 128, [LANE_LOGIN] = 64};
	uint64_t wanted = session_config.lane_threads[lane];
	return wanted ? wanted : waits ? waiting[lane] : usual[lane];
}

void lanes_start(bool waits)
{
	static const char *const names[LANE_COUNT] = {[LANE_QUICK] = "quick",
		[LANE_STORE] = "store",
		[LANE_BULK] = "bulk",
		[LANE_DELIVER] = "deliver",
		[LANE_LOGIN] = "login",
		[LANE_AUTH] = "auth"};
	for (size_t i = 0; i < LANE_COUNT; i++)
		queue_start(&queues[i], names[i], threads_of(i, waits));

	/* The other lanes run short tasks, or work for clients that have no account yet. */
	static const enum lane shared[] = {LANE_STORE, LANE_BULK, LANE_DELIVER};
	for (size_t i = 0; i < ARRAY_SIZE(shared); i++)
		queues[shared[i]].share_max = MAX_OF(queues[shared[i]].worker_count * 3 / 4, 1);
}

void lanes_stop(void)
{
	for (size_t i = 0; i < LANE_COUNT; i++)
		queue_stop(&queues[i]);
	for (size_t i = 0; i < LANE_COUNT; i++)
		queue_join(&queues[i]);
	/* Only now, because a thread of one lane may have been submitting to another. */
	for (size_t i = 0; i < LANE_COUNT; i++) {
		hash_map_done(&queues[i].shares);
		mutex_done(&queues[i].lock);
		queues[i] = (struct lane_queue){0};
	}
}

void lane_submit(enum lane lane, struct lane_task *task)
{
	struct lane_queue *queue = &queues[lane];
	struct worker *worker;
	{
		AUTO_LOCK(&queue->lock);
		assert(queue->last);
		if (!admit(queue, task))
			return;
		worker = queue->idle;
		if (worker) {
			queue->idle = worker->next_idle;
			worker->was_spare = !queue->idle;
		} else {
			append(queue, task);
		}
	}
	if (worker)
		give(worker, task);
}

bool lane_has_waiting_tasks(enum lane lane)
{
	AUTO_LOCK(&queues[lane].lock);
	return queues[lane].first;
}
