/* Replicates maildrop deletes and records usage, each at its own interval. */

#include "base/periodic.h"
#include "programs/holdfastd/maildrop_worker.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/last_run.h"
#include "events/consumer/usage.h"
#include "programs/runtime/storage.h"

#define TICK_NS (100 * NS_PER_MS)
#define LAST_ROUND_NS (2 * NS_PER_S)

struct maildrop_worker {
	struct maildrops *drops;
	const char *folder;
	uint64_t usage_delay_ns;
	struct periodic recorder, collector;
};

static bool goes_on(void *context)
{
	const struct periodic *job = context;
	return !job->is_stopping;
}

static struct error *log_failure(struct op *op, struct error *err)
{
	if (err && err->kind != ERR_CANCELLED)
		log_warn(op, "maildrop-work-failed", FIELD_ERROR(op, err));
	return err;
}

static struct error *record_usage(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct maildrop_worker *worker = context;
	*ret_pause_ns = worker->usage_delay_ns;
	return log_failure(
		op, maildrops_record_usage(op, worker->drops, goes_on, &worker->recorder));
}

static uint64_t collect_pause_ns(void)
{
	return MAX_OF(storage_gc_interval_ms * NS_PER_MS, TICK_NS);
}

static struct error *collect(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct maildrop_worker *worker = context;
	*ret_pause_ns = collect_pause_ns();
	struct error *err = maildrops_collect(op, worker->drops, goes_on, &worker->collector);
	if (goes_on(&worker->collector))
		last_run_record(worker->folder, DATA_MAILDROPS_COLLECTED);
	return log_failure(op, err);
}

struct maildrop_worker *maildrop_worker_start(struct maildrops *drops, const char *folder)
{
	struct maildrop_worker *worker = HEAP_NEW(struct maildrop_worker);
	struct consumer usage;
	usage_consumer(NULL, &usage);
	worker->drops = drops;
	worker->folder = folder;
	worker->usage_delay_ns = MAX_OF(usage.delay_ms * NS_PER_MS, TICK_NS);
	worker->recorder.failures.concern = worker->collector.failures.concern = HEALTH_STORAGE;
	worker->collector.has_long_rounds = true;
	periodic_start(
		&worker->recorder, "maildrop-usage", worker->usage_delay_ns, record_usage, worker);
	const uint64_t pause_ns = collect_pause_ns(),
		       age_ns = last_run_age_ns(folder, DATA_MAILDROPS_COLLECTED);
	periodic_start(&worker->collector, "maildrop-delete", pause_ns - MIN_OF(age_ns, pause_ns),
		collect, worker);
	return worker;
}

void maildrop_worker_stop(struct maildrop_worker *worker)
{
	if (!worker)
		return;
	periodic_cancel(&worker->collector);
	periodic_stop(&worker->recorder);
	periodic_stop(&worker->collector);
	AUTO_OP(op, "maildrops");
	op.deadline_ns = clock_monotonic_ns() + LAST_ROUND_NS;
	(void)log_failure(&op, maildrops_record_usage(&op, worker->drops, NULL, NULL));
	free(worker);
}
