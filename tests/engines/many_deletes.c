/* Reads across more deleted rows than Cassandra's default tombstone_failure_threshold:
 *     many_deletes HOST KEYSPACE DELETES
 * The keyspace must have its tables, in one data centre dc1. */

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "storage/consistency/levels.h"
#include "storage/engine/cassandra/cassandra.h"
#include "storage/schema/keys.h"
#include "testing/test.h"

#define AT_ONCE 1000
#define VERSION 1000

static struct engine *engine;
static uint32_t deletes;

static const struct table *table_named(const char *name)
{
	size_t count;
	const struct table *const *tables = table_all(&count);
	while (strcmp((*tables)->name, name) != 0)
		tables++;
	return *tables;
}

/* Rows 0 and `deletes + 1` stay. The last deleted one is put at the version of its delete. */
static void fill(const struct table *table, struct slice partition)
{
	for (uint32_t first = 0; first < deletes + 2; first += AT_ONCE) {
		AUTO_OP(op, "fill");
		struct mutations puts = {.arena = &op.arena};
		struct mutations gone = {.arena = &op.arena};
		for (uint32_t i = first; i < MIN_OF(first + AT_ONCE, deletes + 2); i++) {
			if (i < 2 || i >= deletes)
				mutations_put(&puts, table, partition, key_u32_row(&op.arena, i),
					SLICE("\1row"), VERSION);
			if (i && i <= deletes)
				mutations_delete(&gone, table, partition, key_u32_row(&op.arena, i),
					VERSION + (i < deletes));
		}
		assert_null(engine_write(engine, &op, gone.items, gone.count, DURABLE));
		assert_null(engine_write(engine, &op, puts.items, puts.count, DURABLE));
	}
}

static void the_table_stays_readable(void **state)
{
	AUTO_OP(op, "read");
	const struct table *table = table_named(*state);
	struct slice partition = SLICE("markers"), last = key_u32_row(&op.arena, deletes + 1);
	struct engine_read reads[] = {{table, partition, key_u32_row(&op.arena, 1)},
		{table, partition, key_u32_row(&op.arena, deletes)}, {table, partition, last}};
	struct engine_rows rows;
	struct engine_row row;
	bool found;
	fill(table, partition);
	uint64_t begun_ns = clock_monotonic_ns();
	assert_null(engine_scan(engine, &op, table, partition, SLICE_NONE, SLICE_NONE, SIZE_MAX,
		false, READ_NORMAL, &rows));
	print_message("the scan took %llu ms\n",
		(unsigned long long)((clock_monotonic_ns() - begun_ns) / NS_PER_MS));
	assert_true(rows.count == 2 && slice_equal(rows.rows[1].key, last));
	assert_null(engine_scan(
		engine, &op, table, partition, SLICE_NONE, last, 1, true, READ_NORMAL, &rows));
	assert_true(rows.count == 1 && slice_equal(rows.rows->key, key_u32_row(&op.arena, 0)));
	assert_null(engine_get_many(engine, &op, reads, ARRAY_SIZE(reads), READ_NORMAL));
	assert_true(!reads[0].found && !reads[1].found && reads[2].found);
	assert_null(
		engine_get(engine, &op, table, partition, reads[1].key, READ_NORMAL, &found, &row));
	assert_false(found);

	const struct mutation again = {table, partition, reads[1].key, SLICE("\1row"), VERSION + 1};
	assert_null(engine_write(engine, &op, &again, 1, DURABLE));
	assert_null(
		engine_get(engine, &op, table, partition, again.key, READ_NORMAL, &found, &row));
	assert_true(found);
}

static void the_tombstone_limit_is_no_timeout(void **state)
{
	AUTO_OP(op, "read");
	const struct table *table = table_named("delegated_to");
	struct engine_rows rows;
	assert_false(table->has_many_deletes);
	fill(table, SLICE("tombstones"));
	struct error *err = engine_scan(engine, &op, table, SLICE("tombstones"), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows);
	assert_true(err && err->kind == ERR_INTERNAL);
	assert_non_null(strstr(error_chain(&op.arena, err), "tombstone_failure_threshold"));
}

int main(int argc, char **argv)
{
	AUTO_OP(op, "open");
	const struct levels_config levels = {
		.kinds = {{LEVEL_LOCAL_QUORUM}, {LEVEL_LOCAL_QUORUM}, {LEVEL_LOCAL_QUORUM}},
		.serial = LEVEL_LOCAL_SERIAL,
		.attempt_timeout_ms = 10000};
	struct cassandra_options options = {.cql = cql_default_options(), .replication = "dc1=1"};
	struct cql_cluster *cluster;
	if (argc != 4 || !slice_parse_u32(slice_from_cstr(argv[3]), &deletes)) {
		fputs("many_deletes HOST KEYSPACE DELETES\n", stderr);
		return 2;
	}
	const char *host = argv[1];
	options.keyspace = argv[2];
	options.cql.contact_points = &host;
	options.cql.contact_point_count = 1;
	options.cql.datacenter = "dc1";
	options.cql.request_timeout_ms = 30000;
	struct error *err = cql_cluster_open(&op, &options.cql, &cluster);
	if (err) {
		fprintf(stderr, "%s\n", error_chain(&op.arena, err));
		return 1;
	}
	engine = levels_engine_new(cassandra_store_new(cluster, &options), &levels);
#define TABLE(name)                                                       \
	{                                                                 \
		name, the_table_stays_readable, .initial_state = (char[]) \
		{                                                         \
			name                                              \
		}                                                         \
	}
	const struct CMUnitTest tests[] = {TABLE("repository_mail"), TABLE("dead_letter"),
		TABLE("imported"), TABLE("vault"), TABLE("message_date"), TABLE("maildrop_message"),
		cmocka_unit_test(the_tombstone_limit_is_no_timeout)};
	int failed = cmocka_run_group_tests(tests, NULL, NULL);
	engine_close(engine);
	return failed;
}
