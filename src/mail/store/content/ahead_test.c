/* Tests reading and uploading ahead. Content is removed behind the cursor's back, so a read that
 * succeeds shows that it was made early. */

#include "testing/mail_world.h"

#include "node/ahead.h"
#include "base/clock.h"
#include "mail/gc/gc.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/content/upload_ahead.h"
#include "storage/blob/blob_cache.h"
#include "testing/engine_memory.h"
#include "testing/maintenance.h"

static const struct slice mails[] = {SLICE_INIT("Subject: 0\r\n\r\n"),
	SLICE_INIT("Subject: 1\r\n\r\n"), SLICE_INIT("Subject: 2\r\n\r\n")};

static int set_up(void **state)
{
	struct mail_world *w = HEAP_NEW(struct mail_world);
	mail_world_open(w, memory_engine_new(true), NULL, 0);
	w->blobs->is_outside_engine = true;
	w->blobs->ahead_width = 8;
	mail_world_make_account(w, SLICE("alice@example.org"));
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	mail_world_close(*state);
	free(*state);
	ahead_plan(0);
	return 0;
}

static struct append_request request_of(struct mail_world *w, struct slice content)
{
	return (struct append_request){
		.account = w->account, .path = SLICE("INBOX"), .content = content};
}

static struct message append(struct mail_world *w, struct slice content)
{
	const struct append_request request = request_of(w, content);
	struct append_result result;
	assert_null(mailbox_append(&w->op, w->store, &request, &result));
	return (struct message){.id = result.message, .blob_id = result.blob, .size = content.len};
}

static bool reads(struct mail_world *w, const struct message *message, struct slice expected)
{
	struct slice bytes;
	if (message_content(&w->op, w->store, message, 0, expected.len, &bytes))
		return false;
	assert_true(slice_equal(bytes, expected));
	return true;
}

static size_t count_blobs(struct mail_world *w)
{
	struct blob_id *ids;
	size_t count;
	assert_null(blob_list(w->blobs, &w->op, SLICE_NONE, 100, &ids, &count));
	return count;
}

/* ---- Reading ---- */

/* Reads the first of two messages. Returns the second, whose content is gone by then. */
static struct message read_first(struct mail_world *w, struct read_ahead *ahead, struct slice mail)
{
	const struct message messages[] = {append(w, mails[0]), append(w, mail)};
	read_ahead_add(ahead, messages, 2);
	assert_true(reads(w, &messages[0], mails[0]));
	assert_null(blob_remove(w->blobs, &w->op, messages[1].blob_id));
	return messages[1];
}

static void a_verifying_read_does_not_take_what_an_ordinary_one_kept(void **state)
{
	struct mail_world *w = *state;
	READ_AHEAD(ahead, w->store, AHEAD_FOR_JOB);
	const struct message second = read_first(w, &ahead, mails[1]);
	assert_true(reads(w, &second, mails[1]));
	OP_MODE(&w->op, bypasses_cache, true);
	assert_false(reads(w, &second, mails[1]));
}

static void a_start_serves_no_read_beyond_it(void **state)
{
	struct mail_world *w = *state;
	struct buf text = buf_in(&w->op.arena);
	while (text.len <= BLOB_CACHE_ENTRY_MAX)
		buf_printf(&text, "\r\n%zu", text.len);
	const struct slice large = buf_as_slice(&text);

	READ_AHEAD(ahead, w->store, AHEAD_FOR_JOB | AHEAD_STARTS);
	const struct message second = read_first(w, &ahead, large);
	assert_true(reads(w, &second, slice_range(large, 0, BLOB_CACHE_START)));
	assert_false(reads(w, &second, slice_range(large, 0, BLOB_CACHE_START + 1)));
}

static void cursors_share_their_memory_and_return_it(void **state)
{
	struct mail_world *w = *state;
	ahead_plan(32 * AHEAD_COST(2 * mails[0].len));
	for (int round = 0; round < 2; round++) {
		READ_AHEAD(outer, w->store, AHEAD_FOR_JOB);
		const struct message kept = read_first(w, &outer, mails[1]);
		assert_true(reads(w, &kept, mails[1]));

		READ_AHEAD(inner, w->store, AHEAD_FOR_JOB);
		const struct message left = read_first(w, &inner, mails[1]);
		assert_false(reads(w, &left, mails[1]));
	}
}

static struct error *nest(struct op *op, void *context, size_t index)
{
	unsigned *depth = context;
	return ++*depth < 200 ? ahead_each(op, 1, 1, nest, depth) : NULL;
}

static void work_is_left_out_while_all_threads_are_taken(void **state)
{
	struct mail_world *w = *state;
	for (int round = 0; round < 2; round++) {
		unsigned depth = 0;
		assert_null(ahead_each(&w->op, 1, 1, nest, &depth));
		assert_int_equal(depth, 100);
	}
}

/* ---- Uploading ---- */

static void an_upload_serves_one_append_of_its_bytes_to_its_account(void **state)
{
	struct mail_world *w = *state;
	upload_ahead(&w->op, w->store, w->account, mails, 2, false);
	upload_ahead(&w->op, w->store, w->account, mails, 2, false);
	const struct message taken = append(w, mails[1]);
	assert_true(reads(w, &taken, mails[1]));
	assert_int_equal(count_blobs(w), 2);

	append(w, mails[1]);
	append(w, mails[2]);
	mail_world_make_account(w, SLICE("bob@example.org"));
	append(w, mails[0]);
	assert_int_equal(count_blobs(w), 5);
}

static void unused_uploads_are_collected(void **state)
{
	struct mail_world *w = *state;
	struct append_request refused = request_of(w, mails[1]);
	size_t removed;
	upload_ahead(&w->op, w->store, w->account, mails, 3, false);
	const struct message taken = append(w, mails[0]);
	refused.path = SLICE("Missing");
	assert_non_null(mailbox_append(&w->op, w->store, &refused, &(struct append_result){0}));

	mail_store_stop_work(w->store);
	mail_world_restart(w);
	mail_world_commit_nothing(w);
	mail_store_work(&w->op, w->store);
	mail_world_commit_nothing(w);
	assert_null(mail_store_collect_garbage(&w->op, w->store, 0, NULL, NULL, &removed));
	assert_int_equal(count_blobs(w), 1);
	assert_true(reads(w, &taken, mails[0]));
}

static void an_unused_upload_does_not_wait_for_the_vault(void **state)
{
	struct mail_world *w = *state;
	size_t removed;
	upload_ahead(&w->op, w->store, w->account, mails, 3, false);
	mail_store_stop_work(w->store);
	mail_world_restart(w);

	mail_settings.vault_ms = 86400000;
	assert_null(mail_store_collect_garbage(&w->op, w->store, 0, NULL, NULL, &removed));
	mail_settings.vault_ms = 0;
	assert_int_equal(count_blobs(w), 0);
}

static void a_failure_makes_the_windows_smaller(void **state)
{
	struct mail_world *w = *state;
	uint64_t held = 0;
	assert_true(ahead_reserve(&held, MIB(2) + 1));
	ahead_report_failure(&w->op, op_fail(&w->op, ERR_TIMEOUT, "the link is slow"));
	assert_false(ahead_reserve(&held, 1));
	ahead_release(held);
}

static void the_age_of_content_counts_from_its_upload(void **state)
{
	struct mail_world *w = *state;
	const struct append_request request = request_of(w, mails[0]);
	const uint64_t saved_ms = commit_settings.content_age_ms;
	upload_ahead(&w->op, w->store, w->account, mails, 2, false);
	clock_sleep_ns(110 * NS_PER_MS);

	commit_settings.content_age_ms = 100;
	const struct error *err =
		mailbox_append(&w->op, w->store, &request, &(struct append_result){0});
	commit_settings.content_age_ms = saved_ms;
	assert_true(err && err->kind == ERR_TIMEOUT);
}

static void a_batch_of_several_has_no_idempotency_key(void **state)
{
	struct mail_world *w = *state;
	for (size_t i = 0; i < 2; i++) {
		struct append_request requests[] = {
			request_of(w, mails[0]), request_of(w, mails[1])};
		struct append_result results[2];
		requests[i].once_key = SLICE("0123456789abcdef0123456789abcdef");
		assert_non_null(mailbox_append_batch(
			&w->op, w->store, &(struct append_batch){requests, 2}, results));
	}
	assert_int_equal(mail_world_status(w, "INBOX").messages, 0);
}

int main(void)
{
#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		SCENARIO(a_verifying_read_does_not_take_what_an_ordinary_one_kept),
		SCENARIO(a_start_serves_no_read_beyond_it),
		SCENARIO(cursors_share_their_memory_and_return_it),
		SCENARIO(work_is_left_out_while_all_threads_are_taken),
		SCENARIO(an_upload_serves_one_append_of_its_bytes_to_its_account),
		SCENARIO(unused_uploads_are_collected),
		SCENARIO(the_age_of_content_counts_from_its_upload),
		SCENARIO(a_batch_of_several_has_no_idempotency_key),
		SCENARIO(an_unused_upload_does_not_wait_for_the_vault),
		SCENARIO(a_failure_makes_the_windows_smaller),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
