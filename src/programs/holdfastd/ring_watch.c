#include "programs/holdfastd/ring_watch.h"

#include <stdlib.h>

#include "base/clock.h"
#include "programs/runtime/storage_monitor.h"
#include "storage/commit/gone_back.h"

#define ABSENCES_FILE "CASSANDRA_ABSENCES"
#define TIMEOUT_NS (5 * NS_PER_S)

HEALTH_SIGNAL(accounts_went_back, HEALTH_STORAGE, 1,
	"accounts fail temporarily because Cassandra's replicas lack changes that they had "
	"confirmed; start or restart no node, start all hosts, and run `nodetool repair --full` on "
	"each. Only if that does not help, run `holdfastctl repair ADDRESS --accept-loss`",
	.traits = HEALTH_IS_OUTAGE);

struct ring_watch {
	struct storage *storage;
	const struct data_directory *data;
	struct arena arena;
	struct periodic job;
};

static struct error *watch_round(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	const struct ring_watch *watch = context;
	struct storage *storage = watch->storage;
	*ret_pause_ns = storage_probe_interval_ms * NS_PER_MS;

	op->deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
	const char *accounts = commit_recheck_gone_back(op, mail_store_commit(storage->mails));
	if (accounts)
		health_raise(&accounts_went_back, accounts);
	else
		health_clear(&accounts_went_back);

	/* An error is ignored here, because cassandra_health() meets it too, and reports it. */
	const char *text;
	op->deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
	if (cassandra_observe_hosts(op, storage->cluster, &storage->cassandra, &text))
		return &periodic_not_due;
	return text ? data_directory_write_line(op, watch->data, ABSENCES_FILE, text) : NULL;
}

struct ring_watch *ring_watch_start(struct storage *storage, const struct data_directory *data)
{
	if (!storage->cluster)
		return NULL;
	struct ring_watch *watch = HEAP_NEW(struct ring_watch);
	*watch = (struct ring_watch){storage, data};
	storage->cassandra.absences_file = data_directory_file(&watch->arena, data, ABSENCES_FILE);
	periodic_start(&watch->job, "ring-watch", 0, watch_round, watch);
	return watch;
}

void ring_watch_stop(struct ring_watch *watch)
{
	if (!watch)
		return;
	periodic_stop(&watch->job);
	watch->storage->cassandra.absences_file = NULL;
	arena_done(&watch->arena);
	free(watch);
}
