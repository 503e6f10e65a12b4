/* Tests what background work and snapshots cost in reads and commits, where they may run, how they
 * stop, and that health shows when they keep failing. */

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "storage/commit/sweep.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "mail/gc/gc.h"
#include "storage/schema/content.h"
#include "storage/schema/dirty.h"
#include "testing/maintenance.h"

#define SESSIONS 32

/* Counts what passes through the engine's operations, which it replaces. */
static struct {
	const struct engine_ops *inner;
	struct engine_ops ops;
	atomic_size_t log_rows, map_scans, head_loads, commits, failed_scans;
	atomic_size_t holds_map_for; /* a scan of a map waits until so many sessions have begun */
	atomic_size_t sessions;
	const struct table *broken; /* reads and writes of it fail */
	struct mail_store *stops;   /* is told to stop at the next commit */
	bool has_remote_sharer;     /* another data centre has a reference to any content */
} spy;

static struct error *spy_scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	spy.failed_scans += table == spy.broken;
	if (table == spy.broken)
		return op_fail(op, ERR_UNAVAILABLE, "the table is broken");
	if (table == &blob_ref_table && level == READ_EVERYWHERE && spy.has_remote_sharer) {
		*ret_rows = (struct engine_rows){ARENA_NEW(&op->arena, struct engine_row), 1};
		return NULL;
	}
	if (table == &mailbox_map_table && spy.holds_map_for) {
		while (spy.sessions < spy.holds_map_for)
			clock_sleep_ns(NS_PER_MS);
		clock_sleep_ns(50 * NS_PER_MS);
	}
	TRY(spy.inner->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows));
	spy.log_rows += table == &account_log_table ? ret_rows->count : 0;
	spy.map_scans += table == &mailbox_map_table;
	spy.head_loads += table == &account_table;
	return NULL;
}

static struct error *spy_write(struct engine *engine, struct op *op,
	const struct mutation *mutations, size_t count, enum engine_durability durability)
{
	for (size_t i = 0; i < count; i++)
		if (mutations[i].table == spy.broken)
			return op_fail(op, ERR_UNAVAILABLE, "the table is broken");
	return spy.inner->write(engine, op, mutations, count, durability);
}

static bool is_in_gap(const struct cas *cas, struct slice key)
{
	for (size_t i = 0; i < cas->gap_count; i++)
		if (slice_compare(key, cas->gaps[i].from) >= 0 &&
			slice_compare(key, cas->gaps[i].to) < 0)
			return true;
	return false;
}

/* Every deleted row but the log's lies in a gap, and no row that is left does. */
static struct error *spy_cas(
	struct engine *engine, struct op *op, const struct cas *cas, struct slice *ret_current)
{
	struct engine_rows left = {0};
	spy.commits++;
	if (spy.stops)
		mail_store_stop_work(spy.stops);
	TRY(spy.inner->cas(engine, op, cas, ret_current));
	for (size_t i = 0; i < cas->mutation_count; i++)
		if (cas->mutations[i].is_delete && cas->mutations[i].key.ptr[0] != ACCOUNT_LOG)
			assert_true(is_in_gap(cas, cas->mutations[i].key));
	if (cas->gap_count)
		TRY(spy.inner->scan(engine, op, cas->table, cas->partition, SLICE_NONE, SLICE_NONE,
			SIZE_MAX, false, READ_NORMAL, &left));
	for (size_t i = 0; i < left.count; i++)
		assert_false(is_in_gap(cas, left.rows[i].key));
	return NULL;
}

static void reset_counts(void)
{
	spy.log_rows = spy.map_scans = spy.head_loads = spy.commits = 0;
}

static int set_up(void **state)
{
	struct mail_world *w = HEAP_NEW(struct mail_world);
	struct engine *engine = fault_engine_new(memory_engine_new(false), 1);
	memset(&spy, 0, sizeof(spy));
	spy.inner = engine->ops;
	spy.ops = *engine->ops;
	spy.ops.scan = spy_scan;
	spy.ops.write = spy_write;
	spy.ops.cas = spy_cas;
	engine->ops = &spy.ops;
	engine->is_shared = true;
	engine->datacenter = SLICE("dc1");
	mail_world_open(w, engine, NULL, 0);
	mail_world_make_account(w, SLICE("a@example.org"));
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	mail_world_close(*state);
	free(*state);
	return 0;
}

static struct append_result append(struct mail_world *w, const char *path)
{
	struct append_result result;
	const struct append_request request = {
		.account = w->account, .path = slice_from_cstr(path), .content = SLICE("a\r\n")};
	assert_null(mailbox_append(&w->op, w->store, &request, &result));
	return result;
}

static void apply(struct mail_world *w)
{
	AUTO_OP(op, "apply");
	commit_apply_pending(&op, w->store->commit, NULL);
}

/* ---- Snapshots ---- */

static void change_flags_elsewhere(struct mail_world *w, int times)
{
	struct append_result other = append(w, "Sent");
	for (int i = 0; i < times; i++) {
		AUTO_OP(op, "store");
		struct flag_result result;
		struct uid_set uids = {.arena = &op.arena};
		const struct flag_change change = {
			.mode = FLAGS_REPLACE, .flags = i % 2 ? 0 : FLAG_SEEN};
		uid_set_add(&uids, other.uid);
		assert_null(mailbox_change_flags(
			&op, w->store, w->account, other.mailbox, &uids, &change, &result));
		if (i % 100 == 0)
			apply(w);
	}
}

struct session {
	struct mail_world *world;
	struct mailbox_id mailbox;
	pthread_t thread;
	uint32_t messages; /* 0: it failed */
};

static void *open_mailbox(void *argument)
{
	AUTO_OP(op, "select");
	struct session *s = argument;
	struct snapshot *snapshot;
	spy.sessions++;
	if (mailbox_snapshot(&op, s->world->store, s->world->account, s->mailbox, &snapshot))
		return NULL;
	s->messages = snapshot_count(snapshot);
	snapshot_unref(snapshot);
	return NULL;
}

static void many_sessions_open_a_stale_mailbox_with_one_bounded_read(void **state)
{
	struct mail_world *w = *state;
	struct session first = {.world = w, .mailbox = append(w, "INBOX").mailbox};
	struct session sessions[SESSIONS];
	open_mailbox(&first);
	change_flags_elsewhere(w, 7000);
	append(w, "INBOX");
	reset_counts();
	spy.sessions = 0;
	spy.holds_map_for = SESSIONS;
	for (size_t i = 0; i < SESSIONS; i++) {
		sessions[i] = (struct session){.world = w, .mailbox = first.mailbox};
		thread_start(&sessions[i].thread, "session", open_mailbox, &sessions[i]);
	}
	for (size_t i = 0; i < SESSIONS; i++)
		thread_join(sessions[i].thread);
	for (size_t i = 0; i < SESSIONS; i++)
		assert_int_equal(sessions[i].messages, 2);
	assert_in_range(spy.log_rows, 0, 2200);
	assert_int_equal(spy.map_scans, 1);
}

static void a_mailbox_that_its_map_has_whole_needs_no_log(void **state)
{
	struct mail_world *w = *state;
	struct session session = {.world = w, .mailbox = append(w, "INBOX").mailbox};
	change_flags_elsewhere(w, 1500);
	mail_world_restart(w);
	reset_counts();
	open_mailbox(&session);
	assert_int_equal(session.messages, 1);
	assert_int_equal(spy.log_rows, 0);
}

/* ---- Deleted folders ---- */

static struct error *count_intents(struct op *op, const struct head *head, void *context)
{
	*(size_t *)context = head->intents.count;
	return NULL;
}

static size_t intents(struct mail_world *w)
{
	size_t count;
	assert_null(commit_read(&w->op, w->store->commit, w->account, count_intents, &count));
	return count;
}

/* Every tenth folder stays, and every fifth gets a message. */
static size_t delete_folders(struct mail_world *w, int count)
{
	for (int i = 0; i < count; i++) {
		const char *path = arena_printf(&w->op.arena, "f%d", i);
		assert_null(mailbox_create(
			&w->op, w->store, w->account, slice_from_cstr(path), 0, NULL));
		if (i % 5 == 1)
			append(w, path);
	}
	for (int i = 0; i < count; i++) {
		AUTO_OP(op, "delete");
		struct slice path = slice_printf(&op.arena, "f%d", i);
		if (i % 10)
			assert_null(mailbox_delete(&op, w->store, w->account, path, NULL));
	}
	apply(w);
	return intents(w);
}

static void deleted_folders_are_forgotten_in_batches(void **state)
{
	struct mail_world *w = *state;
	assert_int_equal(delete_folders(w, 300), 270);
	assert_null(mailbox_subscribe(&w->op, w->store, w->account, SLICE("Junk"), false));
	reset_counts();
	assert_null(drive_intents(&w->op, w->store, w->account));
	assert_int_equal(spy.commits, 60 + 3);
	/* The commit point looks for other nodes' changes once a second. */
	assert_in_range(spy.head_loads, 0, 30);
	assert_int_equal(intents(w), 0);
}

static void the_clean_up_gives_up_its_turn_when_the_store_fails(void **state)
{
	struct mail_world *w = *state;
	delete_folders(w, 50);
	spy.broken = &mailbox_map_table;
	struct error *err = drive_intents(&w->op, w->store, w->account);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_UNAVAILABLE);
	assert_int_equal(spy.failed_scans, 4);
}

static void the_clean_up_notices_a_stop(void **state)
{
	struct mail_world *w = *state;
	delete_folders(w, 50);
	reset_counts();
	spy.stops = w->store;
	mail_store_work(&w->op, w->store);
	assert_int_equal(spy.commits, 1);
	spy.stops = NULL;
	mail_world_restart(w);
	mail_store_work(&w->op, w->store);
	assert_int_equal(intents(w), 0);
}

/* ---- Reclaim ---- */

static size_t reclaim_now(struct mail_world *w)
{
	AUTO_OP(op, "reclaim");
	size_t removed;
	clock_sleep_ns(2 * NS_PER_MS);
	assert_null(mail_store_collect_garbage(&op, w->store, 0, NULL, NULL, &removed));
	return removed;
}

static void fail_delivery(struct mail_world *w, struct uuid account, bool is_shared)
{
	struct buf detail = buf_in(&w->op.arena);
	const struct uuid content = uuid_v7(), message = is_shared ? uuid_v7() : content;
	buf_append(&detail, uuid_as_slice(&message));
	buf_append(&detail, uuid_as_slice(&content));
	buf_append(&detail, uuid_as_slice(&account));
	assert_null(gc_add_candidates(&w->op, w->engine, buf_as_slice(&detail)));
}

static void content_that_another_data_centre_shares_is_kept(void **state)
{
	struct mail_world *w = *state;
	w->engine->has_remote_datacenters = true;
	apply(w);
	mail_world_commit_nothing(w);
	fail_delivery(w, w->account.uuid, true);
	assert_int_equal(reclaim_now(w), 1);
	spy.has_remote_sharer = true;
	fail_delivery(w, w->account.uuid, true);
	assert_int_equal(reclaim_now(w), 0);
}

/* ---- The sweep ---- */

#define MINUTE_US ((int64_t)(60 * US_PER_S))

/* The commit that records `applied` comes sooner on an engine that is not shared. */
static void apply_all(struct mail_world *w)
{
	w->engine->is_shared = false;
	while (commit_apply_pending(&w->op, w->store->commit, NULL))
		clock_sleep_ns(10 * NS_PER_MS);
	w->engine->is_shared = true;
}

/* Returns how many accounts it checked. */
static int64_t sweep(struct mail_world *w)
{
	const struct metric *swept = metric_find("holdfast_swept_accounts_total");
	int64_t before = metric_value(swept);
	assert_null(commit_sweep(&w->op, w->store->commit));
	return metric_value(swept) - before;
}

static void each_account_is_swept_by_one_node(void **state)
{
	struct mail_world *w = *state;
	int64_t total = 0;
	for (int i = 0; i < 59; i++)
		assert_null(mail_store_make_account(&w->op, w->store,
			(struct account_id){uuid_random()}, SLICE("b@example.org")));
	for (unsigned node = 0; node < 3; node++) {
		mail_world_restart(w);
		commit_share_sweep(w->store->commit, (struct sweep_share){node, 3, 1});
		assert_true(commit_sweep_is_urgent(w->store->commit));
		int64_t checked = sweep(w);
		assert_in_range(checked, 1, 59);
		total += checked;
	}
	assert_int_equal(total, 60);
}

static void only_unfinished_accounts_are_swept_again(void **state)
{
	struct mail_world *w = *state;
	for (int i = 0; i < 3; i++)
		append(w, "INBOX");
	mail_world_restart(w);
	clock_set_skew_us(20 * MINUTE_US);
	assert_int_equal(sweep(w), 1);
	assert_int_equal(sweep(w), 1);
	apply_all(w);
	clock_set_skew_us(40 * MINUTE_US);
	assert_int_equal(sweep(w), 1);
	assert_int_equal(sweep(w), 0);
	/* A node has died, and may have left work in any slice. */
	commit_share_sweep(w->store->commit, (struct sweep_share){0, 1, 2});
	assert_int_equal(sweep(w), 1);
	clock_set_skew_us(0);
}

static bool is_never_behind(void *context, struct account_id account)
{
	return false;
}

static enum marker_action count_visit(struct op *op, void *counts, const struct sweep_visit *visit)
{
	((unsigned *)counts)[visit->reason]++;
	return MARKER_REMOVE;
}

static void followers_are_visited_by_the_slowest_clock_and_once_at_the_end(void **state)
{
	struct mail_world *w = *state;
	static const uint64_t no_interval;
	static unsigned visits[VISIT_LAST + 1];
	commit_follow(w->store->commit, is_never_behind, visits);
	commit_visit_follower(w->store->commit, visits, count_visit, &no_interval);
	commit_share_sweep(w->store->commit, (struct sweep_share){0, 1, 1, 17 * MINUTE_US});
	clock_set_skew_us(47 * MINUTE_US);
	sweep(w);
	assert_int_equal(visits[VISIT_RECOVERY], 1);

	for (int64_t minutes = 30; minutes <= 35; minutes += 5) {
		clock_set_skew_us(minutes * MINUTE_US);
		append(w, "INBOX");
	}
	apply_all(w);
	for (int64_t minutes = 60; minutes < 90; minutes += 10) {
		clock_set_skew_us(minutes * MINUTE_US);
		sweep(w);
		assert_int_equal(visits[VISIT_ROUTINE], 1);
	}

	clock_set_skew_us(300 * MINUTE_US);
	assert_int_equal(sweep(w), 1);
	assert_int_equal(visits[VISIT_LAST], 1);
	clock_set_skew_us(0);
}

static struct account_static stored_state(struct mail_world *w)
{
	struct account_static stored;
	assert_null(commit_read_state(&w->op, w->store->commit, w->account, &stored));
	return stored;
}

static size_t apply_due(struct mail_world *w)
{
	return commit_apply_pending(&w->op, w->store->commit, NULL);
}

static void a_change_every_hour_costs_one_commit(void **state)
{
	struct mail_world *w = *state;
	uint64_t applied_before_us, last = 0;
	apply_all(w);
	spy.commits = 0;
	for (int64_t i = 0; i < 8; i++) {
		clock_set_skew_us(i * 55 * MINUTE_US);
		sweep(w);
		assert_int_equal(apply_due(w), 0);
		append(w, "INBOX");
		assert_int_equal(apply_due(w), 0);
		assert_true(stored_state(w).applied >= last);
		last = stored_state(w).modseq;
	}
	assert_int_equal(spy.commits, 8);
	/* The marker stays while `applied` lags, and the sweep ends the lag. */
	clock_set_skew_us(12 * 60 * MINUTE_US);
	sweep(w);
	assert_null(commit_applied_before(&w->op, w->store->commit, &applied_before_us));
	assert_in_range(applied_before_us, last - 180 * MINUTE_US, last);
	apply_all(w);
	assert_true(stored_state(w).applied >= last);
	clock_set_skew_us(13 * 60 * MINUTE_US);
	sweep(w);
	assert_null(commit_applied_before(&w->op, w->store->commit, &applied_before_us));
	assert_true(applied_before_us > last);
	clock_set_skew_us(0);
}

static void a_lone_change_of_a_dead_node_is_applied(void **state)
{
	struct mail_world *w = *state;
	apply_all(w);
	struct append_result mail = append(w, "INBOX");
	mail_world_restart(w);
	assert_int_equal(mail_world_locations(w, mail.message), 0);
	spy.commits = 0;
	sweep(w);
	assert_int_equal(apply_due(w), 0);
	assert_int_equal(mail_world_locations(w, mail.message), 1);
	assert_int_equal(spy.commits, 0);
}

static void changes_through_many_nodes_are_not_applied_again_and_again(void **state)
{
	struct mail_world *w = *state;
	apply_all(w);
	for (int i = 0; i < 3; i++) {
		mail_world_restart(w);
		append(w, "INBOX");
		/* The third waits for the commit that stores `applied`. */
		assert_int_equal(apply_due(w), i == 2);
	}
}

static struct error *count_tail(struct op *op, const struct head *head, void *context)
{
	*(size_t *)context = head->tail_count;
	return NULL;
}

static void a_quiet_account_has_a_short_tail(void **state)
{
	struct mail_world *w = *state;
	size_t rows, most = 0;
	struct log_walk log;
	for (int64_t i = 0; i < 100; i++) {
		clock_set_skew_us(i * 10 * MINUTE_US);
		append(w, "INBOX");
		apply_due(w);
		assert_null(commit_read(&w->op, w->store->commit, w->account, count_tail, &rows));
		most = MAX_OF(most, rows);
	}
	assert_in_range(most, 32, 48);
	assert_null(commit_log_walk(&w->op, w->store->commit, w->account, 0, &log));
	assert_true(log.is_complete && log.count > 100);
	clock_set_skew_us(0);
}

static void a_candidate_that_is_written_days_late_is_reclaimed(void **state)
{
	struct mail_world *w = *state;
	struct expunge_result result;
	struct append_result mail = append(w, "INBOX");
	sweep(w);
	assert_null(
		mailbox_expunge(&w->op, w->store, w->account, mail.mailbox, NULL, false, &result));
	mail_world_restart(w);
	clock_set_skew_us(3 * 24 * 60 * MINUTE_US);
	sweep(w);
	assert_int_equal(reclaim_now(w), 0);
	apply_all(w);
	assert_int_equal(reclaim_now(w), 1);
	clock_set_skew_us(0);
}

/* ---- Health ---- */

static bool health_says(struct op *op, const char *words)
{
	struct health_report report = {.arena = &op->arena};
	health_report_add_signals(&report);
	for (size_t i = 0; i < report.count; i++)
		if (slice_find(report.items[i].text, slice_from_cstr(words)) <
			report.items[i].text.len)
			return true;
	return false;
}

static void work_until(struct mail_world *w, const char *words, bool is_said)
{
	uint64_t until_ns = clock_monotonic_ns() + 30 * NS_PER_S;
	for (;;) {
		AUTO_OP(op, "background");
		if (health_says(&op, words) == is_said)
			return;
		assert_true(clock_monotonic_ns() < until_ns);
		w->store->next_sweep_ns = 0;
		mail_store_work(&op, w->store);
		clock_sleep_ns(10 * NS_PER_MS);
	}
}

static void shows_while_broken(struct mail_world *w, const struct table *table, const char *words)
{
	assert_false(health_says(&w->op, words));
	spy.broken = table;
	work_until(w, words, true);
	spy.broken = NULL;
	work_until(w, words, false);
}

static void steps_that_keep_failing_show_in_health(void **state)
{
	struct mail_world *w = *state;
	shows_while_broken(w, &dirty_table, "the sweeper keeps failing");
	append(w, "INBOX");
	shows_while_broken(w, &mailbox_message_table, "the projections of an account");
	delete_folders(w, 2);
	shows_while_broken(w, &mailbox_map_table, "the clean-up of deleted folders");
	schedule_gc_candidates(w->store, SLICE("message id......blob id.........account id......"));
	shows_while_broken(w, &blob_candidate_table, "the content of failed deliveries");
	struct ledger_entry open = {.operation.uuid = uuid_random(), .account = w->account};
	assert_null(
		commit_stored_modseq(&w->op, w->store->commit, w->account, &open.expected_modseq));
	assert_null(ledger_record(&w->op, w->ledger, &open, 1));
	shows_while_broken(w, &account_table, "uncertain commits");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	log_set_level(LOG_LEVEL_ERROR);
	const struct CMUnitTest tests[] = {
		TEST(many_sessions_open_a_stale_mailbox_with_one_bounded_read),
		TEST(a_mailbox_that_its_map_has_whole_needs_no_log),
		TEST(deleted_folders_are_forgotten_in_batches),
		TEST(the_clean_up_notices_a_stop),
		TEST(the_clean_up_gives_up_its_turn_when_the_store_fails),
		TEST(content_that_another_data_centre_shares_is_kept),
		TEST(each_account_is_swept_by_one_node),
		TEST(only_unfinished_accounts_are_swept_again),
		TEST(followers_are_visited_by_the_slowest_clock_and_once_at_the_end),
		TEST(a_change_every_hour_costs_one_commit),
		TEST(a_lone_change_of_a_dead_node_is_applied),
		TEST(changes_through_many_nodes_are_not_applied_again_and_again),
		TEST(a_quiet_account_has_a_short_tail),
		TEST(a_candidate_that_is_written_days_late_is_reclaimed),
		TEST(steps_that_keep_failing_show_in_health),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
