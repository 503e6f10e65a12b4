#include "testing/test.h"

#include "storage/engine/cassandra/cassandra_absences.h"

#define HOUR 3600ULL
#define DAY (24 * HOUR)

static struct op op;
static struct cql_host hosts[3];
static struct ring_view view;
static struct absences absences;

/* Each step goes through the file, as if the node had restarted. */
static void after(uint64_t seconds)
{
	view.now_s += seconds;
	const struct absences now = absences_observe(&op.arena, &absences, &view);
	assert_true(absences_parse(
		&op.arena, slice_from_cstr(absences_format(&op.arena, &now)), &absences));
}

static void when_first_is_up(bool is_up)
{
	hosts[0].is_up = is_up;
	after(0);
}

/* Returns whether a repair is forbidden. */
static bool then_finding_has(const char *words)
{
	struct health_report report = {.arena = &op.arena};
	const bool forbids_repair = absences_report(&absences, &view, &report);
	assert_int_equal(report.count, words != NULL);
	if (words)
		assert_non_null(strstr(report.items[0].text.ptr, words));
	return forbids_repair;
}

static int set_up(void **state)
{
	op_init(&op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(hosts); i++)
		hosts[i] = (struct cql_host){.is_up = true, .is_local = true, .id = uuid_random()};
	view = (struct ring_view){hosts, ARRAY_SIZE(hosts), DAY, 3 * HOUR, 10 * DAY};
	absences = (struct absences){0};
	after(0);
	return 0;
}

static int tear_down(void **state)
{
	op_done(&op);
	return 0;
}

static void a_changed_replication_factor_needs_a_repair(void **state)
{
	static const uint32_t same[] = {2, 0, 2};
	for (size_t i = 0; i < ARRAY_SIZE(same); i++) {
		view.factor = same[i];
		after(HOUR);
		assert_int_equal(absences.repair_after_s, 0);
	}
	view.factor = 3;
	after(HOUR);
	after(HOUR);
	assert_int_equal(absences.repair_after_s, view.now_s - HOUR);
}

static void only_an_absence_beyond_the_hint_window_needs_a_repair(void **state)
{
	when_first_is_up(false);
	after(3 * HOUR);
	then_finding_has("start it, or check the network");
	when_first_is_up(true);
	assert_int_equal(absences.repair_after_s, 0);

	when_first_is_up(false);
	after(3 * HOUR + 1);
	then_finding_has("before 1970-01-12 03:00 UTC");
	when_first_is_up(true);
	assert_int_equal(absences.repair_after_s, view.now_s);
	then_finding_has(NULL);
}

static void an_outdated_host_is_reported_until_it_is_replaced(void **state)
{
	when_first_is_up(false);
	after(10 * DAY - 1);
	then_finding_has("start it and finish");
	after(1);
	then_finding_has("do not start it");
	when_first_is_up(true);
	assert_true(then_finding_has("stop it now"));

	hosts[0].id = uuid_random();
	after(HOUR);
	assert_false(then_finding_has(NULL));
	assert_int_equal(absences.repair_after_s, view.now_s);
}

static void a_node_that_was_stopped_or_cut_off_calls_no_host_outdated(void **state)
{
	when_first_is_up(false);
	hosts[0].is_up = true;
	after(20 * DAY);
	then_finding_has(NULL);

	hosts[1].is_up = hosts[2].is_up = false;
	when_first_is_up(false);
	after(20 * DAY);
	hosts[1].is_up = hosts[2].is_up = true;
	when_first_is_up(true);
	then_finding_has(NULL);
}

static void a_host_that_refuses_the_password_is_not_absent(void **state)
{
	hosts[0].is_refused = true;
	strcpy(hosts[0].trouble, "bad credentials");
	when_first_is_up(false);
	after(20 * DAY);
	then_finding_has("reload: bad credentials");
}

static void an_outage_asks_to_start_only_the_hosts_that_do_not_answer(void **state)
{
	hosts[0] = (struct cql_host){
		"one", .is_local = true, .is_refused = true, .trouble = "bad credentials"};
	const char *advice = absences_advise_on_outage(&op.arena, hosts, ARRAY_SIZE(hosts));
	assert_true(strstr(advice, "reload: bad credentials") && !strstr(advice, "start"));

	hosts[1] = (struct cql_host){"two", .is_local = true};
	advice = absences_advise_on_outage(&op.arena, hosts, ARRAY_SIZE(hosts));
	assert_non_null(strstr(advice, "check the network: two; one refuses this node"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(only_an_absence_beyond_the_hint_window_needs_a_repair),
		TEST(a_changed_replication_factor_needs_a_repair),
		TEST(an_outdated_host_is_reported_until_it_is_replaced),
		TEST(a_node_that_was_stopped_or_cut_off_calls_no_host_outdated),
		TEST(a_host_that_refuses_the_password_is_not_absent),
		TEST(an_outage_asks_to_start_only_the_hosts_that_do_not_answer),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
