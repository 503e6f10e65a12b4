/* The accounts that a follower is behind with, without threads. */

#include "testing/test.h"

#include "base/clock.h"
#include "storage/bus/local.h"
#include "storage/follow/backlog.h"

static const struct backlog_options options = {.held_max = 32, .doublings = 7};

struct world {
	struct backlog backlog;
	struct bus *bus;
	struct held_notification *hint; /* the test's own reference keeps it alive */
	struct account_id account;
};

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	backlog_init(&w->backlog, &options);
	w->bus = bus_local_new(local_hub_new(10));
	w->hint = HEAP_NEW(struct held_notification);
	w->hint->bus = w->bus;
	w->hint->references = 1;
	w->account.uuid = uuid_v7();
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	backlog_done(&w->backlog);
	assert_int_equal(w->hint->references, 1);
	held_notification_end(w->hint);
	bus_close(w->bus);
	free(w);
	return 0;
}

static void take(struct world *w, struct account_id wanted)
{
	struct account_id account;
	assert_true(backlog_take(&w->backlog, &account, NULL));
	assert_true(ID_EQUAL(account, wanted));
}

static void give_back(struct world *w, struct account_id account, enum turn_end end)
{
	const struct turn turn = {end, clock_realtime_us() + 1000000};
	backlog_end_turn(&w->backlog, account, &turn);
}

static size_t waiting(struct world *w)
{
	size_t count, retrying;
	uint64_t oldest_ns;
	backlog_status(&w->backlog, &count, &retrying, &oldest_ns);
	assert_int_equal(oldest_ns != 0, count != 0);
	return count;
}

static void an_account_that_changes_during_its_turn_has_another(void **state)
{
	struct world *w = *state;
	backlog_put(&w->backlog, w->account, 0, NULL);
	take(w, w->account);
	backlog_put(&w->backlog, w->account, 0, NULL);
	give_back(w, w->account, TURN_DONE);
	take(w, w->account);
	give_back(w, w->account, TURN_DONE);
	assert_int_equal(waiting(w), 0);
}

static void work_is_held_until_it_is_done_or_its_failure_is_durable(void **state)
{
	struct world *w = *state;
	static const struct {
		enum turn_end end;
		size_t references;
	} cases[] = {{TURN_MORE, 2}, {TURN_FAILED, 2}, {TURN_RETRIES, 1}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		w->account.uuid = uuid_v7();
		backlog_put(&w->backlog, w->account, 0, w->hint);
		assert_int_equal(w->hint->references, 2);
		take(w, w->account);
		give_back(w, w->account, cases[i].end);
		assert_int_equal(w->hint->references, cases[i].references);
		take(w, w->account);
		assert_int_equal(w->hint->references, cases[i].references);
		give_back(w, w->account, TURN_DONE);
		assert_int_equal(w->hint->references, 1);
	}
}

static void a_hint_that_comes_during_a_turn_is_of_the_next_one(void **state)
{
	struct world *w = *state;
	backlog_put(&w->backlog, w->account, 0, NULL);
	take(w, w->account);
	backlog_put(&w->backlog, w->account, 0, w->hint);
	give_back(w, w->account, TURN_DONE);
	assert_int_equal(w->hint->references, 2);
	take(w, w->account);
	give_back(w, w->account, TURN_DONE);
	assert_int_equal(w->hint->references, 1);
}

/* Otherwise a stuck consumer would use up the node's limit of unacknowledged notifications. */
static void only_so_many_hints_are_held(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 1000; i++) {
		w->account.uuid = uuid_v7();
		assert_true(backlog_put(&w->backlog, w->account, 0, w->hint));
	}
	assert_int_equal(waiting(w), 1000);
	assert_true(w->hint->references > 1 && w->hint->references < 100);
}

static void who_retries_waits_and_others_have_their_turn(void **state)
{
	struct world *w = *state;
	struct account_id other = {uuid_v7()};
	backlog_put(&w->backlog, w->account, 0, NULL);
	take(w, w->account);
	uint64_t now_ns = clock_monotonic_ns();
	backlog_end_turn(&w->backlog, w->account,
		&(struct turn){TURN_RETRIES, clock_realtime_us() + 60 * US_PER_S});
	/* A new change does not bring the retry forward. */
	backlog_put(&w->backlog, w->account, 0, NULL);
	backlog_put(&w->backlog, other, 0, NULL);
	take(w, other);
	assert_int_equal(w->backlog.due.count, 1);
	assert_true(w->backlog.due.heap[1]->at >= now_ns + 50 * NS_PER_S);
	give_back(w, other, TURN_DONE);
	assert_int_equal(w->backlog.retrying, 1);
}

static void those_that_are_due_come_in_order(void **state)
{
	struct world *w = *state;
	struct account_id accounts[100];
	for (size_t i = 0; i < ARRAY_SIZE(accounts); i++) {
		size_t at = i * 37 % ARRAY_SIZE(accounts);
		accounts[at].uuid = uuid_v7();
		backlog_put(&w->backlog, accounts[at], at * 10000, NULL);
	}
	for (size_t i = 0; i < ARRAY_SIZE(accounts); i++) {
		/* They come in order of due time, which includes when each was added. */
		uint64_t due_ns = w->backlog.due.heap[1]->at;
		for (size_t n = 1; n <= w->backlog.due.count; n++)
			assert_true(w->backlog.due.heap[n]->at >= due_ns);
		struct account_id taken;
		assert_true(backlog_take(&w->backlog, &taken, NULL));
		give_back(w, taken, TURN_DONE);
	}
	assert_int_equal(waiting(w), 0);
}

static void a_hurried_account_does_not_wait_and_keeps_its_marks(void **state)
{
	struct world *w = *state;
	backlog_put(&w->backlog, w->account, 3600 * NS_PER_S, NULL);
	assert_true(backlog_hurry(&w->backlog, w->account, 3));
	assert_true(w->backlog.due.heap[1]->at <= clock_monotonic_ns());
	take(w, w->account);
	assert_int_equal(backlog_mark(&w->backlog, w->account, 0, 1), 3);
	assert_int_equal(backlog_mark(&w->backlog, w->account, 0, 0), 2);
}

static void a_turn_is_for_all_commits_that_are_not_done(void **state)
{
	struct world *w = *state;
	static const struct commit_range ranges[] = {{5, 5}, {3, 3}, {7, 7}, {6, 6}};
	for (size_t i = 0; i < ARRAY_SIZE(ranges); i++)
		backlog_put_commits(&w->backlog, w->account, ranges[i], 0, NULL);
	for (int turn = 0; turn < 2; turn++) {
		take(w, w->account);
		const struct commit_range commits = backlog_commits(&w->backlog, w->account);
		assert_true(commits.first <= 3 && commits.last >= 7);
		give_back(w, w->account, TURN_FAILED);
	}
}

static void one_taker_reads_the_markers_after_each_loss(void **state)
{
	struct world *w = *state;
	for (int loss = 0; loss < 2; loss++) {
		struct account_id account;
		uint64_t first, second;
		backlog_put(&w->backlog, w->account, 0, NULL);
		backlog_forget(&w->backlog);
		assert_false(backlog_take(&w->backlog, &account, &first));
		assert_true(backlog_take(&w->backlog, &account, &second));
		give_back(w, account, TURN_DONE);
		backlog_remember(&w->backlog, first);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_account_that_changes_during_its_turn_has_another),
		TEST(work_is_held_until_it_is_done_or_its_failure_is_durable),
		TEST(a_hint_that_comes_during_a_turn_is_of_the_next_one),
		TEST(only_so_many_hints_are_held),
		TEST(who_retries_waits_and_others_have_their_turn),
		TEST(a_hurried_account_does_not_wait_and_keeps_its_marks),
		TEST(those_that_are_due_come_in_order),
		TEST(a_turn_is_for_all_commits_that_are_not_done),
		TEST(one_taker_reads_the_markers_after_each_loss),
	};
	return cmocka_run_group_tests_name("a follower's backlog", tests, NULL, NULL);
}
