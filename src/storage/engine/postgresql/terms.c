/* Follows the database's term, and keeps what the node must remember of it. holdfast.enter() in
 * schema.sql makes the decisions. */

#include <stdatomic.h>

#include "base/log.h"
#include "storage/engine/postgresql/pool.h"

enum state_cell { FORMAT, TERM, TIMELINE, ROLLED_BACK, IS_ALONE, NEXT_XID, IS_NEW };

struct error *term_outdated(struct op *op)
{
	return op_fail(op, ERR_UNAVAILABLE,
		"PostgreSQL has failed over and may have lost commits, so the node restarts");
}

/* The caller holds term_lock. */
static struct error *store(
	struct op *op, struct pool *pool, uint64_t term, uint64_t timeline, uint64_t xid)
{
	const struct postgresql_memory memory = {
		term, pool->options->replication != POSTGRESQL_ASYNCHRONOUS, timeline, xid};
	if (term == pool->stored.term && timeline == pool->stored.timeline &&
		xid == pool->stored.xid && memory.was_synchronous == pool->stored.was_synchronous)
		return NULL;
	TRY(pool->owner.remember(op, pool->owner.context, memory));
	pool->stored = memory;
	return NULL;
}

struct error *term_remember(struct op *op, struct pool *pool)
{
	AUTO_LOCK(&pool->term_lock);
	return store(op, pool, pool->term, pool->timeline, pool->xid);
}

void term_note_xid(struct pool *pool, uint64_t xid)
{
	uint64_t known = pool->xid;
	while (known < xid && !atomic_compare_exchange_weak(&pool->xid, &known, xid))
		;
}

/* The caller holds term_lock. */
static struct error *take_state(
	struct op *op, struct pool *pool, size_t host, const struct slice *cells)
{
	const char *name = pool->options->hosts.items[host].name;
	const uint64_t term = pg_read_bigint(cells[TERM]);
	const uint64_t timeline = pg_read_bigint(cells[TIMELINE]);
	const bool has_lost = pg_read_bigint(cells[ROLLED_BACK]) > pool->term;
	if (pool->is_outdated)
		return term_outdated(op);
	if (term < pool->term)
		return op_fail(op, ERR_UNAVAILABLE, "PostgreSQL at %s is a former primary", name);
	if (term == pool->term && pool->is_open)
		return NULL;
	if (pool->term && term > pool->term && !pg_read_boolean(cells[IS_NEW]) &&
		(has_lost || timeline != pool->timeline))
		log_warn(op, "database-failed-over", FIELD_TEXT("host", name),
			FIELD_TEXT("commits", has_lost ? "may be lost" : "kept"));
	if (pool->is_open && has_lost) {
		struct error *err = term_outdated(op);
		pool->is_outdated = true;
		pool->owner.must_restart(pool->owner.context, err->message);
		return err;
	}
	/* After it has lost commits, or after `schema adopt` on a copy, the database reuses
	 * transaction ids. */
	const bool has_new_ids =
		has_lost || (term > pool->term && pool->xid >= pg_read_bigint(cells[NEXT_XID]));
	if (term > pool->term)
		TRY(store(op, pool, term, timeline, has_new_ids ? 0 : pool->xid));
	if (has_new_ids)
		pool->xid = 0;
	if (pg_read_boolean(cells[IS_ALONE]))
		pool->alone_term = term;
	pool->host = pool->primary = host;
	pool->timeline = timeline;
	pool->term = term;
	return NULL;
}

static struct error *ask_state(struct op *op, struct pool *pool, struct pg_link *link,
	uint64_t until_ns, const struct slice **ret_cells)
{
	struct arena *arena = &op->arena;
	mutex_lock(&pool->term_lock);
	const struct slice parameters[] = {pg_bigint(arena, pool->term),
		pg_bigint(arena, pool->timeline), pg_bigint(arena, pool->xid),
		pg_boolean(!pool->stored.was_synchronous),
		pg_boolean(pool->options->replication == POSTGRESQL_MANAGED)};
	mutex_unlock(&pool->term_lock);
	struct pg_request request = {
		"SELECT format, term, timeline, rolled_back, is_alone, holdfast.next_xid(), "
		"unplanned = 0 AND renewed = promoted "
		"FROM holdfast.enter($1, $2, $3, $4, $5, false)",
		parameters, ARRAY_SIZE(parameters)};
	struct error *err = pg_run(op, link, &request, until_ns);
	*ret_cells = request.row_count ? request.cells : NULL;
	err = postgresql_explain(op, err, request.sqlstate);

	/* The advice is added here and not in schema.sql, because a restored dump has the SQL
	 * functions of the release that made it. */
	if (err && strstr(err->message, "once the restore is complete"))
		return op_fail(op, err->kind, "%s. " ADOPT_OPTIONS, err->message);
	return err;
}

/* At the node's start, puts the queue on hold if the database has a new timeline and lacks the
 * node's last transaction. That is taken for a restore, because a running node would have seen a
 * failover first. One transaction begins the term and requests the hold, so that neither a crash
 * nor another node can come between them. */
static struct error *hold_if_recovered(
	struct op *op, struct pool *pool, struct pg_link *link, uint64_t until_ns)
{
	const unsigned long long term = pool->term, timeline = pool->timeline, xid = pool->xid;
	struct pg_request request = {
		arena_printf(&op->arena,
			"DO $$ BEGIN"
			"  IF pg_is_in_recovery() THEN RETURN; END IF;"
			"  IF %llu < holdfast.next_xid() THEN RETURN; END IF;"
			"  IF (SELECT timeline < holdfast.timeline() AND rolled_back <= %llu"
			"      FROM holdfast.state) THEN"
			"    PERFORM holdfast.enter(%llu, %llu, %llu, true, %s, false);"
			"    UPDATE holdfast.state SET holds_queue = true;"
			"  END IF;"
			"END $$",
			xid, term, term, timeline, xid,
			pool->options->replication == POSTGRESQL_MANAGED ? "true" : "false"),
		.is_script = true};
	struct error *err = pg_run(op, link, &request, until_ns);
	return postgresql_explain(op, err, request.sqlstate);
}

struct error *term_enter(
	struct op *op, struct pool *pool, size_t host, struct pg_link *link, uint64_t until_ns)
{
	const struct slice *cells;
	if (!pool->is_open && pool->xid)
		TRY(hold_if_recovered(op, pool, link, until_ns));
	TRY(ask_state(op, pool, link, until_ns, &cells));
	/* A call that detects a restore records it and returns nothing. The second call then
	 * reports it. */
	if (!cells)
		TRY(ask_state(op, pool, link, until_ns, &cells));
	if (!cells || pg_read_bigint(cells[FORMAT]) != POSTGRESQL_FORMAT)
		return op_fail(op, ERR_INVALID,
			"PostgreSQL at %s: the schema is that of a newer Holdfast",
			pool->options->hosts.items[host].name);
	AUTO_LOCK(&pool->term_lock);
	return take_state(op, pool, host, cells);
}
