/* Runs the steps of mta/queue/steps.h on threads. Workers are started as they are needed. */

#include "mta/queue/workers.h"

#include <stdlib.h>

#include "base/background.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/shortage.h"
#include "base/sync.h"
#include "mta/queue/internal.h"

HEALTH_SIGNAL(lease_health, HEALTH_QUEUE, 20,
	"this node cannot keep its share of the mail queue, so it cannot queue mail; "
	"check the row store",
	.traits = HEALTH_IS_OUTAGE);
HEALTH_SIGNAL(scan_health, HEALTH_QUEUE, 20,
	"the mail queue cannot be read, so deferred mail is not retried; check the row store",
	.traits = HEALTH_IS_OUTAGE);
HEALTH_SIGNAL(inherit_health, HEALTH_QUEUE, 10,
	"the mail queue of a lost data centre cannot be taken over; check the row store");
HEALTH_SIGNAL(work_health, HEALTH_QUEUE, 10, "queued mail cannot be processed; check the row store",
	.traits = HEALTH_IS_OUTAGE);

#define STEP_INTERVAL_NS (250 * NS_PER_MS)
#define STEP_DEADLINE_NS (10 * NS_PER_S)
#define RELEASE_DEADLINE_NS (2 * NS_PER_S)
#define IDLE_WAIT_NS (60 * NS_PER_S)
#define WARNING_INTERVAL_NS (10 * NS_PER_S)
/* When the system refuses further threads or processes (tasks), at least this many workers remain,
 * so that one slow receiver does not hold up all mail. */
#define WORKERS_MIN ((size_t)2)
/* After a shortage of tasks, one more worker is allowed at this interval. */
#define REGAIN_NS (30 * NS_PER_S)

struct worker {
	struct queue_workers *all;
	pthread_t thread;
	enum { WORKER_UNUSED, WORKER_RUNNING, WORKER_RETIRED } state;
};

struct queue_workers {
	struct queue *queue;
	void (*tick)(void *context);
	void *context;
	pthread_t keeper, scanner, heir;

	struct mutex lock;
	struct condition stopping;
	bool is_stopping;
	struct worker *slots;
	size_t count, idle, limit;
	size_t halved_to; /* the limit after the shortage of tasks at halved_ns */
	uint64_t halved_ns;
	uint64_t shortage_ns; /* the time of the last shortage of tasks that was seen */
	uint64_t warned_ns;
};

/* Returns false when the workers must stop. */
static bool pause_for(struct queue_workers *workers, uint64_t duration_ns)
{
	uint64_t until_ns = clock_monotonic_ns() + duration_ns;
	AUTO_LOCK(&workers->lock);
	while (duration_ns && !workers->is_stopping &&
		background_poll(&workers->stopping, &workers->lock, until_ns))
		;
	return !workers->is_stopping;
}

static void report_step(struct queue_workers *workers, struct health_signal *signal, struct op *op,
	const struct error *err)
{
	health_record(signal, op, err);
	if (!err || err->kind == ERR_CANCELLED)
		return;
	AUTO_LOCK(&workers->lock);
	if (workers->warned_ns && clock_monotonic_ns() - workers->warned_ns < WARNING_INTERVAL_NS)
		return;
	workers->warned_ns = clock_monotonic_ns();
	log_warn(op, "queue-step-failed", FIELD_TEXT("step", op->name), FIELD_ERROR(op, err));
}

static void *keep_leases(void *argument)
{
	struct queue_workers *workers = argument;
	do {
		AUTO_OP(op, "queue lease");
		op.deadline_ns = clock_monotonic_ns() + queue_config.lease_ms * NS_PER_MS / 2;
		report_step(workers, &lease_health, &op, queue_keep_leases(&op, workers->queue));
	} while (pause_for(workers, STEP_INTERVAL_NS));
	return NULL;
}

static void *scan(void *argument)
{
	struct queue_workers *workers = argument;
	uint64_t ticked_ns = 0;
	for (bool has_more = false; pause_for(workers, has_more ? 0 : STEP_INTERVAL_NS);) {
		AUTO_OP(op, "queue scan");
		op.deadline_ns = clock_monotonic_ns() + STEP_DEADLINE_NS;
		report_step(workers, &scan_health, &op, queue_scan(&op, workers->queue, &has_more));
		if (clock_monotonic_ns() - ticked_ns >= NS_PER_S) {
			ticked_ns = clock_monotonic_ns();
			workers->tick(workers->context);
		}
	}
	return NULL;
}

static void *inherit(void *argument)
{
	struct queue_workers *workers = argument;
	for (bool has_more = false; pause_for(workers, has_more ? 0 : NS_PER_S);) {
		AUTO_OP(op, "queue takeover");
		op.deadline_ns = clock_monotonic_ns() + STEP_DEADLINE_NS;
		report_step(workers, &inherit_health, &op,
			queue_inherit(&op, workers->queue, &has_more));
	}
	return NULL;
}

static void *work(void *argument);

/* Returns how many workers may run. The caller holds the lock. An attempt needs a child process
 * besides its thread, so workers that had used up the system's limit on tasks (threads and
 * processes) could never send. A shortage of tasks therefore halves the number of workers, and
 * halves it again if the shortage persists. */
static size_t allowed_workers(struct queue_workers *workers)
{
	const uint64_t shortage_ns = shortage_of_tasks_ns();
	if (!shortage_ns)
		return workers->limit;

	const uint64_t regained = (clock_monotonic_ns() - workers->halved_ns) / REGAIN_NS;
	const size_t allowed = MIN_OF(workers->halved_to + regained, workers->limit);
	const bool is_new = shortage_ns != workers->shortage_ns;
	workers->shortage_ns = shortage_ns;
	if (!is_new || workers->count > allowed)
		return allowed;

	workers->halved_ns = shortage_ns;
	workers->halved_to = MAX_OF(workers->count / 2, WORKERS_MIN);
	return workers->halved_to;
}

/* The calling worker is about to be busy. If it was the last idle one, this starts another worker
 * where the limit allows. */
static void leave_idle(struct queue_workers *workers)
{
	AUTO_LOCK(&workers->lock);
	if (--workers->idle || workers->is_stopping || workers->count >= allowed_workers(workers))
		return;

	struct worker *spare = workers->slots;
	while (spare->state == WORKER_RUNNING)
		spare++;
	if (spare->state == WORKER_RETIRED)
		thread_join(spare->thread);

	const bool is_started = background_try_start(&spare->thread, "outbound", work, spare);
	spare->state = is_started ? WORKER_RUNNING : WORKER_UNUSED;
	workers->count += is_started;
	workers->idle += is_started;
}

/* Returns false if there are too many workers, and this one must end. */
static bool stay_idle(struct worker *worker, bool was_busy)
{
	struct queue_workers *workers = worker->all;
	AUTO_LOCK(&workers->lock);
	workers->idle += was_busy;
	if (workers->is_stopping || workers->count <= allowed_workers(workers))
		return true;

	worker->state = WORKER_RETIRED;
	workers->count--;
	workers->idle--;
	return false;
}

static void *work(void *argument)
{
	struct worker *worker = argument;
	struct queue_workers *workers = worker->all;
	for (bool was_busy = false; stay_idle(worker, was_busy);) {
		uint64_t until_ns = clock_monotonic_ns() + IDLE_WAIT_NS;
		struct queue_job *job = queue_take(workers->queue, until_ns);
		was_busy = job != NULL;
		if (!job && clock_monotonic_ns() < until_ns)
			break;
		if (!job)
			continue;

		AUTO_OP(op, "queue attempt");
		leave_idle(workers);
		report_step(workers, &work_health, &op, queue_work(&op, workers->queue, job));
	}
	return NULL;
}

struct queue_workers *queue_workers_start(
	struct queue *queue, void (*tick)(void *context), void *context)
{
	struct queue_workers *workers = HEAP_NEW(struct queue_workers);
	*workers = (struct queue_workers){.queue = queue,
		.tick = tick,
		.context = context,
		.count = 1,
		.idle = 1,
		.limit = queue_config.concurrency + LOCAL_CONCURRENCY};
	workers->halved_to = workers->limit;
	workers->slots = heap_alloc(workers->limit * sizeof(*workers->slots));
	for (size_t i = 0; i < workers->limit; i++)
		workers->slots[i] =
			(struct worker){workers, .state = i ? WORKER_UNUSED : WORKER_RUNNING};

	mutex_init(&workers->lock);
	condition_init(&workers->stopping);
	background_start(&workers->keeper, "queue-lease", keep_leases, workers);
	background_start(&workers->scanner, "queue-scan", scan, workers);
	if (queue->engine->sites)
		background_start(&workers->heir, "queue-takeover", inherit, workers);
	background_start(&workers->slots->thread, "outbound", work, workers->slots);
	return workers;
}

void queue_workers_stop(struct queue_workers *workers)
{
	if (!workers)
		return;
	mutex_lock(&workers->lock);
	workers->is_stopping = true;
	condition_broadcast(&workers->stopping);
	mutex_unlock(&workers->lock);
	for (size_t i = 0; i < workers->limit; i++)
		if (workers->slots[i].state != WORKER_UNUSED)
			thread_join(workers->slots[i].thread);
	if (workers->queue->engine->sites)
		thread_join(workers->heir);
	thread_join(workers->scanner);
	thread_join(workers->keeper);
	AUTO_OP(op, "queue release");
	op.deadline_ns = clock_monotonic_ns() + RELEASE_DEADLINE_NS;
	report_step(workers, &lease_health, &op, queue_release(&op, workers->queue));
	condition_done(&workers->stopping);
	mutex_done(&workers->lock);
	free(workers->slots);
	free(workers);
}
