/* The node's requests to PostgreSQL other than reading and writing rows. */

#include "base/random.h"
#include "storage/engine/postgresql/pool.h"

#define ECHO_TIMEOUT_MS 3000

bool postgresql_is_reachable(struct engine *engine)
{
	return pool_of(engine)->is_reachable && !pool_of(engine)->is_outdated;
}

struct error *postgresql_recovery_step_is_due(
	struct op *op, struct engine *engine, enum postgresql_recovery_step step, bool *ret_is_due)
{
	struct pool_request request = {"SELECT renewed < rolled_back, holds_queue, "
				       "holdfast.check_state($1) FROM holdfast.state",
		.parameter_count = 1};
	TRY(pool_run(op, pool_of(engine), &request));
	*ret_is_due = !request.row_count || pg_read_boolean(request.cells[step]);
	return NULL;
}

/* begin_write() checks the state row in the WHERE clause, and so before the update, which would
 * erase the sign of a restore. */
struct error *postgresql_end_recovery_step(
	struct op *op, struct engine *engine, enum postgresql_recovery_step step)
{
	struct pool_request request = {
		arena_printf(&op->arena,
			"UPDATE holdfast.state SET %s WHERE holdfast.begin_write($1, $2) IS NOT "
			"NULL",
			step == POSTGRESQL_RENEW ? "renewed = rolled_back" : "holds_queue = false"),
		.parameter_count = 2, .effect = POOL_WRITE};
	return pool_run(op, pool_of(engine), &request);
}

struct error *postgresql_check_durability(struct op *op, struct engine *engine)
{
	struct pool_request request = {"SELECT current_setting('transaction_read_only')::boolean, "
				       "holdfast.begin_write($1, $2)",
		.parameter_count = 2, .effect = POOL_CONFIRM};
	TRY(pool_run(op, pool_of(engine), &request));
	if (request.row_count && pg_read_boolean(request.cells[0]))
		return op_fail(op, ERR_UNAVAILABLE,
			"the database is read-only; check its disk and "
			"default_transaction_read_only");
	return NULL;
}

/* Writes are fenced with a constraint, because that stops the nodes of every release, and costs
 * nothing while it does not exist. */
#define DROP_FENCE "ALTER TABLE holdfast.records DROP CONSTRAINT IF EXISTS the_store_is_given_up"

static struct error *alter_records(struct op *op, struct pool *pool, const char *statement)
{
	struct pg_request request = {statement, .is_script = true};
	struct pg_link *link;
	TRY(pool_connect(op, pool, &link));
	struct error *err =
		pg_run(op, link, &request, deadline_of(op, pool->options->request_timeout_ms));
	pg_close(link);
	return err;
}

struct error *postgresql_fence(
	struct op *op, struct engine *engine, const struct table *const *open, size_t count)
{
	struct buf ids = buf_in(&op->arena);
	for (size_t i = 0; i < count; i++)
		buf_printf(&ids, "%s%u", i ? ", " : "", open[i]->id);
	return alter_records(op, pool_of(engine),
		arena_printf(&op->arena,
			DROP_FENCE ", ADD CONSTRAINT the_store_is_given_up "
				   "CHECK (get_byte(key, 0) IN (" SLICE_FMT ")) NOT VALID",
			SLICE_ARG(buf_as_slice(&ids))));
}

struct error *postgresql_remove_fence(struct op *op, struct engine *engine)
{
	return alter_records(op, pool_of(engine), DROP_FENCE);
}

/* Tests whether the link receives notifications. A transaction pooler passes one on only if it
 * happens to arrive during a statement, so another connection sends one while the link is idle. */
static struct error *test_notifications(
	struct op *op, struct pool *pool, struct pg_link *link, bool *ret_hears)
{
	const char *channel =
		arena_printf(&op->arena, "holdfast_%llx", (unsigned long long)random_u64());
	struct pg_request listen = {arena_printf(&op->arena, "LISTEN %s", channel)};
	struct pool_request echo = {"SELECT holdfast.check_state($1), pg_notify($2, '')",
		{[1] = slice_from_cstr(channel)}, 2};
	TRY(pg_run(op, link, &listen, deadline_of(op, pool->options->request_timeout_ms)));
	TRY(pool_run(op, pool, &echo));
	return pg_await_notification(op, link, deadline_of(op, ECHO_TIMEOUT_MS), ret_hears);
}

struct error *postgresql_listen(
	struct op *op, struct engine *engine, struct pg_link **ret_link, bool *ret_hears)
{
	struct pool *pool = pool_of(engine);
	struct pg_request listen = {"LISTEN holdfast"};
	TRY(pool_connect(op, pool, ret_link));
	*ret_hears = pg_is_direct(*ret_link);
	struct error *err = *ret_hears ? NULL : test_notifications(op, pool, *ret_link, ret_hears);
	if (!err && *ret_hears)
		err = pg_run(
			op, *ret_link, &listen, deadline_of(op, pool->options->request_timeout_ms));
	if (err) {
		pg_close(*ret_link);
		*ret_link = NULL;
	}
	return err;
}

struct error *postgresql_notify(
	struct op *op, struct engine *engine, struct pg_link *link, struct slice payload)
{
	struct pool *pool = pool_of(engine);
	const struct slice parameters[] = {pg_bigint(&op->arena, pool->term), payload};
	struct pg_request request = {"SELECT holdfast.notify($1, $2)", parameters,
		ARRAY_SIZE(parameters), .name = "holdfast.notify"};
	return pg_run(op, link, &request, deadline_of(op, pool->options->request_timeout_ms));
}
