/* Tests what a purge does when a write fails, or a legal hold comes in between. */

#include "mail/vault/purge.h"

#include "base/clock.h"
#include "mail/gc/gc.h"
#include "mail/store/account/legal_hold.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/maintenance.h"

#define COUNT 3

static struct mail_world world, *w = &world;
static struct message_id ids[COUNT];

static int set_up(void **state)
{
	struct append_result result;
	struct expunge_result expunged;
	mail_settings.purge_after_ms = 0;
	mail_world_open(w, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	mail_world_make_account(w, SLICE("alice@example.org"));

	const struct append_request request = {
		.account = w->account, .path = SLICE("INBOX"), .content = SLICE("a\r\n")};
	for (size_t i = 0; i < COUNT; i++) {
		assert_null(mailbox_append(&w->op, w->store, &request, &result));
		ids[i] = result.message;
	}
	assert_null(mailbox_expunge(
		&w->op, w->store, w->account, result.mailbox, NULL, false, &expunged));
	return 0;
}

static int tear_down(void **state)
{
	clock_set_skew_us(0);
	mail_world_close(w);
	return 0;
}

static void set_hold(void)
{
	assert_null(legal_hold_set(&w->op, w->engine,
		slice_from_cstr(uuid_text(&w->op.arena, w->account.uuid)), true));
}

/* It reads the rows as they are. A listing would repair them from the log. */
static size_t count_kept(void)
{
	struct vault_message message;
	size_t count = 0;
	for (size_t i = 0; i < COUNT; i++)
		count += !vault_get(&w->op, w->store, w->account, ids[i], &message);
	return count;
}

static struct error *purge(size_t first, size_t count)
{
	size_t purged;
	return vault_purge_many(&w->op, w->store, w->account, ids + first, count, &purged);
}

static void let_the_applier_take_over(void)
{
	clock_set_skew_us(60 * US_PER_S);
	while (commit_finish_pending(&w->op, w->store->commit))
		clock_sleep_ns(NS_PER_MS);
}

static void a_hold_stops_a_purge_between_its_batches(void **state)
{
	assert_null(purge(0, 1));
	set_hold();
	struct error *err = purge(1, COUNT - 1);
	assert_true(err && err->kind == ERR_DENIED);
	let_the_applier_take_over();
	assert_int_equal(count_kept(), COUNT - 1);
}

static void a_purge_whose_first_commit_is_refused_changes_nothing(void **state)
{
	fault_on_call(w->engine, FAULT_CAS, 1, FAULT_REFUSED);
	struct error *err = purge(0, COUNT);
	assert_true(err && error_nothing_written(err));
	let_the_applier_take_over();
	assert_int_equal(count_kept(), COUNT);
}

static size_t collect(void)
{
	size_t removed;
	assert_null(mail_store_collect_garbage(
		&w->op, w->store, 86400 * US_PER_S, NULL, NULL, &removed));
	return removed;
}

static void a_later_hold_stops_an_uncertain_purge(void **state)
{
	fault_on_call(w->engine, FAULT_CAS, 2, FAULT_REFUSED);
	struct error *err = purge(0, COUNT);
	assert_true(err && err->kind == ERR_UNCERTAIN);

	set_hold();
	let_the_applier_take_over();
	assert_int_equal(count_kept(), COUNT);
	assert_int_equal(collect(), 0);
}

/* No listing shows such mail any more, so it has left the vault before the hold. */
static void a_logged_purge_is_finished_under_a_later_hold(void **state)
{
	fault_on_call(w->engine, FAULT_WRITES, 1, FAULT_REFUSED);
	struct error *err = purge(0, COUNT);
	assert_true(err && err->kind == ERR_UNCERTAIN);
	assert_int_equal(count_kept(), COUNT);

	set_hold();
	let_the_applier_take_over();
	assert_int_equal(count_kept(), 0);
	assert_int_equal(collect(), COUNT);
}

static void the_next_start_finishes_a_committed_purge(void **state)
{
	fault_on_call(w->engine, FAULT_CAS, 2, FAULT_REFUSED);
	assert_non_null(purge(0, COUNT));
	mail_world_restart(w);
	assert_null(commit_sweep(&w->op, w->store->commit));
	let_the_applier_take_over();
	assert_int_equal(count_kept(), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(a_hold_stops_a_purge_between_its_batches),
		TEST(a_purge_whose_first_commit_is_refused_changes_nothing),
		TEST(a_later_hold_stops_an_uncertain_purge),
		TEST(a_logged_purge_is_finished_under_a_later_hold),
		TEST(the_next_start_finishes_a_committed_purge),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
