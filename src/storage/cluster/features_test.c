#include "testing/test.h"

#include "base/clock.h"
#include "storage/cluster/features.h"
#include "testing/engine_memory.h"

static uint32_t negotiate(struct engine *engine, struct uuid node, uint32_t supported)
{
	AUTO_OP(op, "test");
	uint32_t enabled = 0;
	assert_null(features_negotiate(&op, engine, node, supported, &enabled));
	return enabled;
}

static void a_level_is_enabled_when_the_last_node_supports_it(void **state)
{
	struct engine *engine = memory_engine_new(true);
	struct uuid first = uuid_v7();
	struct uuid second = uuid_v7();
	assert_int_equal(negotiate(engine, first, 1), 1);
	assert_int_equal(negotiate(engine, second, 3), 1);
	assert_int_equal(negotiate(engine, first, 2), 2);
	assert_int_equal(negotiate(engine, second, 3), 2);
	assert_int_equal(negotiate(engine, first, 3), 3);
	engine_close(engine);
}

static void a_node_can_go_back_until_the_level_is_enabled(void **state)
{
	struct engine *engine = memory_engine_new(true);
	struct uuid first = uuid_v7();
	struct uuid second = uuid_v7();
	assert_int_equal(negotiate(engine, first, 1), 1);
	assert_int_equal(negotiate(engine, second, 2), 1);
	assert_int_equal(negotiate(engine, second, 1), 1);
	assert_int_equal(negotiate(engine, first, 2), 1);
	engine_close(engine);
}

static void a_node_that_is_too_old_is_not_registered(void **state)
{
	struct engine *engine = memory_engine_new(true);
	struct uuid node = uuid_v7();
	assert_int_equal(negotiate(engine, node, 2), 2);
	assert_int_equal(negotiate(engine, uuid_v7(), 1), 2);
	assert_int_equal(negotiate(engine, node, 3), 3);
	engine_close(engine);
}

static void only_a_silent_node_expires(void **state)
{
	struct engine *engine = memory_engine_new(true);
	struct uuid retired = uuid_v7();
	struct uuid old = uuid_v7();
	struct uuid upgraded = uuid_v7();
	assert_int_equal(negotiate(engine, retired, 1), 1);
	assert_int_equal(negotiate(engine, old, 2), 1);
	clock_set_skew_us(FEATURE_NODE_EXPIRY_US * 3 / 4);
	assert_int_equal(negotiate(engine, old, 2), 1);
	clock_set_skew_us(FEATURE_NODE_EXPIRY_US * 5 / 4);
	assert_int_equal(negotiate(engine, upgraded, 3), 2);
	assert_int_equal(negotiate(engine, retired, 1), 2);
	clock_set_skew_us(0);
	engine_close(engine);
}

static void only_levels_in_use_are_allowed(void **state)
{
	const enum feature_level next = FEATURE_LEVEL_LATEST + 1;
	assert_true(features_allow(FEATURE_LEVEL_OLDEST));
	assert_false(features_allow(next));
	features_use(next);
	assert_true(features_allow(next));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_level_is_enabled_when_the_last_node_supports_it),
		cmocka_unit_test(a_node_can_go_back_until_the_level_is_enabled),
		cmocka_unit_test(a_node_that_is_too_old_is_not_registered),
		cmocka_unit_test(only_a_silent_node_expires),
		cmocka_unit_test(only_levels_in_use_are_allowed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
