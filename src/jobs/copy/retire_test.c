/* Retiring a shared store whose database cannot refuse writes. */

#include "jobs/copy/retire.h"

#include "storage/schema/cluster.h"
#include "testing/engine_memory.h"
#include "testing/test.h"

struct world {
	struct op op;
	struct engine *engine;
	struct uuid node;
	struct store_state retired;
};

/* The node was last seen long ago, so nobody waits for its next announcement. */
static int set_up(void **state)
{
	struct world *w = *state = HEAP_NEW(struct world);
	*w = (struct world){.engine = memory_engine_new(false),
		.node = uuid_v7(),
		.retired = {STORE_RETIRED, uuid_v7()}};
	op_init(&w->op, "test");
	w->engine->is_shared = true;

	struct arena *arena = &w->op.arena;
	const struct node row = {.name = SLICE("mail2"), .seen_us = 1};
	const struct mutation put = {&node_table, key_shard(arena, 0, 0),
		key_id_row(arena, NODE_SEEN, w->node), row_encode_in(arena, &node_row, &row), 1};
	assert_null(engine_write(w->engine, &w->op, &put, 1, DURABLE));
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	engine_close(w->engine);
	op_done(&w->op);
	free(w);
	return 0;
}

static void a_silent_node_needs_the_operators_word(void **state)
{
	struct world *w = *state;
	struct store_freeze freeze = {0};
	const struct error *err = store_freeze(&w->op, w->engine, w->retired.id, &freeze);
	assert_non_null(err);
	assert_non_null(strstr(err->message, "mail2"));

	freeze.are_nodes_stopped = true;
	assert_null(store_freeze(&w->op, w->engine, w->retired.id, &freeze));
	assert_null(store_retire(&w->op, w->engine, &freeze, &w->retired));
}

static void a_node_that_has_signed_off_needs_none(void **state)
{
	struct world *w = *state;
	struct store_freeze freeze = {0};
	assert_null(node_sign_off(&w->op, w->engine, w->node));
	assert_null(store_freeze(&w->op, w->engine, w->retired.id, &freeze));
	assert_null(store_retire(&w->op, w->engine, &freeze, &w->retired));
}

static void a_node_that_runs_after_the_freeze_voids_the_copy(void **state)
{
	struct world *w = *state;
	struct store_freeze freeze = {.are_nodes_stopped = true};
	struct store_state now;
	assert_null(store_freeze(&w->op, w->engine, w->retired.id, &freeze));
	assert_null(node_announce(&w->op, w->engine, &(struct node_info){.id = w->node}));
	assert_null(node_sign_off(&w->op, w->engine, w->node));

	assert_non_null(store_retire(&w->op, w->engine, &freeze, &w->retired));
	assert_null(store_state_get(&w->op, w->engine, &now));
	assert_int_equal(now.stage, STORE_FROZEN);
	assert_false(uuid_equal(now.id, w->retired.id));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_silent_node_needs_the_operators_word),
		TEST(a_node_that_has_signed_off_needs_none),
		TEST(a_node_that_runs_after_the_freeze_voids_the_copy),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
