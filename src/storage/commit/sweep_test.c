/* Tests when the sweep wakes the followers, and how long it keeps the markers for them. */

#include "base/clock.h"
#include "base/log.h"
#include "storage/commit/commit_private.h"
#include "storage/schema/dirty.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/two_sites.h"

#define MINUTE_US (60 * US_PER_S)
#define HOUR_US (60 * MINUTE_US)
/* In this minute, the markers of the first hour have just become due for their last visit. */
#define DUE 181

static struct mail_world world;
static struct commit *commit;
static uint64_t start_us;
static struct fake_follower {
	uint64_t interval_ms;
	enum marker_action fate;
	bool is_behind;
	unsigned visits[VISIT_LAST + 1];
} follower;

static bool is_behind(void *fake, struct account_id account)
{
	return ((const struct fake_follower *)fake)->is_behind;
}

static enum marker_action count_visit(struct op *op, void *context, const struct sweep_visit *visit)
{
	struct fake_follower *fake = context;
	fake->visits[visit->reason]++;
	return fake->fate;
}

static void go_to(uint64_t minute)
{
	clock_set_skew_us(0);
	clock_set_skew_us((int64_t)(start_us + minute * MINUTE_US - clock_realtime_us()));
}

static void sweep_at(uint64_t minute)
{
	AUTO_OP(op, "sweep");
	go_to(minute);
	assert_null(commit_sweep(&op, commit));
}

static void change_roster(void)
{
	commit_share_sweep(commit, (struct sweep_share){0, 1, commit->sweep.share.roster + 1});
}

static void append_at(uint64_t minute)
{
	struct append_result result;
	const struct append_request request = {
		.account = world.account, .path = SLICE("Junk"), .content = SLICE("a\r\n")};
	go_to(minute);
	assert_null(mailbox_append(&world.op, world.store, &request, &result));
}

/* Does the account have a marker from that minute or later? */
static bool is_marked_since(uint64_t minute)
{
	struct account_id *accounts;
	size_t count;
	assert_null(commit_list_changed(
		&world.op, commit, start_us + minute * MINUTE_US, &accounts, &count));
	return count;
}

static uint64_t applied_before_us(void)
{
	uint64_t time_us;
	assert_null(commit_applied_before(&world.op, commit, &time_us));
	return time_us;
}

/* A node whose roster has long been steady makes an account in minute 0, which begins an hour of
 * the account's shard. */
static int open_world(bool is_atomic)
{
	mail_world_open(&world, fault_engine_new(memory_engine_new(is_atomic), 1), NULL, 0);
	world.engine->is_shared = true;
	world.account.uuid = uuid_v7();
	const unsigned shard = dirty_shard(world.account) + (is_atomic ? DIRTY_FOLLOWED : 0);
	start_us = (clock_realtime_us() / HOUR_US + 4) * HOUR_US - shard * DIRTY_BUCKET_US;

	commit = world.store->commit;
	follower = (struct fake_follower){0};
	commit_follow(commit, is_behind, &follower);
	commit_visit_follower(commit, &follower, count_visit, &follower.interval_ms);
	change_roster();
	sweep_at(0);
	commit->sweep.changed_ns -= 3600 * NS_PER_S;

	assert_null(mail_store_make_account(
		&world.op, world.store, world.account, SLICE("a@example.org")));
	return 0;
}

static int atomic(void **state)
{
	return open_world(true);
}

static int not_atomic(void **state)
{
	return open_world(false);
}

static int tear_down(void **state)
{
	mail_world_close(&world);
	return 0;
}

/* ---- Recent markers ---- */

static void a_calm_cluster_visits_a_marker_at_closing_and_at_the_end(void **state)
{
	sweep_at(7);
	sweep_at(DUE - 15);
	assert_true(is_marked_since(0));
	sweep_at(DUE);
	assert_false(is_marked_since(0));
	assert_int_equal(follower.visits[VISIT_ROUTINE], 1);
	assert_int_equal(follower.visits[VISIT_LAST], 1);
}

static void a_new_roster_has_open_and_old_buckets_visited(void **state)
{
	change_roster();
	sweep_at(1);
	assert_int_equal(follower.visits[VISIT_RECOVERY], 1);

	/* A dead node's commit may land after that visit. */
	sweep_at(7);
	assert_int_equal(follower.visits[VISIT_ROUTINE], 1);

	change_roster();
	sweep_at(DUE - 15);
	assert_int_equal(follower.visits[VISIT_RECOVERY], 2);
}

static void an_open_bucket_is_not_visited(void **state)
{
	sweep_at(4);
	assert_int_equal(follower.visits[VISIT_ROUTINE], 0);
	sweep_at(7);
	assert_int_equal(follower.visits[VISIT_ROUTINE], 1);
}

static bool has_intents(void)
{
	commit_finish_pending(&world.op, commit);
	struct commit_account *account = account_get(commit, world.account);
	const bool has_any = account->head.intents.count;
	account_put(commit, account);
	return has_any;
}

static void a_calm_cluster_finishes_the_intent_of_another_node(void **state)
{
	struct mail_store *other = mail_store_new(world.engine, world.ledger, world.blobs);
	assert_null(mailbox_delete(&world.op, other, world.account, SLICE("Junk"), NULL));
	mail_store_free(other);

	op_require_fresh_reads(&world.op);
	assert_null(
		commit_read_state(&world.op, commit, world.account, &(struct account_static){0}));
	assert_true(has_intents());
	sweep_at(7);
	assert_false(has_intents());
}

static const struct engine_ops *real_ops;
static size_t head_reads[READ_EVERYWHERE + 1];

static struct error *count_scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	head_reads[level] += table == &account_table;
	return real_ops->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows);
}

static void a_finished_account_costs_one_normal_read(void **state)
{
	commit_apply_pending(&world.op, commit, NULL);
	commit_forget_heads(commit);

	static struct engine_ops ops;
	real_ops = world.engine->ops;
	ops = *real_ops;
	ops.scan = count_scan;
	world.engine->ops = &ops;
	sweep_at(7);
	sweep_at(13);
	world.engine->ops = real_ops;
	assert_int_equal(head_reads[READ_NORMAL], 1);
	assert_int_equal(head_reads[READ_SERIAL], 0);
}

static void two_data_centres_do_not_follow_locally(void **state)
{
	struct two_sites sites;
	two_sites_open(&sites);
	assert_true(commit_is_followed_locally(commit));
	assert_false(commit_is_followed_locally(sites.nodes[0].store->commit));
	two_sites_close(&sites);
}

static void a_short_interval_has_open_buckets_visited(void **state)
{
	commit->sweep.begun_ns -= NS_PER_S;
	assert_false(commit_sweep_is_urgent(commit));
	follower.interval_ms = 1000;
	assert_true(commit_sweep_is_urgent(commit));
	sweep_at(1);
	assert_int_equal(follower.visits[VISIT_ROUTINE], 1);
}

static void a_commit_may_end_after_its_bucket(void **state)
{
	go_to(10);
	assert_true(is_marked_since(5));
	assert_false(is_marked_since(6));
}

/* ---- The last visit ---- */

static void assert_marker_moves_at(uint64_t minute)
{
	sweep_at(minute);
	assert_true(is_marked_since(minute));
}

static void begin_to_wait(void)
{
	follower.fate = MARKER_WAIT;
	sweep_at(DUE);
	assert_true(is_marked_since(0));
	assert_false(is_marked_since(DUE));
}

static void a_marker_goes_when_the_queued_work_is_done(void **state)
{
	begin_to_wait();
	sweep_at(DUE + 11);
	assert_false(is_marked_since(0));
}

static void a_marker_moves_when_the_queued_work_is_stuck(void **state)
{
	begin_to_wait();
	follower.is_behind = true;
	assert_marker_moves_at(DUE + 11);
}

static void a_wait_does_not_count_for_the_next_hour(void **state)
{
	begin_to_wait();
	assert_marker_moves_at(DUE + 60);
}

static void a_wait_does_not_count_for_a_new_roster(void **state)
{
	begin_to_wait();
	change_roster();
	sweep_at(DUE + 11);
	assert_int_equal(follower.visits[VISIT_LAST], 2);
}

static void a_follower_without_visits_keeps_the_marker(void **state)
{
	static struct fake_follower other = {.is_behind = true}, up_to_date;
	commit_follow(commit, is_behind, &other);
	commit_follow(commit, is_behind, &up_to_date);
	assert_marker_moves_at(DUE);
}

static void a_follower_that_has_left_is_not_visited(void **state)
{
	commit_follow(commit, NULL, &follower);
	sweep_at(DUE);
	assert_int_equal(follower.visits[VISIT_LAST], 0);
}

static void a_follower_of_another_node_keeps_the_marker(void **state)
{
	commit_share_sweep(commit, (struct sweep_share){0, 1, 1, .keeps_markers = true});
	assert_marker_moves_at(DUE);
}

static void nothing_is_retired_before_the_other_nodes_are_known(void **state)
{
	commit_share_sweep(commit, (struct sweep_share){.keeps_markers = true});
	sweep_at(DUE);
	assert_true(is_marked_since(0));
	assert_false(is_marked_since(DUE));
}

static void a_marker_that_cannot_be_moved_stays(void **state)
{
	follower.fate = MARKER_MOVE;
	go_to(DUE);
	fault_on_call(world.engine, FAULT_WRITES, 1, FAULT_REFUSED);
	assert_non_null(commit_sweep(&world.op, commit));
	assert_marker_moves_at(DUE + 1);
}

/* ---- What garbage collection relies on ---- */

static void unfinished_work_holds_back_collection_but_no_follower(void **state)
{
	append_at(1);
	sweep_at(DUE);
	assert_int_equal(applied_before_us(), start_us);
	assert_int_equal(follower.visits[VISIT_LAST], 1);
}

static void a_marker_for_followers_does_not_decide_about_one_for_work(void **state)
{
	append_at(10);
	assert_null(mailbox_delete(&world.op, world.store, world.account, SLICE("Junk"), NULL));
	sweep_at(DUE);
	assert_int_equal(applied_before_us(), start_us + 10 * MINUTE_US);
}

static void a_lagging_account_keeps_a_marker_at_its_first_unapplied_change(void **state)
{
	/* The change gets no marker in its own bucket, as when the clock of its node is behind. */
	commit_apply_pending(&world.op, commit, NULL);
	assert_null(commit_end_lag(&world.op, commit, world.account));
	struct commit_account *account = account_get(commit, world.account);
	account->dirty_bucket = (uint32_t)((start_us + 150 * MINUTE_US) / DIRTY_BUCKET_US);
	account_put(commit, account);
	append_at(150);
	assert_false(is_marked_since(150));

	sweep_at(DUE);
	sweep_at(DUE + 300);
	assert_int_equal(applied_before_us(), start_us + 150 * MINUTE_US);
}

static struct error *scan_without_paxos(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice from, struct slice to,
	size_t limit, bool backwards, enum read_level level, struct engine_rows *ret_rows)
{
	if (level == READ_SERIAL)
		return op_fail(op, ERR_UNAVAILABLE, "no serial reads");
	return real_ops->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows);
}

static void no_marker_goes_without_a_serial_read(void **state)
{
	commit_apply_pending(&world.op, commit, NULL);
	assert_null(commit_end_lag(&world.op, commit, world.account));

	static struct engine_ops ops;
	real_ops = world.engine->ops;
	ops = *real_ops;
	ops.scan = scan_without_paxos;
	world.engine->ops = &ops;
	sweep_at(DUE);
	assert_true(is_marked_since(0));

	world.engine->ops = real_ops;
	sweep_at(DUE + 1);
	assert_false(is_marked_since(0));
}

#define TEST(name, engine) cmocka_unit_test_setup_teardown(name, engine, tear_down)

int main(void)
{
	log_set_level(LOG_LEVEL_ERROR);
	const struct CMUnitTest tests[] = {
		TEST(a_calm_cluster_visits_a_marker_at_closing_and_at_the_end, atomic),
		TEST(a_new_roster_has_open_and_old_buckets_visited, atomic),
		TEST(an_open_bucket_is_not_visited, atomic),
		TEST(a_calm_cluster_finishes_the_intent_of_another_node, atomic),
		TEST(a_calm_cluster_finishes_the_intent_of_another_node, not_atomic),
		TEST(a_finished_account_costs_one_normal_read, not_atomic),
		TEST(two_data_centres_do_not_follow_locally, atomic),
		TEST(a_short_interval_has_open_buckets_visited, atomic),
		TEST(a_commit_may_end_after_its_bucket, atomic),
		TEST(a_marker_goes_when_the_queued_work_is_done, atomic),
		TEST(a_marker_moves_when_the_queued_work_is_stuck, atomic),
		TEST(a_wait_does_not_count_for_the_next_hour, atomic),
		TEST(a_wait_does_not_count_for_a_new_roster, atomic),
		TEST(a_follower_without_visits_keeps_the_marker, atomic),
		TEST(a_follower_that_has_left_is_not_visited, atomic),
		TEST(a_follower_of_another_node_keeps_the_marker, atomic),
		TEST(nothing_is_retired_before_the_other_nodes_are_known, atomic),
		TEST(a_marker_that_cannot_be_moved_stays, atomic),
		TEST(unfinished_work_holds_back_collection_but_no_follower, not_atomic),
		TEST(a_marker_for_followers_does_not_decide_about_one_for_work, atomic),
		TEST(a_lagging_account_keeps_a_marker_at_its_first_unapplied_change, not_atomic),
		TEST(no_marker_goes_without_a_serial_read, not_atomic),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
