/* Starts and stops the background threads that work on the stores. */

#include "programs/holdfastd/storage_work.h"

#include "base/clock.h"
#include "base/clock_guard.h"
#include "base/log.h"
#include "base/metric.h"
#include "storage/consistency/levels.h"
#include "programs/holdfastd/site_watch.h"
#include "mail/gc/gc.h"
#include "mta/repository/manage.h"
#include "programs/runtime/app_settings.h"

METRIC_COUNTER(
	reclaimed, "reclaimed_blobs_total", "Content objects removed after the grace period");
METRIC_COUNTER(unfinished_removed, "unfinished_content_removed_total",
	"Partly stored content objects removed");
METRIC_COUNTER(reclaim_failures, "reclaim_failures_total", "Garbage collection rounds that failed");

#define WORK_INTERVAL_NS (100 * NS_PER_MS)
/* What is not cleaned up in this time is in the next round. */
#define CLEAN_UP_NS (10 * NS_PER_S)
#define CHECK_CLUSTER_NS (3 * NS_PER_S)
#define HELP_INTERVAL_NS (20 * NS_PER_MS)

/* While all levels are well nothing tells the prober of the first failure: it looks so often. */
#define PROBE_LOOK_NS (25 * NS_PER_MS)
#define NICENESS 5 /* who asks for something comes first */

/* A backup that begins and a server that stops wait for one removal, not for a round. */
static bool may_reclaim(void *context)
{
	struct storage *storage = context;
	if (!clock_is_trusted())
		return false;
	return !storage->reclaimer.is_stopping && !checkpoints_are_wanted(storage->checkpoints);
}

static struct error *compact(struct op *op, struct storage *storage)
{
	const struct engine_compaction request = {.goes_on = may_reclaim, .context = storage};
	if (!may_reclaim(storage))
		return &periodic_not_due;
	struct error *err = engine_compact(storage->engine, op, &request);
	storage->needs_compaction = err != NULL;
	if (err && (err->kind == ERR_CANCELLED || err->kind == ERR_EXISTS))
		return &periodic_not_due;
	if (err)
		log_warn(op, "compaction-failed", FIELD_ERROR(op, err));
	return err ? op_wrap(op, err, "compaction") : NULL;
}

static struct error *reclaim(struct op *op, struct storage *storage)
{
	size_t removed = 0;
	/* Whoever copies a checkpoint will come for its content. */
	if (!checkpoints_begin_removal(storage->checkpoints))
		return &periodic_not_due;
	size_t unfinished = 0;
	const uint64_t deadline_ns = op->deadline_ns;
	struct error *err = mail_store_collect_garbage(
		op, storage->mails, mail_settings.grace_ms * 1000, may_reclaim, storage, &removed);
	op->deadline_ns = clock_monotonic_ns() + CLEAN_UP_NS;
	struct error *left =
		may_reclaim(storage)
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
	/* Others wait for copies of what was committed only where those do not go with it. */
	if (!storage->cluster)
		thread_be_nice(NICENESS);
	mail_store_work(op, storage->mails);
	*ret_pause_ns = WORK_INTERVAL_NS;
	return NULL;
}

/* Once after the start, which does not wait for it: none of it is a reason not to serve. */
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

/* A step that was cancelled must not hide the failure of another. */
static struct error *worse_of(struct error *first, struct error *second)
{
	return first && (first->kind != ERR_CANCELLED || !second) ? first : second;
}

/* By itself: a content store that hangs must not hold up what is owed to rows. */
static struct error *reclaim_now_and_then(struct op *op, void *argument, uint64_t *ret_pause_ns)
{
	struct storage *storage = argument;
	if (!storage->reclaimed_ns) {
		thread_be_nice(NICENESS);
		if (storage->cluster)
			check_cluster(storage);
		storage->reclaimed_ns = clock_monotonic_ns();
		storage->needs_compaction = true; /* the last process may have left some undone */
	}
	*ret_pause_ns = WORK_INTERVAL_NS;
	if (app_config.role == ROLE_FRONT ||
		clock_monotonic_ns() - storage->reclaimed_ns < storage_gc_interval_ms * NS_PER_MS)
		return &periodic_not_due;
	if (!clock_is_trusted())
		return &periodic_not_due;
	struct error *err = repositories_expire(op, storage->mails, may_reclaim, storage);
	err = worse_of(err, reclaim(op, storage));
	/* In a shared database, rows expire whatever this node has removed. */
	storage->needs_compaction |= storage->engine->is_shared;
	if (storage->needs_compaction && storage->engine->ops->compact)
		err = worse_of(err, compact(op, storage));
	storage->reclaimed_ns = clock_monotonic_ns();
	return err;
}

static struct error *probe(struct op *op, void *engine, uint64_t *ret_pause_ns)
{
	uint64_t due_ns = levels_probe(op, engine), now_ns = clock_monotonic_ns();
	*ret_pause_ns = due_ns > now_ns ? MIN_OF(due_ns - now_ns, PROBE_LOOK_NS) : 0;
	return NULL;
}

static struct error *watch_sites(struct op *op, void *mails, uint64_t *ret_pause_ns)
{
	(void)op;
	site_watch_once(mails);
	*ret_pause_ns = NS_PER_S;
	return NULL;
}

/* Who finds nothing to do, as when one helper does it all, comes again later each time. */
static struct error *help(struct op *op, void *argument, uint64_t *ret_pause_ns)
{
	struct storage_helper *helper = argument;
	bool is_busy = mail_helper_work(op, helper->helper);
	*ret_pause_ns = helper->pause_ns =
		is_busy ? HELP_INTERVAL_NS : MIN_OF(helper->pause_ns * 2, WORK_INTERVAL_NS);
	return NULL;
}

/* Where each write is a round trip, one thread could not keep up with many accounts. */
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
	if (storage->cluster)
		start_cluster_work(storage);
	periodic_start(&storage->worker, "background", WORK_INTERVAL_NS, work, storage);
	storage->reclaimer.has_long_rounds = true;
	storage->reclaimer.failures = (struct health_signal){.concern = HEALTH_STORAGE,
		.problem = "the removal of deleted and expired mail keeps failing, so its space is "
			   "not freed; check the content store and the row store",
		.threshold = 2};
	periodic_start(&storage->reclaimer, "reclaim", 0, reclaim_now_and_then, storage);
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
	if (!storage->cluster)
		return;
	periodic_stop(&storage->prober);
	periodic_stop(&storage->site_watcher);
	for (unsigned i = 0; i < STORAGE_HELPERS; i++) {
		periodic_stop(&storage->helpers[i].job);
		mail_helper_free(storage->helpers[i].helper);
	}
}
