/* Tests appends that share their commits, on an atomic engine and on one that is not. */

#include "mail/store/messages/append_several.h"

#include "mail/gc/gc.h"
#include "storage/blob/blob.h"
#include "storage/commit/commit.h"
#include "storage/schema/content.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/maintenance.h"

#define COUNT ((size_t)120)

static bool is_atomic;
static struct commit_settings usual;
static struct append_request requests[COUNT];
static struct append_result results[COUNT];
static size_t done;

static int set_up(void **state)
{
	struct mail_world *w = HEAP_NEW(struct mail_world);
	mail_world_open(w, fault_engine_new(memory_engine_new(is_atomic), 1), NULL, 0);
	mail_world_make_account(w, SLICE("a@example.org"));
	for (size_t i = 0; i < COUNT; i++)
		requests[i] = (struct append_request){.account = w->account,
			.path = SLICE("INBOX"),
			.content = slice_printf(&w->op.arena,
				"Subject: s\r\nMessage-ID: <%03zu@a>\r\nReferences: "
				"<%03zu@a>\r\n\r\n",
				i, i / 2 * 2),
			.once_key = slice_printf(&w->op.arena, "%032zu", i)};
	usual = commit_settings;
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	mail_world_close(*state);
	free(*state);
	commit_settings = usual;
	return 0;
}

static struct error *append_all(struct mail_world *w)
{
	return mailbox_append_several(&w->op, w->store, requests, COUNT, results, &done);
}

static void then_stops_at(struct mail_world *w, size_t index, enum error_kind kind)
{
	const struct error *err = append_all(w);
	assert_non_null(err);
	assert_int_equal(err->kind, kind);
	assert_int_equal(done, index);
}

/* The first `known` messages must be recognised by their keys. */
static void then_a_repetition_completes(struct mail_world *w, size_t known)
{
	assert_null(append_all(w));
	assert_int_equal(done, COUNT);
	for (size_t i = 0; i < COUNT; i++) {
		assert_int_equal(results[i].uid, i + 1);
		assert_int_equal(results[i].was_done_before, i < known);
	}
	assert_int_equal(mail_world_status(w, "INBOX").messages, COUNT);
}

static void then_all_are_readable(struct mail_world *w)
{
	struct uid_set all = {.arena = &w->op.arena};
	struct message *messages;
	size_t count;
	uid_set_add_range(&all, 1, COUNT);
	assert_null(mailbox_messages(
		&w->op, w->store, w->account, results->mailbox, &all, &messages, &count));
	assert_int_equal(count, COUNT);
	for (size_t i = 0; i < COUNT; i++) {
		struct slice content, *envelope;
		assert_null(message_content(&w->op, w->store, &messages[i], 0, SIZE_MAX, &content));
		assert_true(slice_equal(content, requests[i].content));
		assert_null(message_envelopes_get(&w->op, w->store, &messages[i], 1, &envelope));
		assert_true(envelope->len);
	}
}

static size_t blobs_after_collection(struct mail_world *w)
{
	struct blob_id *ids;
	size_t count;
	mail_world_commit_nothing(w);
	mail_store_work(&w->op, w->store);
	mail_world_commit_nothing(w);
	assert_null(mail_store_collect_garbage(&w->op, w->store, 0, NULL, NULL, &count));
	assert_null(blob_list(w->blobs, &w->op, SLICE_NONE, 1000, &ids, &count));
	return count;
}

static void each_message_has_its_own_modseq_key_and_thread(void **state)
{
	struct mail_world *w = *state;
	/* Three batches take three commits, so a fourth is never sent. */
	fault_on_call(w->engine, FAULT_CAS, 4, FAULT_REFUSED);
	then_a_repetition_completes(w, 0);
	for (size_t i = 1; i < COUNT; i++) {
		assert_true(results[i].modseq > results[i - 1].modseq);
		assert_int_equal(uuid_equal(results[i].thread_id, results[i - 1].thread_id), i % 2);
	}
	then_all_are_readable(w);
	fault_on_call(w->engine, FAULT_CAS, 1, FAULT_NONE);
	then_a_repetition_completes(w, COUNT);
	mail_world_restart(w);
	then_a_repetition_completes(w, COUNT);
}

static void a_key_counts_once_within_a_batch(void **state)
{
	struct mail_world *w = *state;
	requests[70].once_key = requests[60].once_key;
	assert_null(append_all(w));
	assert_true(results[70].was_done_before);
	assert_int_equal(results[70].uid, 61);
	assert_int_equal(mail_world_status(w, "INBOX").messages, COUNT - 1);
}

static void no_message_overtakes_one_that_is_refused(void **state)
{
	struct mail_world *w = *state;
	requests[70].path = SLICE("Missing");
	then_stops_at(w, 70, ERR_NOT_FOUND);
	assert_int_equal(mail_world_status(w, "INBOX").messages, 70);
	requests[70].path = SLICE("INBOX");
	then_a_repetition_completes(w, 70);
}

static void no_group_overtakes_one_that_has_failed(void **state)
{
	struct mail_world *w = *state;
	/* Only an atomic engine has content in its groups, and divides them by its size. */
	const size_t first_group = is_atomic ? 1 : 50;
	commit_settings.group_bytes = 1;
	fault_on_call(w->engine, FAULT_CAS, 2, FAULT_REFUSED);
	then_stops_at(w, first_group, ERR_UNAVAILABLE);
	then_a_repetition_completes(w, first_group);
}

static void a_change_that_is_not_queued_is_not_done(void **state)
{
	commit_settings.waiting_changes = 0;
	then_stops_at(*state, 0, ERR_UNAVAILABLE);
}

static struct error *seventy(struct op *op, void *context, struct account_id account,
	struct slice address, uint64_t *ret_bytes, uint64_t *ret_count)
{
	*ret_bytes = 0;
	*ret_count = 70;
	return NULL;
}

static void the_quota_takes_what_fits_and_the_rest_is_collected(void **state)
{
	struct mail_world *w = *state;
	mail_store_set_quota(w->store, seventy, NULL);
	then_stops_at(w, 70, ERR_LIMIT);
	assert_int_equal(blobs_after_collection(w), 70);
	mail_store_set_quota(w->store, NULL, NULL);
	then_a_repetition_completes(w, 70);
	assert_int_equal(blobs_after_collection(w), COUNT);
	then_all_are_readable(w);
}

static void an_uncertain_batch_keeps_its_content_and_is_not_doubled(void **state)
{
	struct mail_world *w = *state;
	commit_settings.resolve_budget_ms = 0;
	fault_on_call(w->engine, FAULT_CAS, 2, FAULT_UNCERTAIN_LATER);
	then_stops_at(w, 50, ERR_UNCERTAIN);
	struct slice *candidates;
	size_t count;
	assert_null(engine_partitions(
		w->engine, &w->op, &blob_candidate_table, SLICE_NONE, 1, &candidates, &count));
	assert_int_equal(count, 0);

	fault_apply_late(w->engine);
	then_a_repetition_completes(w, 100);
	assert_int_equal(blobs_after_collection(w), COUNT);
	then_all_are_readable(w);
}

static void a_failed_read_appends_nothing(void **state)
{
	struct mail_world *w = *state;
	mail_world_status(w, "INBOX");
	fault_set_short_sighted(w->engine, true);
	then_stops_at(w, 0, ERR_UNAVAILABLE);
	fault_set_short_sighted(w->engine, false);
	then_a_repetition_completes(w, 0);
}

#define SCENARIO(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		SCENARIO(each_message_has_its_own_modseq_key_and_thread),
		SCENARIO(a_key_counts_once_within_a_batch),
		SCENARIO(no_message_overtakes_one_that_is_refused),
		SCENARIO(no_group_overtakes_one_that_has_failed),
		SCENARIO(a_change_that_is_not_queued_is_not_done),
		SCENARIO(the_quota_takes_what_fits_and_the_rest_is_collected),
		SCENARIO(an_uncertain_batch_keeps_its_content_and_is_not_doubled),
		SCENARIO(a_failed_read_appends_nothing),
	};
	int failed = cmocka_run_group_tests_name("not atomic", tests, NULL, NULL);
	is_atomic = true;
	return failed + cmocka_run_group_tests_name("atomic", tests, NULL, NULL);
}
