/* The division of garbage collection among nodes. */

#include "testing/test.h"

#include "base/clock.h"
#include "storage/cluster/collectors.h"

#define NODES 3
#define HOUR_MS UINT64_C(3600000)

static void given_nodes(struct node_info nodes[NODES])
{
	for (uint8_t i = 0; i < NODES; i++)
		nodes[i] = (struct node_info){.id = {{i}},
			.datacenter = SLICE("dc1"),
			.seen_us = clock_realtime_us(),
			.collect_ms = HOUR_MS};
}

static uint64_t shards_of(const struct node_info *nodes, size_t count, size_t self)
{
	return collector_shards(nodes, count, nodes[self].id, HOUR_MS);
}

static void each_shard_has_one_node(void **state)
{
	struct node_info nodes[NODES];
	uint64_t taken = 0;
	given_nodes(nodes);
	for (size_t i = 0; i < NODES; i++) {
		const uint64_t shards = shards_of(nodes, NODES, i);
		assert_true(shards && !(shards & taken));
		taken |= shards;
	}
	assert_int_equal(taken, UINT64_MAX);
	/* The first and the last node do not see each other. */
	assert_int_equal(
		shards_of(nodes, 2, 0) | shards_of(nodes, NODES, 1) | shards_of(nodes + 1, 2, 1),
		UINT64_MAX);
	assert_int_equal(collector_shards(nodes, 2, nodes[2].id, HOUR_MS), UINT64_MAX);
}

static void no_shard_is_left_to_a_node_that_may_not_collect_it(void **state)
{
	struct node_info nodes[NODES], others[6];
	given_nodes(nodes);
	for (size_t i = 0; i < ARRAY_SIZE(others); i++)
		others[i] = nodes[2];
	others[0].collect_ms = 0; /* a front node, or an older release */
	others[1].collect_ms = 2 * HOUR_MS;
	others[2].seen_us -= 60 * US_PER_S;
	others[3].seen_us += 3600 * US_PER_S;
	others[4].datacenter = SLICE("dc2");
	others[5].started_us = clock_realtime_us();
	for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
		nodes[2] = others[i];
		assert_int_equal(
			shards_of(nodes, NODES, 0) ^ shards_of(nodes, NODES, 1), UINT64_MAX);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_shard_has_one_node),
		cmocka_unit_test(no_shard_is_left_to_a_node_that_may_not_collect_it),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
