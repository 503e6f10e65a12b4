/* Creates, checks and upgrades the schema, and records restores and imports. */

#include "base/clock.h"
#include "storage/engine/postgresql/pool.h"

#define TIMEOUT_NS (300 * NS_PER_S)
#define CATCH_UP_NS (10 * NS_PER_S)
#define OLDEST_VERSION 150000

extern const char postgresql_schema[];

/* Accepts the lower timeline of a database after pg_upgrade. That database has all the commits, so
 * the term stays. A state row that was restored from a dump is left alone, because an update would
 * hide the restore. */
static const char accept_timeline[] = "UPDATE holdfast.state SET timeline = holdfast.timeline() "
				      "WHERE timeline > holdfast.timeline() AND xmin = written_by";

static const char adopt[] = "UPDATE holdfast.state SET timeline = holdfast.timeline(), term = "
			    "holdfast.term_after(term);"
			    "UPDATE holdfast.state SET rolled_back = term, holds_queue = true, "
			    "is_alone = false, paused_until = NULL";

/* Adopts a copy of the database like a planned promotion, except that the nodes' transaction ids do
 * not apply to this server. */
static const char adopt_copy[] =
	"UPDATE holdfast.state SET timeline = holdfast.timeline(), term = "
	"holdfast.term_after(term);"
	"UPDATE holdfast.state SET promoted = term, promoted_xid = 1::bigint << 62, "
	"is_alone = false, paused_until = NULL";

/* Every request reads the state row, so the lock waits for the writes under way. A standby that has
 * this update therefore has every commit. There is no command to resume, because a standby might
 * get the pause and miss its end. */
static const char switchover[] =
	"LOCK holdfast.state; SELECT holdfast.check_state(term) FROM holdfast.state;"
	"UPDATE holdfast.state SET paused_until = clock_timestamp() + interval '2 min'";

static const char find_restore[] =
	"SELECT true FROM holdfast.state WHERE restored = term OR xmin <> written_by";

static const char begin_import[] = "DO $$ BEGIN"
				   "  IF (SELECT is_importing FROM holdfast.state) THEN"
				   "    TRUNCATE holdfast.records;"
				   "    UPDATE holdfast.state SET is_importing = false;"
				   "  END IF;"
				   "END $$";

static const char find_missing[] =
	"SELECT name FROM unnest(ARRAY['state', 'records', 'records_expires']) name"
	"  WHERE to_regclass('holdfast.' || name) IS NULL "
	"UNION ALL SELECT name FROM unnest(ARRAY['timeline', 'term_after', 'check_term',"
	"    'check_settings', 'begin_write', 'follow', 'scan', 'get', 'write', 'expire', "
	"'notify',"
	"    'stamp', 'next_xid', 'check_state', 'enter', 'write_rows']) name"
	"  WHERE NOT EXISTS (SELECT FROM pg_proc"
	"    WHERE proname = name AND pronamespace = to_regnamespace('holdfast'))";

static struct error *ask(struct op *op, struct pg_link *link, struct pg_request *request)
{
	struct error *err = pg_run(op, link, request, clock_monotonic_ns() + TIMEOUT_NS);
	return postgresql_explain(op, err, request->sqlstate);
}

static struct error *run_script(struct op *op, struct pg_link *link, const char *text)
{
	return ask(op, link, &(struct pg_request){text, .is_script = true});
}

static struct error *read_timeline(struct op *op, struct pg_link *link, uint64_t *ret_timeline)
{
	struct pg_request request = {
		"SELECT current_setting('server_version_num')::bigint,"
		"  ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::bigint"};
	TRY(ask(op, link, &request));
	if (!request.row_count || pg_read_bigint(request.cells[0]) < OLDEST_VERSION)
		return op_fail(op, ERR_INVALID, "Holdfast requires PostgreSQL 15 or later");
	*ret_timeline = pg_read_bigint(request.cells[1]);
	return NULL;
}

static struct error *connect_latest(
	struct op *op, const struct postgresql_options *options, struct pg_link **ret_link)
{
	struct buf reasons = buf_in(&op->arena);
	uint64_t highest = 0;
	*ret_link = NULL;
	for (size_t i = 0; i < options->hosts.count; i++) {
		struct pg_link *link;
		uint64_t timeline = 0;
		struct error *err = pg_connect(op, &options->hosts.items[i],
			clock_monotonic_ns() + options->connect_timeout_ms * NS_PER_MS, &link);
		err = err ? err : read_timeline(op, link, &timeline);
		if (err)
			buf_printf(&reasons, "%s%s", reasons.len ? "; " : "", err->message);
		pg_close(timeline > highest ? *ret_link : link);
		if (timeline > highest)
			*ret_link = link;
		highest = MAX_OF(highest, timeline);
	}
	return *ret_link
		       ? NULL
		       : op_fail(op, ERR_UNAVAILABLE, SLICE_FMT, SLICE_ARG(buf_as_slice(&reasons)));
}

/* *ret_exists is false if the schema has not been created. */
static struct error *check_format(struct op *op, struct pg_link *link, bool *ret_exists)
{
	struct pg_request table = {"SELECT true WHERE to_regclass('holdfast.state') IS NOT NULL"};
	struct pg_request format = {"SELECT format FROM holdfast.state"};
	TRY(ask(op, link, &table));
	*ret_exists = table.row_count > 0;
	if (!*ret_exists)
		return NULL;
	TRY(ask(op, link, &format));
	if (!format.row_count || pg_read_bigint(format.cells[0]) != POSTGRESQL_FORMAT)
		return op_fail(op, ERR_INVALID, "the schema is that of a newer Holdfast");
	return NULL;
}

static struct error *check_parts(struct op *op, struct pg_link *link)
{
	struct pg_request missing = {find_missing};
	struct buf names = buf_in(&op->arena);
	TRY(ask(op, link, &missing));
	for (size_t i = 0; i < missing.row_count; i++)
		buf_printf(&names, "%s" SLICE_FMT, i ? ", " : "", SLICE_ARG(missing.cells[i]));
	return names.len ? op_fail(op, ERR_NOT_FOUND,
				   "the schema holdfast lacks " SLICE_FMT
				   "; run `holdfastctl schema upgrade`",
				   SLICE_ARG(buf_as_slice(&names)))
			 : NULL;
}

static struct error *ask_has_replayed(struct op *op, const struct pg_host *host, uint64_t until_ns,
	struct slice position, bool *ret_has_replayed)
{
	struct pg_link *link;
	struct pg_request request = {"SELECT true WHERE pg_is_in_recovery() AND "
				     "pg_last_wal_replay_lsn() - '0/0' >= $1::bigint",
		&position, 1};
	TRY(pg_connect(op, host, until_ns, &link));
	struct error *err = pg_run(op, link, &request, until_ns);
	pg_close(link);
	*ret_has_replayed = !err && request.row_count;
	return err;
}

/* Waits until a standby has replayed the primary's WAL. With a single host name the standby cannot
 * be reached, so the operator must check it. */
static struct error *await_standby(
	struct op *op, const struct postgresql_options *options, struct pg_link *primary)
{
	struct pg_request position = {"SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint"};
	const uint64_t end_ns = clock_monotonic_ns() + CATCH_UP_NS;
	const char *reason = "it is lagging";
	bool has_replayed = options->hosts.count == 1;
	TRY(ask(op, primary, &position));
	for (size_t i = 0; !has_replayed; i = (i + 1) % options->hosts.count) {
		if (clock_monotonic_ns() >= end_ns)
			return op_fail(op, ERR_UNAVAILABLE,
				"no standby has caught up, so a switchover would lose mail: %s",
				reason);
		clock_sleep_ns(CATCH_UP_NS / 100);
		const struct error *err = ask_has_replayed(op, &options->hosts.items[i],
			clock_monotonic_ns() + options->connect_timeout_ms * NS_PER_MS,
			position.cells[0], &has_replayed);
		reason = err ? err->message : reason;
	}
	return NULL;
}

static struct error *run(struct op *op, const struct postgresql_options *options,
	struct pg_link *link, enum postgresql_command command)
{
	static const char *const steps[] = {[POSTGRESQL_UPGRADE] = accept_timeline,
		[POSTGRESQL_ADOPT] = adopt,
		[POSTGRESQL_ADOPT_COPY] = adopt_copy,
		[POSTGRESQL_SWITCHOVER] = switchover,
		[POSTGRESQL_BEGIN_IMPORT] = begin_import};
	const bool may_create = command == POSTGRESQL_CREATE || command == POSTGRESQL_BEGIN_IMPORT;
	const struct slice mode = pg_boolean(options->replication == POSTGRESQL_SYNCHRONOUS);
	struct pg_request restore = {find_restore};
	bool exists;
	TRY(check_format(op, link, &exists));
	if (!exists && !may_create)
		return op_fail(op, ERR_NOT_FOUND,
			"the schema holdfast does not exist; run `holdfastctl schema create`, "
			"unless this is the wrong database");
	if (may_create || command == POSTGRESQL_UPGRADE || command == POSTGRESQL_ADOPT ||
		command == POSTGRESQL_ADOPT_COPY)
		TRY(run_script(op, link, postgresql_schema));
	TRY(check_parts(op, link));
	if (command == POSTGRESQL_SWITCHOVER)
		TRY(await_standby(op, options, link));
	if (steps[command])
		TRY(run_script(op, link, steps[command]));
	if (command == POSTGRESQL_SWITCHOVER)
		TRY(await_standby(op, options, link));
	TRY(ask(op, link, &restore));
	if (restore.row_count)
		return op_fail(op, ERR_INVALID,
			"the database was restored; run `holdfastctl schema "
			"adopt`. " ADOPT_OPTIONS);
	return ask(op, link, &(struct pg_request){"SELECT holdfast.check_settings($1)", &mode, 1});
}

struct error *postgresql_schema_run(
	struct op *op, const struct postgresql_options *options, enum postgresql_command command)
{
	struct pg_link *link;
	TRY(connect_latest(op, options, &link));
	struct error *err = run(op, options, link, command);
	pg_close(link);
	return err;
}
