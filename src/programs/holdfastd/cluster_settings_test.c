/* Tests how a node's share of the sweep makes up for another node's followers and clock. */

#include "testing/test.h"

#include "base/clock.h"
#include "base/health.h"
#include "programs/holdfastd/cluster_settings.h"
#include "programs/holdfastd/heartbeat.h"
#include "storage/bus/local.h"
#include "storage/commit/commit_private.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

/* The other node sends a heartbeat in between two readings, unless its `seen_us` is 0. */
static struct sweep_share share_with(struct node_info other)
{
	AUTO_OP(op, "test");
	struct roster roster = {0};
	const struct node_info self = {.id = {{2}}, .followers = SLICE("projections usage")};
	other.name = SLICE("other");
	struct node_info nodes[] = {other, self};
	nodes[0].seen_us = 0;
	roster_update(&roster, &self, nodes, 2, NS_PER_S);
	nodes[0] = other;
	roster_update(&roster, &self, nodes, 2, 6 * NS_PER_S);

	const struct sweep_share share =
		cluster_settings_share_sweep(&op, &self, nodes, 2, &roster);
	roster_done(&roster);
	return share;
}

static bool health_says(struct slice words)
{
	AUTO_OP(op, "test");
	struct health_report report = {.arena = &op.arena};
	health_report_add_signals(&report);
	for (size_t i = 0; i < report.count; i++)
		if (slice_find(report.items[i].text, words) < report.items[i].text.len)
			return true;
	return false;
}

static void every_follower_has_a_node_that_sweeps_for_it(void **state)
{
	static const struct {
		const char *followers, *datacenter;
		unsigned count;
		bool is_silent, differs, keeps;
	} cases[] = {
		{"usage projections", "", 2},
		{"projections", "", 1, .differs = true},
		{"projections usage hook", "", 2, .differs = true, .keeps = true},
		{"projections usage hook", "", 1, .is_silent = true, .keeps = true},
		{"projections usage hook", "dc2", 1},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		const struct sweep_share share = share_with(
			(struct node_info){.followers = slice_from_cstr(cases[i].followers),
				.datacenter = slice_from_cstr(cases[i].datacenter),
				.seen_us = cases[i].is_silent ? 0 : clock_realtime_us()});
		assert_int_equal(share.count, cases[i].count);
		assert_int_equal(share.index, cases[i].count - 1);
		assert_int_equal(share.keeps_markers, cases[i].keeps);
		assert_int_equal(share.followers_differ, cases[i].differs);
		assert_int_equal(health_says(SLICE("different consumers")), cases[i].differs);
	}
}

static void another_clock_is_reported_and_a_slow_one_is_waited_for(void **state)
{
	struct node_info other = {.seen_us = clock_realtime_us() - 420 * US_PER_S};
	assert_in_range(share_with(other).clock_lag_us / US_PER_S, 415, 480);
	assert_true(health_says(SLICE("behind this node")));

	other.seen_us = clock_realtime_us() + 420 * US_PER_S;
	assert_int_equal(share_with(other).clock_lag_us, 0);
	assert_true(health_says(SLICE("ahead of this node")));
}

static void a_node_keeps_the_markers_until_it_has_read_the_others(void **state)
{
	struct mail_world w = {0};
	mail_world_open(&w, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	w.engine->is_shared = true;
	fault_set_down(w.engine, true);
	struct bus *bus = bus_local_new(local_hub_new(10));

	const struct node_info self = {.started_us = clock_realtime_us()};
	heartbeat_stop(heartbeat_start(w.store, bus, NULL, &self));
	assert_true(w.store->commit->sweep.wanted.keeps_markers);
	bus_close(bus);
	mail_world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_follower_has_a_node_that_sweeps_for_it),
		cmocka_unit_test(another_clock_is_reported_and_a_slow_one_is_waited_for),
		cmocka_unit_test(a_node_keeps_the_markers_until_it_has_read_the_others),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
