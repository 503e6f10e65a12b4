/* Looks for faults in how the Cassandra cluster is run: absent hosts, risky settings, clock skew,
 * the replication of system_auth, overdue repairs and a changed schema. Ordinary queries succeed
 * despite these, so the checks read Cassandra's system tables and this node's record of absent
 * hosts. Each finding is a sentence for the operator, and a check that fails does not stop the
 * others. */

#include "storage/engine/cassandra/cassandra_private.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/metric.h"
#include "base/quantity.h"
#include "base/text_file.h"
#include "storage/engine/cassandra/cassandra_absences.h"
#include "storage/engine/cassandra/cassandra_auth.h"
#include "storage/engine/cassandra/cassandra_repairs.h"
#include "storage/schema/feature_level.h"

METRIC_GAUGE_OPTIONAL(repaired, "cassandra_repaired_microseconds",
	"When the last successful full repair of the keyspace ended; 0 if none was seen");

/* With more clock skew than this, plain writes and deletes from different nodes can take effect in
 * the wrong order. MODSEQs are not affected. */
#define SKEW_MAX_US (2 * US_PER_S)
/* A repair must finish within the tables' gc_grace_seconds, or deleted rows may reappear. */
#define GRACE_S 864000
/* A weekly repair may be a day late before it is reported, which leaves the operator two days to
 * act. */
#define REPAIR_MAX_S (GRACE_S - 2 * 86400)
#define USUAL_HINT_WINDOW_S 10800
/* Tools that repair range by range leave thousands of rows of history. */
#define HISTORY_PAGE_ROWS 1000
#define HISTORY_ROWS_MAX 100000

struct health {
	struct op *op;
	struct cql_cluster *cluster;
	const struct cassandra_options *options;
	struct slice *items;
	size_t count;
	struct ring_view ring;
	struct absences absences;
	bool forbids_repair;
};

static void add(struct health *health, const char *text)
{
	*ARENA_PUSH(&health->op->arena, health->items, health->count) = slice_from_cstr(text);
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

/* Returns the data centre of a replication setting such as "dc1=3", or NULL if it names several. */
static const char *only_datacenter(struct health *health)
{
	struct slice replication = slice_from_cstr(health->options->replication);
	if (slice_find_char(replication, ',') < replication.len)
		return NULL;
	return arena_cstr(&health->op->arena,
		slice_trim(slice_range(replication, 0, slice_find_char(replication, '='))));
}

/* With one copy, no host can be outdated, and nodetool repairs nothing and records nothing. */
static bool has_one_copy(struct health *health)
{
	return only_datacenter(health) &&
	       slice_ends_with(
		       slice_trim(slice_from_cstr(health->options->replication)), SLICE("=1"));
}

static struct error *read_hint_window(struct health *health, const char *host, uint64_t *ret_ms)
{
	struct slice enabled, window;
	TRY(setting_of(health, host, "hinted_handoff_enabled", &enabled));
	TRY(setting_of(health, host, "max_hint_window", &window));
	*ret_ms = slice_equal(enabled, SLICE("false")) ? 0 : (uint64_t)USUAL_HINT_WINDOW_S * 1000;
	return *ret_ms && window.len ? quantity_parse_duration(health->op, window, 1, ret_ms)
				     : NULL;
}

static struct error *read_limits(struct health *health)
{
	struct cql_result result;
	int32_t grace_s;
	TRY(ask(health, NULL,
		arena_printf(&health->op->arena,
			"SELECT gc_grace_seconds FROM system_schema.tables WHERE keyspace_name = "
			"'%s' AND table_name = 'account'",
			health->options->keyspace),
		&result));
	if (result.row_count && cql_to_int(cql_at(&result, 0, 0), &grace_s) && grace_s > GRACE_S)
		health->ring.grace_s = (uint64_t)grace_s;

	/* Every host keeps the hints of its own writes, so the shortest window counts. */
	uint64_t least_ms = UINT64_MAX;
	for (size_t i = 0; i < health->ring.count; i++) {
		const struct cql_host *host = &health->ring.hosts[i];
		uint64_t window_ms;
		if (!host->is_up || !host->is_local)
			continue;
		TRY(read_hint_window(health, host->address, &window_ms));
		least_ms = MIN_OF(least_ms, window_ms);
		health->ring.hint_window_s = least_ms / 1000;
	}
	return NULL;
}

/* health->ring lists the hosts even after an error. */
static struct error *read_absences(struct health *health)
{
	struct op *op = health->op;
	struct cql_host *hosts;
	size_t count;
	cql_cluster_hosts(health->cluster, &op->arena, &hosts, &count);
	health->ring = (struct ring_view){
		hosts, count, clock_realtime_us() / US_PER_S, USUAL_HINT_WINDOW_S, GRACE_S};

	const char *path = health->options->absences_file;
	struct slice text;
	if (!path || access(path, F_OK) != 0)
		return NULL;
	TRY(text_file_read(op, path, MIB(1), &text));
	if (!absences_parse(&op->arena, text, &health->absences))
		return op_fail(op, ERR_CORRUPT, "%s is damaged; remove it", path);

	/* If the Cassandra role may not read the settings, the defaults are used, and
	 * check_settings() reports that. */
	bool is_any_down = false;
	for (size_t i = 0; i < health->absences.count; i++)
		is_any_down |= health->absences.items[i].since_s != 0;
	struct error *err = is_any_down ? read_limits(health) : NULL;
	return err && error_is_outage(err) ? err : NULL;
}

static struct error *read_replication(
	struct health *health, const char *keyspace, struct slice *ret_map)
{
	struct cql_result result;
	TRY(ask(health, NULL,
		arena_printf(&health->op->arena,
			"SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = "
			"'%s'",
			keyspace),
		&result));
	*ret_map = result.row_count ? cql_to_bytes(cql_at(&result, 0, 0)) : SLICE_NONE;
	return NULL;
}

/* The factor stays unknown if the read fails, so that an outage does not hide the absent hosts. */
static void observe_factor(struct health *health)
{
	struct slice map;
	if (read_replication(health, health->options->keyspace, &map) || !map.len)
		return;
	for (size_t i = 0; i < health->ring.count; i++)
		if (health->ring.hosts[i].is_local)
			health->ring.factor =
				replication_factor_in(map, health->ring.hosts[i].datacenter);
}

struct error *cassandra_observe_hosts(struct op *op, struct cql_cluster *cluster,
	const struct cassandra_options *options, const char **ret_text)
{
	struct health health = {.op = op, .cluster = cluster, .options = options};
	*ret_text = NULL;
	if (has_one_copy(&health))
		return NULL;
	TRY(read_absences(&health));
	/* The replication factor is recorded only from feature level 9 on, because release 0.9.0
	 * would take such a record for damaged. */
	if (features_allow(FEATURE_LEVEL_9))
		observe_factor(&health);

	const struct absences now = absences_observe(&op->arena, &health.absences, &health.ring);
	const char *text = absences_format(&op->arena, &now);
	if (strcmp(text, absences_format(&op->arena, &health.absences)) != 0)
		*ret_text = text;
	return NULL;
}

static void check_hosts(struct health *health)
{
	struct health_report report = {.arena = &health->op->arena};
	add_failure(health, read_absences(health));
	health->forbids_repair = absences_report(&health->absences, &health->ring, &report);
	for (size_t i = 0; i < report.count; i++)
		add(health, report.items[i].text.ptr);

	/* Only local hosts are checked. Each data centre's nodes check their own. */
	for (size_t i = 0; i < health->ring.count; i++)
		if (health->ring.hosts[i].is_up && health->ring.hosts[i].is_local)
			add_failure(health, check_host(health, health->ring.hosts[i].address));
}

static struct error *check_auth(struct health *health)
{
	struct slice map;
	if (!health->options->cql.user)
		return NULL;
	TRY(read_replication(health, "system_auth", &map));
	if (!map.len)
		return NULL;

	const char *finding = auth_replication_finding(&health->op->arena, map,
		health->options->replication, health->ring.hosts, health->ring.count);
	if (finding)
		add(health, finding);
	return NULL;
}

struct history {
	struct repair_run *runs; /* the successful repair runs */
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
	if (has_one_copy(health) || health->forbids_repair)
		return NULL;

	struct arena *arena = &health->op->arena;
	const char *keyspace = health->options->keyspace;
	if ((uint64_t)newest_ms / 1000 < health->absences.repair_after_s) {
		add(health,
			arena_printf(arena,
				"a host was replaced, removed, or away for longer than the hint "
				"window, or the replication factor has changed, so some replicas "
				"may lack mail; run `nodetool repair "
				"--full %s` on every Cassandra host, and stop no host until then. "
				"But first replace any host that was away for more than 10 days",
				keyspace));
		return NULL;
	}
	if (newest_ms && age_s <= REPAIR_MAX_S)
		return NULL;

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

/* An outage is not reported here, because the other checks report it. */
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
	add_failure(&health, check_auth(&health));
	add_failure(&health, check_repair(&health));
	add_failure(&health, check_schema(&health));
	*ret_findings = health.items;
	*ret_count = health.count;
}
