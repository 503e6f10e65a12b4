/* Accounts whose tables were restored from different moments, on the model engine. */

#include "testing/test.h"

#include "mail/gc/gc.h"
#include "mail/repair/accept_loss.h"
#include "mail/store/folders/uidvalidity.h"
#include "storage/commit/cache.h"
#include "storage/commit/gone_back.h"
#include "testing/maintenance.h"
#include "testing/two_sites.h"

static int set_up(void **state)
{
	struct two_sites *sites = *state = HEAP_NEW(struct two_sites);
	commit_settings.tail_entries = 8;
	two_sites_open(sites);
	mail_world_make_account(sites->nodes, SLICE("a@example.org"));
	sites->nodes[1].account = sites->nodes[0].account;
	return 0;
}

static int tear_down(void **state)
{
	two_sites_close(*state);
	free(*state);
	return 0;
}

static uint32_t deliver(struct mail_world *w, int count)
{
	struct append_result result = {0};
	const struct append_request request = {.account = w->account,
		.path = SLICE("INBOX"),
		.content = SLICE("Subject: x\r\n\r\n")};
	for (int i = 0; i < count; i++)
		assert_null(mailbox_append(&w->op, w->store, &request, &result));
	return result.uid;
}

static void apply(struct mail_world *w)
{
	assert_null(commit_apply_now(&w->op, w->store->commit, w->account));
	mail_world_commit_nothing(w);
}

static struct engine_rows read_partition(
	struct mail_world *w, const struct table *table, struct slice partition)
{
	struct engine_rows rows;
	assert_null(engine_scan(w->engine, &w->op, table, partition, SLICE_NONE, SLICE_NONE,
		SIZE_MAX, false, READ_NORMAL, &rows));
	return rows;
}

static void lose_last_trimmed_rows(struct mail_world *w, size_t count)
{
	struct slice partition = key_log_segment(&w->op.arena, w->account, 0);
	const struct engine_rows log = read_partition(w, &account_log_table, partition);
	struct account_static state;
	assert_null(commit_read_state(&w->op, w->store->commit, w->account, &state));
	struct mutations gone = {.arena = &w->op.arena};
	for (size_t i = log.count; i-- > 0 && gone.count < count;)
		if (log.rows[i].version <= state.trimmed)
			mutations_delete(&gone, &account_log_table, partition, log.rows[i].key,
				log.rows[i].version);
	assert_null(engine_write(w->engine, &w->op, gone.items, gone.count, DURABLE));
	mail_world_restart(w);
}

static struct error *accept_loss(struct mail_world *w, struct loss_report *ret_report)
{
	op_require_fresh_reads(&w->op);
	return account_accept_loss(
		&w->op, w->store, w->account, &(struct repair_scope){0}, ret_report);
}

static void assert_sound(struct mail_world *w)
{
	struct account_repair_report report;
	op_require_fresh_reads(&w->op);
	assert_null(mail_store_repair(&w->op, w->store, w->account, true, &report));
	assert_int_equal(report.counts_wrong + report.rows_lost + report.content_lost +
				 report.maps_fixed + report.rows.fixed,
		0);
}

static void a_gap_in_the_log_loses_no_message_that_is_stored(void **state)
{
	struct two_sites *sites = *state;
	struct mail_world *w = sites->nodes;
	struct account_repair_report solved;
	struct loss_report report;
	deliver(w, 5);
	apply(w);
	deliver(w, 25);
	uint32_t uidvalidity = mail_world_status(w, "INBOX").uidvalidity;
	lose_last_trimmed_rows(w, 3);
	assert_int_equal(
		mail_store_repair(&w->op, w->store, w->account, false, &solved)->kind, ERR_CORRUPT);

	assert_int_equal(accept_loss(&sites->nodes[1], &report)->kind, ERR_INVALID);
	model_set_health(sites->model, 1, 2, MODEL_DOWN);
	assert_true(error_is_temporary(accept_loss(w, &report)));
	model_set_health(sites->model, 1, 2, MODEL_UP);

	assert_null(accept_loss(w, &report));
	assert_true(report.messages == 27 && report.missing == 3 && report.recovered == 3);
	assert_string_equal(report.findings[0], "INBOX had 30 messages, and now has 27");
	assert_true(mail_world_status(w, "INBOX").uidvalidity > uidvalidity);
	assert_int_equal(mail_world_status(w, "Recovered").messages, 3);
	assert_in_range(deliver(w, 1), 1000031, 1001000);
	assert_sound(w);
	two_sites_copy(sites, 0, w->account);
	two_sites_cut(sites, true);
	two_sites_fail_over(sites, 1);
	op_require_fresh_reads(&sites->nodes[1].op);
	assert_int_equal(mail_world_status(&sites->nodes[1], "INBOX").messages, 28);
}

static void every_page_of_messages_without_a_folder_is_recovered(void **state)
{
	enum { LOST = 258 }; /* A page has 256 messages. */
	struct mail_world *w = ((struct two_sites *)*state)->nodes;
	struct loss_report report;
	deliver(w, 1);
	apply(w);
	deliver(w, LOST + 10);
	lose_last_trimmed_rows(w, LOST);

	assert_null(accept_loss(w, &report));
	assert_int_equal(report.recovered, LOST);
	assert_int_equal(mail_world_status(w, "Recovered").messages, LOST);
	assert_int_equal(mail_world_status(w, "INBOX").messages, 11);
}

static void put_head_back(
	struct mail_world *w, struct slice partition, const struct engine_rows *old)
{
	const struct engine_rows now = read_partition(w, &account_table, partition);
	struct slice current;
	struct mutations rows = {.arena = &w->op.arena};
	for (size_t i = 0; i < old->count; i++)
		mutations_put(
			&rows, &account_table, partition, old->rows[i].key, old->rows[i].value, 0);
	for (size_t i = 0; i < now.count; i++) {
		bool is_old = false;
		for (size_t k = 0; k < old->count; k++)
			is_old |= slice_equal(now.rows[i].key, old->rows[k].key);
		if (!is_old)
			mutations_delete(&rows, &account_table, partition, now.rows[i].key, 0);
	}
	const struct cas cas = {&account_table, partition, now.rows->value, rows.items, rows.count};
	assert_null(engine_cas(w->engine, &w->op, &cas, &current));
}

static void rows_that_are_newer_than_the_head_are_kept(void **state)
{
	struct mail_world *w = ((struct two_sites *)*state)->nodes;
	struct slice partition = key_account(&w->op.arena, w->account, 0);
	struct loss_report report;
	deliver(w, 5);
	apply(w);
	const struct engine_rows old = read_partition(w, &account_table, partition);
	deliver(w, 20);
	apply(w);
	put_head_back(w, partition, &old);
	mail_world_restart(w);
	assert_null(accept_loss(w, &report));
	assert_true(report.messages == 25 && !report.missing && !report.recovered);
	assert_in_range(deliver(w, 20), 1000045, 1001000);
	assert_sound(w);
}

static void rows_under_skipped_uids_are_kept(void **state)
{
	struct mail_world *w = ((struct two_sites *)*state)->nodes;
	struct slice partition = key_account(&w->op.arena, w->account, 0);
	struct loss_report report;
	struct renewal renewal;
	deliver(w, 5);
	apply(w);
	const struct engine_rows old = read_partition(w, &account_table, partition);
	deliver(w, 20);
	apply(w);
	put_head_back(w, partition, &old);
	mail_world_restart(w);
	assert_null(uidvalidity_renew(&w->op, w->store, w->account, &renewal));
	assert_null(accept_loss(w, &report));
	assert_int_equal(mail_world_status(w, "INBOX").messages, 25);
	assert_sound(w);
}

static void assert_refused(struct mail_world *w)
{
	AUTO_OP(op, "client");
	const struct append_request request = {.account = w->account,
		.path = SLICE("INBOX"),
		.content = SLICE("Subject: y\r\n\r\n")};
	op.allows_stale_read = true;
	const struct error *err =
		commit_read_state(&op, w->store->commit, w->account, &(struct account_static){0});
	assert_true(err && err->kind == ERR_UNAVAILABLE);
	err = mailbox_append(&op, w->store, &request, &(struct append_result){0});
	assert_true(err && err->kind == ERR_UNAVAILABLE);
	assert_string_equal(
		commit_recheck_gone_back(&op, w->store->commit), "1 in all, such as a@example.org");
}

/* The first node has made the lost commit, and the second has read it. Returns the lost head. */
static struct engine_rows lose_a_commit(struct mail_world *w)
{
	struct slice partition = key_account(&w->op.arena, w->account, 0);
	deliver(w, 1);
	const struct engine_rows old = read_partition(w, &account_table, partition);
	deliver(w, 1);
	assert_int_equal(mail_world_status(w + 1, "INBOX").messages, 2);
	const struct engine_rows whole = read_partition(w, &account_table, partition);

	put_head_back(w, partition, &old);
	assert_refused(w);
	assert_refused(w + 1);
	return whole;
}

static void an_account_that_went_back_waits_for_the_replicas_repair(void **state)
{
	struct mail_world *w = ((struct two_sites *)*state)->nodes;
	const struct engine_rows whole = lose_a_commit(w);

	/* Other accounts of its shard do not push it out of the cache. */
	const uint64_t usual_bytes = commit_cache_bytes;
	struct account_id other = w->account;
	other.uuid.bytes[0]++;
	commit_cache_bytes = 1;
	assert_false(commit_has_gone_back(w->store->commit, other));
	commit_cache_bytes = usual_bytes;
	assert_refused(w);

	put_head_back(w, key_account(&w->op.arena, w->account, 0), &whole);
	assert_null(commit_recheck_gone_back(&w->op, w->store->commit));
	assert_int_equal(deliver(w, 1), 3);

	/* The second node looks again only when the lost commit has left the tail. */
	deliver(w, 20);
	assert_int_equal(deliver(w + 1, 1), 24);
}

static uint32_t uidl_validity_of(struct mail_world *w, uint32_t uid)
{
	struct uidvalidity_history history;
	assert_null(uidvalidity_history_get(
		&w->op, w->store, w->account, mail_world_status(w, "INBOX").id, &history));
	return uidvalidity_at_arrival(history, uid);
}

static void accepting_the_loss_frees_the_account_on_every_node(void **state)
{
	struct mail_world *w = ((struct two_sites *)*state)->nodes;
	struct loss_report report;
	const uint32_t uidvalidity = mail_world_status(w, "INBOX").uidvalidity;
	lose_a_commit(w);
	assert_null(accept_loss(w, &report));
	for (int i = 0; i < 2; i++) {
		assert_true(deliver(w + i, 1) > 2);
		assert_true(mail_world_status(w + i, "INBOX").uidvalidity > uidvalidity);
		assert_null(commit_recheck_gone_back(&w->op, w[i].store->commit));
	}
	assert_int_equal(report.messages + report.recovered, 2);
	assert_int_not_equal(uidl_validity_of(w, 1), uidvalidity);
}

static struct message_id cached_id(struct mail_world *w, uint32_t uid)
{
	AUTO_OP(op, "fetch");
	struct uid_set uids = {.arena = &op.arena};
	struct snapshot *inbox;
	struct message *rows;
	size_t count;
	uid_set_add(&uids, uid);
	assert_null(mailbox_snapshot(
		&op, w->store, w->account, mail_world_status(w, "INBOX").id, &inbox));
	assert_null(mailbox_known_messages(&op, w->store, w->account, inbox, &uids, &rows, &count));
	snapshot_unref(inbox);
	assert_int_equal(count, 1);
	return rows->id;
}

/* The second node knows the lost commit. The first forgets it, and hands out its UID again. */
static void fork_and_accept(struct mail_world *w, bool is_noticed_before, int deliveries)
{
	struct slice partition = key_account(&w[1].op.arena, w->account, 0);
	struct loss_report report;
	deliver(w, 1);
	const struct engine_rows old = read_partition(w + 1, &account_table, partition);
	deliver(w, 1);
	const struct message_id displaced = cached_id(w + 1, 2);
	const uint32_t known_uidl = uidl_validity_of(w, 2);
	put_head_back(w, partition, &old);
	if (is_noticed_before)
		assert_refused(w + 1);

	mail_world_restart(w);
	assert_int_equal(deliver(w, deliveries), 1 + deliveries);
	assert_refused(w + 1);
	deliver(w, 20);
	assert_refused(w + 1);

	assert_null(accept_loss(w, &report));
	assert_int_equal(report.recovered, 1);
	deliver(w, 20);
	assert_null(commit_recheck_gone_back(&w->op, w[1].store->commit));
	assert_false(ID_EQUAL(cached_id(w + 1, 2), displaced));
	assert_int_not_equal(uidl_validity_of(w, 2), known_uidl);
}

static void commits_in_place_of_a_lost_one_are_no_recovery(void **state)
{
	fork_and_accept(((struct two_sites *)*state)->nodes, true, 20);
}

static void a_commit_in_place_of_a_lost_one_shows_the_loss(void **state)
{
	fork_and_accept(((struct two_sites *)*state)->nodes, false, 1);
}

static void a_loss_that_has_left_no_trace_renews_uidls_too(void **state)
{
	struct mail_world *w = ((struct two_sites *)*state)->nodes;
	struct loss_report report;
	deliver(w, 2);
	const uint32_t known_uidl = uidl_validity_of(w, 2);
	assert_null(accept_loss(w, &report));
	assert_int_equal(report.recovered, 0);
	assert_int_not_equal(uidl_validity_of(w, 2), known_uidl);
}

static void orphan_collection_goes_past_the_account_and_keeps_its_content(void **state)
{
	struct mail_world *w = ((struct two_sites *)*state)->nodes;
	struct audit_report report;
	lose_a_commit(w);

	AUTO_OP(op, "audit");
	assert_null(mail_store_collect_orphans(&op, w->store, 1, &report));
	assert_true(report.blobs && !report.refused);
	assert_int_equal(report.left, 0);
}

static void file_in_new_folder(struct mail_world *w)
{
	const struct append_request request = {.account = w->account,
		.path = SLICE("Work"),
		.content = SLICE("Subject: x\r\n\r\n")};
	assert_null(mailbox_create_subscribed(&w->op, w->store, w->account, request.path, NULL));
	assert_null(mailbox_append(&w->op, w->store, &request, &(struct append_result){0}));
	apply(w);
}

static void a_folder_that_both_histories_created_is_kept_twice(void **state)
{
	struct mail_world *w = ((struct two_sites *)*state)->nodes;
	struct slice partition = key_account(&w[1].op.arena, w->account, 0);
	struct loss_report report;
	const struct engine_rows old = read_partition(w + 1, &account_table, partition);
	file_in_new_folder(w);
	const struct mailbox_id first = mail_world_status(w, "Work").id;
	const struct engine_rows lost = read_partition(w + 1, &account_table, partition);
	put_head_back(w, partition, &old);
	mail_world_restart(w);
	file_in_new_folder(w);

	/* The replicas' repair brings the first folder's row back. */
	const struct engine_rows now = read_partition(w, &account_table, partition);
	struct engine_rows joined = {0};
	for (size_t i = 0; i < now.count; i++)
		*ARENA_PUSH(&w->op.arena, joined.rows, joined.count) = now.rows[i];
	for (size_t i = 0; i < lost.count; i++)
		if (slice_ends_with(lost.rows[i].key, ID_SLICE(first)))
			*ARENA_PUSH(&w->op.arena, joined.rows, joined.count) = lost.rows[i];
	put_head_back(w, partition, &joined);

	assert_null(accept_loss(w, &report));
	assert_int_equal(mail_world_status(w, "Work").messages, 1);
	assert_int_equal(mail_world_status(w, "Work (2)").messages, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(a_gap_in_the_log_loses_no_message_that_is_stored),
		TEST(every_page_of_messages_without_a_folder_is_recovered),
		TEST(rows_that_are_newer_than_the_head_are_kept),
		TEST(rows_under_skipped_uids_are_kept),
		TEST(an_account_that_went_back_waits_for_the_replicas_repair),
		TEST(accepting_the_loss_frees_the_account_on_every_node),
		TEST(commits_in_place_of_a_lost_one_are_no_recovery),
		TEST(a_commit_in_place_of_a_lost_one_shows_the_loss),
		TEST(a_loss_that_has_left_no_trace_renews_uidls_too),
		TEST(orphan_collection_goes_past_the_account_and_keeps_its_content),
		TEST(a_folder_that_both_histories_created_is_kept_twice),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
