#include "testing/test.h"

#include "base/clock.h"
#include "storage/cluster/nodes.h"
#include "testing/engine_memory.h"
#include "storage/schema/cluster.h"

static size_t told_since(struct op *op, struct engine *engine, uint64_t since_us)
{
	struct ended_account *ended;
	size_t count;
	assert_null(node_find_ended(op, engine, since_us, &ended, &count));
	return count;
}

static void what_one_node_ends_every_node_finds(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = memory_engine_new(true);
	uint64_t now_us = clock_realtime_us();
	const struct ended_account earlier = {uuid_v7(), now_us - 3 * NODE_ENDED_PERIOD_US};
	const struct ended_account later = {uuid_v7(), now_us};
	assert_int_equal(told_since(&op, engine, 0), 0);
	assert_null(node_announce_ended(&op, engine, &earlier));
	assert_null(node_announce_ended(&op, engine, &later));
	assert_int_equal(told_since(&op, engine, 0), 2);
	assert_int_equal(told_since(&op, engine, earlier.at_us), 2);
	assert_int_equal(told_since(&op, engine, now_us + 1), 0);

	struct ended_account *ended;
	size_t count;
	assert_null(node_find_ended(&op, engine, earlier.at_us + 1, &ended, &count));
	assert_int_equal(count, 1);
	assert_true(uuid_equal(ended->account, later.account));
	assert_int_equal(ended->at_us, now_us);
	engine_close(engine);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_one_node_ends_every_node_finds),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
