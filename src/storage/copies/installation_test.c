#include "storage/copies/installation.h"

#include "base/sync.h"
#include "testing/test.h"
#include "testing/engine_memory.h"

#define NODES 8
#define ROUNDS 20

struct starting {
	struct engine *engine;
	pthread_barrier_t *barrier;
	pthread_t thread;
	struct uuid id;
	size_t count;
};

static void *start_node(void *argument)
{
	struct starting *node = argument;
	struct installation_ids ids;
	AUTO_OP(op, "test");
	pthread_barrier_wait(node->barrier);
	if (!installation_ids_get(&op, node->engine, &ids)) {
		node->id = ids.items[0];
		node->count = ids.count;
	}
	return NULL;
}

static void nodes_that_start_together_agree_on_one_id(void **state)
{
	for (int round = 0; round < ROUNDS; round++) {
		struct engine *engine = memory_engine_new(false);
		struct starting nodes[NODES];
		pthread_barrier_t barrier;
		pthread_barrier_init(&barrier, NULL, NODES);
		for (int i = 0; i < NODES; i++) {
			nodes[i] = (struct starting){.engine = engine, .barrier = &barrier};
			thread_start(&nodes[i].thread, "node", start_node, &nodes[i]);
		}
		for (int i = 0; i < NODES; i++)
			thread_join(nodes[i].thread);
		for (int i = 0; i < NODES; i++) {
			assert_int_equal(nodes[i].count, 1);
			assert_true(uuid_equal(nodes[i].id, nodes[0].id));
		}
		pthread_barrier_destroy(&barrier);
		engine_close(engine);
	}
}

static void the_alarm_does_not_disturb_the_id(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = memory_engine_new(false);
	struct installation_ids before, after;
	struct orphan_alarm alarm;
	assert_null(orphan_alarm_set(&op, engine, &(struct orphan_alarm){300, 200}));
	assert_null(installation_ids_get(&op, engine, &before));
	assert_null(orphan_alarm_get(&op, engine, &alarm));
	assert_int_equal(alarm.orphaned, 200);
	assert_null(orphan_alarm_set(&op, engine, &(struct orphan_alarm){0}));
	assert_null(orphan_alarm_get(&op, engine, &alarm));
	assert_int_equal(alarm.orphaned, 0);
	assert_null(installation_ids_get(&op, engine, &after));
	assert_true(after.count == 1 && uuid_equal(before.items[0], after.items[0]));
	engine_close(engine);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nodes_that_start_together_agree_on_one_id),
		cmocka_unit_test(the_alarm_does_not_disturb_the_id),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
