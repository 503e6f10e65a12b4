/* Tests the indexer with a bus that loses, duplicates and reorders change notifications. */

#include "testing/test.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/clock.h"
#include "testing/scratch.h"
#include "testing/bus_fault.h"
#include "storage/bus/local.h"
#include "testing/engine_memory.h"
#include "search/index/fts5/fts5.h"
#include "testing/mail_world.h"
#include "search/indexer/search_private.h"
#include "storage/schema/dirty.h"

#define PATIENCE_NS (120 * NS_PER_S)

struct world {
	struct mail_world m;
	const char *folder;
	struct search *search;
	struct local_hub *hub;
	struct bus *bus;     /* the indexer's */
	struct bus *speaker; /* another node's */
};

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	mail_world_open(&w->m, memory_engine_new(true), NULL, 0);
	mail_world_make_account(&w->m, SLICE("alice@example.org"));
	w->folder = scratch_path(&w->m.op.arena);
	const struct fts5_options options = {
		.folder = w->folder, .open_files = 4, .rules = search_texts_rules()};
	struct index *index;
	assert_null(fts5_open(&w->m.op, &options, &index));
	w->search = search_new(w->m.store, index);
	w->hub = local_hub_new(1000);
	w->bus = bus_local_new(w->hub);
	search_join(w->search, w->bus);
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	bus_close(w->speaker);
	bus_stop(w->bus);
	search_free(w->search);
	bus_close(w->bus);
	mail_world_close(&w->m);
	clock_set_skew_us(0);
	search_config.batch = 1;
	free(w);
	return 0;
}

static void announce(void *context, struct account_id account, uint64_t modseq)
{
	struct world *w = context;
	const struct bus_notification hint = {account, modseq};
	bus_publish(w->speaker, &hint);
}

static void begin(struct world *w, const struct bus_faults *faults)
{
	w->speaker = bus_fault_new(bus_local_new(w->hub), 42, faults);
	bus_start(w->bus);
	bus_start(w->speaker);
	mail_store_listen(w->m.store, announce, w);
}

static void append(struct world *w, int number)
{
	struct append_result result;
	struct append_request request = {.account = w->m.account,
		.path = SLICE("INBOX"),
		.content = slice_printf(&w->m.op.arena, "Subject: number%d\r\n\r\nsome text%d\r\n",
			number, number)};
	assert_null(mailbox_append(&w->m.op, w->m.store, &request, &result));
}

static struct search_status status(struct world *w)
{
	struct search_status status;
	assert_null(search_status(&w->m.op, w->search, w->m.account, &status));
	return status;
}

static struct index_size size(struct world *w)
{
	struct index_size size;
	assert_null(search_measure(&w->m.op, w->search, w->m.account, &size));
	return size;
}

static bool is_indexed(struct world *w, uint64_t messages)
{
	uint64_t until_ns = clock_monotonic_ns() + PATIENCE_NS;
	struct search_status now;
	do {
		now = status(w);
		if (now.indexed == messages && !now.is_waiting)
			return true;
		clock_sleep_ns(NS_PER_MS);
	} while (clock_monotonic_ns() < until_ns);
	return false;
}

static void the_group_s_hints_bring_the_index_up_to_date(void **state)
{
	struct world *w = *state;
	const struct bus_faults none = {0};
	begin(w, &none);
	search_start(w->search);
	assert_true(is_indexed(w, 0));
	for (int i = 0; i < 20; i++)
		append(w, i);
	assert_true(is_indexed(w, 20));
	assert_int_equal(size(w).documents, 20);
}

static void hints_lost_doubled_and_reordered_leave_the_index_right(void **state)
{
	struct world *w = *state;
	const struct bus_faults faults = {.lost = 300, .doubled = 300, .held_back = 300};
	begin(w, &faults);
	search_start(w->search);
	for (int i = 0; i < 100; i++)
		append(w, i);
	/* Whatever was lost, the status must not overstate the coverage. */
	struct search_status now = status(w);
	assert_true(now.indexed <= now.messages && now.messages == 100);
	const struct bus_notification last = {w->m.account, UINT64_MAX};
	while (!is_indexed(w, 100))
		bus_publish(w->speaker, &last);
	assert_int_equal(size(w).documents, 100);
}

/* Marks the index as shared between nodes. */
static void given_a_common_index(struct world *w)
{
	static struct index_ops common;
	common = *w->search->index->ops;
	common.is_shared = true;
	w->search->index->ops = &common;
	search_config.sweep_interval_ms = 50;
	commit_visit_follower(mail_store_commit(w->m.store), w->search, due_visit,
		&search_config.sweep_interval_ms);
}

static void sweep_after(struct world *w, int64_t minutes)
{
	clock_set_skew_us(minutes * 60 * (int64_t)US_PER_S);
	assert_null(commit_sweep(&w->m.op, mail_store_commit(w->m.store)));
}

static size_t marked_accounts(struct world *w)
{
	struct account_id *accounts;
	size_t count;
	assert_null(commit_list_dirty(&w->m.op, mail_store_commit(w->m.store), &accounts, &count));
	return count;
}

static void a_partial_batch_keeps_its_marker_and_is_indexed_within_a_day(void **state)
{
	struct world *w = *state;
	given_a_common_index(w);
	search_config.batch = 16;
	append(w, 1);
	int64_t minutes = 60;
	for (; minutes < 3000; minutes += 60) {
		sweep_after(w, minutes);
		assert_int_equal(marked_accounts(w), 1);
	}
	search_start(w->search);
	assert_true(is_indexed(w, 1));

	append(w, 2);
	for (const int64_t end = minutes + 1440; minutes < end; minutes += 30) {
		sweep_after(w, minutes);
		while (status(w).is_waiting)
			clock_sleep_ns(NS_PER_MS);
	}
	assert_int_equal(status(w).indexed, 2);
	assert_int_equal(marked_accounts(w), 0);
}

static void hints_that_are_all_lost_are_made_up_for_by_a_look(void **state)
{
	struct world *w = *state;
	const struct bus_faults faults = {.lost = 1000};
	given_a_common_index(w);
	begin(w, &faults);
	search_start(w->search);
	assert_true(is_indexed(w, 0));
	append(w, 1);
	sweep_after(w, 0);
	assert_true(is_indexed(w, 1));
	append(w, 2);
	sweep_after(w, 0);
	assert_true(is_indexed(w, 2));
}

/* Another node indexes one page in the shared index and is killed. The account does not change
 * afterwards. */
static void an_index_that_was_left_half_made_is_finished(void **state)
{
	struct world *w = *state;
	const struct bus_faults faults = {.lost = 1000};
	struct catch_up work = {
		.store = w->m.store, .index = w->search->index, .account = w->m.account};
	bool more;
	given_a_common_index(w);
	for (int i = 0; i < 250; i++)
		append(w, i);
	assert_null(catch_up_run(&w->m.op, &work, &more));
	assert_true(more);
	assert_int_equal(status(w).indexed, 100);
	begin(w, &faults);
	search_start(w->search);
	assert_true(is_indexed(w, 250));
}

static const struct engine_ops *whole;
static atomic_bool notes_are_away;

static struct error *no_notes(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	if (table == &dirty_table && atomic_load(&notes_are_away))
		return op_fail(op, ERR_UNAVAILABLE, "two replicas are away");
	return whole->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows);
}

static void hints_are_followed_while_the_notes_cannot_be_read(void **state)
{
	struct world *w = *state;
	const struct bus_faults none = {0};
	whole = w->m.engine->ops;
	static struct engine_ops without_notes;
	without_notes = *whole;
	without_notes.scan = no_notes;
	w->m.engine->ops = &without_notes;
	atomic_store(&notes_are_away, true);
	begin(w, &none);
	search_start(w->search);
	append(w, 1);
	uint64_t until_ns = clock_monotonic_ns() + PATIENCE_NS;
	while (!status(w).indexed && clock_monotonic_ns() < until_ns)
		clock_sleep_ns(NS_PER_MS);
	assert_int_equal(status(w).indexed, 1);
	assert_true(status(w).is_waiting);
	atomic_store(&notes_are_away, false);
	assert_true(is_indexed(w, 1));
}

static void count_taken(void *context, const struct bus_notification *hint, struct bus_work work)
{
	(void)hint, (void)work;
	__atomic_fetch_add((int *)context, 1, __ATOMIC_RELAXED);
}

static void ignore(void *context)
{
}

static int taken_by_another(struct world *w, int wanted)
{
	int taken = 0;
	uint64_t until_ns = clock_monotonic_ns() + (wanted ? PATIENCE_NS : 200 * NS_PER_MS);
	struct bus *other = bus_local_new(w->hub);
	bus_join(other, (struct bus_worker){"index", count_taken, ignore, &taken});
	bus_start(other);
	while (__atomic_load_n(&taken, __ATOMIC_RELAXED) < MAX_OF(wanted, 1) &&
		clock_monotonic_ns() < until_ns)
		clock_sleep_ns(NS_PER_MS);
	bus_close(other);
	return taken;
}

/* Once the index has the change, the notification is not redelivered to another node. */
static void work_is_done_when_the_index_has_it(void **state)
{
	struct world *w = *state;
	const struct bus_faults none = {0};
	begin(w, &none);
	search_start(w->search);
	/* Otherwise the first look may index the mail before its hint has arrived. */
	assert_true(is_indexed(w, 0));
	append(w, 1);
	assert_true(is_indexed(w, 1));
	bus_stop(w->bus);
	assert_int_equal(taken_by_another(w, 0), 0);
}

/* A file blocks the creation of the account's folder. */
static void given_an_account_that_fails(struct world *w)
{
	const struct bus_faults none = {0};
	char *folder = arena_printf(
		&w->m.op.arena, "%s", fts5_path(&w->m.op.arena, w->folder, w->m.account));
	*strrchr(folder, '/') = '\0';
	int fd = open(folder, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	assert_true(fd >= 0);
	close(fd);
	begin(w, &none);
	search_start(w->search);
	append(w, 1);
	uint64_t until_ns = clock_monotonic_ns() + PATIENCE_NS;
	while (!search_is_failing(w->search) && clock_monotonic_ns() < until_ns)
		clock_sleep_ns(NS_PER_MS);
	assert_true(search_is_failing(w->search));
}

/* The notification is eventually redelivered to another node. */
static void work_that_fails_is_not_done(void **state)
{
	struct world *w = *state;
	given_an_account_that_fails(w);
	bus_stop(w->bus);
	assert_int_equal(taken_by_another(w, 1), 1);
}

/* The failing account gets more notifications than a node may hold, and others still arrive. */
static void an_account_that_fails_holds_up_no_other(void **state)
{
	struct world *w = *state;
	struct account_id other;
	given_an_account_that_fails(w);
	for (uint64_t i = 0; i < 150; i++) {
		const struct bus_notification hint = {w->m.account, i + 1};
		bus_publish(w->speaker, &hint);
		clock_sleep_ns(NS_PER_MS); /* or they are coalesced */
	}
	other.uuid = uuid_v7();
	/* Give the account another subfolder. */
	other.uuid.bytes[15] = (uint8_t)(w->m.account.uuid.bytes[15] + 1);
	assert_null(mail_store_make_account(&w->m.op, w->m.store, other, SLICE("b@example.org")));
	const struct append_request request = {
		.account = other, .path = SLICE("INBOX"), .content = SLICE("\r\napples\r\n")};
	struct append_result result;
	assert_null(mailbox_append(&w->m.op, w->m.store, &request, &result));
	const struct bus_notification hint = {other, 1};
	uint64_t until_ns = clock_monotonic_ns() + PATIENCE_NS;
	struct search_status now = {0};
	bus_publish(w->speaker, &hint);
	while (!now.cursor && clock_monotonic_ns() < until_ns) {
		assert_null(search_status(&w->m.op, w->search, other, &now));
		clock_sleep_ns(NS_PER_MS);
	}
	assert_true(now.cursor);
}

static void an_account_has_one_turn_at_a_time(void **state)
{
	struct world *w = *state;
	struct backlog *queue = &w->search->queue;
	struct account_id taken, other = {uuid_v7()};
	uint64_t forgotten;
	backlog_remember(queue, queue->forgotten);
	backlog_hurry(queue, w->m.account, 0);
	assert_true(backlog_take(queue, &taken, &forgotten));
	backlog_hurry(queue, w->m.account, 0);
	uint64_t changed_ns = clock_monotonic_ns();
	backlog_hurry(queue, other, 0);
	assert_true(backlog_take(queue, &taken, &forgotten));
	assert_true(ID_EQUAL(taken, other));
	backlog_end_turn(queue, w->m.account, &(struct turn){TURN_DONE});
	/* The lag counts from the change, not from the end of the turn. */
	const struct waiting *waiting = hash_map_find(&queue->waiting, ID_SLICE(w->m.account));
	assert_true(waiting->since_ns <= changed_ns);
	assert_true(backlog_take(queue, &taken, &forgotten));
	assert_true(ID_EQUAL(taken, w->m.account));
}

static void an_index_of_one_node_finds_unannounced_changes_of_others(void **state)
{
	struct world *w = *state;
	search_config.sweep_interval_ms = 200;
	search_follow_others(w->search, w->bus);
	search_start(w->search);
	assert_true(is_indexed(w, 0));
	append(w, 1);
	assert_true(is_indexed(w, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_partial_batch_keeps_its_marker_and_is_indexed_within_a_day, set_up,
			tear_down),
		cmocka_unit_test_setup_teardown(
			the_group_s_hints_bring_the_index_up_to_date, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			hints_lost_doubled_and_reordered_leave_the_index_right, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			hints_that_are_all_lost_are_made_up_for_by_a_look, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_index_that_was_left_half_made_is_finished, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			hints_are_followed_while_the_notes_cannot_be_read, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			work_is_done_when_the_index_has_it, set_up, tear_down),
		cmocka_unit_test_setup_teardown(work_that_fails_is_not_done, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_account_that_fails_holds_up_no_other, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_account_has_one_turn_at_a_time, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_index_of_one_node_finds_unannounced_changes_of_others, set_up,
			tear_down),
	};
	int failures = cmocka_run_group_tests_name("search by hints", tests, NULL, NULL);
	return failures + scratch_remove();
}
