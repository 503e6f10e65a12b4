/* Connects to Cassandra at start-up. */

#include "programs/runtime/storage_private.h"

#include "base/clock.h"
#include "storage/consistency/levels.h"
#include "storage/engine/site_orders.h"

/* The deadline of each attempt to reach Cassandra at start-up. */
#define OPEN_TIMEOUT_NS (30 * NS_PER_S)

/* In the data directory: the host IDs of the cluster that this node has used. */
#define IDENTITY_FILE "CASSANDRA_HOSTS"

/* Fails if the schema has faults. Options that the operator has merely tuned are left for
 * cassandra_health() to report. */
static struct error *check_schema(
	struct op *op, struct cql_cluster *cluster, const struct cassandra_options *options)
{
	struct cassandra_differences found;
	TRY(cassandra_schema_check(op, cluster, options, &found));
	if (!found.faults.count)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"Cassandra: " SLICE_FMT "%s (`holdfastctl schema check` lists all differences; "
		"`schema create` or `schema upgrade` corrects them)",
		SLICE_ARG(found.faults.items[0]), found.faults.count > 1 ? ", and more" : "");
}

/* `replication` is "dc1=3, dc2=3", and has been checked against the keyspace. */
static struct error *open_sites(struct op *op, struct storage *storage, const char *replication)
{
	struct slice rest = slice_from_cstr(replication), item, name;
	struct slice *names = ARENA_ARRAY(&op->arena, struct slice, rest.len + 1);
	struct slice local = slice_from_cstr(storage->datacenter);
	size_t count = 0;
	while (slice_split(&rest, ',', &item))
		if (slice_split(&item, '=', &name) && slice_trim(name).len)
			names[count++] = slice_trim(name);
	return sites_open(op, storage->engine, local, count ? names : &local, count ? count : 1);
}

struct error *storage_open_cassandra(
	struct op *op, const struct data_directory *data, struct storage *storage)
{
	struct cassandra_options options;
	struct levels_config levels;
	const char *setting;
	struct cql_cluster *cluster;
	storage->datacenter = levels_data_centre();
	op->deadline_ns = clock_monotonic_ns() + OPEN_TIMEOUT_NS;
	TRY(cassandra_read_settings(op, storage->datacenter, &options));
	TRY(levels_config_read(op, &levels, &setting));
	TRY(data_directory_node_id(op, data, &levels.node_id));
	options.is_pop3_only = levels_are_pop3_only();
	options.cql.identity_file = data_directory_file(&op->arena, data, IDENTITY_FILE);
	options.cql.connects_everywhere = strchr(options.replication, ',') != NULL;
	TRY(cql_cluster_open(op, &options.cql, &cluster));
	struct error *err = check_schema(op, cluster, &options);
	/* The cluster's identity is saved only after the schema check, so that a first start
	 * against the wrong cluster does not tie the node to it. */
	if (!err)
		err = cql_cluster_save_identity(op, cluster);
	if (err) {
		cql_cluster_close(cluster);
		return err;
	}
	storage->cluster = cluster;
	storage->cassandra = (struct cassandra_options){.cql.user = options.cql.user,
		.keyspace = options.keyspace,
		.replication = options.replication,
		.is_pop3_only = options.is_pop3_only};
	storage->engine = levels_engine_new(cassandra_store_new(cluster, &options), &levels);
	err = open_sites(op, storage, options.replication);
	if (!err)
		return NULL;
	engine_close(storage->engine);
	storage->engine = NULL;
	storage->cluster = NULL;
	return err;
}
