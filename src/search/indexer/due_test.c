/* Tests which changes wait for a batch, and how missed ones are found. No indexer thread runs. */

#include "base/clock.h"
#include "base/log.h"
#include "search/index/fts5/fts5.h"
#include "search/indexer/search_private.h"
#include "testing/engine_memory.h"
#include "testing/scratch.h"
#include "testing/two_sites.h"

#define BATCH 4

static struct mail_world world;
static struct search *search;
static struct index_ops ops;
static int64_t skew_us;

static void skip_minutes(int64_t minutes)
{
	skew_us += minutes * 60 * (int64_t)US_PER_S;
	clock_set_skew_us(skew_us);
}

static void committed(void *context, struct account_id account, uint64_t modseq)
{
	backlog_put_commits(
		&search->queue, account, (struct commit_range){modseq, modseq}, 0, NULL);
}

static int set_up(void **state)
{
	mail_world_open(&world, memory_engine_new(true), NULL, 0);
	mail_world_make_account(&world, SLICE("a@example.org"));
	skip_minutes(1);

	struct index *index;
	const struct fts5_options options = {.folder = scratch_path(&world.op.arena),
		.open_files = 4,
		.rules = search_texts_rules()};
	assert_null(fts5_open(&world.op, &options, &index));
	ops = *index->ops;
	ops.is_shared = true;
	index->ops = &ops;

	search_config.batch = BATCH;
	search = search_new(world.store, index);
	backlog_remember(&search->queue, search->queue.forgotten);
	mail_store_listen(world.store, committed, NULL);
	return 0;
}

static int tear_down(void **state)
{
	search_free(search);
	mail_world_close(&world);
	return 0;
}

static void append(const char *path, int count)
{
	struct append_result result;
	const struct append_request request = {.account = world.account,
		.path = slice_from_cstr(path),
		.content = SLICE("\r\ntext\r\n")};
	for (int i = 0; i < count; i++)
		assert_null(mailbox_append(&world.op, world.store, &request, &result));
}

static struct mailbox_id inbox(void)
{
	return mail_world_status(&world, "INBOX").id;
}

static struct uid_set uids_up_to(uint32_t last)
{
	struct uid_set uids = {.arena = &world.op.arena};
	for (uint32_t uid = 1; uid <= last; uid++)
		uid_set_add(&uids, uid);
	return uids;
}

static void expunge_up_to(uint32_t last)
{
	struct expunge_result result;
	const struct uid_set uids = uids_up_to(last);
	assert_null(mailbox_expunge(
		&world.op, world.store, world.account, inbox(), &uids, false, &result));
}

static bool is_queued(void)
{
	return backlog_has(&search->queue, world.account);
}

/* Takes the account from the queue, without indexing it. */
static bool may_wait(void)
{
	struct account_id account;
	bool waits;
	assert_true(is_queued());
	assert_true(backlog_take(&search->queue, &account, NULL));
	assert_null(due_check_batch(&world.op, search, account, &waits));
	backlog_end_turn(&search->queue, account, &(struct turn){TURN_DONE});
	skip_minutes(1);
	return waits;
}

static void mail_waits_until_a_batch_is_full(void **state)
{
	for (int uid = 1; uid <= BATCH; uid++) {
		append("INBOX", 1);
		assert_int_equal(may_wait(), uid < BATCH);
	}
	append("INBOX", BATCH / 2);
	append("Sent", BATCH / 2);
	assert_false(may_wait());

	expunge_up_to(1);
	assert_true(may_wait());
	expunge_up_to(1 + BATCH);
	assert_false(may_wait());
}

static void a_deleted_folder_does_not_wait(void **state)
{
	assert_null(mailbox_delete(&world.op, world.store, world.account, SLICE("Junk"), NULL));
	assert_false(may_wait());
}

static void an_expunge_from_a_large_folder_does_not_wait(void **state)
{
	append("INBOX", LISTED_AT_ONCE + 1);
	assert_false(may_wait());
	expunge_up_to(1);
	assert_false(may_wait());
}

static void nothing_waits_with_attachments(void **state)
{
	search->index->has_attached = true;
	append("INBOX", 1);
	assert_false(may_wait());
}

static void a_local_index_waits_only_on_a_single_server(void **state)
{
	struct engine *engine = mail_store_engine(world.store);
	ops.is_shared = false;
	append("INBOX", 1);
	assert_true(may_wait());

	append("INBOX", 1);
	engine->is_shared = true;
	assert_false(may_wait());
	engine->is_shared = false;
}

static void nothing_waits_with_two_data_centres(void **state)
{
	struct two_sites sites;
	const struct sweep_visit visit = {world.account, VISIT_ROUTINE};
	assert_int_equal(due_visit(&world.op, search, &visit), MARKER_MOVE);

	two_sites_open(&sites);
	search->store = sites.nodes[0].store;
	const enum marker_action fate = due_visit(&world.op, search, &visit);
	search->store = world.store;
	two_sites_close(&sites);
	assert_int_equal(fate, MARKER_WAIT);
}

static void a_search_ends_the_wait_of_an_expunge(void **state)
{
	append("INBOX", 2);
	assert_null(search_catch_up(&world.op, search, world.account));
	expunge_up_to(1);
	assert_true(may_wait());

	struct snapshot *snapshot;
	struct search_narrowing found;
	assert_null(mailbox_snapshot(&world.op, world.store, world.account, inbox(), &snapshot));
	search_narrow(&world.op, search, world.account, snapshot, INDEX_ALL_FIELDS, SLICE("text"),
		&found);
	snapshot_unref(snapshot);
	assert_false(may_wait());
}

static uint64_t minutes_until_due(void)
{
	return (search->queue.due.heap[1]->at - clock_monotonic_ns()) / (60 * NS_PER_S);
}

static void batches_gather_for_longer_than_a_purge_waits(void **state)
{
	search->index->batch_ns = 3600 * NS_PER_S;
	/* To the start of four such intervals. */
	skip_minutes(240 - (int64_t)(clock_realtime_us() / (60 * US_PER_S) % 240));

	search_committed(search, world.account, 1);
	assert_in_range(minutes_until_due(), 181, 240);
	search_account_changed(search, world.account);
	assert_in_range(minutes_until_due(), 1, 60);
}

static void a_full_batch_whose_turn_was_lost_is_found(void **state)
{
	skip_minutes(60);
	append("INBOX", BATCH);
	assert_false(may_wait());
	skip_minutes(10);

	assert_null(commit_sweep(&world.op, world.store->commit));
	assert_false(may_wait());
	assert_null(due_find_missed(&world.op, search, 1));
	assert_false(may_wait());
}

static void a_full_queue_keeps_the_marker(void **state)
{
	struct account_id other = {0};
	for (uint32_t i = 1; backlog_put(&search->queue, other, 0, NULL); i++)
		memcpy(other.uuid.bytes, &i, sizeof(i));
	const struct sweep_visit visit = {world.account, VISIT_LAST};
	assert_int_equal(due_visit(&world.op, search, &visit), MARKER_MOVE);
}

static void an_index_of_one_node_looks_at_every_account_after_a_gap(void **state)
{
	ops.is_shared = false;
	search->follows_others = true;
	skip_minutes(10);
	assert_null(due_find_missed(&world.op, search, 1));
	assert_false(may_wait());
	assert_null(due_find_missed(&world.op, search, 2));
	assert_false(is_queued());

	skip_minutes(100);
	assert_null(due_find_missed(&world.op, search, 3));
	assert_true(is_queued());
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	log_set_level(LOG_LEVEL_ERROR);
	const struct CMUnitTest tests[] = {
		TEST(mail_waits_until_a_batch_is_full),
		TEST(a_deleted_folder_does_not_wait),
		TEST(an_expunge_from_a_large_folder_does_not_wait),
		TEST(nothing_waits_with_attachments),
		TEST(a_local_index_waits_only_on_a_single_server),
		TEST(nothing_waits_with_two_data_centres),
		TEST(a_search_ends_the_wait_of_an_expunge),
		TEST(batches_gather_for_longer_than_a_purge_waits),
		TEST(a_full_batch_whose_turn_was_lost_is_found),
		TEST(a_full_queue_keeps_the_marker),
		TEST(an_index_of_one_node_looks_at_every_account_after_a_gap),
	};
	const int failures = cmocka_run_group_tests(tests, NULL, NULL);
	return failures + scratch_remove();
}
