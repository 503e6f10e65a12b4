/* Starts and stops the background threads that work on the stores. */

#include "programs/holdfastd/storage_work.h"

#include "base/clock.h"
#include "node/clock_guard.h"
#include "node/last_run.h"
#include "base/log.h"
#include "base/metric.h"
#include "storage/bucket/blob_s3.h"
#include "storage/cluster/collectors.h"
#include "storage/consistency/levels.h"
#include "programs/holdfastd/site_watch.h"
#include "mail/gc/gc.h"
#include "mta/repository/manage.h"
#include "programs/holdfastd/maildrop_worker.h"
#include "programs/runtime/app_settings.h"

METRIC_COUNTER(
	reclaimed, "reclaimed_blobs_total", "Content objects removed after the grace period");
METRIC_COUNTER(unfinished_removed, "unfinished_content_removed_total",
	"Partly stored content objects removed");
METRIC_COUNTER(reclaim_failures, "reclaim_failures_total", "Garbage collection rounds that failed");

#define WORK_INTERVAL_NS (100 * NS_PER_MS)
/* The time budget for removing unfinished content. The next round continues. */
#define CLEAN_UP_NS (10 * NS_PER_S)
#define CHECK_CLUSTER_NS (3 * NS_PER_S)
#define HELP_INTERVAL_NS (20 * NS_PER_MS)

/* The prober's polling interval. Nothing wakes it when a consistency level first fails. */
#define PROBE_INTERVAL_NS (25 * NS_PER_MS)
#define NICENESS 5 /* client requests have priority */

/* Checked between batches, so that a checkpoint or a shutdown waits for one batch, not for a whole
 * round. */
static bool may_collect(void *context)
{
	struct storage *storage = context;
	if (!clock_is_trusted())
		return false;
	return !storage->reclaimer.is_stopping && !checkpoints_are_wanted(storage->checkpoints);
}

static struct error *compact(struct op *op, struct storage *storage)
{
	const struct engine_compaction request = {.goes_on = may_collect, .context = storage};
	if (!may_collect(storage))
		return &periodic_not_due;
	struct error *err = engine_compact(storage->engine, op, &request);
	storage->needs_compaction = err != NULL;
	if (err && (err->kind == ERR_CANCELLED || err->kind == ERR_EXISTS))
		return &periodic_not_due;
	if (err)
		log_warn(op, "compaction-failed", FIELD_ERROR(op, err));
	return err ? op_wrap(op, err, "compaction") : NULL;
}

static struct error *collect_own_shards(struct op *op, struct storage *storage, size_t *ret_removed)
{
	struct node_info *nodes = NULL;
	size_t count = 0;
	if (storage->engine->is_shared)
		TRY(node_list(op, storage->engine, &nodes, &count));
	const struct gc_request request = {
		.shards = collector_shards(nodes, count, storage->node, storage_gc_interval_ms),
		.grace_us = mail_settings.grace_ms * 1000,
		.goes_on = may_collect,
		.context = storage};
	return mail_store_collect_shards(op, storage->mails, &request, ret_removed);
}

/* Returns true if the bucket must not remove objects now. No round of garbage collection may begin
 * then, because it deletes rows before their content. Any other error is left for the round to
 * report. */
static bool is_removal_put_off(const struct content_source *content)
{
	AUTO_OP(op, "reclaim");
	op.deadline_ns = clock_monotonic_ns() + CHECK_CLUSTER_NS;
	return blob_s3_removal_is_deferred(blob_s3_check_removal(&op, content_bucket(content)));
}

static struct error *reclaim(struct op *op, struct storage *storage)
{
	size_t removed = 0;
	if (is_removal_put_off(&storage->content))
		return &periodic_not_due;
	/* A checkpoint that is being copied still needs the content that it refers to. */
	if (!checkpoints_begin_removal(storage->checkpoints))
		return &periodic_not_due;
	size_t unfinished = 0;
	const uint64_t deadline_ns = op->deadline_ns;
	struct error *err = collect_own_shards(op, storage, &removed);
	storage_gc_is_stuck = err && !removed;
	op->deadline_ns = clock_monotonic_ns() + CLEAN_UP_NS;
	struct error *left =
		may_collect(storage)
			? blob_clean_up(storage->blobs, op,
				  clock_realtime_us() - mail_settings.grace_ms * 1000, &unfinished)
			: NULL;
	op->deadline_ns = deadline_ns;
	err = err ? err : left;
	checkpoints_end_removal(storage->checkpoints);
	metric_add(&reclaimed, (int64_t)removed);
	metric_add(&unfinished_removed, (int64_t)unfinished);
	if (err) {
		metric_add(&reclaim_failures, 1);
		log_warn(op, "reclaim-failed", FIELD_ERROR(op, err));
	}
	storage->needs_compaction |= removed || unfinished;
	return err;
}

static struct error *work(struct op *op, void *argument, uint64_t *ret_pause_ns)
{
	struct storage *storage = argument;
	/* With Cassandra the priority stays normal: projections are written after the commit there,
	 * and other operations wait for them. */
	if (!storage->cluster)
		thread_be_nice(NICENESS);
	mail_store_work(op, storage->mails);
	*ret_pause_ns = WORK_INTERVAL_NS;
	return NULL;
}

/* Runs once, in the background after the start, because none of its findings is a reason not to
 * serve. */
static void check_cluster(struct storage *storage)
{
	AUTO_OP(op, "check Cassandra");
	struct slice *findings;
	size_t count;
	op.deadline_ns = clock_monotonic_ns() + CHECK_CLUSTER_NS;
	cassandra_health(&op, storage->cluster, &storage->cassandra, &findings, &count);
	for (size_t i = 0; i < count; i++)
		log_warn(&op, "cassandra-doubtful", FIELD_SLICE("what", findings[i]));
}

/* Returns the error to report. A cancelled step must not hide the failure of another step. */
static struct error *worse_of(struct error *first, struct error *second)
{
	return first && (first->kind != ERR_CANCELLED || !second) ? first : second;
}

/* Collects garbage when it is due. This job has its own thread, so that a hanging content store
 * cannot delay the projections. */
static struct error *collect_periodically(struct op *op, void *argument, uint64_t *ret_pause_ns)
{
	struct storage *storage = argument;
	if (!storage->reclaimed_ns) {
		thread_be_nice(NICENESS);
		if (storage->cluster)
			check_cluster(storage);
		storage->reclaimed_ns = clock_monotonic_ns();
		storage->reclaim_credit_ns = last_run_age_ns(storage->folder, DATA_COLLECTED);
		/* The previous process may have left a compaction undone. */
		storage->needs_compaction = true;
	}
	*ret_pause_ns = WORK_INTERVAL_NS;
	const uint64_t interval_ns = storage_gc_interval_ms * NS_PER_MS;
	if (app_config.role == ROLE_FRONT ||
		clock_monotonic_ns() - storage->reclaimed_ns + storage->reclaim_credit_ns <
			interval_ns)
		return &periodic_not_due;
	if (!clock_is_trusted())
		return &periodic_not_due;
	struct error *err = repositories_expire(op, storage->mails, may_collect, storage);
	struct error *outcome = reclaim(op, storage);
	err = worse_of(err, outcome);
	/* A round that was postponed, as by the wait for the clone check after a start, is tried
	 * again soon. */
	const bool is_done = outcome != &periodic_not_due && may_collect(storage);
	storage->reclaim_credit_ns =
		is_done ? 0
			: interval_ns - MIN_OF(interval_ns, app_config.token_period_ms * NS_PER_MS);
	if (is_done)
		last_run_record(storage->folder, DATA_COLLECTED);
	/* A shared database is compacted in every round, because its rows expire even if this node
	 * has removed nothing. */
	storage->needs_compaction |= storage->engine->is_shared;
	if (storage->needs_compaction && storage->engine->ops->compact)
		err = worse_of(err, compact(op, storage));
	storage->reclaimed_ns = clock_monotonic_ns();
	return err;
}

static struct error *probe(struct op *op, void *engine, uint64_t *ret_pause_ns)
{
	uint64_t due_ns = levels_probe(op, engine), now_ns = clock_monotonic_ns();
	*ret_pause_ns = due_ns > now_ns ? MIN_OF(due_ns - now_ns, PROBE_INTERVAL_NS) : 0;
	return NULL;
}

static struct error *watch_sites(struct op *op, void *mails, uint64_t *ret_pause_ns)
{
	site_watch_once(mails);
	*ret_pause_ns = NS_PER_S;
	return NULL;
}

/* An idle helper backs off exponentially, from HELP_INTERVAL_NS to WORK_INTERVAL_NS. */
static struct error *help(struct op *op, void *argument, uint64_t *ret_pause_ns)
{
	struct storage_helper *helper = argument;
	bool is_busy = mail_helper_work(op, helper->helper);
	*ret_pause_ns = helper->pause_ns =
		is_busy ? HELP_INTERVAL_NS : MIN_OF(helper->pause_ns * 2, WORK_INTERVAL_NS);
	return NULL;
}

/* Starts the prober, the data centre watcher and the helper threads. There are several helpers
 * because each write to a cluster takes a round trip. */
static void start_cluster_work(struct storage *storage)
{
	periodic_start(&storage->prober, "prober", 0, probe, storage->engine);
	periodic_start(&storage->site_watcher, "sites", NS_PER_S, watch_sites, storage->mails);
	for (unsigned i = 0; i < STORAGE_HELPERS; i++)
		storage->helpers[i] = (struct storage_helper){.pause_ns = HELP_INTERVAL_NS,
			.helper = mail_helper_new(storage->mails, i, STORAGE_HELPERS)};
	for (unsigned i = 0; i < STORAGE_HELPERS; i++)
		periodic_start(&storage->helpers[i].job, "helper", HELP_INTERVAL_NS, help,
			&storage->helpers[i]);
}

void storage_start(struct storage *storage)
{
	storage->is_working = true;
	search_start(storage->search);
	consumers_start(storage->consumers);
	if (storage->maildrops)
		storage->maildrop_worker =
			maildrop_worker_start(storage->maildrops, storage->folder);
	if (storage->cluster)
		start_cluster_work(storage);
	periodic_start(&storage->worker, "background", WORK_INTERVAL_NS, work, storage);
	storage->reclaimer.has_long_rounds = true;
	storage->reclaimer.failures = (struct health_signal){.concern = HEALTH_STORAGE,
		.problem = "the removal of deleted and expired mail keeps failing, so its space is "
			   "not freed; check the content store and the row store",
		.threshold = 2};
	periodic_start(&storage->reclaimer, "reclaim", 0, collect_periodically, storage);
}

void storage_stop_working(struct storage *storage)
{
	if (!storage->is_working)
		return;
	periodic_cancel(&storage->worker);
	periodic_cancel(&storage->reclaimer);
	periodic_cancel(&storage->prober);
	periodic_cancel(&storage->site_watcher);
	for (unsigned i = 0; i < STORAGE_HELPERS; i++)
		periodic_cancel(&storage->helpers[i].job);
	mail_store_stop_work(storage->mails);
	periodic_stop(&storage->worker);
	periodic_stop(&storage->reclaimer);
	maildrop_worker_stop(storage->maildrop_worker);
	if (!storage->cluster)
		return;
	periodic_stop(&storage->prober);
	periodic_stop(&storage->site_watcher);
	for (unsigned i = 0; i < STORAGE_HELPERS; i++) {
		periodic_stop(&storage->helpers[i].job);
		mail_helper_free(storage->helpers[i].helper);
	}
}
