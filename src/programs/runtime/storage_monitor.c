#include "programs/runtime/storage_monitor.h"

#include <stdlib.h>
#include <sys/statvfs.h>

#include "programs/runtime/feature_gate.h"
#include "programs/runtime/storage_postgresql.h"
#include "storage/checkpoint/last_backup.h"
#include "storage/engine/cassandra/cassandra_absences.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "users/directory/quota/quota_policy.h"
#include "mail/gc/orphan_guard.h"
#include "programs/runtime/store_check.h"

METRIC_GAUGE_OPTIONAL(disk_free, "disk_free_bytes", "Free space for the data directory");
METRIC_GAUGE_OPTIONAL(disk_size, "disk_size_bytes", "Size of the data directory's file system");
METRIC_GAUGE_OPTIONAL(backup_age, "backup_age_seconds",
	"Age of the newest complete backup; absent if none was made");
HEALTH_SIGNAL(rows_fail, HEALTH_STORAGE, 3,
	"the row store cannot be read; check the database or, with the embedded store, the disk",
	.traits = HEALTH_IS_OUTAGE);

/* The pause after a failed probe. It is short, so that a failure is confirmed and a recovery is
 * noticed soon. */
#define AFTER_FAILURE_NS NS_PER_S
#define ROWS_TIMEOUT_NS (3 * NS_PER_S)

uint64_t storage_probe_interval_ms;
const char *mail_probe_address;
uint64_t mail_probe_interval_ms;
uint64_t health_notify_after_ms;
uint64_t health_dns_interval_ms;
const char *health_ping_url;
bool health_pings_despite_warnings;

enum probe_kind { PROBE_ROWS, PROBE_CONTENT, PROBE_SEARCH, PROBE_KIND_COUNT };

/* Each prober has its own thread, so that a store that hangs does not delay the findings about
 * another. */
struct prober {
	struct storage *storage;
	enum probe_kind kind;
	struct periodic job;
};

struct storage_monitor {
	struct prober probers[PROBE_KIND_COUNT];
};

/* Stops the node if the other nodes have enabled a feature level that this release lacks, as after
 * a long absence. Other errors are ignored here, because feature_gate_pass() reports them to
 * health. */
static void check_feature_level(struct storage *storage)
{
	AUTO_OP(op, "rows probe");
	struct error *err = feature_gate_pass(&op, storage->engine, storage->node);
	if (!err || err->kind != ERR_INVALID)
		return;
	log_error(&op, "release-too-old", FIELD_ERROR(&op, err));
	if (storage->owner.engine_failed)
		storage->owner.engine_failed(storage->owner.context, err->message);
}

static void measure_directory(struct op *op, const struct storage *storage)
{
	struct statvfs disk;
	bool is_known = statvfs(storage->folder, &disk) == 0;
	metric_set(&disk_free, is_known ? (int64_t)(disk.f_bavail * disk.f_frsize) : METRIC_ABSENT);
	metric_set(&disk_size, is_known ? (int64_t)(disk.f_blocks * disk.f_frsize) : METRIC_ABSENT);
	int64_t taken_s = (int64_t)(last_backup_us(op, storage->folder) / US_PER_S);
	int64_t now_s = (int64_t)(clock_realtime_us() / US_PER_S);
	metric_set(&backup_age, taken_s ? MAX_OF(now_s, taken_s) - taken_s : METRIC_ABSENT);
}

static bool probe_rows(struct storage *storage)
{
	AUTO_OP(op, "rows probe");
	measure_directory(&op, storage);
	op.deadline_ns = clock_monotonic_ns() + ROWS_TIMEOUT_NS;
	struct error *err = orphan_guard_refresh(&op, storage->engine);
	if (!err)
		err = quota_default_load(&op, storage->accounts, &(struct quota_limits){0});
	health_record(&rows_fail, &op, err);
	if (!err)
		check_feature_level(storage);
	return !err && (!storage->postgresql || storage_probe_postgresql(storage));
}

/* Repeats the store check, and stops the node if the store must not be served. A store that does
 * not answer is left for the other probes to report. */
static bool may_serve(struct storage *storage)
{
	AUTO_OP(op, "store check");
	struct error *err = storage->owner.engine_failed ? store_check_again(&op, storage) : NULL;
	if (!err || err->kind != ERR_INVALID)
		return true;
	log_error(&op, "store-unusable", FIELD_ERROR(&op, err));
	storage->owner.engine_failed(storage->owner.context, err->message);
	return false;
}

static bool probe(struct prober *prober)
{
	struct storage *storage = prober->storage;
	if (prober->kind == PROBE_CONTENT)
		return may_serve(storage) &&
		       content_probe(&storage->content, &prober->job.is_stopping);
	return prober->kind == PROBE_SEARCH ? search_probe(storage->search) : probe_rows(storage);
}

/* A round never fails, because each probe reports through its own health signal. */
static struct error *probe_round(struct op *op, void *prober, uint64_t *ret_pause_ns)
{
	bool is_healthy = probe(prober);
	uint64_t pause_ns = storage_probe_interval_ms * NS_PER_MS;
	*ret_pause_ns = is_healthy ? pause_ns : MIN_OF(pause_ns, AFTER_FAILURE_NS);
	return NULL;
}

static bool has_outage_signal(struct arena *arena)
{
	struct health_report report = {.arena = arena};
	health_report_add_signals(&report);
	return health_report_outages(&report) > 0;
}

/* Returns a finding if Cassandra is unavailable, or NULL. A lost majority alone is no outage,
 * because the fallback consistency levels may keep mail going. */
static const char *find_cassandra_outage(struct arena *arena, const struct storage *storage)
{
	struct cql_host *hosts;
	size_t count, local = 0, down = 0;
	cql_cluster_hosts(storage->cluster, arena, &hosts, &count);
	for (size_t i = 0; i < count; i++) {
		local += hosts[i].is_local;
		down += hosts[i].is_local && !hosts[i].is_up;
	}
	const char *unreadable = health_signal_finding(&rows_fail, arena);
	if (down && (unreadable || !storage_is_in_reach(storage) ||
			    (2 * down >= local && has_outage_signal(arena))))
		return arena_printf(arena, "Cassandra is unavailable, so mail and logins fail; %s",
			absences_advise_on_outage(arena, hosts, count));
	return unreadable && !storage->engine->has_remote_datacenters
		       ? arena_printf(arena,
				 "Cassandra is unavailable, so mail and logins fail; %s",
				 unreadable)
		       : NULL;
}

const char *storage_find_outage(struct arena *arena, const struct storage *storage)
{
	if (storage->cluster)
		return find_cassandra_outage(arena, storage);
	if (!storage->postgresql)
		return NULL;
	const char *finding = health_signal_finding(&rows_fail, arena);
	finding = finding ? finding : storage_find_postgresql_outage(arena);
	/* A database that is out of reach is reported before the probes confirm it, because other
	 * work is already failing. */
	return finding || storage_postgresql_is_in_reach(storage) ? finding : rows_fail.problem;
}

struct storage_monitor *storage_monitor_start(struct storage *storage)
{
	struct storage_monitor *monitor = HEAP_NEW(struct storage_monitor);
	for (int i = 0; i < PROBE_KIND_COUNT; i++) {
		struct prober *prober = &monitor->probers[i];
		*prober = (struct prober){.storage = storage, .kind = (enum probe_kind)i};
		periodic_start(&prober->job, "health-probe", 0, probe_round, prober);
	}
	return monitor;
}

void storage_monitor_stop(struct storage_monitor *monitor)
{
	if (!monitor)
		return;
	for (int i = 0; i < PROBE_KIND_COUNT; i++)
		periodic_cancel(&monitor->probers[i].job);
	for (int i = 0; i < PROBE_KIND_COUNT; i++)
		periodic_stop(&monitor->probers[i].job);
	free(monitor);
}
