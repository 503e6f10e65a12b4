#include "testing/test.h"

#include "base/clock.h"
#include "cluster/nodes.h"
#include "testing/engine_memory.h"
#include "schema/cluster.h"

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
	(void)state;
	uint64_t now_us = clock_realtime_us();
	const struct ended_account earlier = {uuid_v7(), now_us - 3 * NODE_ENDED_PERIOD_US};
	const struct ended_account later = {uuid_v7(), now_us};
	assert_int_equal(told_since(&op, engine, 0), 0);
	assert_null(node_tell_ended(&op, engine, &earlier));
	assert_null(node_tell_ended(&op, engine, &later));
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

static uint64_t claimed(struct op *op, struct engine *engine, struct uuid account, uint64_t for_us)
{
	uint64_t wait_us;
	assert_null(node_claim(op, engine, account, for_us, &wait_us));
	return wait_us;
}

static void what_one_node_looks_after_the_others_leave_for_a_while(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = memory_engine_new(true);
	(void)state;
	struct uuid account = uuid_v7();
	assert_int_equal(claimed(&op, engine, account, 60 * US_PER_S), 0);
	assert_in_range(claimed(&op, engine, account, US_PER_S), 1, 60 * US_PER_S);
	assert_int_equal(claimed(&op, engine, uuid_v7(), 20000), 0);
	account = uuid_v7();
	assert_int_equal(claimed(&op, engine, account, 1000), 0);
	clock_sleep_ns(2 * NS_PER_MS);
	assert_int_equal(claimed(&op, engine, account, 1000), 0);
	engine_close(engine);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_one_node_ends_every_node_finds),
		cmocka_unit_test(what_one_node_looks_after_the_others_leave_for_a_while),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
