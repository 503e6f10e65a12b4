/* Tests which bodies are shared, and when they are removed. */

#include "mail/store/content/equal_bodies.h"

#include "testing/mail_world.h"

#include "storage/blob/blob_fallback.h"
#include "mail/gc/gc.h"
#include "mail/vault/vault.h"
#include "testing/engine_fault.h"
#include "storage/blob/blob_cache.h"
#include "testing/engine_memory.h"
#include "testing/maintenance.h"

#define BODY "the same body\r\n"
#define MAIL "Subject: one\r\n\r\n" BODY
#define HOUR_US (3600 * US_PER_S)
#define GRACE_US (24 * HOUR_US)

static int set_up(void **state)
{
	struct mail_world *w = HEAP_NEW(struct mail_world);
	clock_set_skew_us(0);
	deduplicates_bodies = true;
	mail_settings.share_min_bytes = strlen(BODY);
	mail_world_open(w, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	mail_world_make_account(w, SLICE("alice@example.org"));
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	mail_world_close(*state);
	free(*state);
	return 0;
}

static void at_hour(int hour)
{
	clock_set_skew_us(hour * (int64_t)HOUR_US);
}

static struct append_request request_of(const struct mail_world *w)
{
	return (struct append_request){
		.account = w->account, .path = SLICE("INBOX"), .content = SLICE(MAIL)};
}

static void then_is_whole(struct mail_world *w, const struct append_result *mail)
{
	struct slice bytes;
	assert_null(
		read_content(&w->op, w->store, mail->message, mail->blob, 0, UINT64_MAX, &bytes));
	assert_true(slice_equal(bytes, SLICE(MAIL)));
}

static struct append_result append(struct mail_world *w)
{
	const struct append_request request = request_of(w);
	struct append_result result;
	assert_null(mailbox_append(&w->op, w->store, &request, &result));
	then_is_whole(w, &result);
	return result;
}

static bool joins(struct mail_world *w, struct blob_id blob)
{
	const struct append_result result = append(w);
	return ID_EQUAL(result.blob, blob);
}

static void expunge(struct mail_world *w, const struct append_result *mail)
{
	struct expunge_result result;
	assert_null(
		mailbox_expunge(&w->op, w->store, w->account, mail->mailbox, NULL, false, &result));
}

/* Returns how many headers and bodies are left. */
static uint64_t collect_at(struct mail_world *w, int hour)
{
	struct audit_report report;
	size_t removed;
	at_hour(hour);
	assert_null(mail_store_collect_garbage(&w->op, w->store, GRACE_US, NULL, NULL, &removed));
	assert_null(mail_store_audit(&w->op, w->store, &report));
	assert_int_equal(report.suspect, 0);
	return report.blobs;
}

static void a_body_is_joined_for_seven_days(void **state)
{
	const struct blob_id blob = append(*state).blob;
	at_hour(7 * 24 - 1);
	assert_true(joins(*state, blob));
	at_hour(7 * 24 + 1);
	assert_false(joins(*state, blob));
}

static void a_body_from_the_future_is_replaced(void **state)
{
	at_hour(48);
	const struct blob_id future = append(*state).blob;
	at_hour(0);
	const struct blob_id present = append(*state).blob;
	assert_false(ID_EQUAL(present, future));
	assert_true(joins(*state, present));
}

static void only_one_domain_shares(void **state)
{
	const struct blob_id blob = append(*state).blob;
	mail_world_make_account(*state, SLICE("alice@example.com"));
	assert_false(joins(*state, blob));
	mail_world_make_account(*state, SLICE("bob@example.org"));
	assert_true(joins(*state, blob));
}

static void it_requires_the_setting_and_the_size(void **state)
{
	deduplicates_bodies = false;
	assert_false(blob_is_body(append(*state).blob));
	deduplicates_bodies = true;
	mail_settings.share_min_bytes++;
	assert_false(blob_is_body(append(*state).blob));
}

static void a_missing_or_different_blob_is_not_joined(void **state)
{
	struct mail_world *w = *state;
	struct blob_id blob = append(w).blob;
	assert_null(blob_put_copy(w->blobs, &w->op, blob, SLICE("the evil body\r\n"), NULL));
	assert_false(joins(w, blob));

	blob = append(w).blob;
	assert_null(blob_remove(w->blobs, &w->op, blob));
	assert_false(joins(w, blob));
}

static void a_blob_has_a_limited_number_of_sharers(void **state)
{
	const struct blob_id blob = append(*state).blob;
	for (int i = 0; i < BODY_JOINS_MAX; i++)
		assert_true(joins(*state, blob));
	assert_false(joins(*state, blob));
	assert_true(joins(*state, append(*state).blob));
}

static void equal_bodies_of_one_batch_are_shared(void **state)
{
	struct mail_world *w = *state;
	struct append_request requests[] = {request_of(w), request_of(w), request_of(w)};
	struct append_batch batch = {.requests = requests, .count = ARRAY_SIZE(requests)};
	struct append_result results[ARRAY_SIZE(requests)];
	requests[1].content = SLICE(MAIL "and more");
	assert_null(mailbox_append_batch(&w->op, w->store, &batch, results));

	assert_false(ID_EQUAL(results[0].blob, results[1].blob));
	assert_true(ID_EQUAL(results[0].blob, results[2].blob));
	then_is_whole(w, &results[2]);
}

static void a_failed_count_stops_no_mail(void **state)
{
	struct mail_world *w = *state;
	const struct blob_id blob = append(w).blob;
	fault_on_call(w->engine, FAULT_WRITES, 1, FAULT_REFUSED);
	assert_false(joins(w, blob));
}

static void a_purge_removes_the_header_soon_and_the_body_on_day_nine(void **state)
{
	struct mail_world *w = *state;
	const struct append_result mail = append(w);
	expunge(w, &mail);
	assert_null(vault_purge(&w->op, w->store, w->account, mail.message));
	deduplicates_bodies = false; /* another node may still have it on */

	assert_int_equal(collect_at(w, 3), 1);
	assert_int_equal(collect_at(w, 9 * 24 - 1), 1);
	assert_int_equal(collect_at(w, 9 * 24 + 1), 0);
}

static void a_body_that_is_joined_again_stays_for_the_vault_too(void **state)
{
	struct mail_world *w = *state;
	const struct append_result first = append(w);
	expunge(w, &first);
	assert_int_equal(collect_at(w, 25), 1);

	const struct append_result second = append(w);
	assert_true(ID_EQUAL(first.blob, second.blob));
	at_hour(9 * 24);
	expunge(w, &second);
	assert_int_equal(collect_at(w, 9 * 24 + 1), 2);
	then_is_whole(w, &second);
	assert_int_equal(collect_at(w, 10 * 24 + 1), 0);
}

static void the_body_of_a_failed_append_goes_on_day_nine(void **state)
{
	struct mail_world *w = *state;
	struct append_request request = request_of(w);
	struct append_result result;
	request.path = SLICE("Missing");
	assert_non_null(mailbox_append(&w->op, w->store, &request, &result));

	assert_int_equal(collect_at(w, 25), 1);
	assert_int_equal(collect_at(w, 9 * 24 + 1), 0);
}

static void a_crash_leaves_an_orphan_only_after_day_nine(void **state)
{
	struct mail_world *w = *state;
	const struct append_request request = request_of(w);
	struct body *body =
		body_of_request(&w->op, w->store, &request, strlen(MAIL) - strlen(BODY));
	assert_null(bodies_store(&w->op, w->store, &body, 1));

	for (int day = 8; day <= 9; day++) {
		struct audit_report report;
		at_hour(day * 24 + 1);
		assert_null(mail_store_collect_orphans(&w->op, w->store, GRACE_US, &report));
		assert_int_equal(report.left, day == 9);
	}
	assert_int_equal(collect_at(w, 11 * 24), 0);
}

static void a_restored_message_has_its_own_content(void **state)
{
	struct mail_world *w = *state;
	const struct append_result mail = append(w);
	struct append_result restored;
	expunge(w, &mail);
	assert_null(vault_restore(
		&w->op, w->store, w->account, mail.message, w->account, SLICE("INBOX"), &restored));
	assert_true(ID_EQUAL(restored.message, restored.blob));
	then_is_whole(w, &restored);
}

static void a_damaged_blob_is_not_joined_although_the_cache_has_it_whole(void **state)
{
	struct mail_world cached, *w = &cached;
	struct engine *engine = memory_engine_new(true);
	struct blob_store *stored = blob_engine_new(engine);
	mail_world_open(w, engine, blob_cache_new(stored, MIB(1)), 0);
	mail_world_make_account(w, SLICE("alice@example.org"));

	const struct append_result first = append(w);
	assert_null(blob_put_copy(stored, &w->op, first.blob, SLICE("the evil body\r\n"), NULL));
	then_is_whole(w, &first);
	assert_false(joins(w, first.blob));
	mail_world_close(w);
}

int main(void)
{
#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		SCENARIO(a_body_is_joined_for_seven_days),
		SCENARIO(a_body_from_the_future_is_replaced),
		SCENARIO(only_one_domain_shares),
		SCENARIO(it_requires_the_setting_and_the_size),
		SCENARIO(a_missing_or_different_blob_is_not_joined),
		SCENARIO(a_blob_has_a_limited_number_of_sharers),
		SCENARIO(equal_bodies_of_one_batch_are_shared),
		SCENARIO(a_failed_count_stops_no_mail),
		SCENARIO(a_purge_removes_the_header_soon_and_the_body_on_day_nine),
		SCENARIO(a_body_that_is_joined_again_stays_for_the_vault_too),
		SCENARIO(the_body_of_a_failed_append_goes_on_day_nine),
		SCENARIO(a_crash_leaves_an_orphan_only_after_day_nine),
		SCENARIO(a_restored_message_has_its_own_content),
		SCENARIO(a_damaged_blob_is_not_joined_although_the_cache_has_it_whole),
	};
	return cmocka_run_group_tests_name("equal bodies", tests, NULL, NULL);
}
