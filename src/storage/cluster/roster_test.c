/* The live nodes, as derived from heartbeats. */

#include "testing/test.h"

#include "base/clock.h"
#include "storage/cluster/roster.h"

static void only_nodes_with_a_heartbeat_in_this_data_centre_share_work(void **state)
{
	struct roster roster = {0};
	struct node_info nodes[] = {{.id = {{1}}, .datacenter = SLICE("dc1")},
		{.id = {{2}}, .datacenter = SLICE("dc2")},
		{.id = {{3}}, .datacenter = SLICE("dc1")}};
	const struct node_info *self = &nodes[2];
	roster_update(&roster, self, nodes, 3, NS_PER_S);
	assert_int_equal(roster.live, 1);

	nodes[0].seen_us = nodes[1].seen_us = 1;
	roster_update(&roster, self, nodes, 3, 6 * NS_PER_S);
	assert_int_equal(roster.live, 2);
	assert_int_equal(roster.index, 1);
	uint64_t steady = roster.fingerprint;
	nodes[0].seen_us++;
	roster_update(&roster, self, nodes, 3, 11 * NS_PER_S);
	assert_int_equal(roster.fingerprint, steady);

	nodes[0].started_us++;
	roster_update(&roster, self, nodes, 3, 16 * NS_PER_S);
	assert_int_equal(roster.live, 2);
	assert_int_not_equal(roster.fingerprint, steady);

	roster_update(&roster, self, nodes, 3, 31 * NS_PER_S);
	assert_int_equal(roster.live, 1);
	assert_int_equal(roster.index, 0);
	roster_done(&roster);
}

static void an_outage_of_the_store_is_neither_a_death_nor_a_slow_clock(void **state)
{
	struct roster roster = {0};
	const struct node_info self = {.id = {{1}}};
	struct node_info other = {.id = {{2}}};
	uint64_t lag_us;
	roster_update(&roster, &self, &other, 1, NS_PER_S);
	other.seen_us = clock_realtime_us() - 300 * US_PER_S;
	roster_update(&roster, &self, &other, 1, 600 * NS_PER_S);
	assert_true(roster_is_live(&roster, other.id, &lag_us));
	assert_int_equal(lag_us, 0);

	/* Only the first reading without a heartbeat is excused. */
	roster_update(&roster, &self, &other, 1, 1200 * NS_PER_S);
	assert_int_equal(roster.live, 2);
	roster_update(&roster, &self, &other, 1, 1800 * NS_PER_S);
	assert_int_equal(roster.live, 1);
	roster_done(&roster);
}

static void the_death_of_a_node_before_its_second_heartbeat_is_noticed(void **state)
{
	struct roster roster = {0};
	const struct node_info self = {.id = {{1}}}, other = {.id = {{2}}, .seen_us = 1};
	roster_update(&roster, &self, &other, 1, NS_PER_S);
	const uint64_t at_first_sight = roster.fingerprint;
	roster_update(&roster, &self, &other, 1, 11 * NS_PER_S);
	assert_int_equal(roster.fingerprint, at_first_sight);

	roster_update(&roster, &self, &other, 1, 16 * NS_PER_S);
	assert_int_not_equal(roster.fingerprint, at_first_sight);
	const uint64_t after_its_death = roster.fingerprint;
	roster_update(&roster, &self, &other, 1, 600 * NS_PER_S);
	assert_int_equal(roster.fingerprint, after_its_death);
	assert_int_equal(roster.live, 1);
	roster_done(&roster);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_nodes_with_a_heartbeat_in_this_data_centre_share_work),
		cmocka_unit_test(an_outage_of_the_store_is_neither_a_death_nor_a_slow_clock),
		cmocka_unit_test(the_death_of_a_node_before_its_second_heartbeat_is_noticed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
