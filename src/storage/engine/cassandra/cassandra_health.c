#include "storage/engine/cassandra/cassandra_private.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/metric.h"
#include "storage/engine/cassandra/cassandra_repairs.h"

METRIC_GAUGE_OPTIONAL(repaired, "cassandra_repaired_microseconds",
	"When the last successful full repair of the keyspace ended; 0 if none was seen");

/* With more clock skew than this, plain writes and deletes from different nodes can take effect in
 * the wrong order. MODSEQs are not affected. */
#define SKEW_MAX_US (2 * US_PER_S)
/* A repair must finish within the tables' gc_grace_seconds, or deleted rows may reappear. */
#define REPAIR_MAX_S 864000
/* Tools that repair range by range leave thousands of rows of history. */
#define HISTORY_PAGE_ROWS 1000
#define HISTORY_ROWS_MAX 100000

struct health {
	struct op *op;
	struct cql_cluster *cluster;
	const struct cassandra_options *options;
	struct slice *items;
	size_t count;
	size_t capacity;
};

static void add(struct health *health, const char *text)
{
	if (health->count == health->capacity) {
		size_t capacity = health->capacity ? health->capacity * 2 : 16;
		struct slice *items = ARENA_ARRAY(&health->op->arena, struct slice, capacity);
		if (health->count)
			memcpy(items, health->items, health->count * sizeof(*items));
		health->items = items;
		health->capacity = capacity;
	}
	health->items[health->count++] = slice_from_cstr(text);
}

/* Queries one host, or any host if `host` is NULL. */
static struct error *ask(
	struct health *health, const char *host, const char *text, struct cql_result *ret_result)
{
	struct cql_bound bound = {.text = text};
	struct cql_request request = {.statements = &bound,
		.count = 1,
		.level = CQL_ONE,
		.idempotent = true,
		.host = host};
	struct cql_failure why;
	struct error *err = cql_execute(health->op, health->cluster, &request, ret_result, &why);
	return err ? op_wrap(health->op, err, "ask %s", host ? host : "the cluster") : NULL;
}

static struct error *setting_of(
	struct health *health, const char *host, const char *name, struct slice *ret_value)
{
	struct cql_result result;
	*ret_value = SLICE_NONE;
	TRY(ask(health, host,
		arena_printf(&health->op->arena,
			"SELECT value FROM system_views.settings WHERE name = '%s'", name),
		&result));
	if (result.row_count)
		*ret_value = cql_to_bytes(cql_at(&result, 0, 0));
	return NULL;
}

static struct error *check_settings(struct health *health, const char *host)
{
	struct arena *arena = &health->op->arena;
	struct slice value;
	TRY(setting_of(health, host, "paxos_variant", &value));
	if (value.len && !slice_equal_nocase(value, SLICE("v2")))
		add(health, arena_printf(arena,
				    "host %s: paxos_variant is " SLICE_FMT
				    "; v2 needs half the round trips for a commit",
				    host, SLICE_ARG(value)));
	TRY(setting_of(health, host, "commitlog_sync", &value));
	if (slice_equal_nocase(value, SLICE("periodic")))
		add(health, arena_printf(arena,
				    "host %s: commitlog_sync is periodic, so a power failure of "
				    "all replicas loses the last seconds of acknowledged writes; "
				    "use group or batch",
				    host));
	return NULL;
}

static struct error *check_clock(struct health *health, const char *host)
{
	struct cql_result result;
	int64_t host_ms;
	int64_t before_us = (int64_t)clock_realtime_us();
	TRY(ask(health, host, "SELECT toUnixTimestamp(now()) FROM system.local", &result));
	int64_t after_us = (int64_t)clock_realtime_us();
	if (!result.row_count || !cql_to_bigint(cql_at(&result, 0, 0), &host_ms))
		return op_fail(health->op, ERR_CORRUPT, "host %s does not report its time", host);
	int64_t skew_us = host_ms * 1000 - (before_us + after_us) / 2;
	if (llabs(skew_us) > (int64_t)SKEW_MAX_US + (after_us - before_us) / 2)
		add(health, arena_printf(&health->op->arena,
				    "host %s: its clock is %.1f s %s this node's; synchronise both "
				    "with NTP",
				    host, (double)llabs(skew_us) / 1e6,
				    skew_us > 0 ? "ahead of" : "behind"));
	return NULL;
}

/* A failed check becomes a finding, and the other checks still run. */
static void add_failure(struct health *health, const struct error *err)
{
	if (err)
		add(health, error_chain(&health->op->arena, err));
}

static struct error *check_host(struct health *health, const char *host)
{
	TRY(check_settings(health, host));
	return check_clock(health, host);
}

static void check_hosts(struct health *health)
{
	struct cql_host *hosts;
	size_t count;
	cql_cluster_hosts(health->cluster, &health->op->arena, &hosts, &count);
	for (size_t i = 0; i < count; i++) {
		const char *host = hosts[i].address;
		if (!hosts[i].is_up) {
			if (hosts[i].is_foreign)
				add(health, arena_printf(&health->op->arena,
						    "host %s belongs to a different Cassandra "
						    "cluster and is not "
						    "used: check which machine has this address",
						    host));
			else if (hosts[i].is_local)
				add(health, arena_printf(&health->op->arena,
						    "host %s of the local data centre cannot be "
						    "reached; start it, or check the network",
						    host));
			continue;
		}
		/* The nodes of another data centre check its hosts. */
		if (hosts[i].is_local)
			add_failure(health, check_host(health, host));
	}
}

struct history {
	struct repair_run *runs; /* the successful ones */
	size_t count;
};

static void add_runs(struct arena *arena, const struct cql_result *page, struct history *history)
{
	history->runs = arena_grow(arena, history->runs, history->count * sizeof(struct repair_run),
		(history->count + page->row_count + 1) * sizeof(struct repair_run));
	for (size_t i = 0; i < page->row_count; i++) {
		struct repair_run run = {.tables = cql_to_bytes(cql_at(page, i, 2)),
			.ranges = cql_to_bytes(cql_at(page, i, 3)),
			.options = cql_to_bytes(cql_at(page, i, 4))};
		if (cql_at(page, i, 1).length <= 0 &&
			cql_to_bigint(cql_at(page, i, 0), &run.finished_ms))
			history->runs[history->count++] = run;
	}
}

static struct error *read_history(struct health *health, struct history *history)
{
	struct op *op = health->op;
	struct cql_bound bound = {.text = arena_printf(&op->arena,
					  "SELECT finished_at, exception_message, "
					  "columnfamily_names, successful_ranges, "
					  "options FROM system_distributed.parent_repair_history "
					  "WHERE keyspace_name = '%s' "
					  "LIMIT %d ALLOW FILTERING",
					  health->options->keyspace, HISTORY_ROWS_MAX)};
	struct cql_request request = {.statements = &bound,
		.count = 1,
		.level = CQL_ONE,
		.idempotent = true,
		.page_rows = HISTORY_PAGE_ROWS};
	do {
		struct cql_result page;
		struct cql_failure why;
		struct error *err = cql_execute(op, health->cluster, &request, &page, &why);
		if (!err && page.column_count != 5)
			err = op_fail(
				op, ERR_INTERNAL, "%zu columns instead of 5", page.column_count);
		if (err)
			return op_wrap(op, err, "read Cassandra's repair history");
		add_runs(&op->arena, &page, history);
		request.paging_state = page.paging_state;
	} while (request.paging_state.len);
	return NULL;
}

/* Of "dc1=3"; NULL where there are several. */
static const char *only_datacenter(struct health *health)
{
	struct slice replication = slice_from_cstr(health->options->replication);
	if (slice_find_char(replication, ',') < replication.len)
		return NULL;
	return arena_cstr(&health->op->arena,
		slice_trim(slice_range(replication, 0, slice_find_char(replication, '='))));
}

struct error *cassandra_last_repair(struct replicated *store, struct op *op, uint64_t *ret_us)
{
	const struct cassandra *cassandra = cassandra_of(store);
	const struct cassandra_options options = {
		.keyspace = cassandra->keyspace, .replication = cassandra->replication};
	struct health health = {.op = op, .cluster = cassandra->cluster, .options = &options};
	struct history history = {0};
	TRY(read_history(&health, &history));
	*ret_us = 1000 * (uint64_t)repairs_complete_since(
				 &op->arena, history.runs, history.count, only_datacenter(&health));
	return NULL;
}

static struct error *check_repair(struct health *health)
{
	struct history history = {0};
	TRY(read_history(health, &history));
	int64_t newest_ms = repairs_needed_since(
		&health->op->arena, history.runs, history.count, only_datacenter(health));
	metric_set(&repaired, newest_ms * 1000);
	int64_t age_s = ((int64_t)(clock_realtime_us() / 1000) - newest_ms) / 1000;
	/* With one copy, nodetool repairs nothing and records nothing. */
	const bool has_one_copy =
		only_datacenter(health) &&
		slice_ends_with(
			slice_trim(slice_from_cstr(health->options->replication)), SLICE("=1"));
	if (has_one_copy || (newest_ms && age_s <= REPAIR_MAX_S))
		return NULL;
	struct arena *arena = &health->op->arena;
	const char *keyspace = health->options->keyspace;
	const char *problem = newest_ms ? arena_printf(arena,
						  "the last complete repair of keyspace %s ended "
						  "%lld days ago, and gc_grace_seconds is 10 days",
						  keyspace, (long long)(age_s / 86400))
					: arena_printf(arena, "keyspace %s has %s", keyspace,
						  history.count ? "been repaired only in part"
								: "never been repaired");
	add(health,
		arena_printf(arena,
			"%s; run `nodetool repair %s` on every Cassandra host, once a week%s",
			problem, keyspace,
			history.count
				? ". Reaper skips account_log unless blacklistTwcsTables is false"
				: ""));
	return NULL;
}

static void add_differences(
	struct health *health, struct cassandra_sentences list, const char *consequence)
{
	if (list.count)
		add(health, arena_printf(&health->op->arena,
				    SLICE_FMT "%s; %s (see holdfastctl schema check)",
				    SLICE_ARG(list.items[0]), list.count > 1 ? ", and more" : "",
				    consequence));
}

/* The other checks report an outage. */
static struct error *check_schema(struct health *health)
{
	struct cassandra_differences found;
	struct error *err =
		cassandra_schema_compare(health->op, health->cluster, health->options, &found);
	if (err)
		return error_is_outage(err) ? NULL : err;
	add_differences(health, found.faults, "no node will start");
	add_differences(health, found.tuning, "the node runs with that");
	return NULL;
}

void cassandra_health(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, struct slice **ret_findings, size_t *ret_count)
{
	struct health health = {.op = op, .cluster = cluster, .options = options};
	check_hosts(&health);
	add_failure(&health, check_repair(&health));
	add_failure(&health, check_schema(&health));
	*ret_findings = health.items;
	*ret_count = health.count;
}
