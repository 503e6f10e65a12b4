/* Tests restores in batches, on an atomic engine and on one that is not. */

#include "mail/vault/restore.h"

#include "mail/vault/recall.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

#define COUNT ((size_t)10)

static bool is_atomic;
static struct message_id ids[COUNT];
static struct account_id alice, bob;
static size_t done;

/* Pairs of messages have the same date. The first ten are in one period of the date listing. */
static struct message_id given(struct mail_world *w, size_t number, struct message_id origin)
{
	struct append_result result;
	const struct append_request request = {.account = alice,
		.path = SLICE("INBOX"),
		.content = slice_printf(&w->op.arena, "Subject: %zu\r\n\r\n", number),
		.internal_date_us = (1 + number / 2) * US_PER_S,
		.origin = origin};
	assert_null(mailbox_append(&w->op, w->store, &request, &result));
	return result.message;
}

static void when_expunged(struct mail_world *w)
{
	assert_null(mailbox_expunge(&w->op, w->store, alice, mail_world_status(w, "INBOX").id, NULL,
		false, &(struct expunge_result){0}));
}

static int set_up(void **state)
{
	struct mail_world *w = HEAP_NEW(struct mail_world);
	mail_world_open(w, fault_engine_new(memory_engine_new(is_atomic), 1), NULL, 0);
	mail_world_make_account(w, SLICE("bob@example.org"));
	bob = w->account;
	mail_world_make_account(w, SLICE("alice@example.org"));
	alice = w->account;
	mail_settings.keeps_vault = true;
	for (size_t i = 0; i < COUNT; i++)
		ids[i] = given(w, i, (struct message_id){0});
	when_expunged(w);
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	mail_world_close(*state);
	free(*state);
	return 0;
}

static struct error *restore_from(struct mail_world *w, size_t first, struct account_id target)
{
	return vault_restore_several(
		&w->op, w->store, alice, ids + first, COUNT - first, target, SLICE_NONE, &done);
}

static void then_counts_are(
	struct mail_world *w, struct account_id target, size_t in_inbox, size_t in_vault)
{
	struct mailbox_status inbox;
	struct vault_message *messages;
	size_t count;
	assert_null(mailbox_find(&w->op, w->store, target, SLICE("INBOX"), &inbox));
	assert_int_equal(inbox.messages, in_inbox);
	assert_null(vault_list(&w->op, w->store, alice, &(struct vault_filter){.limit = SIZE_MAX},
		&messages, &count, &(bool){false}));
	assert_int_equal(count, in_vault);
}

static void copies_from_a_backup_are_not_doubled(void **state)
{
	struct mail_world *w = *state;
	given(w, 3, ids[3]);
	given(w, 8, ids[8]);
	assert_null(restore_from(w, 0, alice));
	assert_int_equal(done, COUNT);
	then_counts_are(w, alice, COUNT, 0);
}

static void a_copy_is_found_behind_many_messages_of_a_later_date(void **state)
{
	struct mail_world *w = *state;
	given(w, 0, ids[0]);
	for (size_t i = 0; i < 210; i++)
		given(w, 9, (struct message_id){0});
	mail_store_work(&w->op, w->store);
	assert_null(restore_from(w, 0, alice));
	then_counts_are(w, alice, 210 + COUNT, 0);
}

static void two_deletions_of_one_origin_give_one_message(void **state)
{
	struct mail_world *w = *state;
	ids[6] = given(w, 3, ids[3]);
	when_expunged(w);
	for (size_t at = 0; at < COUNT; at += done)
		assert_null(restore_from(w, at, alice));
	then_counts_are(w, alice, COUNT - 1, 1);
}

static void a_batch_ends_before_a_recalled_message(void **state)
{
	struct mail_world *w = *state;
	const struct recall_target target = {alice, ids[4], uuid_v7()};
	assert_null(vault_recall(&w->op, w->store, target, &(uint16_t){0}, &(bool){false}));
	const struct error *err = restore_from(w, 0, alice);
	assert_true(err && err->kind == ERR_DENIED);
	assert_int_equal(done, 4);
	then_counts_are(w, alice, 4, COUNT - 4);
}

static void a_batch_whose_marks_failed_is_not_doubled(void **state)
{
	struct mail_world *w = *state;
	/* The first commit appends to the target, and the second logs the marks. */
	fault_on_call(w->engine, FAULT_CAS, 2, FAULT_REFUSED);
	const struct error *err = restore_from(w, 0, bob);
	assert_true(err && err->kind == ERR_UNCERTAIN);
	assert_int_equal(done, 0);
	then_counts_are(w, bob, COUNT, COUNT);

	assert_null(restore_from(w, 0, bob));
	then_counts_are(w, bob, COUNT, 0);
}

static void a_batch_whose_commit_failed_stays_in_the_vault(void **state)
{
	struct mail_world *w = *state;
	fault_on_call(w->engine, FAULT_CAS, 1, FAULT_REFUSED);
	assert_non_null(restore_from(w, 0, alice));
	assert_int_equal(done, 0);
	then_counts_are(w, alice, 0, COUNT);
}

#define SCENARIO(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		SCENARIO(copies_from_a_backup_are_not_doubled),
		SCENARIO(a_copy_is_found_behind_many_messages_of_a_later_date),
		SCENARIO(two_deletions_of_one_origin_give_one_message),
		SCENARIO(a_batch_ends_before_a_recalled_message),
		SCENARIO(a_batch_whose_marks_failed_is_not_doubled),
		SCENARIO(a_batch_whose_commit_failed_stays_in_the_vault),
	};
	int failed = cmocka_run_group_tests_name("not atomic", tests, NULL, NULL);
	is_atomic = true;
	return failed + cmocka_run_group_tests_name("atomic", tests, NULL, NULL);
}
