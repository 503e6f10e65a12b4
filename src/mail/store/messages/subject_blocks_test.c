/* Tests that no order of a sort and a collection, and no failure, leaves a purged subject. */

#include "mail/store/messages/subject_blocks.h"

#include "base/clock.h"
#include "storage/schema/sort_block.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

static struct mail_world world, *w = &world;
static struct message message;
static struct subject_block block;

static int set_up(void **state)
{
	mail_world_open(w, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	mail_world_make_account(w, SLICE("alice@example.org"));
	return 0;
}

static int tear_down(void **state)
{
	mail_world_close(w);
	return 0;
}

static void given_a_new_block(void)
{
	struct append_result result;
	const struct append_request request = {
		.account = w->account, .path = SLICE("INBOX"), .content = SLICE("a\r\n")};
	assert_null(mailbox_append(&w->op, w->store, &request, &result));
	message = (struct message){.id = result.message, .uid = result.uid};
	block = (struct subject_block){
		uuid_v7(), w->account, result.mailbox, &message, 1, SLICE("secret")};

	/* The snapshot is then cached, as it is during a sort. */
	struct snapshot *snapshot;
	assert_null(mailbox_snapshot(&w->op, w->store, w->account, block.mailbox, &snapshot));
	snapshot_unref(snapshot);
}

static bool is_stored(void)
{
	struct engine_row row;
	bool found;
	assert_null(engine_get(w->engine, &w->op, &sort_block_table, uuid_as_slice(&block.id),
		key_kind_row(&w->op.arena, 0), READ_NORMAL, &found, &row));
	return found;
}

static struct error *erase(struct op *op)
{
	return subject_blocks_erase(op, w->store, w->account, &message.id, 1);
}

static void collect_at_zero(void *context)
{
	int *countdown = context;
	if ((*countdown)-- != 0)
		return;

	AUTO_OP(op, "collect");
	struct expunge_result expunged;
	assert_null(
		mailbox_expunge(&op, w->store, w->account, block.mailbox, NULL, false, &expunged));
	assert_null(erase(&op));
}

static void a_collection_at_any_step_of_a_sort_leaves_no_block(void **state)
{
	for (int step = 0, countdown = -1; countdown < 0; step++) {
		given_a_new_block();
		countdown = step;
		fault_on_step(w->engine, collect_at_zero, &countdown);
		assert_null(subject_block_put(&w->op, w->store, &block));
		fault_on_step(w->engine, NULL, NULL);
		assert_int_equal(is_stored(), countdown >= 0);
	}
}

static void a_block_from_a_faster_clock_is_erased(void **state)
{
	given_a_new_block();
	clock_set_skew_us(60 * US_PER_S);
	assert_null(subject_block_put(&w->op, w->store, &block));
	clock_set_skew_us(0);
	assert_true(is_stored());

	assert_null(erase(&w->op));
	assert_false(is_stored());
}

static void a_retry_finishes_a_failed_erasure(void **state)
{
	for (unsigned write = 1; write <= 2; write++) {
		given_a_new_block();
		assert_null(subject_block_put(&w->op, w->store, &block));
		fault_on_call(w->engine, FAULT_WRITES, write, FAULT_REFUSED);
		assert_non_null(erase(&w->op));
		assert_null(erase(&w->op));
		assert_false(is_stored());
	}
}

static void no_subject_is_stored_with_several_data_centres(void **state)
{
	assert_true(subject_blocks_are_stored(w->store));

	w->engine->has_remote_datacenters = true;
	assert_false(subject_blocks_are_stored(w->store));
	w->engine->has_remote_datacenters = false;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_collection_at_any_step_of_a_sort_leaves_no_block),
		TEST(a_block_from_a_faster_clock_is_erased),
		TEST(a_retry_finishes_a_failed_erasure),
		TEST(no_subject_is_stored_with_several_data_centres),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
