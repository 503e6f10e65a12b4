/* A lane grows by keeping one spare thread, up to its limit, and other idle threads end after 20
 * seconds. In the store, bulk and deliver lanes, a task must be admitted before it is queued: first
 * within its account's share of the threads, and then within its tenant's. A task over either share
 * waits in a backlog, and the end of a task admits the next. So one busy account or tenant cannot
 * occupy a whole lane. */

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
#include "base/fair_share.h"

#define IDLE_MAX_S 20

enum worker_state { WORKER_UNUSED, WORKER_RUNNING, WORKER_ENDED };

struct worker {
	enum worker_state state; /* under the queue's lock */
	struct lane_queue *queue;
	pthread_t thread;
	struct worker *next_idle; /* under the queue's lock */
	struct lane_task *given;  /* handed to an idle worker; NULL: it must exit */
	bool was_spare;           /* it was the only idle worker when it got its task */
	struct uuid account;      /* of its last task, which may be freed by now */
	uint64_t tenant;          /* of the same task */
	sem_t wake;
};

/* Tasks that wait until their account or their tenant may run another. */
struct backlog {
	struct lane_task *first, *last;
};

/* One account's tasks in a lane. */
struct share {
	size_t admitted; /* tasks that are not in this backlog */
	struct backlog backlog;
};

/* A lane. It never has queued tasks and idle workers at the same time. */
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
	struct hash_map shares;    /* under lock: account -> struct share */
	size_t share_max;          /* 0: neither accounts nor tenants are counted */
	struct fair_share tenants; /* under lock: tasks that are queued or running */
	struct hash_map backlogs;  /* under lock: tenant -> struct backlog, while it has tasks */
};

static struct lane_queue queues[LANE_COUNT];

static void *work(void *argument);

/* Starts a spare worker unless one is idle. The caller is a worker that is about to be busy, and
 * holds the lock. A task's submitter never calls this, because a thread inherits its creator's
 * priority. If the system has no thread left, tasks wait for the running workers. */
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

/* Takes an idle worker off the idle list, so that its thread can end. Returns false for the first
 * one on the list, which stays as the spare, and for one that has just been given a task. */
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

/* Returns false if the worker has retired. The timeout uses the realtime clock, which is harmless:
 * a jump only makes the worker retire earlier or later. */
static bool wait_for_task(struct worker *worker)
{
	while (sem_timedwait(
		       &worker->wake, &(struct timespec){.tv_sec = time(NULL) + IDLE_MAX_S}) != 0)
		if (errno == ETIMEDOUT && retire(worker))
			return false;
	return true;
}

/* ---- Admission. The caller holds the lock. ---- */

static void append(struct lane_queue *queue, struct lane_task *task)
{
	task->next = NULL;
	*queue->last = task;
	queue->last = &task->next;
}

static void backlog_add(struct backlog *backlog, struct lane_task *task)
{
	task->next = NULL;
	*(backlog->first ? &backlog->last->next : &backlog->first) = task;
	backlog->last = task;
}

static struct lane_task *backlog_take(struct backlog *backlog)
{
	struct lane_task *task = backlog->first;
	backlog->first = task->next;
	return task;
}

/* Queues as much of the tenant's backlog as its share allows. A tenant without a task in the lane
 * is always allowed one, so the end of a task is sure to call this again for the rest. */
static void admit_backlog(struct lane_queue *queue, uint64_t tenant)
{
	const struct slice key = slice_of(&tenant, sizeof(tenant));
	struct backlog *backlog = tenant ? hash_map_find(&queue->backlogs, key) : NULL;
	if (!backlog)
		return;
	while (backlog->first &&
		fair_share_allows(&queue->tenants, queue->worker_count, tenant, 1)) {
		fair_share_take(&queue->tenants, tenant, 1);
		append(queue, backlog_take(backlog));
	}
	if (!backlog->first)
		free(hash_map_remove(&queue->backlogs, key));
}

static void admit_for_tenant(struct lane_queue *queue, struct lane_task *task)
{
	const uint64_t tenant = task->tenant;
	const struct slice key = slice_of(&tenant, sizeof(tenant));
	struct backlog *backlog = tenant ? hash_map_find(&queue->backlogs, key) : NULL;
	if (!backlog && fair_share_allows(&queue->tenants, queue->worker_count, tenant, 1)) {
		fair_share_take(&queue->tenants, tenant, 1);
		append(queue, task);
		return;
	}

	if (!backlog) {
		backlog = HEAP_NEW(struct backlog);
		hash_map_put(&queue->backlogs, key, backlog);
	}
	backlog_add(backlog, task);
	admit_backlog(queue, tenant);
}

/* Returns false if the account has used up its share; the task then waits until another of the
 * account's tasks ends. An account of a tenant gets half the usual share, because a tenant has at
 * most half of the lane. */
static bool admit_for_account(struct lane_queue *queue, struct lane_task *task)
{
	if (uuid_is_nil(task->account))
		return true;
	struct share *share = hash_map_find(&queue->shares, uuid_as_slice(&task->account));
	if (!share) {
		share = HEAP_NEW(struct share);
		hash_map_put(&queue->shares, uuid_as_slice(&task->account), share);
	}
	if (share->admitted < (task->tenant ? MAX_OF(queue->share_max / 2, 1) : queue->share_max)) {
		share->admitted++;
		return true;
	}
	backlog_add(&share->backlog, task);
	return false;
}

static void admit(struct lane_queue *queue, struct lane_task *task)
{
	if (!queue->share_max)
		append(queue, task);
	else if (admit_for_account(queue, task))
		admit_for_tenant(queue, task);
}

/* Releases the shares that the worker's finished task held, and admits waiting tasks. */
static void release(struct lane_queue *queue, const struct worker *worker)
{
	if (!queue->share_max)
		return;
	fair_share_release(&queue->tenants, worker->tenant, 1);
	admit_backlog(queue, worker->tenant);

	struct share *share = hash_map_find(&queue->shares, uuid_as_slice(&worker->account));
	if (share && share->backlog.first)
		admit_for_tenant(queue, backlog_take(&share->backlog));
	else if (share && !--share->admitted)
		free(hash_map_remove(&queue->shares, uuid_as_slice(&worker->account)));
}

static struct lane_task *dequeue(struct lane_queue *queue)
{
	struct lane_task *task = queue->first;
	queue->first = task->next;
	if (!queue->first)
		queue->last = &queue->first;
	return task;
}

/* Gives the queued tasks to idle workers, and returns the list of those workers. The caller passes
 * it to wake_workers, best after it has released the lock. */
static struct worker *assign_idle(struct lane_queue *queue)
{
	struct worker *assigned = NULL;
	while (queue->first && queue->idle) {
		struct worker *worker = queue->idle;
		queue->idle = worker->next_idle;
		worker->was_spare = !queue->idle;
		worker->given = dequeue(queue);
		worker->next_idle = assigned;
		assigned = worker;
	}
	return assigned;
}

/* ---- Workers ---- */

static void wake_workers(struct worker *assigned)
{
	while (assigned) {
		struct worker *worker = assigned;
		assigned = worker->next_idle;
		sem_post(&worker->wake);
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
			release(queue, worker);
		struct lane_task *task = queue->first ? dequeue(queue) : NULL;
		queue->has_starting &= !is_new;
		/* The end of one task may have admitted several. */
		wake_workers(assign_idle(queue));
		if (task)
			ensure_spare(queue);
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

static void *work(void *argument)
{
	struct worker *worker = argument;
	for (struct lane_task *task = take(worker, true); task; task = take(worker, false)) {
		worker->account = task->account;
		worker->tenant = task->tenant;
		task->run(task);
		/* A command that returned STEP_MORE may continue on another thread. */
		suspect_end_reading(NULL);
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
		worker->given = NULL;
		sem_post(&worker->wake);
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

/* Remote stores get more threads, because a waiting thread is cheap and concurrent requests are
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
	/* Free the queues only after all threads have ended, because a thread of one lane may
	 * submit to another. */
	for (size_t i = 0; i < LANE_COUNT; i++) {
		hash_map_done(&queues[i].shares);
		hash_map_done(&queues[i].backlogs);
		fair_share_done(&queues[i].tenants);
		mutex_done(&queues[i].lock);
		queues[i] = (struct lane_queue){0};
	}
}

void lane_submit(enum lane lane, struct lane_task *task)
{
	struct lane_queue *queue = &queues[lane];
	struct worker *assigned;
	{
		AUTO_LOCK(&queue->lock);
		assert(queue->last);
		admit(queue, task);
		assigned = assign_idle(queue);
	}
	wake_workers(assigned);
}

bool lane_has_waiting_tasks(enum lane lane)
{
	AUTO_LOCK(&queues[lane].lock);
	return queues[lane].first || queues[lane].backlogs.count;
}
