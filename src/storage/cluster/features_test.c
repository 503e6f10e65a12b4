#include "testing/test.h"

#include "base/clock.h"
#include "storage/cluster/features.h"
#include "storage/schema/admin.h"
#include "storage/schema/features.h"
#include "testing/engine_memory.h"

enum { OLDER = FEATURE_LEVEL_OLDEST - 1, OLDEST, NEXT, LATER };

static const struct engine_ops *real;
static struct engine_ops ops;

/* A test makes a kind of request fail by changing `ops`. */
static struct engine *new_cluster(void)
{
	struct engine *engine = memory_engine_new(true);
	engine->is_shared = true;
	real = engine->ops;
	ops = *real;
	engine->ops = &ops;
	return engine;
}

static struct error *refuse_cas(
	struct engine *engine, struct op *op, const struct cas *cas, struct slice *ret_current)
{
	return op_fail(op, ERR_UNAVAILABLE, "no majority");
}

static enum error_kind scan_failure;

static struct error *fail_scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	return op_fail(op, scan_failure, "no rows");
}

static uint32_t negotiate(struct engine *engine, struct uuid node, uint32_t supported)
{
	AUTO_OP(op, "test");
	uint32_t enabled = 0;
	assert_null(features_negotiate(&op, engine, node, supported, &enabled));
	return enabled;
}

/* Returns the level that the node may serve at in spite of the failure. */
static uint32_t fail_to_negotiate(struct engine *engine, struct uuid node, enum error_kind kind)
{
	AUTO_OP(op, "test");
	uint32_t enabled = UINT32_MAX;
	const struct error *err = features_negotiate(&op, engine, node, NEXT, &enabled);
	assert_non_null(err);
	assert_int_equal(err->kind, kind);
	return enabled;
}

/* Stores a row without a checksum, as the oldest releases did. */
static void put_row(struct op *op, struct engine *engine, struct slice key, struct slice value)
{
	const struct mutation row = {&task_table, key_features(&op->arena), key, value};
	struct engine_row stored;
	struct slice current;
	bool found;
	assert_null(real->get(
		engine, op, &task_table, row.partition, SLICE_NONE, READ_NORMAL, &found, &stored));
	const struct mutation rows[] = {row,
		{&task_table, row.partition,
			.value =
				row_encode_in(&op->arena, &task_list_row, &(struct task_list){1})}};
	assert_null(real->cas(engine, op,
		&(struct cas){
			&task_table, row.partition, found ? stored.value : SLICE_NONE, rows, 2},
		&current));
}

static void put_level(struct engine *engine, uint32_t level)
{
	AUTO_OP(op, "test");
	struct buf key = buf_in(&op.arena);
	buf_u8(&key, FEATURE_ENABLED);
	buf_u32(&key, level);
	put_row(&op, engine, buf_as_slice(&key),
		row_encode_in(&op.arena, &feature_enabled_row, &(struct feature_enabled){1}));
}

/* Registers a node as its own release would. With `supported` 0, the row is damaged. */
static struct uuid put_node(struct engine *engine, uint32_t supported)
{
	AUTO_OP(op, "test");
	const struct uuid node = uuid_v7();
	const struct feature_node row = {supported, clock_realtime_us()};
	put_row(&op, engine, key_id_row(&op.arena, FEATURE_NODE, node),
		supported ? row_encode_in(&op.arena, &feature_node_row, &row) : SLICE("\2"));
	return node;
}

static void a_level_is_enabled_when_the_last_node_supports_it(void **state)
{
	struct engine *engine = new_cluster();
	struct uuid first = uuid_v7();
	struct uuid second = uuid_v7();
	assert_int_equal(negotiate(engine, first, OLDEST), OLDEST);
	assert_int_equal(negotiate(engine, second, LATER), OLDEST);
	assert_int_equal(negotiate(engine, first, NEXT), NEXT);
	assert_int_equal(negotiate(engine, second, LATER), NEXT);
	assert_int_equal(negotiate(engine, first, LATER), LATER);
	engine_close(engine);
}

static void a_node_can_go_back_until_the_level_is_enabled(void **state)
{
	struct engine *engine = new_cluster();
	struct uuid first = uuid_v7();
	struct uuid second = uuid_v7();
	assert_int_equal(negotiate(engine, first, OLDEST), OLDEST);
	assert_int_equal(negotiate(engine, second, NEXT), OLDEST);
	assert_int_equal(negotiate(engine, second, OLDEST), OLDEST);
	assert_int_equal(negotiate(engine, first, NEXT), OLDEST);
	engine_close(engine);
}

static void a_node_that_is_too_old_is_not_registered(void **state)
{
	struct engine *engine = new_cluster();
	struct uuid node = uuid_v7();
	assert_int_equal(negotiate(engine, node, NEXT), NEXT);
	assert_int_equal(negotiate(engine, uuid_v7(), OLDEST), NEXT);
	assert_int_equal(negotiate(engine, node, LATER), LATER);
	engine_close(engine);
}

static void only_a_silent_node_expires(void **state)
{
	struct engine *engine = new_cluster();
	struct uuid retired = uuid_v7();
	struct uuid old = uuid_v7();
	struct uuid upgraded = uuid_v7();
	assert_int_equal(negotiate(engine, retired, OLDEST), OLDEST);
	assert_int_equal(negotiate(engine, old, NEXT), OLDEST);
	clock_set_skew_us(FEATURE_NODE_EXPIRY_US * 3 / 4);
	assert_int_equal(negotiate(engine, old, NEXT), OLDEST);
	clock_set_skew_us(FEATURE_NODE_EXPIRY_US * 5 / 4);
	assert_int_equal(negotiate(engine, upgraded, LATER), NEXT);
	assert_int_equal(negotiate(engine, retired, OLDEST), NEXT);
	clock_set_skew_us(0);
	engine_close(engine);
}

static void an_older_store_upgrades_by_itself_if_no_older_node_can_run(void **state)
{
	struct engine *engine = new_cluster();
	put_level(engine, OLDER);
	assert_int_equal(negotiate(engine, put_node(engine, OLDER), NEXT), NEXT);
	engine_close(engine);

	engine = new_cluster();
	engine->is_shared = false;
	put_node(engine, OLDER);
	put_node(engine, 0);
	assert_int_equal(negotiate(engine, uuid_v7(), NEXT), NEXT);
	engine_close(engine);
}

static void an_older_cluster_is_refused_and_left_as_it_is(void **state)
{
	const uint32_t registrations[] = {1, OLDER, 0};
	for (size_t i = 0; i < ARRAY_SIZE(registrations); i++) {
		struct engine *engine = new_cluster();
		put_node(engine, registrations[i]);
		const uint64_t writes = engine_possible_writes();
		assert_int_equal(fail_to_negotiate(engine, uuid_v7(), ERR_INVALID), 0);
		assert_int_equal(fail_to_negotiate(engine, (struct uuid){0}, ERR_INVALID), 0);
		assert_int_equal(engine_possible_writes(), writes);
		engine_close(engine);
	}
}

static void a_stopped_cluster_is_raised_and_keeps_its_nodes_of_the_last_release(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = new_cluster();
	put_level(engine, OLDER);
	put_node(engine, OLDER);
	put_node(engine, 0);
	const struct uuid last_release = put_node(engine, OLDEST);
	assert_null(features_raise_stopped(&op, engine));
	assert_int_equal(negotiate(engine, uuid_v7(), NEXT), OLDEST);
	assert_int_equal(negotiate(engine, last_release, NEXT), NEXT);
	engine_close(engine);
}

static void a_caller_that_is_no_node_enables_only_the_oldest_level(void **state)
{
	struct engine *engine = new_cluster();
	const struct uuid nil = {0};
	assert_int_equal(negotiate(engine, nil, NEXT), OLDEST);
	put_node(engine, OLDER);
	assert_int_equal(negotiate(engine, nil, NEXT), OLDEST);
	put_level(engine, LATER);
	assert_int_equal(negotiate(engine, nil, NEXT), LATER);
	engine_close(engine);
}

static void a_level_that_was_read_is_used_without_a_registration(void **state)
{
	struct engine *engine = new_cluster();
	const struct uuid node = uuid_v7();
	ops.cas = refuse_cas;
	assert_int_equal(fail_to_negotiate(engine, node, ERR_UNAVAILABLE), OLDEST);
	put_level(engine, NEXT);
	assert_int_equal(fail_to_negotiate(engine, node, ERR_UNAVAILABLE), NEXT);
	ops.cas = real->cas;
	assert_int_equal(negotiate(engine, node, NEXT), NEXT);
	engine_close(engine);
}

static void a_level_that_cannot_be_read_is_not_guessed(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = new_cluster();
	put_level(engine, OLDEST);
	ops.scan = fail_scan;
	scan_failure = ERR_TIMEOUT;
	assert_int_equal(fail_to_negotiate(engine, uuid_v7(), ERR_TIMEOUT), 0);
	ops.scan = real->scan;
	put_row(&op, engine, SLICE("\3\0"), SLICE("\0"));
	assert_int_equal(fail_to_negotiate(engine, uuid_v7(), ERR_CORRUPT), 0);
	engine_close(engine);
}

static void a_damaged_block_of_the_embedded_store_needs_the_latest_level(void **state)
{
	struct engine *engine = new_cluster();
	engine->is_shared = false;
	ops.scan = fail_scan;
	scan_failure = ERR_CORRUPT;
	put_level(engine, FEATURE_LEVEL_OLDEST);
	assert_int_equal(fail_to_negotiate(engine, uuid_v7(), ERR_CORRUPT), 0);
	put_level(engine, FEATURE_LEVEL_LATEST);
	assert_int_equal(fail_to_negotiate(engine, uuid_v7(), ERR_CORRUPT), FEATURE_LEVEL_LATEST);
	engine_close(engine);
}

static void a_damaged_registration_holds_the_next_level_back(void **state)
{
	struct engine *engine = new_cluster();
	const struct uuid node = uuid_v7();
	put_level(engine, OLDEST);
	const struct uuid damaged = put_node(engine, 0);
	assert_int_equal(negotiate(engine, node, NEXT), OLDEST);
	assert_int_equal(negotiate(engine, node, NEXT), OLDEST);
	assert_int_equal(negotiate(engine, damaged, NEXT), NEXT);
	engine_close(engine);
}

static void only_levels_in_use_are_allowed(void **state)
{
	const enum feature_level next = FEATURE_LEVEL_LATEST + 1;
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
		cmocka_unit_test(an_older_store_upgrades_by_itself_if_no_older_node_can_run),
		cmocka_unit_test(an_older_cluster_is_refused_and_left_as_it_is),
		cmocka_unit_test(
			a_stopped_cluster_is_raised_and_keeps_its_nodes_of_the_last_release),
		cmocka_unit_test(a_caller_that_is_no_node_enables_only_the_oldest_level),
		cmocka_unit_test(a_level_that_was_read_is_used_without_a_registration),
		cmocka_unit_test(a_level_that_cannot_be_read_is_not_guessed),
		cmocka_unit_test(a_damaged_block_of_the_embedded_store_needs_the_latest_level),
		cmocka_unit_test(a_damaged_registration_holds_the_next_level_back),
		cmocka_unit_test(only_levels_in_use_are_allowed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
