#include "base/periodic.h"

#include "base/background.h"
#include "base/buf.h"
#include "base/clock.h"

#define MINUTE_NS (60 * NS_PER_S)
#define HOUR_NS (60 * MINUTE_NS)
/* A job that pauses no longer than this is polling for work, and keeps no schedule. */
#define POLLING_NS (250 * NS_PER_MS)

/* One lock for all jobs, because a job may be woken before it starts and after it has stopped. */
static struct mutex lock = MUTEX_INIT;
static struct periodic *running;

struct error periodic_not_due = {.kind = ERR_CANCELLED, .message = "no work was due"};

/* Sleeps until the next round is due or the job is woken. Returns false if the job must stop. */
static bool pause_for(struct periodic *job, uint64_t pause_ns)
{
	uint64_t until_ns = clock_monotonic_ns() + pause_ns;
	AUTO_LOCK(&lock);
	job->round_begun_ns = 0;
	while (!job->is_stopping && !job->is_woken &&
		(pause_ns <= POLLING_NS ? background_poll : background_rest)(
			&job->changed, &lock, until_ns))
		continue;
	job->is_woken = false;
	job->round_begun_ns = clock_monotonic_ns();
	return !job->is_stopping;
}

static uint64_t run_round(struct periodic *job)
{
	AUTO_OP(op, job->name);
	uint64_t pause_ns = 0;
	struct error *err = job->round(&op, job->context, &pause_ns);
	if (!err)
		job->succeeded_ns = clock_monotonic_ns();
	else if (err->kind != ERR_CANCELLED)
		err = op_wrap(&op, err, "the job %s has not succeeded for %llu min", job->name,
			(unsigned long long)((clock_monotonic_ns() - job->succeeded_ns) /
					     MINUTE_NS));
	health_record(&job->failures, &op, err);
	return pause_ns;
}

static void *repeat_rounds(void *argument)
{
	struct periodic *job = argument;
	for (uint64_t pause_ns = job->first_pause_ns; pause_for(job, pause_ns);)
		pause_ns = run_round(job);
	return NULL;
}

void periodic_start(struct periodic *job, const char *name, uint64_t first_pause_ns,
	periodic_round round, void *context)
{
	AUTO_LOCK(&lock);
	job->name = name;
	job->next = running;
	running = job;
	job->round_begun_ns = 0;
	job->round = round;
	job->context = context;
	job->first_pause_ns = first_pause_ns;
	job->is_stopping = false;
	job->is_running = true;
	job->succeeded_ns = clock_monotonic_ns();
	if (!job->failures.problem)
		job->failures.problem = "background work keeps failing, and is tried again until "
					"its cause is removed";
	if (!job->failures.threshold)
		job->failures.threshold = 3;
	health_register(&job->failures);
	condition_init(&job->changed);
	background_start(&job->thread, name, repeat_rounds, job);
}

void periodic_wake(struct periodic *job)
{
	AUTO_LOCK(&lock);
	job->is_woken = true;
	if (job->is_running)
		condition_signal(&job->changed);
}

void periodic_cancel(struct periodic *job)
{
	job->is_stopping = true;
	periodic_wake(job);
}

void periodic_stop(struct periodic *job)
{
	periodic_cancel(job);
	if (!job->is_running)
		return;
	thread_join(job->thread);
	health_clear(&job->failures);
	health_unregister(&job->failures);
	AUTO_LOCK(&lock);
	job->is_running = false;
	condition_done(&job->changed);
	struct periodic **at = &running;
	while (*at != job)
		at = &(*at)->next;
	*at = job->next;
}

void periodic_find_stuck(struct health_report *report)
{
	struct buf names = buf_in(report->arena);
	AUTO_LOCK(&lock);
	const uint64_t now_ns = clock_monotonic_ns();
	for (const struct periodic *job = running; job; job = job->next) {
		const uint64_t hours = (now_ns - job->round_begun_ns) / HOUR_NS;
		if (job->round_begun_ns && hours >= (job->has_long_rounds ? 24U : 1U))
			buf_printf(&names, "%s%s for %llu h", names.len ? ", " : "", job->name,
				(unsigned long long)hours);
	}
	if (names.len)
		health_report_add_as(report, HEALTH_SERVICE, HEALTH_IS_LOCAL,
			arena_printf(report->arena,
				"background work is stuck; look for a disk or mount that hangs, "
				"and restart the node: " SLICE_FMT,
				SLICE_ARG(buf_as_slice(&names))));
}
