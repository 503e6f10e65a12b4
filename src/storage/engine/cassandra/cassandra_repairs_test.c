/* Which repair runs add up to a repair of the whole keyspace. */

#include "testing/test.h"

#include "storage/engine/cassandra/cassandra_repairs.h"
#include "storage/schema/keys.h"
#include "wire/cql/cql_wire.h"

#define LOW "(-100,50]"
#define HIGH "(50,-100]"

/* A collection of the words of `text`. */
static struct slice collection(struct op *op, const char *text)
{
	struct buf out = buf_in(&op->arena);
	struct slice rest = slice_from_cstr(text), word;
	buf_u32(&out, 0);
	while (slice_split(&rest, ' ', &word))
		cql_put_bytes(&out, word);
	return buf_as_slice(&out);
}

static struct repair_run run(struct op *op, int64_t ms, const char *ranges, const char *options)
{
	size_t count;
	const struct table *const *tables = table_all(&count);
	const char *names = tables[0]->name;
	for (size_t i = 1; i < count; i++)
		names = arena_printf(&op->arena, "%s %s", names, tables[i]->name);
	return (struct repair_run){
		ms, collection(op, names), collection(op, ranges), collection(op, options)};
}

static void ranges_add_up_and_the_oldest_needed_run_counts(void **state)
{
	AUTO_OP(op, "test");
	const struct repair_run runs[] = {run(&op, 10, LOW, ""), run(&op, 30, LOW, ""),
		run(&op, 40, "(51,-100] (x,y]", ""), run(&op, 20, HIGH, ""),
		run(&op, 50, "(7,7]", "")};
	const int64_t expected[] = {0, 0, 0, 0, 20, 50};
	for (size_t count = 0; count <= ARRAY_SIZE(runs); count++)
		assert_int_equal(
			repairs_complete_since(&op.arena, runs, count, NULL), expected[count]);
}

static void a_run_of_one_table_does_not_count_for_the_others(void **state)
{
	AUTO_OP(op, "test");
	struct repair_run runs[] = {run(&op, 20, LOW " " HIGH, ""), run(&op, 10, LOW " " HIGH, "")};
	runs[0].tables = collection(&op, "account");
	assert_int_equal(repairs_complete_since(&op.arena, runs, 1, NULL), 0);
	assert_int_equal(repairs_complete_since(&op.arena, runs, 2, NULL), 10);
}

static void of_the_tables_that_expire_only_the_log_is_needed(void **state)
{
	AUTO_OP(op, "test");
	size_t count;
	const struct table *const *tables = table_all(&count);
	const char *names = "";
	for (size_t i = 0; i < count; i++)
		if (!tables[i]->ttl_s)
			names = arena_printf(&op.arena, "%s %s", tables[i]->name, names);
	struct repair_run runs[] = {run(&op, 20, LOW " " HIGH, ""), run(&op, 10, LOW " " HIGH, "")};
	runs[0].tables = collection(&op, names);
	runs[1].tables = collection(&op, "account_log");
	assert_int_equal(repairs_needed_since(&op.arena, runs, 1, NULL), 0);
	assert_int_equal(repairs_needed_since(&op.arena, runs, 2, NULL), 10);
	assert_int_equal(repairs_complete_since(&op.arena, runs, 2, NULL), 0);
}

static void a_run_that_leaves_out_replicas_does_not_count(void **state)
{
	AUTO_OP(op, "test");
	static const char *const partial[] = {"hosts 10.0.0.1,10.0.0.2", "dataCenters dc1",
		"forceRepair true", "pullRepair true", "paxosOnly true"};
	for (size_t i = 0; i < ARRAY_SIZE(partial); i++) {
		struct repair_run one = run(&op, 10, LOW " " HIGH, partial[i]);
		assert_int_equal(repairs_complete_since(&op.arena, &one, 1, NULL), 0);
	}
	struct repair_run local = run(&op, 10, LOW " " HIGH, "dataCenters dc1 forceRepair false");
	assert_int_equal(repairs_complete_since(&op.arena, &local, 1, "dc1"), 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ranges_add_up_and_the_oldest_needed_run_counts),
		cmocka_unit_test(a_run_of_one_table_does_not_count_for_the_others),
		cmocka_unit_test(of_the_tables_that_expire_only_the_log_is_needed),
		cmocka_unit_test(a_run_that_leaves_out_replicas_does_not_count),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
