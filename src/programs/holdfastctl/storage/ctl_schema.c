#include "programs/holdfastctl/storage/ctl_schema.h"

#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#include "base/config/config.h"
#include "programs/runtime/all_settings.h"
#include "base/clock.h"
#include "base/log.h"
#include "storage/cluster/factor_change.h"
#include "storage/cluster/features.h"
#include "storage/copies/clone_state.h"
#include "storage/consistency/levels.h"
#include "storage/engine/cassandra/cassandra.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/storage/ctl_copy_rows.h"
#include "programs/runtime/storage.h"
#include "storage/engine/postgresql/postgresql.h"

#define CONNECT_TIMEOUT_MS 60000
/* Creating one table takes seconds in a large or busy cluster. */
#define SCHEMA_TIMEOUT_MS 300000

static struct error *check(
	struct op *op, struct cql_cluster *cluster, const struct cassandra_options *options)
{
	struct cassandra_differences found;
	TRY(cassandra_schema_check(op, cluster, options, &found));
	for (size_t i = 0; i < found.faults.count; i++)
		printf(SLICE_FMT "\n", SLICE_ARG(found.faults.items[i]));
	for (size_t i = 0; i < found.tuning.count; i++)
		printf("note: " SLICE_FMT "\n", SLICE_ARG(found.tuning.items[i]));
	if (found.faults.count)
		return op_fail(op, ERR_NOT_FOUND,
			"the keyspace %s differs from the required schema; `schema create` adds "
			"what is missing, and `schema upgrade` alters the rest",
			options->keyspace);
	printf("the keyspace %s is up to date\n", options->keyspace);
	return NULL;
}

static struct error *create(
	struct op *op, struct cql_cluster *cluster, const struct cassandra_options *options)
{
	TRY(cassandra_schema_create(op, cluster, options));
	return check(op, cluster, options);
}

static struct error *open_shared_rows(struct op *op, struct engine **ret_engine);

static struct error *guard_factor(struct op *op, struct slice current, bool has_one_copy)
{
	struct engine *engine = NULL;
	struct error *err = open_shared_rows(op, &engine);
	err = err ? err : factor_change_begin(op, engine, current, has_one_copy);
	engine_close(engine);
	return err;
}

static struct error *upgrade(
	struct op *op, struct cql_cluster *cluster, const struct cassandra_options *options)
{
	bool needs_repair;
	struct error *err =
		cassandra_schema_upgrade(op, cluster, options, guard_factor, &needs_repair);
	if (needs_repair)
		printf("After a change of the replication factor, run `nodetool repair --full %s` "
		       "on "
		       "every host, before any further change.\n",
			options->keyspace);
	return err ? err : check(op, cluster, options);
}

struct verb {
	const char *name;
	/* NULL: the verb is for PostgreSQL alone. */
	struct error *(*on_cassandra)(struct op *op, struct cql_cluster *cluster,
		const struct cassandra_options *options);
	enum postgresql_command on_postgresql;
	const char *done;
	bool takes_over, are_nodes_stopped;
};

static struct error *connect_cassandra(
	struct op *op, struct cassandra_options *ret_options, struct cql_cluster **ret_cluster)
{
	TRY(cassandra_read_settings(op, levels_data_centre(), ret_options));
	ret_options->is_pop3_only = levels_are_pop3_only();
	ret_options->cql.request_timeout_ms = SCHEMA_TIMEOUT_MS;
	op->deadline_ns = clock_monotonic_ns() + CONNECT_TIMEOUT_MS * NS_PER_MS;
	TRY(cql_cluster_open(op, &ret_options->cql, ret_cluster));
	op->deadline_ns = clock_monotonic_ns() + SCHEMA_TIMEOUT_MS * NS_PER_MS;
	return NULL;
}

struct error *schema_truncate(struct op *op, const struct table *const *tables, size_t count)
{
	AUTO_OP(work, "truncate");
	struct cassandra_options options;
	struct cql_cluster *cluster;
	struct error *err = connect_cassandra(&work, &options, &cluster);
	if (err)
		return op_error_copy(op, err);

	work.deadline_ns = 0;
	for (size_t i = 0; i < count && !err; i++)
		err = cassandra_truncate(&work, cluster, &options, tables[i]);
	cql_cluster_close(cluster);
	return err ? op_wrap(op, op_error_copy(op, err),
			     "empty the keyspace, for which every Cassandra host must be up")
		   : NULL;
}

static struct error *run_on_cassandra(struct op *op, const struct verb *verb)
{
	struct cassandra_options options;
	struct cql_cluster *cluster;
	if (!verb->on_cassandra)
		return op_fail(
			op, ERR_INVALID, "schema %s requires engine.kind: postgresql", verb->name);
	TRY(connect_cassandra(op, &options, &cluster));
	struct error *err = verb->on_cassandra(op, cluster, &options);
	cql_cluster_close(cluster);
	return err;
}

static struct error *keep_no_memory(struct op *op, void *context, struct postgresql_memory memory)
{
	return NULL;
}

/* A command needs no restart: the engine's next request fails, which ends the command. */
static void do_not_restart(void *context, const char *reason)
{
}

struct error *schema_open_postgresql(
	struct op *op, const struct postgresql_options *options, struct engine **ret_engine)
{
	return postgresql_engine_open(op, options, (struct postgresql_memory){0},
		(struct postgresql_owner){keep_no_memory, do_not_restart}, ret_engine);
}

static struct error *record_adoption(
	struct op *op, const struct postgresql_options *options, bool takes_over)
{
	struct engine *engine = NULL;
	struct clone_state clone_state;
	struct error *err = schema_open_postgresql(op, options, &engine);
	if (!err)
		err = takes_over ? clone_state_take_over(op, engine)
				 : clone_state_mark_adopted(op, engine);
	if (!err)
		err = clone_state_get(op, engine, &clone_state);
	engine_close(engine);
	if (err)
		return op_wrap(
			op, err, "the adoption is incomplete; repeat it before a node starts");

	const char *finding = clone_state_finding(&op->arena, &clone_state);
	if (finding)
		fprintf(stderr, "holdfastctl: %s\n", finding);
	return NULL;
}

static struct error *run_on_postgresql(struct op *op, const struct verb *verb)
{
	struct postgresql_options options;
	const char *setting;
	struct error *err = postgresql_read_settings(op, &options, &setting);
	if (err)
		return op_wrap(op, err, "%s", setting);
	options.request_timeout_ms = SCHEMA_TIMEOUT_MS;
	if (verb->on_postgresql == POSTGRESQL_SWITCHOVER &&
		options.replication != POSTGRESQL_ASYNCHRONOUS) {
		puts("nothing to prepare: a switchover to the synchronous standby loses nothing");
		return NULL;
	}
	TRY(postgresql_schema_run(op, &options, verb->on_postgresql));
	if (verb->on_postgresql == POSTGRESQL_ADOPT || verb->on_postgresql == POSTGRESQL_ADOPT_COPY)
		TRY(record_adoption(op, &options, verb->takes_over));
	if (verb->on_postgresql != POSTGRESQL_BEGIN_IMPORT)
		puts(verb->done ? verb->done : "the schema holdfast is up to date");
	return NULL;
}

static struct error *run_on_engine(struct op *op, const struct verb *verb)
{
	return strcmp(storage_engine_name(), "postgresql") == 0 ? run_on_postgresql(op, verb)
								: run_on_cassandra(op, verb);
}

static struct error *create_or_join(
	struct op *op, struct cql_cluster *cluster, const struct cassandra_options *options)
{
	struct cassandra_differences found;
	TRY(cassandra_schema_check(op, cluster, options, &found));
	return found.faults.count ? create(op, cluster, options) : NULL;
}

struct error *schema_create_or_join(struct op *op)
{
	return run_on_engine(op, &(const struct verb){"create", create_or_join, POSTGRESQL_CREATE});
}

struct error *schema_create_for_copy(struct op *op)
{
	return run_on_engine(
		op, &(const struct verb){"create", create_or_join, POSTGRESQL_BEGIN_IMPORT});
}

/* Opens the rows of the shared engine that the settings name, without a data directory. */
static struct error *open_shared_rows(struct op *op, struct engine **ret_engine)
{
	const char *setting;
	if (strcmp(storage_engine_name(), "postgresql") == 0) {
		struct postgresql_options *options =
			ARENA_ARRAY(&op->arena, struct postgresql_options, 1);
		TRY(postgresql_read_settings(op, options, &setting));
		return schema_open_postgresql(op, options, ret_engine);
	}

	struct cassandra_options options;
	struct levels_config levels;
	struct cql_cluster *cluster;
	TRY(levels_config_read(op, &levels, &setting));
	TRY(connect_cassandra(op, &options, &cluster));
	*ret_engine = levels_engine_new(cassandra_store_new(cluster, &options), &levels);
	return NULL;
}

static struct error *raise_feature_level(struct op *op)
{
	struct engine *engine = NULL;
	struct error *err = open_shared_rows(op, &engine);
	err = err ? err : features_raise_stopped(op, engine);
	engine_close(engine);
	if (!err)
		puts("nodes of this release can start now, and nodes older than 0.9.0 cannot");
	return err;
}

static struct error *run(struct op *op, const char *config_path, const struct verb *verb)
{
	struct config *config = server_config_new();
	struct error *err = config_load(op, config, config_path);
	if (!err)
		err = run_on_engine(op, verb);
	if (!err && verb->are_nodes_stopped)
		err = raise_feature_level(op);
	config_free(config);
	return err;
}

static int run_verb(struct ctl *ctl)
{
	static const struct verb adopt_copy = {
		"adopt", NULL, POSTGRESQL_ADOPT_COPY, "the copy is adopted, and keeps UIDVALIDITY"};
	struct verb verb = *(const struct verb *)ctl->command->context;
	if (verb.on_postgresql == POSTGRESQL_CREATE)
		verb.are_nodes_stopped = ctl_has(ctl, "--nodes-stopped");
	if (verb.on_postgresql == POSTGRESQL_ADOPT) {
		if (ctl_has(ctl, "--keep-uidvalidity"))
			verb = adopt_copy;
		verb.takes_over = ctl_has(ctl, "--take-over");
	}

	log_set_level(LOG_LEVEL_WARNING);
	struct error *err = verb.on_postgresql == POSTGRESQL_BEGIN_IMPORT
				    ? ctl_import_store(ctl)
				    : run(&ctl->op, config_find(ctl->config_path), &verb);
	if (!err)
		return EXIT_SUCCESS;
	ctl_complain(&ctl->op, err);
	return err->kind == ERR_INVALID ? EX_CONFIG : EXIT_FAILURE;
}

/* clang-format off */
const struct ctl_command ctl_schema_commands[] = {
	{"schema", "create", "[--nodes-stopped]", {0},
		"Creates the missing tables, and with Cassandra the keyspace. It alters no option or replication factor, and is safe to repeat. --nodes-stopped also upgrades a cluster that is older than 0.9.0, after which its former release cannot start. It refuses while a node is running.",
		"--config /etc/holdfast/holdfast.conf",
		.run = run_verb, .context = &(const struct verb){"create", create, POSTGRESQL_CREATE}},
	{"schema", "check", "", {0},
		"Compares the tables with what this release requires.",
		"", .run = run_verb, .context = &(const struct verb){"check", check, POSTGRESQL_CHECK}},
	{"schema", "upgrade", "", {0},
		"Adds missing tables and resets table options, except a longer gc_grace_seconds. It applies cassandra.replication, which may change a factor by one if the last change has been repaired. It needs a user who may alter the keyspace. With PostgreSQL, run it after pg_upgrade too.",
		"", .run = run_verb, .context = &(const struct verb){"upgrade", upgrade, POSTGRESQL_UPGRADE}},
	{"schema", "adopt", "[--keep-uidvalidity] [--take-over]", {0},
		"Accepts a PostgreSQL database that was restored, or a standby that was promoted by force. Stop all nodes first. The next one to start renews UIDVALIDITY and puts the queue on hold. --keep-uidvalidity does neither; it is only for a copy that was made after every node had stopped. The database counts as a copy unless --take-over confirms that the original will never serve again.",
		"", .run = run_verb, .context = &(const struct verb){"adopt", NULL, POSTGRESQL_ADOPT,
			"the database is adopted; the next node to start renews UIDVALIDITY and puts the queue on hold"}},
	{"schema", "switchover", "", {0},
		"Prepares a planned switchover of asynchronous PostgreSQL. It defers mail for two minutes, or until the standby is promoted, and fails unless a standby in postgresql.connection has caught up. With a single host there, check that yourself. A promotion within 90 seconds keeps UIDVALIDITY.",
		"", .run = run_verb, .context = &(const struct verb){"switchover", NULL, POSTGRESQL_SWITCHOVER,
			"writes are paused; switch over within 90 s to keep UIDVALIDITY"}},
	{"schema", "import", "DIR", {0},
		"Copies everything from the data directory of a stopped embedded server into a PostgreSQL database or Cassandra keyspace without mail, keeping UIDs and ids. The copy's queue is on hold, and its backups wait for a take-over. If it is interrupted, repeat it.",
		"/var/lib/holdfast", .run = run_verb, .context = &(const struct verb){"import", NULL, POSTGRESQL_BEGIN_IMPORT}},
	{0},
};
/* clang-format on */
