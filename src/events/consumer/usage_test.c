/* Tests that the usage count, which has no cursor, misses no change of size. */

#include "base/log.h"
#include "events/consumer/consumer_private.h"
#include "events/consumer/usage.h"
#include "storage/bus/local.h"
#include "storage/commit/expire.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

#define HOUR_US ((int64_t)(3600 * US_PER_S))

static struct mail_world world;
static struct consumers *consumers;
static struct follower *usage;

static int set_up(void **state)
{
	struct consumer consumer;
	mail_world_open(&world, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	mail_world_make_account(&world, SLICE("a@example.org"));
	usage_consumer(world.store, &consumer);
	consumer.delay_ms = 0;
	consumers = consumers_new(world.store);
	consumers_add(consumers, &consumer);
	usage = &consumers->followers[0];
	clock_set_skew_us(HOUR_US);
	return 0;
}

static int tear_down(void **state)
{
	struct bus *bus = consumers->bus;
	bus_stop(bus);
	consumers_free(consumers);
	bus_close(bus);
	mail_world_close(&world);
	clock_set_skew_us(0);
	return 0;
}

static uint64_t append(struct mail_store *store)
{
	struct append_result result;
	const struct append_request request = {
		.account = world.account, .path = SLICE("INBOX"), .content = SLICE("a\r\n")};
	assert_null(mailbox_append(&world.op, store, &request, &result));
	return result.modseq;
}

static bool is_queued(struct follower *follower)
{
	return backlog_has(&follower->backlog, world.account);
}

static bool take_turn(void)
{
	AUTO_OP(op, "turn");
	struct account_id account;
	struct turn turn;
	assert_true(is_queued(usage));
	assert_true(backlog_take(&usage->backlog, &account, NULL));
	const struct error *err = turn_run(&op, usage, account, &turn);
	backlog_end_turn(&usage->backlog, account, &turn);
	return !err;
}

static void assert_turn_counts(uint64_t messages)
{
	struct usage_total total;
	assert_true(take_turn());
	assert_null(usage_of_domain(&world.op, world.store, SLICE("example.org"), &total));
	assert_int_equal(total.messages, messages);
}

/* Returns whether a marker is left. */
static bool sweep_hours_later(void)
{
	struct account_id *accounts;
	size_t count;
	clock_set_skew_us(5 * HOUR_US);
	assert_null(commit_sweep(&world.op, world.store->commit));
	assert_null(commit_list_dirty(&world.op, world.store->commit, &accounts, &count));
	return count;
}

static void the_sweep_finds_a_wrong_count(void **state)
{
	append(world.store);
	assert_true(sweep_hours_later());
	assert_turn_counts(1);
}

static void a_wrong_count_that_no_turn_can_replace_keeps_no_marker(void **state)
{
	uint64_t fixed = 0;
	clock_set_skew_us(2 * HOUR_US);
	assert_null(usage_renew(&world.op, world.store, world.account, &fixed));
	clock_set_skew_us(HOUR_US);
	append(world.store);
	assert_false(sweep_hours_later());
}

static void in_doubt_every_consumer_gets_a_turn(void **state)
{
	/* Its start MODSEQ is not known yet. */
	consumers_add(consumers, &(struct consumer){.name = "hook"});
	assert_true(sweep_hours_later());
	assert_true(is_queued(usage) && is_queued(&consumers->followers[1]));
}

/* As when usage.count is turned on after the account's last change. */
static void a_missing_count_does_not_keep_the_log(void **state)
{
	uint64_t deleted, up_to;
	bool has_entries;
	append(world.store);
	clock_set_skew_us((int64_t)(account_log_table.ttl_s * US_PER_S) + 2 * HOUR_US);
	for (int i = 0; i < 5; i++) {
		mail_store_work(&world.op, world.store);
		assert_null(commit_expire_log(&world.op, world.store->commit, world.account, NULL,
			&deleted, &up_to, &has_entries));
	}
	assert_false(has_entries);
}

static void a_change_on_another_node_is_counted(void **state)
{
	world.engine->is_shared = true;
	struct mail_store *other = mail_store_new(world.engine, world.ledger, world.blobs);
	consumers_committed(consumers, world.account, append(other));
	mail_store_free(other);
	assert_turn_counts(1);
}

static void a_change_just_before_the_announced_one_is_counted(void **state)
{
	consumers_committed(consumers, world.account, append(world.store) + 10);
	assert_turn_counts(1);
}

static void a_change_that_has_left_the_head_is_counted(void **state)
{
	const uint64_t modseq = append(world.store);
	for (struct account_static head = {0}; head.trimmed < modseq;) {
		mail_world_commit_nothing(&world);
		commit_apply_pending(&world.op, world.store->commit, NULL);
		assert_null(
			commit_read_state(&world.op, world.store->commit, world.account, &head));
	}
	consumers_committed(consumers, world.account, modseq);
	assert_turn_counts(1);
}

static void a_notification_from_the_bus_stands_for_earlier_changes(void **state)
{
	struct bus *bus = bus_local_new(local_hub_new(10));
	consumers_join(consumers, bus);
	bus_start(bus);
	bus_publish(bus, &(struct bus_notification){world.account, append(world.store) + US_PER_S});
	for (int i = 0; i < 60000 && !is_queued(usage); i++)
		clock_sleep_ns(NS_PER_MS);
	assert_turn_counts(1);
}

static struct error *refuse(struct op *op, void *context, const struct consumer_event *event,
	struct consumer_outcome *ret_outcome)
{
	return op_fail(op, ERR_INVALID, "refused");
}

static void a_refused_write_fails_the_turn(void **state)
{
	usage->consumer.take = refuse;
	consumers_committed(consumers, world.account, append(world.store));
	assert_false(take_turn());
}

static void append_once(void *context)
{
	fault_on_step(world.engine, NULL, NULL);
	clock_set_skew_us(2 * HOUR_US);
	consumers_committed(consumers, world.account, append(world.store));
	clock_set_skew_us(3 * HOUR_US);
}

static void a_change_during_a_recount_wins(void **state)
{
	uint64_t fixed = 0;
	fault_on_step(world.engine, append_once, NULL);
	assert_null(usage_renew(&world.op, world.store, world.account, &fixed));
	assert_turn_counts(1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	log_set_level(LOG_LEVEL_ERROR);
	const struct CMUnitTest tests[] = {
		TEST(the_sweep_finds_a_wrong_count),
		TEST(a_wrong_count_that_no_turn_can_replace_keeps_no_marker),
		TEST(in_doubt_every_consumer_gets_a_turn),
		TEST(a_missing_count_does_not_keep_the_log),
		TEST(a_change_on_another_node_is_counted),
		TEST(a_change_just_before_the_announced_one_is_counted),
		TEST(a_change_that_has_left_the_head_is_counted),
		TEST(a_notification_from_the_bus_stands_for_earlier_changes),
		TEST(a_refused_write_fails_the_turn),
		TEST(a_change_during_a_recount_wins),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
