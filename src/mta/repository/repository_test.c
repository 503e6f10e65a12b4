/* Listing across days, expiry, and what garbage collection does with a repository's content. */

#include "mta/repository/internal.h"

#include <stdlib.h>

#include "base/log.h"
#include "mail/gc/gc.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/maintenance.h"

static const struct repository_recipient recipients[] = {
	{.address = SLICE_INIT("a@example.org")}, {.address = SLICE_INIT("b@example.net")}};

/* Ids never go back, so neither may the clock. */
static void pass_days(int64_t days)
{
	static int64_t skew_us;
	skew_us += days * (int64_t)US_PER_DAY;
	clock_set_skew_us(skew_us);
}

static int open_world(void **state)
{
	struct mail_world *w = *state = HEAP_NEW(struct mail_world);
	mail_world_open(w, memory_engine_new(false), NULL, 0);
	assert_null(setting_store(&w->op, &repository_settings[0], SLICE("30 d")));
	return 0;
}

static int close_world(void **state)
{
	mail_world_close(*state);
	free(*state);
	return 0;
}

static struct uuid put(struct mail_world *w, const char *name)
{
	const struct repository_mail mail = {.envelope = {.sender = SLICE("s@example.com")},
		.recipients = recipients,
		.recipient_count = ARRAY_SIZE(recipients),
		.received_by_us = SLICE("Received: by us\r\n"),
		.content = SLICE("Subject: hello\r\n\r\nbody\r\n")};
	struct uuid id;
	assert_null(repository_store(&w->op, w->store, slice_from_cstr(name), &mail, &id));
	return id;
}

static struct repository_page listed(struct mail_world *w, const char *name, uint64_t older_than_ms)
{
	struct repository_page page = {.limit = 1000};
	assert_null(repository_list(&w->op, w->store, slice_from_cstr(name),
		&(struct repository_filter){.older_than_ms = older_than_ms}, &page));
	return page;
}

static size_t bucket_count(struct mail_world *w)
{
	struct repository_bucket *buckets;
	size_t count;
	assert_null(repository_buckets(&w->op, w->engine, &buckets, &count));
	return count;
}

static bool always(void *context)
{
	return true;
}

static void pages_cross_days_without_gaps(void **state)
{
	struct mail_world *w = *state;
	struct uuid ids[750];
	for (size_t i = 0; i < ARRAY_SIZE(ids); i++) {
		pass_days(i % 250 == 0);
		ids[i] = put(w, "quarantine");
	}
	put(w, "quarantine-2");
	struct repository_page page = {.limit = 125};
	size_t left = ARRAY_SIZE(ids);
	do {
		page.after = page.next;
		assert_null(repository_list(&w->op, w->store, SLICE("quarantine"),
			&(struct repository_filter){0}, &page));
		assert_int_equal(page.count, 125);
		for (size_t i = 0; i < page.count; i++)
			assert_true(uuid_equal(page.mails[i].id, ids[--left]));
	} while (!uuid_is_nil(page.next));
	assert_int_equal(left, 0);
	assert_int_equal(listed(w, "quarantine", 36 * UINT64_C(3600000)).count, 250);
}

static void expiry_spares_errors_and_frees_the_rest(void **state)
{
	struct mail_world *w = *state;
	struct audit_report report;
	size_t removed;
	for (size_t i = 0; i < 250; i++)
		put(w, "quarantine");
	put(w, "errors");
	pass_days(29);
	put(w, "quarantine");
	assert_null(repositories_expire(&w->op, w->store, always, NULL));
	assert_int_equal(listed(w, "quarantine", 0).count, 251);
	pass_days(2);
	assert_null(repositories_expire(&w->op, w->store, always, NULL));
	assert_int_equal(listed(w, "quarantine", 0).count, 1);
	assert_int_equal(bucket_count(w), 2);
	pass_days(3);
	assert_null(mail_store_collect_orphans(&w->op, w->store, 1, &report));
	assert_int_equal(report.live, 2);
	assert_null(mail_store_collect_garbage(
		&w->op, w->store, 3600 * US_PER_S, NULL, NULL, &removed));
	assert_int_equal(removed, 250);
	struct repository_page errors = listed(w, "errors", 0);
	assert_int_equal(errors.count, 1);
	assert_null(repository_read_content(&w->op, w->store, errors.mails));
	assert_true(slice_equal(errors.mails->content, SLICE("Subject: hello\r\n\r\nbody\r\n")));
	assert_null(repository_delete(&w->op, w->store, errors.mails, 1));
	assert_null(repositories_expire(&w->op, w->store, always, NULL));
	assert_int_equal(bucket_count(w), 1);
}

static void a_late_partial_release_does_not_undo_a_delete(void **state)
{
	struct mail_world *w = *state;
	put(w, "held");
	struct repository_mail mail = listed(w, "held", 0).mails[0];
	mail.recipient_count = 1;
	assert_null(repository_save_recipients(&w->op, w->store, &mail));
	struct repository_mail saved = listed(w, "held", 0).mails[0];
	assert_int_equal(saved.recipient_count, 1);
	assert_null(repository_delete(&w->op, w->store, &mail, 1));
	assert_null(repository_save_recipients(&w->op, w->store, &saved));
	assert_int_equal(listed(w, "held", 0).count, 0);
}

static void a_damaged_envelope_hides_nothing(void **state)
{
	struct mail_world *w = *state;
	struct uuid id = put(w, "held");
	put(w, "held");
	const struct mutation damage = {.table = &repository_mail_table,
		.partition = repository_partition(&w->op.arena, SLICE("held"), id),
		.key = key_id_row(&w->op.arena, 0, id),
		.value = SLICE("\x05\x7f"),
		.version = uuid_made_at_us(id) + 1};
	assert_null(engine_write(w->engine, &w->op, &damage, 1, DURABLE));
	struct repository_page page = listed(w, "held", 0);
	assert_int_equal(page.count, 2);
	assert_true(!page.mails[0].is_damaged && page.mails[1].is_damaged);
	assert_null(repository_read_content(&w->op, w->store, &page.mails[1]));
	assert_true(slice_starts_with(page.mails[1].content, SLICE("Received: by us")));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			pages_cross_days_without_gaps, open_world, close_world),
		cmocka_unit_test_setup_teardown(
			expiry_spares_errors_and_frees_the_rest, open_world, close_world),
		cmocka_unit_test_setup_teardown(
			a_late_partial_release_does_not_undo_a_delete, open_world, close_world),
		cmocka_unit_test_setup_teardown(
			a_damaged_envelope_hides_nothing, open_world, close_world),
	};
	log_set_level(LOG_LEVEL_WARNING);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
