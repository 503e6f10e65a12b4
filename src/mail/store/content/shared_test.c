/* Tests messages of one delivery, which share everything but their first lines. */

#include "testing/mail_world.h"

#include "base/clock.h"
#include "testing/maintenance.h"
#include "testing/scratch.h"
#include "testing/engine_memory.h"
#include "testing/rocksdb_scratch.h"
#include "mail/vault/vault.h"
#include "mail/repair/repair.h"
#include "mail/gc/gc.h"
#include "storage/schema/content.h"

#define COMMON "Subject: to all\r\n\r\nbody\r\n"
#define TO_ALICE "Delivered-To: alice\r\n"
#define TO_BOB "Delivered-To: bob\r\n"

struct world {
	struct mail_world mail;
	struct account_id alice, bob;
	struct shared_content shared;
};

static enum { ATOMIC, WEAK, ROCKSDB } engine_kind;

static struct engine *engine_new(void)
{
	return engine_kind == ROCKSDB ? rocksdb_scratch_new()
				      : memory_engine_new(engine_kind == ATOMIC);
}

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	mail_world_open(&w->mail, engine_new(), NULL, 0);
	mail_world_make_account(&w->mail, SLICE("alice@example.org"));
	w->alice = w->mail.account;
	mail_world_make_account(&w->mail, SLICE("bob@example.org"));
	w->bob = w->mail.account;
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static struct error *deliver(struct world *w, struct account_id account, struct slice content)
{
	struct append_result result;
	shared_content_renew(&w->shared);
	const struct append_request request = {.account = account,
		.path = SLICE("INBOX"),
		.content = content,
		.shared = &w->shared,
		.own_length = content.len - strlen(COMMON)};
	return mailbox_append(&w->mail.op, w->mail.store, &request, &result);
}

static void given_mail_to_both(struct world *w)
{
	assert_null(deliver(w, w->alice, SLICE(TO_ALICE COMMON)));
	assert_null(deliver(w, w->bob, SLICE(TO_BOB COMMON)));
}

static struct mailbox_id box(struct world *w, struct account_id account, const char *path)
{
	w->mail.account = account;
	return mail_world_status(&w->mail, path).id;
}

static struct message only_message(struct world *w, struct account_id account)
{
	struct message *messages;
	size_t count;
	struct uid_set all = {.arena = &w->mail.op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	assert_null(mailbox_messages(&w->mail.op, w->mail.store, account, box(w, account, "INBOX"),
		&all, &messages, &count));
	assert_int_equal(count, 1);
	return messages[0];
}

/* Checks every possible byte range. */
static void then_is_read(struct world *w, struct account_id account, struct slice wanted)
{
	struct slice bytes;
	struct message message = only_message(w, account);
	assert_int_equal(message.size, wanted.len);
	for (size_t from = 0; from <= wanted.len; from++)
		for (size_t to = from; to <= wanted.len + 1; to++) {
			assert_null(message_content(&w->mail.op, w->mail.store, &message, from,
				to > wanted.len ? UINT64_MAX : to - from, &bytes));
			assert_true(slice_equal(
				bytes, slice_range(wanted, from, MIN_OF(to, wanted.len))));
		}
}

static void when_expunged(struct world *w, struct account_id account)
{
	struct expunge_result result;
	assert_null(mailbox_expunge(&w->mail.op, w->mail.store, account, box(w, account, "INBOX"),
		NULL, false, &result));
}

static void when_applied(struct world *w)
{
	const struct account_id accounts[] = {w->alice, w->bob};
	if (engine_kind != WEAK)
		return;
	clock_sleep_ns(60 * NS_PER_MS);
	mail_store_work(&w->mail.op, w->mail.store);
	for (size_t i = 0; i < ARRAY_SIZE(accounts); i++) {
		w->mail.account = accounts[i];
		mail_world_commit_nothing(&w->mail);
	}
}

static size_t when_reclaimed(struct world *w)
{
	size_t removed;
	when_applied(w);
	assert_null(
		mail_store_collect_garbage(&w->mail.op, w->mail.store, 0, NULL, NULL, &removed));
	return removed;
}

static struct audit_report audit(struct world *w)
{
	struct audit_report report;
	when_applied(w);
	assert_null(mail_store_audit(&w->mail.op, w->mail.store, &report));
	assert_int_equal(report.orphaned, 0);
	return report;
}

/* ---- Tests ---- */

static void it_is_kept_for_whoever_is_left(void **state)
{
	struct world *w = *state;
	given_mail_to_both(w);
	then_is_read(w, w->alice, SLICE(TO_ALICE COMMON));
	then_is_read(w, w->bob, SLICE(TO_BOB COMMON));
	assert_int_equal(audit(w).live, 3); /* two own parts and the shared blob */
	when_expunged(w, w->alice);
	assert_int_equal(when_reclaimed(w), 0);
	then_is_read(w, w->bob, SLICE(TO_BOB COMMON));
	assert_int_equal(audit(w).live, 2);
	when_expunged(w, w->bob);
	assert_int_equal(when_reclaimed(w), 1);
	assert_int_equal(audit(w).blobs, 0);
}

static void a_copy_and_what_is_restored_have_all_of_it(void **state)
{
	struct world *w = *state;
	struct copy_result copied;
	struct account_repair_report solved;
	struct append_result restored;
	struct uid_set all = {.arena = &w->mail.op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	given_mail_to_both(w);
	struct message message = only_message(w, w->alice);
	struct mailbox_id inbox = box(w, w->alice, "INBOX");
	struct mailbox_id archive = box(w, w->alice, "Archive");
	assert_null(
		mailbox_copy(&w->mail.op, w->mail.store, w->alice, inbox, &all, archive, &copied));
	when_expunged(w, w->alice);
	when_expunged(w, w->bob);
	assert_int_equal(when_reclaimed(w), 0);
	assert_null(mail_store_repair(&w->mail.op, w->mail.store, w->alice, true, &solved));
	assert_int_equal(solved.content_lost, 0);
	assert_null(
		mailbox_move(&w->mail.op, w->mail.store, w->alice, archive, &all, inbox, &copied));
	then_is_read(w, w->alice, SLICE(TO_ALICE COMMON));
	when_expunged(w, w->alice);
	when_applied(w);
	assert_null(vault_restore(&w->mail.op, w->mail.store, w->alice, message.id, w->bob,
		SLICE("INBOX"), &restored));
	then_is_read(w, w->bob, SLICE(TO_ALICE COMMON));
}

/* The shared part alone must not be served as the message. */
static void a_lost_own_part_is_an_error(void **state)
{
	struct world *w = *state;
	struct slice bytes;
	given_mail_to_both(w);
	struct message message = only_message(w, w->alice);
	assert_null(blob_remove(w->mail.blobs, &w->mail.op, (struct blob_id){message.id.uuid}));
	struct error *err =
		message_content(&w->mail.op, w->mail.store, &message, 0, UINT64_MAX, &bytes);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_CORRUPT);
	then_is_read(w, w->bob, SLICE(TO_BOB COMMON));
}

static void each_message_without_its_content_is_suspect_once(void **state)
{
	struct world *w = *state;
	given_mail_to_both(w);
	for (int i = 0; i < 70; i++) /* more than a page */
		assert_null(deliver(w, w->bob, SLICE(TO_BOB COMMON)));
	assert_int_equal(audit(w).suspect, 0);
	struct message message = only_message(w, w->alice);
	assert_null(blob_remove(w->mail.blobs, &w->mail.op, (struct blob_id){message.id.uuid}));
	assert_int_equal(audit(w).suspect, 1);
	assert_null(blob_remove(w->mail.blobs, &w->mail.op, message.blob_id));
	assert_int_equal(audit(w).suspect, 72);
	when_expunged(w, w->bob);
	assert_int_equal(audit(w).suspect, 1);
}

static void when_note_is_lost(struct world *w, const struct table *table, struct message_id message)
{
	struct op *op = &w->mail.op;
	struct engine_row note;
	bool found;
	struct slice partition = key_id(&op->arena, w->shared.blob.uuid);
	struct slice key =
		key_id_row(&op->arena, table == &message_table ? MESSAGE_SHARER : 0, message.uuid);
	assert_null(
		engine_get(w->mail.engine, op, table, partition, key, READ_NORMAL, &found, &note));
	assert_true(found);
	struct mutations lost = {.arena = &op->arena};
	mutations_delete(&lost, table, partition, key, note.version);
	assert_null(engine_write(w->mail.engine, op, lost.items, lost.count, DURABLE));
}

static void when_table_loses_its_notes(struct world *w, const struct table *table)
{
	when_note_is_lost(w, table, only_message(w, w->alice).id);
	when_note_is_lost(w, table, only_message(w, w->bob).id);
}

static void when_notes_of_who_shares_are_lost(struct world *w)
{
	when_table_loses_its_notes(w, &blob_ref_table);
	when_table_loses_its_notes(w, &message_table);
}

static uint64_t when_tidied(struct world *w)
{
	struct audit_report report;
	when_applied(w);
	assert_null(mail_store_collect_orphans(&w->mail.op, w->mail.store, 1, &report));
	return report.left;
}

static void tidy_restores_lost_references(void **state)
{
	struct world *w = *state;
	given_mail_to_both(w);
	when_notes_of_who_shares_are_lost(w);
	when_tidied(w);
	assert_int_equal(when_reclaimed(w), 0);
	then_is_read(w, w->bob, SLICE(TO_BOB COMMON));
	assert_int_equal(audit(w).live, 3);
}

static void then_it_outlasts_alice_and_goes_by_tidy(struct world *w)
{
	when_expunged(w, w->alice);
	assert_int_equal(when_reclaimed(w), 0);
	then_is_read(w, w->bob, SLICE(TO_BOB COMMON));
	when_expunged(w, w->bob);
	when_reclaimed(w);
	assert_int_equal(when_tidied(w), 1);
	assert_int_equal(when_reclaimed(w), 1);
	assert_int_equal(audit(w).blobs, 0);
}

static void a_sharer_without_a_reference_does_not_count_as_the_last(void **state)
{
	struct world *w = *state;
	given_mail_to_both(w);
	when_notes_of_who_shares_are_lost(w);
	then_it_outlasts_alice_and_goes_by_tidy(w);
}

static void a_lost_first_reference_row_removes_nothing(void **state)
{
	struct world *w = *state;
	given_mail_to_both(w);
	when_note_is_lost(w, &blob_ref_table, only_message(w, w->bob).id);
	then_it_outlasts_alice_and_goes_by_tidy(w);
}

static void a_lost_second_reference_row_removes_nothing(void **state)
{
	struct world *w = *state;
	given_mail_to_both(w);
	when_note_is_lost(w, &message_table, only_message(w, w->bob).id);
	then_it_outlasts_alice_and_goes_by_tidy(w);
}

/* Older versions stored only the blob_ref row. */
static void a_lost_only_reference_row_removes_nothing(void **state)
{
	struct world *w = *state;
	given_mail_to_both(w);
	when_table_loses_its_notes(w, &message_table);
	when_note_is_lost(w, &blob_ref_table, only_message(w, w->bob).id);
	then_it_outlasts_alice_and_goes_by_tidy(w);
}

/* The append that stored the shared content may itself have failed. */
static void what_only_some_have_taken_is_theirs(void **state)
{
	struct world *w = *state;
	struct account_id nobody = {uuid_v7()};
	assert_non_null(deliver(w, nobody, SLICE(TO_ALICE COMMON)));
	assert_null(deliver(w, w->bob, SLICE(TO_BOB COMMON)));
	assert_int_equal(when_reclaimed(w), 0);
	then_is_read(w, w->bob, SLICE(TO_BOB COMMON));
	assert_int_equal(audit(w).live, 2);
}

static void uncommitted_shared_content_is_collected(void **state)
{
	struct world *w = *state;
	struct account_id nobody = {uuid_v7()};
	assert_non_null(deliver(w, nobody, SLICE(TO_ALICE COMMON)));
	assert_int_equal(audit(w).live, 0);
	assert_int_equal(when_reclaimed(w), 1);
	assert_int_equal(audit(w).blobs, 0);
}

static void when_purged(struct world *w, struct account_id account)
{
	struct message message = only_message(w, account);
	when_expunged(w, account);
	when_applied(w);
	assert_null(vault_purge(&w->mail.op, w->mail.store, account, message.id));
	when_applied(w);
}

/* Collects while no grace period has ended. A commit accepts content up to `content_age_ms` old. */
static size_t when_purges_are_reclaimed(struct world *w, uint64_t content_age_ms)
{
	size_t removed;
	uint64_t saved_age_ms = commit_settings.content_age_ms;
	uint64_t saved_after_ms = mail_settings.purge_after_ms;
	commit_settings.content_age_ms = content_age_ms;
	mail_settings.purge_after_ms = 0;
	struct error *err = mail_store_collect_garbage(
		&w->mail.op, w->mail.store, 7200 * US_PER_S, NULL, NULL, &removed);
	commit_settings.content_age_ms = saved_age_ms;
	mail_settings.purge_after_ms = saved_after_ms;
	assert_null(err);
	return removed;
}

static void a_purge_takes_nothing_from_a_later_recipient(void **state)
{
	struct world *w = *state;
	assert_null(deliver(w, w->alice, SLICE(TO_ALICE COMMON)));
	when_purged(w, w->alice);
	when_purges_are_reclaimed(w, commit_settings.content_age_ms);
	assert_null(deliver(w, w->bob, SLICE(TO_BOB COMMON)));
	then_is_read(w, w->bob, SLICE(TO_BOB COMMON));
	assert_int_equal(when_purges_are_reclaimed(w, 0), 0);
	when_purged(w, w->bob);
	assert_int_equal(when_purges_are_reclaimed(w, 0), 1);
	assert_int_equal(audit(w).blobs, 0);
}

static void tidy_restores_references_of_vault_messages(void **state)
{
	struct world *w = *state;
	given_mail_to_both(w);
	struct append_result restored;
	struct message_id deleted = only_message(w, w->bob).id;
	when_expunged(w, w->bob);
	when_note_is_lost(w, &blob_ref_table, deleted);
	when_note_is_lost(w, &message_table, deleted);
	assert_int_equal(when_tidied(w), 0);
	when_purged(w, w->alice);
	assert_int_equal(when_purges_are_reclaimed(w, 0), 0);
	assert_null(vault_restore(
		&w->mail.op, w->mail.store, w->bob, deleted, w->bob, SLICE("INBOX"), &restored));
	then_is_read(w, w->bob, SLICE(TO_BOB COMMON));
}

static int run(const char *name)
{
#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		SCENARIO(it_is_kept_for_whoever_is_left),
		SCENARIO(a_copy_and_what_is_restored_have_all_of_it),
		SCENARIO(a_lost_own_part_is_an_error),
		SCENARIO(each_message_without_its_content_is_suspect_once),
		SCENARIO(tidy_restores_lost_references),
		SCENARIO(a_sharer_without_a_reference_does_not_count_as_the_last),
		SCENARIO(a_lost_first_reference_row_removes_nothing),
		SCENARIO(a_lost_second_reference_row_removes_nothing),
		SCENARIO(a_lost_only_reference_row_removes_nothing),
		SCENARIO(tidy_restores_references_of_vault_messages),
		SCENARIO(what_only_some_have_taken_is_theirs),
		SCENARIO(uncommitted_shared_content_is_collected),
		SCENARIO(a_purge_takes_nothing_from_a_later_recipient),
	};
	return cmocka_run_group_tests_name(name, tests, NULL, NULL);
}

int main(void)
{
	int failed = run("shared, one write spans all");
	engine_kind = WEAK;
	failed += run("shared, projections are owed");
	engine_kind = ROCKSDB;
	failed += run("shared, in RocksDB");
	return failed + scratch_remove();
}
