#include "testing/test.h"

#include "base/clock.h"
#include "storage/cluster/nodes.h"
#include "testing/engine_memory.h"
#include "storage/schema/cluster.h"
#include "storage/schema/feature_level.h"

static size_t told_since(struct op *op, struct engine *engine, uint64_t since_us)
{
	struct ended_account *ended;
	size_t count;
	assert_null(node_find_ended(op, engine, since_us, &ended, &count));
	return count;
}

static void what_one_node_ends_every_node_finds(void **state)
{
	features_use(FEATURE_LEVEL_OLDEST);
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

static size_t take(struct op *op, struct engine *engine, struct hash_map *cursors)
{
	struct ended_account *ended;
	size_t count;
	assert_null(node_take_ended(op, engine, cursors, &ended, &count));
	return count;
}

static void a_numbered_request_is_taken_once_whatever_its_date(void **state)
{
	features_use(FEATURE_LEVEL_9);
	AUTO_OP(op, "test");
	struct engine *engine = memory_engine_new(true);
	struct hash_map running = {0}, starting = {0};
	const struct ended_account request = {uuid_v7(), 1, .includes_sender = true};
	assert_null(node_announce_ended(&op, engine, &request));
	assert_null(node_skip_ended(&op, engine, &starting));
	assert_null(node_announce_ended(&op, engine, &request));
	assert_null(node_announce_ended(&op, engine, &(struct ended_account){uuid_v7()}));
	assert_int_equal(take(&op, engine, &running), 2);
	assert_int_equal(take(&op, engine, &starting), 1);
	assert_int_equal(take(&op, engine, &running), 0);
	hash_map_done(&running);
	hash_map_done(&starting);
	engine_close(engine);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_one_node_ends_every_node_finds),
		cmocka_unit_test(a_numbered_request_is_taken_once_whatever_its_date),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
