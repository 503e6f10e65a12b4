/* Watches the hosts that the pool does not use. A node switches to a host that has been promoted,
 * even if the old primary still responds. It reports a host that is not fit to be promoted. */

#include <stdio.h>
#include <stdlib.h>

#include "base/health.h"
#include "base/log.h"
#include "base/periodic.h"
#include "storage/engine/postgresql/pool.h"

#define ROUND_NS NS_PER_S
#define REMEMBER_EVERY_NS (10 * NS_PER_S)
/* The connection is reopened regularly, because an open one would hide that a standby refuses new
 * connections. */
#define RECONNECT_EVERY_NS (60 * NS_PER_S)
#define REQUEST_TIMEOUT_MS 3000

/* A fault of a host or of the replication slots, and how long it has lasted. */
struct trouble {
	uint64_t since_ns, for_ns;
	char text[HEALTH_DETAIL_MAX]; /* empty: no fault */
};

struct other_host {
	struct pg_link *link;
	uint64_t connected_ns;
	uint64_t awaited; /* a WAL position of the primary that the host is to reach next */
	struct trouble trouble;
};

struct watch {
	struct pool *pool;
	struct periodic job;
	uint64_t remembered_ns;
	uint64_t position, timeline; /* the primary's WAL position and timeline */
	struct mutex lock;           /* guards the struct trouble members */
	struct other_host hosts[PG_HOSTS_MAX];
	struct trouble slots;
	_Atomic bool has_standby;
};

/* Records a fault, or clears it if the text is NULL. */
static void record(struct watch *watch, struct trouble *trouble, const char *text)
{
	AUTO_LOCK(&watch->lock);
	const uint64_t now_ns = clock_monotonic_ns();
	if (!trouble->text[0])
		trouble->since_ns = now_ns;
	trouble->for_ns = now_ns - trouble->since_ns;
	snprintf(trouble->text, sizeof(trouble->text), "%s", text ? text : "");
}

/* *ret_text is NULL if the host keeps up, or is a primary that the node may use. */
static struct error *ask_host(
	struct op *op, struct watch *watch, size_t index, const char **ret_text)
{
	const struct postgresql_options *options = watch->pool->options;
	const struct pg_host *host = &options->hosts.items[index];
	struct other_host *other = &watch->hosts[index];
	/* Ask the host itself, because the primary shows the details in pg_stat_replication only to
	 * members of pg_monitor. */
	struct pg_request request = {
		"SELECT pg_is_in_recovery(), (pg_last_wal_replay_lsn() - '0/0')::bigint"};
	const uint64_t until_ns =
		deadline_of(op, MIN_OF(options->connect_timeout_ms, (uint64_t)REQUEST_TIMEOUT_MS));
	*ret_text = NULL;
	if (!other->link) {
		TRY(pg_connect(op, host, until_ns, &other->link));
		other->connected_ns = clock_monotonic_ns();
	}
	TRY(pg_run(op, other->link, &request, until_ns));
	if (!request.row_count || !pg_read_boolean(request.cells[0]))
		return term_enter(op, watch->pool, index, other->link, until_ns);
	if (pg_read_bigint(request.cells[1]) >= other->awaited)
		other->awaited = watch->position;
	else
		*ret_text = arena_printf(&op->arena, "PostgreSQL at %s is lagging", host->name);
	return NULL;
}

static void watch_host(struct op *op, struct watch *watch, size_t index)
{
	struct other_host *other = &watch->hosts[index];
	const char *text = NULL;
	const bool is_primary = index == watch->pool->primary;
	const struct error *err = is_primary ? NULL : ask_host(op, watch, index, &text);
	if (is_primary || (err && err->kind == ERR_UNCERTAIN) ||
		clock_monotonic_ns() > other->connected_ns + RECONNECT_EVERY_NS) {
		pg_close(other->link);
		other->link = NULL;
	}
	record(watch, &other->trouble, err ? err->message : text);
}

static struct error *watch_primary(struct op *op, struct watch *watch)
{
	struct pool *pool = watch->pool;
	struct pg_link *link;
	struct pool_request request = {
		"SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint,"
		"  trim(current_setting('synchronous_standby_names')) <> '',"
		"  (SELECT 'nothing follows the replication slot ' || min(slot_name)"
		"    FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT active),"
		"  EXISTS (SELECT FROM pg_stat_replication r WHERE application_name NOT IN"
		"    ('pg_basebackup', 'pg_receivewal') AND NOT EXISTS (SELECT FROM "
		"pg_replication_slots"
		"    WHERE active_pid = r.pid AND slot_type = 'logical')),"
		"  holdfast.check_state($1)",
		.parameter_count = 1, .name = "holdfast.watch"};
	op->deadline_ns = deadline_of(op, REQUEST_TIMEOUT_MS);
	TRY(pool_run(op, pool, &request));
	if (!request.row_count)
		return op_fail(op, ERR_INTERNAL, "PostgreSQL returned no row");
	/* Forget the awaited WAL positions when the timeline changes, because they may lie beyond
	 * the end of the new one. */
	for (size_t i = 0; watch->timeline != pool->timeline && i < PG_HOSTS_MAX; i++)
		watch->hosts[i].awaited = 0;
	watch->timeline = pool->timeline;
	watch->position = pg_read_bigint(request.cells[0]);
	watch->has_standby = pg_read_boolean(request.cells[3]);
	record(watch, &watch->slots,
		request.cells[2].ptr ? arena_cstr(&op->arena, request.cells[2]) : NULL);
	/* The standby is back, so connect again, which begins a new term. Until then, its promotion
	 * would count as a loss of commits. */
	if (pool->alone_term == pool->term && pg_read_boolean(request.cells[1])) {
		TRY(pool_connect(op, pool, &link));
		pg_close(link);
	}
	return NULL;
}

static struct error *remember_xid(struct op *op, struct watch *watch)
{
	struct error *err = term_remember(op, watch->pool);
	if (err)
		log_warn(op, "database-position-not-stored", FIELD_ERROR(op, err));
	watch->remembered_ns = clock_monotonic_ns();
	return err;
}

/* Checks that the primary accepts connections. Reaching the role's connection limit is no error
 * while this node has connections, because each one that ends makes room for a new one. */
struct error *postgresql_probe(struct op *op, struct engine *engine)
{
	struct pool *pool = pool_of(engine);
	bool is_at_role_limit;
	struct error *err = pg_probe(op, &pool->options->hosts.items[pool->primary],
		deadline_of(op, pool->options->connect_timeout_ms), &is_at_role_limit);
	AUTO_LOCK(&pool->lock);
	return is_at_role_limit && (pool->used_count || pool->idle_count) ? NULL : err;
}

static struct error *watch_round(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct watch *watch = context;
	for (size_t i = 0; i < watch->pool->options->hosts.count && !watch->job.is_stopping; i++)
		watch_host(op, watch, i);
	/* The health probe reports a primary that does not answer. */
	struct error *err = watch->job.is_stopping ? NULL : watch_primary(op, watch);
	if (err)
		log_debug(op, "database-not-watched", FIELD_ERROR(op, err));
	pool_shrink(watch->pool);
	*ret_pause_ns = ROUND_NS;
	if (clock_monotonic_ns() < watch->remembered_ns + REMEMBER_EVERY_NS)
		return &periodic_not_due;
	return remember_xid(op, watch);
}

struct watch *watch_start(struct pool *pool)
{
	struct watch *watch = HEAP_NEW(struct watch);
	watch->pool = pool;
	mutex_init(&watch->lock);
	periodic_start(&watch->job, "database-watch", 0, watch_round, watch);
	return watch;
}

void watch_stop(struct watch *watch)
{
	if (!watch)
		return;
	periodic_stop(&watch->job);
	AUTO_OP(op, "database watch");
	(void)remember_xid(&op, watch);
	for (size_t i = 0; i < PG_HOSTS_MAX; i++)
		pg_close(watch->hosts[i].link);
	mutex_done(&watch->lock);
	free(watch);
}

const char *postgresql_find_standby_fault(
	struct arena *arena, struct engine *engine, uint64_t patience_ns)
{
	struct pool *pool = pool_of(engine);
	struct watch *watch = pool->watch;
	const bool is_alone =
		pool->alone_term == pool->term && pool->options->replication == POSTGRESQL_MANAGED;
	AUTO_LOCK(&watch->lock);
	/* A host's fault is preferred to a slot's. It is more informative, and both probably
	 * concern the same standby. */
	const struct trouble *trouble = &watch->slots;
	for (size_t i = pool->options->hosts.count; i-- > 0;)
		if (watch->hosts[i].trouble.text[0] &&
			(is_alone || watch->hosts[i].trouble.for_ns >= patience_ns))
			trouble = &watch->hosts[i].trouble;
	if (is_alone)
		return arena_printf(arena,
			"PostgreSQL runs without a synchronous standby, so new mail has one copy "
			"and no failover is possible; bring the standby back (patronictl list), "
			"or copy it again if it cannot catch up (patronictl reinit)%s%s",
			trouble->text[0] ? ": " : "", trouble->text);
	if (!trouble->text[0] || trouble->for_ns < patience_ns)
		return watch->has_standby && !postgresql_mode_is_chosen
			       ? "PostgreSQL has a standby, whose promotion can lose acknowledged "
				 "mail; "
				 "set postgresql.replication on every node to managed or "
				 "synchronous, "
				 "or to asynchronous if you accept that"
			       : NULL;
	return arena_printf(arena,
		"a PostgreSQL standby has not been following the primary for %llu s; repair it, or "
		"remove it and its replication slot: %s",
		(unsigned long long)(trouble->for_ns / NS_PER_S), trouble->text);
}
