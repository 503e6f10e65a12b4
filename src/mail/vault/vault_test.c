#include "base/clock.h"
#include "base/memory.h"
#include "storage/blob/blob_inline.h"
#include "storage/blob/blob.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/messages/named.h"
#include "mail/vault/purge.h"
#include "mail/vault/vault.h"
#include "mail/repair/repair.h"
#include "mail/gc/gc.h"
#include "storage/schema/content.h"
#include "testing/maintenance.h"

static const char mail[] = "Subject: =?utf-8?q?Gr=C3=BC=C3=9Fe?=\r\n"
			   "From: Carol <carol@example.net>\r\n"
			   "To: alice@example.org\r\n"
			   "Cc: Bob <bob@example.org>\r\n"
			   "Date: Sat, 31 Jan 2026 23:30:00 +0100\r\n"
			   "\r\n"
			   "The Quick brown fox\r\n";

static bool engine_is_weak;
static bool content_is_inline;

static int set_up(void **state)
{
	struct mail_world *w = HEAP_NEW(struct mail_world);
	mail_world_open(w, memory_engine_new(!engine_is_weak), NULL,
		content_is_inline ? BLOB_INLINE_MAX : 0);
	mail_world_make_account(w, SLICE("alice@example.org"));
	mail_settings.keeps_vault = true;
	mail_settings.purge_after_ms = 0;
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct mail_world *w = *state;
	mail_world_close(w);
	free(w);
	return 0;
}

static struct mailbox_id box(struct mail_world *w, const char *path)
{
	return mail_world_status(w, path).id;
}

static struct append_result given(struct mail_world *w, const char *path, const char *content)
{
	struct append_result result;
	struct append_request request = {.account = w->account,
		.path = slice_from_cstr(path),
		.content = slice_from_cstr(content),
		.flags = FLAG_SEEN | FLAG_DELETED,
		.internal_date_us = 1234567 * US_PER_S};
	assert_null(mailbox_append(&w->op, w->store, &request, &result));
	return result;
}

static void when_expunged(struct mail_world *w, const char *path)
{
	struct expunge_result result;
	assert_null(
		mailbox_expunge(&w->op, w->store, w->account, box(w, path), NULL, false, &result));
}

static void when_moved(struct mail_world *w, const char *from, const char *to, bool is_copy)
{
	struct copy_result result = {0};
	struct uid_set all = {.arena = &w->op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	if (is_copy)
		assert_null(mailbox_copy(
			&w->op, w->store, w->account, box(w, from), &all, box(w, to), &result));
	else
		assert_null(mailbox_move(
			&w->op, w->store, w->account, box(w, from), &all, box(w, to), &result));
	assert_true(result.count > 0);
}

/* Writes the pending projections, on an engine that does not write them with the commit. */
static void when_applied(struct mail_world *w)
{
	for (int i = 0; i < 3; i++) {
		clock_sleep_ns(60 * NS_PER_MS);
		mail_store_work(&w->op, w->store);
	}
}

/* The account's next commit records that the projections are written. */
static void when_something_else_happens(struct mail_world *w)
{
	when_applied(w);
	mail_world_commit_nothing(w);
}

static size_t when_reclaimed(struct mail_world *w, uint64_t grace_us)
{
	size_t removed;
	assert_null(mail_store_collect_garbage(&w->op, w->store, grace_us, NULL, NULL, &removed));
	return removed;
}

static size_t listed(struct mail_world *w, const char *term, struct vault_message **ret_messages)
{
	size_t count;
	bool has_more;
	struct vault_term parsed = vault_term_parse(&w->op.arena, slice_from_cstr(term));
	struct vault_filter filter = {.terms = &parsed, .term_count = term != NULL, .limit = 100};
	assert_null(
		vault_list(&w->op, w->store, w->account, &filter, ret_messages, &count, &has_more));
	assert_false(has_more);
	return count;
}

static void then_vault_holds(struct mail_world *w, size_t count)
{
	struct vault_message *messages;
	assert_int_equal(listed(w, NULL, &messages), count);
}

/* Checks the rows as they are. Listing the vault would repair them. */
static bool is_kept(struct mail_world *w, struct message_id id)
{
	struct vault_message message;
	return !vault_get(&w->op, w->store, w->account, id, &message);
}

static size_t contents(struct mail_world *w)
{
	struct blob_id *blobs;
	size_t count;
	assert_null(blob_list(w->blobs, &w->op, SLICE_NONE, 100, &blobs, &count));
	return count;
}

static struct error *restore(
	struct mail_world *w, struct message_id id, struct append_result *result)
{
	return vault_restore(&w->op, w->store, w->account, id, w->account, SLICE("Back"), result);
}

static void what_is_expunged_is_listed(void **state)
{
	struct mail_world *w = *state;
	struct append_result result = given(w, "INBOX", mail);
	then_vault_holds(w, 0);
	uint64_t before_us = clock_realtime_us();
	when_expunged(w, "INBOX");
	struct vault_message *messages;
	assert_int_equal(listed(w, NULL, &messages), 1);
	assert_true(ID_EQUAL(messages[0].id, result.message));
	assert_true(slice_equal(messages[0].path, SLICE("INBOX")));
	assert_int_equal(messages[0].size, strlen(mail));
	assert_int_equal(messages[0].internal_date_us, 1234567 * US_PER_S);
	assert_true(messages[0].deleted_us >= before_us);
	when_applied(w);
	then_vault_holds(w, 1);
}

static void what_is_in_a_mailbox_still_is_not_listed(void **state)
{
	struct mail_world *w = *state;
	given(w, "INBOX", mail);
	when_moved(w, "INBOX", "Trash", true);
	when_expunged(w, "INBOX");
	then_vault_holds(w, 0);
	when_moved(w, "Trash", "Archive", false);
	then_vault_holds(w, 0);
	when_applied(w);
	then_vault_holds(w, 0);
	when_expunged(w, "Archive");
	struct vault_message *messages;
	assert_int_equal(listed(w, NULL, &messages), 1);
	assert_true(slice_equal(messages[0].path, SLICE("Archive")));
}

static void a_deleted_mailbox_leaves_its_mail_in_the_vault(void **state)
{
	struct mail_world *w = *state;
	struct mailbox_id id;
	assert_null(mailbox_create(&w->op, w->store, w->account, SLICE("tmp"), 0, &id));
	given(w, "tmp", mail);
	assert_null(mailbox_delete(&w->op, w->store, w->account, SLICE("tmp"), NULL));
	when_applied(w);
	struct vault_message *messages;
	assert_int_equal(listed(w, NULL, &messages), 1);
	assert_true(slice_equal(messages[0].path, SLICE("tmp")));
}

static void an_emptied_account_keeps_its_vault(void **state)
{
	struct mail_world *w = *state;
	struct append_result result = given(w, "INBOX", mail);
	assert_null(mail_store_empty_account(&w->op, w->store, w->account));
	when_applied(w);
	struct vault_message message;
	struct slice bytes;
	then_vault_holds(w, 1);
	assert_null(vault_get(&w->op, w->store, w->account, result.message, &message));
	assert_null(vault_content(&w->op, w->store, &message, &bytes));
	assert_true(slice_equal(bytes, slice_from_cstr(mail)));
}

static void searches_find_decoded_words_in_any_case(void **state)
{
	struct mail_world *w = *state;
	static const struct {
		const char *term;
		size_t found;
	} cases[] = {{"subject:grüsse", 1}, {"SUBJECT:GRÜ", 1}, {"subject:fox", 0},
		{"from:CAROL@", 1}, {"from:carol <c", 1}, {"from:alice", 0}, {"to:alice", 1},
		{"to:bob@example.org", 1}, {"date:2026-01-31", 1}, {"date:jan 2026", 1},
		{"date:2026-02", 0}, {"text:quick BROWN", 1}, {"text:grüße", 1}, {"text:wolf", 0},
		{"carol", 1}, {"fox", 1}, {"wolf", 0}};
	given(w, "INBOX", mail);
	when_expunged(w, "INBOX");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct vault_message *messages;
		if (listed(w, cases[i].term, &messages) != cases[i].found)
			fail_msg("%s finds what it should not, or does not", cases[i].term);
	}
}

static void a_list_ends_at_its_limit_and_keeps_to_its_times(void **state)
{
	struct mail_world *w = *state;
	for (int i = 0; i < 3; i++) {
		given(w, "INBOX", mail);
		when_expunged(w, "INBOX");
	}
	struct vault_message *messages;
	struct vault_message *some;
	size_t count;
	bool has_more;
	assert_int_equal(listed(w, NULL, &messages), 3);
	assert_true(messages[0].deleted_us > messages[1].deleted_us);
	struct vault_filter filter = {.limit = 2};
	assert_null(vault_list(&w->op, w->store, w->account, &filter, &some, &count, &has_more));
	assert_int_equal(count, 2);
	assert_true(has_more);
	filter = (struct vault_filter){
		.since_us = messages[1].deleted_us, .until_us = messages[0].deleted_us, .limit = 9};
	assert_null(vault_list(&w->op, w->store, w->account, &filter, &some, &count, &has_more));
	assert_int_equal(count, 1);
	assert_true(ID_EQUAL(some[0].id, messages[1].id));
	filter = (struct vault_filter){.path = SLICE("Trash"), .limit = 9};
	assert_null(vault_list(&w->op, w->store, w->account, &filter, &some, &count, &has_more));
	assert_int_equal(count, 0);
}

static void a_restored_message_is_what_it_was(void **state)
{
	struct mail_world *w = *state;
	struct append_result was = given(w, "INBOX", mail);
	struct append_result is;
	struct message *messages;
	struct slice bytes;
	size_t count;
	struct uid_set all = {.arena = &w->op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	when_expunged(w, "INBOX");
	assert_null(restore(w, was.message, &is));
	then_vault_holds(w, 0);
	/* The deleted original is collected, and the restored copy stays. */
	when_something_else_happens(w);
	then_vault_holds(w, 0);
	assert_int_equal(when_reclaimed(w, 0), 1);
	assert_null(mailbox_messages(
		&w->op, w->store, w->account, box(w, "Back"), &all, &messages, &count));
	assert_int_equal(count, 1);
	assert_int_equal(messages[0].flags, FLAG_SEEN);
	assert_int_equal(messages[0].internal_date_us, 1234567 * US_PER_S);
	assert_null(message_content(&w->op, w->store, &messages[0], 0, UINT64_MAX, &bytes));
	assert_true(slice_equal(bytes, slice_from_cstr(mail)));
	assert_int_equal(contents(w), 1);
}

static void a_message_is_restored_once(void **state)
{
	struct mail_world *w = *state;
	struct append_result was = given(w, "INBOX", mail);
	struct append_result is;
	when_expunged(w, "INBOX");
	assert_null(restore(w, was.message, &is));
	struct error *err = restore(w, was.message, &is);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_NOT_FOUND);
	/* The mark is lost, but the idempotency key still prevents a second restore. */
	when_applied(w);
	struct message_deletion gone = {.modseq = 1};
	bool found;
	struct engine_row row;
	assert_null(engine_get(w->engine, &w->op, &message_table,
		key_id(&w->op.arena, was.message.uuid),
		key_kind_row(&w->op.arena, MESSAGE_DELETION), READ_NORMAL, &found, &row));
	assert_true(found);
	assert_null(row_decode(&w->op, &message_deletion_row, row.value, &gone));
	gone.state = GONE_KEPT;
	struct mutations lost = {.arena = &w->op.arena};
	mutations_put(&lost, &message_table, key_id(&w->op.arena, was.message.uuid),
		key_kind_row(&w->op.arena, MESSAGE_DELETION),
		row_encode_in(&w->op.arena, &message_deletion_row, &gone), row.version + 1);
	assert_null(engine_write(w->engine, &w->op, lost.items, lost.count, DURABLE));
	assert_true(is_kept(w, was.message));
	assert_null(restore(w, was.message, &is));
	assert_true(is.was_done_before);
	then_vault_holds(w, 0);
}

static void a_collected_message_cannot_be_restored(void **state)
{
	struct mail_world *w = *state;
	struct append_result was = given(w, "INBOX", mail);
	struct append_result is;
	when_expunged(w, "INBOX");
	when_something_else_happens(w);
	assert_int_equal(when_reclaimed(w, 0), 1);
	then_vault_holds(w, 0);
	struct error *err = restore(w, was.message, &is);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_NOT_FOUND);
}

static void what_is_purged_goes_at_the_next_round(void **state)
{
	struct mail_world *w = *state;
	struct append_result purged = given(w, "INBOX", mail);
	given(w, "INBOX", mail);
	when_expunged(w, "INBOX");
	when_applied(w);
	assert_int_equal(when_reclaimed(w, 86400 * US_PER_S), 0);
	assert_null(vault_purge(&w->op, w->store, w->account, purged.message));
	then_vault_holds(w, 1);
	when_something_else_happens(w);
	assert_int_equal(when_reclaimed(w, 86400 * US_PER_S), 1);
	assert_int_equal(contents(w), 1);
	struct error *err = vault_purge(&w->op, w->store, w->account, purged.message);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_NOT_FOUND);
	/* Nothing of the purged message remains to be collected after the grace period. */
	assert_int_equal(when_reclaimed(w, 0), 1);
	assert_int_equal(when_reclaimed(w, 0), 0);
}

static void a_purge_waits_for_pending_projections(void **state)
{
	struct mail_world *w = *state;
	struct append_result purged = given(w, "INBOX", mail);
	when_expunged(w, "INBOX");
	assert_null(vault_purge(&w->op, w->store, w->account, purged.message));
	/* An atomic engine has no pending projections. */
	assert_int_equal(when_reclaimed(w, 86400 * US_PER_S), engine_is_weak ? 0 : 1);
	when_something_else_happens(w);
	assert_int_equal(when_reclaimed(w, 86400 * US_PER_S), engine_is_weak ? 1 : 0);
	then_vault_holds(w, 0);
}

static void only_its_own_account_sees_a_message(void **state)
{
	struct mail_world *w = *state;
	struct account_id other = {uuid_v7()};
	struct append_result was = given(w, "INBOX", mail);
	struct append_result is;
	assert_null(mail_store_make_account(&w->op, w->store, other, SLICE("bob@example.org")));
	when_expunged(w, "INBOX");
	struct error *err = vault_purge(&w->op, w->store, other, was.message);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_NOT_FOUND);
	err = vault_restore(&w->op, w->store, other, was.message, other, SLICE("Back"), &is);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_NOT_FOUND);
	/* An administrator may restore it into another account. */
	assert_null(vault_restore(
		&w->op, w->store, w->account, was.message, other, SLICE("Back"), &is));
}

static void without_a_vault_nothing_is_listed(void **state)
{
	struct mail_world *w = *state;
	given(w, "INBOX", mail);
	mail_settings.keeps_vault = false;
	when_expunged(w, "INBOX");
	when_something_else_happens(w);
	mail_settings.keeps_vault = true;
	then_vault_holds(w, 0);
	assert_int_equal(when_reclaimed(w, 0), 1);
}

/* The grace period starts when the last location is removed, not the first. */
static void the_grace_period_starts_with_the_last_deletion(void **state)
{
	struct mail_world *w = *state;
	given(w, "INBOX", mail);
	when_moved(w, "INBOX", "Trash", true);
	when_expunged(w, "INBOX");
	when_applied(w);
	/* Ids never go back, so the clock stays ahead. */
	static int64_t skew_us;
	skew_us += 120 * (int64_t)US_PER_S;
	clock_set_skew_us(skew_us);
	when_expunged(w, "Trash");
	when_something_else_happens(w);
	assert_int_equal(when_reclaimed(w, 60 * US_PER_S), 0);
	then_vault_holds(w, 1);
	assert_int_equal(when_reclaimed(w, 0), 1);
	assert_int_equal(contents(w), 0);
}

static void nothing_is_damaged_by_what_the_vault_does(void **state)
{
	struct mail_world *w = *state;
	struct append_result restored = given(w, "INBOX", mail);
	struct append_result purged = given(w, "INBOX", mail);
	struct append_result is;
	struct account_repair_report report;
	when_expunged(w, "INBOX");
	assert_null(restore(w, restored.message, &is));
	assert_null(vault_purge(&w->op, w->store, w->account, purged.message));
	when_something_else_happens(w);
	when_reclaimed(w, 0);
	assert_null(mail_store_repair(&w->op, w->store, w->account, true, &report));
	assert_int_equal(report.rows.fixed + report.counts_wrong + report.content_lost, 0);
	then_vault_holds(w, 0);
	assert_int_equal(contents(w), 1);
}

#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

/* Deletes or truncates the message's vault row and deletion record, bypassing engine.c as real
 * damage would. */
static void when_the_vault_is_damaged(struct mail_world *w, struct message_id message, bool is_cut)
{
	struct arena *arena = &w->op.arena;
	uint64_t now_us = clock_realtime_us();
	struct slice partitions[] = {
		key_id(arena, message.uuid), key_vault(arena, w->account, now_us)};
	struct slice keys[] = {
		key_kind_row(arena, MESSAGE_DELETION), key_id_row(arena, 0, message.uuid)};
	const struct table *tables[] = {&message_table, &vault_table};
	struct mutations rows = {.arena = arena};
	for (size_t i = 0; i < ARRAY_SIZE(tables); i++)
		if (is_cut)
			mutations_put(
				&rows, tables[i], partitions[i], keys[i], SLICE("?"), now_us + 1);
		else
			mutations_delete(&rows, tables[i], partitions[i], keys[i], now_us + 1);
	assert_null(engine_write(w->engine, &w->op, rows.items, rows.count, DURABLE));
}

static uint64_t rows_that_solve_puts_right(struct mail_world *w)
{
	struct account_repair_report report;
	assert_null(mail_store_repair(&w->op, w->store, w->account, false, &report));
	return report.rows.fixed;
}

static void damaged_vault_rows_are_repaired(void **state)
{
	struct mail_world *w = *state;
	struct append_result mail_put = given(w, "INBOX", mail);
	when_expunged(w, "INBOX");
	when_something_else_happens(w);
	for (int is_cut = 0; is_cut < 2; is_cut++) {
		when_the_vault_is_damaged(w, mail_put.message, is_cut);
		assert_false(is_kept(w, mail_put.message));
		assert_int_equal(rows_that_solve_puts_right(w), 2);
		then_vault_holds(w, 1);
		assert_int_equal(rows_that_solve_puts_right(w), 0);
	}
}

static void a_restored_message_is_not_listed_after_repair(void **state)
{
	struct mail_world *w = *state;
	struct append_result back;
	struct engine_row unmarked;
	bool found;
	struct message_id id = given(w, "INBOX", mail).message;
	struct slice partition = key_id(&w->op.arena, id.uuid);
	struct slice key = key_kind_row(&w->op.arena, MESSAGE_DELETION);
	given(w, "INBOX", mail);
	when_expunged(w, "INBOX");
	when_something_else_happens(w);
	assert_null(engine_get(
		w->engine, &w->op, &message_table, partition, key, READ_NORMAL, &found, &unmarked));
	assert_true(found);
	assert_null(restore(w, id, &back));
	when_something_else_happens(w);
	assert_int_equal(rows_that_solve_puts_right(w), 0);

	struct mutations rows = {.arena = &w->op.arena};
	mutations_put(&rows, &message_table, partition, key, unmarked.value, clock_realtime_us());
	assert_null(engine_write(w->engine, &w->op, rows.items, rows.count, DURABLE));
	assert_true(is_kept(w, id));
	assert_int_equal(rows_that_solve_puts_right(w), 1);
	then_vault_holds(w, 1);

	when_the_vault_is_damaged(w, id, false);
	assert_int_equal(rows_that_solve_puts_right(w), 2);
	then_vault_holds(w, 1);
	assert_int_equal(rows_that_solve_puts_right(w), 0);
}

static void repair_does_not_revive_purged_or_collected_messages(void **state)
{
	struct mail_world *w = *state;
	struct append_result purged = given(w, "INBOX", mail);
	when_expunged(w, "INBOX");
	when_something_else_happens(w);
	assert_null(vault_purge(&w->op, w->store, w->account, purged.message));
	assert_int_equal(rows_that_solve_puts_right(w), 0);
	when_the_vault_is_damaged(w, purged.message, false);
	assert_int_equal(rows_that_solve_puts_right(w), 0);
	then_vault_holds(w, 0);
	given(w, "INBOX", mail);
	when_expunged(w, "INBOX");
	when_something_else_happens(w);
	when_reclaimed(w, 0);
	assert_int_equal(rows_that_solve_puts_right(w), 0);
	then_vault_holds(w, 0);
}

static void when_a_candidate_is_damaged(struct mail_world *w)
{
	struct slice *partitions;
	size_t count;
	struct engine_rows rows;
	assert_null(engine_partitions(
		w->engine, &w->op, &blob_candidate_table, SLICE_NONE, 1, &partitions, &count));
	assert_int_equal(count, 1);
	assert_null(engine_scan(w->engine, &w->op, &blob_candidate_table, partitions[0], SLICE_NONE,
		SLICE_NONE, 1, false, READ_NORMAL, &rows));
	struct mutation change = {.table = &blob_candidate_table,
		.partition = partitions[0],
		.key = rows.rows[0].key,
		.value = SLICE("damage"),
		.version = rows.rows[0].version + 1};
	assert_null(w->engine->ops->write(w->engine, &w->op, &change, 1, DURABLE));
}

static void a_moved_message_keeps_its_content_if_its_location_is_lost(void **state)
{
	struct mail_world *w = *state;
	struct append_result result = given(w, "INBOX", "x\r\n");
	when_moved(w, "INBOX", "Archive", false);
	when_something_else_happens(w);
	mail_world_lose_location(w, result.message);
	assert_int_equal(when_reclaimed(w, 0), 0);
	assert_int_equal(mail_world_locations(w, result.message), 1);
	when_expunged(w, "Archive");
	when_something_else_happens(w);
	assert_int_equal(when_reclaimed(w, 0), 1);
}

/* The log that recorded the move has expired. */
static void an_old_candidate_without_a_location_is_sought_in_mailboxes(void **state)
{
	struct mail_world *w = *state;
	struct arena *arena = &w->op.arena;
	uint64_t then_us = clock_realtime_us() - 61 * 86400 * US_PER_S;
	struct append_result result = given(w, "INBOX", "x\r\n");
	struct blob_candidate candidate = {
		.blob_id = result.message.uuid, .account_id = w->account.uuid};
	when_something_else_happens(w);
	mail_world_lose_location(w, result.message);
	struct mutations old = {.arena = arena};
	mutations_put(&old, &blob_candidate_table, key_candidates(arena, result.message, then_us),
		key_id_row(arena, 0, result.message.uuid),
		row_encode_in(arena, &blob_candidate_row, &candidate), then_us);
	assert_null(engine_write(w->engine, &w->op, old.items, old.count, DURABLE));
	assert_int_equal(when_reclaimed(w, 0), 0);
	assert_int_equal(mail_world_locations(w, result.message), 1);
}

static void tidy_restores_a_lost_location(void **state)
{
	struct mail_world *w = *state;
	struct audit_report report;
	struct append_result result = given(w, "INBOX", "x\r\n");
	given(w, "INBOX", "y\r\n");
	when_something_else_happens(w);
	mail_world_lose_location(w, result.message);
	clock_sleep_ns(1200 * NS_PER_MS); /* until all changes are applied */
	when_applied(w);
	assert_null(mail_store_collect_orphans(&w->op, w->store, 1, &report));
	assert_int_equal(report.left + report.orphaned, 0);
	assert_int_equal(report.live, 2);
	assert_int_equal(mail_world_locations(w, result.message), 1);
	assert_int_equal(when_reclaimed(w, 0), 0);
}

static void what_cannot_be_reclaimed_holds_up_no_other(void **state)
{
	struct mail_world *w = *state;
	size_t removed;
	for (int i = 0; i < 5; i++)
		given(w, "INBOX", "x\r\n");
	when_expunged(w, "INBOX");
	when_something_else_happens(w);
	when_a_candidate_is_damaged(w);
	struct error *err = mail_store_collect_garbage(&w->op, w->store, 0, NULL, NULL, &removed);
	assert_int_equal(err->kind, ERR_CORRUPT);
	assert_int_equal(removed, 4);
}

static size_t named(struct mail_world *w, const char *name, const struct account_id *account,
	struct named_message **ret_messages)
{
	size_t count;
	assert_null(messages_named(&w->op, w->store, message_id_hash(slice_from_cstr(name)),
		account, 4, ret_messages, &count));
	return count;
}

static size_t live_places(
	struct mail_world *w, struct message_id id, struct located_message **ret_places)
{
	size_t count;
	assert_null(message_locations(&w->op, w->store, w->account, id, 4, ret_places, &count));
	return count;
}

static void a_message_is_found_by_its_message_id_as_long_as_it_is_kept(void **state)
{
	struct mail_world *w = *state;
	struct named_message *found;
	struct located_message *where;
	struct account_id other = {uuid_v7()};
	given(w, "INBOX", "Subject: another\r\n\r\n");
	struct append_result it = given(w, "INBOX", "Message-ID: <one@example.net>\r\n\r\n");
	assert_int_equal(named(w, "one@example.net", NULL, &found), 1);
	assert_true(ID_EQUAL(found[0].account, w->account) && ID_EQUAL(found[0].id, it.message));
	assert_true(uuid_equal(found[0].operation, w->op.id));
	assert_int_equal(named(w, "<one@example.net>", &w->account, &found), 1);
	assert_int_equal(named(w, "<one@example.net>", &other, &found), 0);
	assert_int_equal(named(w, "<two@example.net>", NULL, &found), 0);
	/* The message is found immediately, and after every move. */
	assert_int_equal(live_places(w, it.message, &where), 1);
	assert_true(where[0].message.uid == it.uid && ID_EQUAL(where[0].mailbox, it.mailbox));
	when_moved(w, "INBOX", "Archive", false);
	assert_int_equal(live_places(w, it.message, &where), 1);
	assert_true(ID_EQUAL(where[0].mailbox, box(w, "Archive")));
	when_moved(w, "Archive", "INBOX", true);
	assert_int_equal(live_places(w, it.message, &where), 2);
	when_expunged(w, "INBOX");
	when_expunged(w, "Archive");
	assert_int_equal(live_places(w, it.message, &where), 0);
	assert_int_equal(named(w, "<one@example.net>", NULL, &found), 1);
	when_something_else_happens(w);
	when_reclaimed(w, 0);
	assert_int_equal(named(w, "<one@example.net>", NULL, &found), 0);
}

/* Stores a message as a version without the Message-ID index did. */
static struct message_id given_unnoted(struct mail_world *w, const char *content)
{
	struct append_result result;
	struct message_summary summary;
	struct arena *arena = &w->op.arena;
	struct append_request request = {.account = w->account,
		.path = SLICE("INBOX"),
		.content = slice_from_cstr(content),
		.summary = &summary};
	assert_null(mime_summarise(&w->op, request.content, &summary));
	summary.message_id_hash = 0;
	assert_null(mailbox_append(&w->op, w->store, &request, &result));
	struct message_summary_columns columns = {.account_id = w->account.uuid,
		.blob_id = result.blob.uuid,
		.size = request.content.len,
		.header_length = summary.header_length,
		.envelope = summary.envelope,
		.bodystructure = summary.bodystructure,
		.format = SUMMARY_FORMAT_SHOWN};
	struct mutations old = {.arena = arena};
	mutations_put(&old, &message_table, key_id(arena, result.message.uuid),
		key_kind_row(arena, MESSAGE_SUMMARY),
		row_encode_in(arena, &message_summary_row, &columns), clock_realtime_us() + 1);
	assert_null(engine_write(w->engine, &w->op, old.items, old.count, DURABLE));
	return result.message;
}

static void an_old_message_is_found_once_its_summary_is_rebuilt(void **state)
{
	struct mail_world *w = *state;
	struct named_message *found;
	struct located_message *where;
	struct message_summary summary;
	struct fill_report report = {0};
	struct repair_scope scope = {0};
	struct message_id id = given_unnoted(w, "Message-ID: <old@example.net>\r\n\r\n");
	assert_int_equal(named(w, "<old@example.net>", NULL, &found), 0);
	assert_int_equal(live_places(w, id, &where), 1);
	/* Clients see the same summary as before. */
	assert_null(message_summary_get(&w->op, w->store, w->account, &where[0].message, &summary));
	assert_true(summary.is_current);
	clock_sleep_ns(NS_PER_MS);
	assert_null(mail_store_fill_summaries(&w->op, w->store, w->account, &scope, &report));
	assert_int_equal(report.old, 1);
	assert_int_equal(named(w, "<old@example.net>", NULL, &found), 1);
	assert_true(ID_EQUAL(found[0].id, id) && uuid_is_nil(found[0].operation));
	when_expunged(w, "INBOX");
	when_something_else_happens(w);
	when_reclaimed(w, 0);
	assert_int_equal(named(w, "<old@example.net>", NULL, &found), 0);
}

static struct message_id given_deleted(struct mail_world *w)
{
	struct message_id id = given(w, "INBOX", mail).message;
	when_expunged(w, "INBOX");
	when_something_else_happens(w);
	return id;
}

static struct mutation gone_row(struct mail_world *w, struct message_id id)
{
	struct engine_read read = {.table = &message_table,
		.partition = key_id(&w->op.arena, id.uuid),
		.key = key_kind_row(&w->op.arena, MESSAGE_DELETION)};
	assert_null(engine_get_many(w->engine, &w->op, &read, 1, READ_NORMAL));
	assert_true(read.found);
	return (struct mutation){.table = read.table,
		.partition = read.partition,
		.key = read.key,
		.value = read.row.value};
}

static void when_it_comes_back(struct mail_world *w, struct mutation *row)
{
	row->version = clock_realtime_us() + 1;
	assert_null(engine_write(w->engine, &w->op, row, 1, DURABLE));
}

static void a_list_is_right_though_its_rows_are_damaged(void **state)
{
	struct mail_world *w = *state;
	struct message_id id = given_deleted(w);
	for (int is_cut = 0; is_cut < 2; is_cut++) {
		when_the_vault_is_damaged(w, id, is_cut);
		then_vault_holds(w, 1);
		assert_int_equal(rows_that_solve_puts_right(w), 0);
	}
}

static void when_its_summary_is_damaged(struct mail_world *w, struct message_id id, bool is_cut)
{
	struct slice partition = key_id(&w->op.arena, id.uuid);
	struct slice key = key_kind_row(&w->op.arena, MESSAGE_SUMMARY);
	struct mutations rows = {.arena = &w->op.arena};
	if (is_cut)
		mutations_put(
			&rows, &message_table, partition, key, SLICE("x"), clock_realtime_us());
	else
		mutations_delete(&rows, &message_table, partition, key, clock_realtime_us());
	assert_null(engine_write(w->engine, &w->op, rows.items, rows.count, DURABLE));
}

static uint64_t summaries_filled(struct mail_world *w)
{
	struct fill_report report = {0};
	struct repair_scope scope = {0};
	assert_null(mail_store_fill_summaries(&w->op, w->store, w->account, &scope, &report));
	return report.fixed;
}

static void a_damaged_summary_hides_nothing_and_is_rebuilt(void **state)
{
	struct mail_world *w = *state;
	struct vault_message *found;
	struct message_id id = given_deleted(w);
	for (int is_cut = 0; is_cut < 2; is_cut++) {
		when_its_summary_is_damaged(w, id, is_cut);
		assert_int_equal(listed(w, "from:carol", &found), 1);
		assert_int_equal(found->size, strlen(mail));
		assert_int_equal(summaries_filled(w), 1);
		assert_int_equal(summaries_filled(w), 0);
	}
	assert_null(vault_purge(&w->op, w->store, w->account, id));
	when_its_summary_is_damaged(w, id, false);
	assert_int_equal(summaries_filled(w), 0);
}

static void a_message_that_cannot_be_read_is_listed_as_unreadable(void **state)
{
	struct mail_world *w = *state;
	struct vault_message *found;
	struct message_id id = given_deleted(w);
	assert_int_equal(listed(w, NULL, &found), 1);
	assert_false(found->is_unreadable);
	assert_null(blob_remove(mail_store_blobs(w->store), &w->op, found->blob));
	assert_int_equal(listed(w, "text:anything", &found), 1);
	assert_true(found->is_unreadable);
	when_its_summary_is_damaged(w, id, true);
	assert_int_equal(listed(w, NULL, &found), 1);
	assert_true(found->is_unreadable && ID_EQUAL(found->id, id));
}

static void an_expired_message_that_is_half_removed_is_not_listed(void **state)
{
	struct mail_world *w = *state;
	struct vault_message *found;
	struct message_id id = given_deleted(w);
	const uint64_t grace_ms = mail_settings.grace_ms;
	assert_int_equal(listed(w, NULL, &found), 1);
	assert_null(blob_remove(mail_store_blobs(w->store), &w->op, found->blob));
	when_its_summary_is_damaged(w, id, true);
	mail_settings.grace_ms = 0;
	clock_sleep_ns(2 * NS_PER_MS);
	size_t count = listed(w, NULL, &found);
	mail_settings.grace_ms = grace_ms;
	assert_int_equal(count, 0);
}

static void a_message_is_restored_though_all_its_rows_are_lost(void **state)
{
	struct mail_world *w = *state;
	struct append_result back;
	struct message_id id = given_deleted(w);
	when_the_vault_is_damaged(w, id, false);
	when_its_summary_is_damaged(w, id, false);
	assert_null(
		vault_restore(&w->op, w->store, w->account, id, w->account, SLICE("Back"), &back));
}

static void a_resurrected_location_hides_nothing(void **state)
{
	struct mail_world *w = *state;
	struct message_id id = given_deleted(w);
	struct mutation place = gone_row(w, id);
	place.key = key_location(&w->op.arena, box(w, "INBOX"), 1);
	place.value =
		row_encode_in(&w->op.arena, &message_location_row, &(struct message_location){0});
	when_it_comes_back(w, &place);
	when_something_else_happens(w);
	assert_false(is_kept(w, id));
	then_vault_holds(w, 1);
}

static void what_was_restored_to_another_account_is_not_listed_again(void **state)
{
	struct mail_world *w = *state;
	struct account_id other = {uuid_v7()};
	struct append_result back;
	struct message_id id = given_deleted(w);
	struct mutation unmarked = gone_row(w, id);
	assert_null(mail_store_make_account(&w->op, w->store, other, SLICE("bob@example.org")));
	assert_null(vault_restore(&w->op, w->store, w->account, id, other, SLICE("Back"), &back));
	when_it_comes_back(w, &unmarked);
	then_vault_holds(w, 0);
	when_the_vault_is_damaged(w, id, false);
	assert_int_equal(rows_that_solve_puts_right(w), 2);
	assert_int_equal(rows_that_solve_puts_right(w), 0);
	then_vault_holds(w, 0);
}

static void a_purge_holds_though_the_row_from_before_comes_back(void **state)
{
	struct mail_world *w = *state;
	struct message_id id = given_deleted(w);
	struct mutation unmarked = gone_row(w, id);
	assert_null(vault_purge(&w->op, w->store, w->account, id));
	when_it_comes_back(w, &unmarked);
	assert_int_equal(when_reclaimed(w, 86400 * US_PER_S), 0);
	then_vault_holds(w, 0);
	when_something_else_happens(w);
	assert_int_equal(when_reclaimed(w, 86400 * US_PER_S), 1);
	when_it_comes_back(w, &unmarked);
	assert_int_equal(rows_that_solve_puts_right(w), 1);
	assert_int_equal(rows_that_solve_puts_right(w), 0);
}

static const struct engine_ops *uncounted;
static size_t rows_scanned; /* of the vault */
static size_t log_rows_scanned;
static size_t rows_fetched; /* one by one, of any table */

static struct error *count_scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	TRY(uncounted->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows));
	rows_scanned += table == &vault_table ? ret_rows->count : 0;
	log_rows_scanned += table == &account_log_table ? ret_rows->count : 0;
	return NULL;
}

static struct error *count_get(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, enum read_level level, bool *ret_found,
	struct engine_row *ret_row)
{
	rows_fetched++;
	return uncounted->get(engine, op, table, partition, key, level, ret_found, ret_row);
}

static void then_page_is(struct mail_world *w, const struct vault_filter *filter,
	const struct vault_message *expected)
{
	struct engine_ops counting = *w->engine->ops;
	struct vault_message *page;
	size_t count;
	bool has_more;
	uncounted = w->engine->ops;
	counting.scan = count_scan;
	counting.get = count_get;
	counting.get_many = NULL;
	rows_scanned = rows_fetched = 0;
	w->engine->ops = &counting;
	struct error *err =
		vault_list(&w->op, w->store, w->account, filter, &page, &count, &has_more);
	w->engine->ops = uncounted;
	assert_null(err);
	assert_true(has_more);
	assert_int_equal(count, filter->limit);
	for (size_t i = 0; i < count; i++)
		assert_true(ID_EQUAL(page[i].id, expected[i].id));
}

struct visits {
	const struct vault_message *expected;
	size_t count, most;
};

static struct error *visit(struct op *op, void *context, const struct vault_message *message)
{
	struct visits *visits = context;
	if (visits->count == visits->most)
		return op_fail(op, ERR_CANCELLED, "enough");

	assert_true(ID_EQUAL(message->id, visits->expected[visits->count].id));
	visits->count++;
	assert_true(arena_size(&op->arena) < MIB(1));
	arena_alloc(&op->arena, MIB(1));
	return NULL;
}

static void a_visit_holds_one_message_at_a_time_and_ends_at_an_error(void **state)
{
	enum { ALL = 5 };
	struct mail_world *w = *state;
	const struct vault_filter filter = {.limit = ALL};
	struct vault_message *all;
	size_t count;
	bool has_more;
	for (int i = 0; i < ALL; i++) {
		given(w, "INBOX", mail);
		when_expunged(w, "INBOX");
	}
	assert_null(vault_list(&w->op, w->store, w->account, &filter, &all, &count, &has_more));

	for (size_t most = 0; most <= ALL; most++) {
		AUTO_OP(op, "visit");
		struct visits visits = {all, .most = most};
		const struct error *err = vault_each(&op, w->store, w->account,
			&(struct vault_filter){0}, &(struct vault_visitor){visit, &visits});
		assert_int_equal(visits.count, most);
		assert_true(most == ALL ? !err : err && err->kind == ERR_CANCELLED);
	}
}

static void a_page_reads_only_the_deletions_that_it_covers(void **state)
{
	enum { EXPUNGES = 50, EACH = 4, ALL = EXPUNGES * EACH, LOG_SEGMENT = 4096 };
	struct mail_world *w = *state;
	struct vault_message *all;
	size_t count;
	bool has_more;
	for (int i = 1; i <= ALL; i++) {
		given(w, "INBOX", mail);
		if (i % EACH == 0)
			when_expunged(w, "INBOX");
		for (int n = 0; i == ALL / 2 && n < LOG_SEGMENT; n++)
			mail_world_commit_nothing(w);
	}
	/* A round of background work applies only one page of so long a log. */
	assert_null(commit_apply_now(&w->op, mail_store_commit(w->store), w->account));
	when_something_else_happens(w);
	assert_null(vault_list(&w->op, w->store, w->account,
		&(struct vault_filter){.limit = SIZE_MAX}, &all, &count, &has_more));
	assert_int_equal(count, ALL);
	then_page_is(w, &(struct vault_filter){.limit = 5}, all);
	assert_int_equal(rows_scanned, 0);
	assert_in_range(rows_fetched, 1, 10 * EACH);
	then_page_is(
		w, &(struct vault_filter){.until_us = all[0].deleted_us, .limit = 5}, all + EACH);
	then_page_is(w, &(struct vault_filter){.limit = ALL - 1}, all);
	assert_int_equal(rows_scanned, 0);
	when_the_vault_is_damaged(w, all[1].id, false);
	then_page_is(w, &(struct vault_filter){.limit = 5}, all);
}

static void a_large_vault_is_verified_in_one_pass(void **state)
{
	enum { DELETIONS = 400, COMMITS = 2 * DELETIONS };
	struct mail_world *w = *state;
	for (size_t i = 0; i < DELETIONS; i++) {
		const struct message_id id = given(w, "INBOX", mail).message;
		when_expunged(w, "INBOX");
		if (i % 100 == 0)
			assert_null(vault_purge(&w->op, w->store, w->account, id));
	}

	struct engine_ops counting = *(uncounted = w->engine->ops);
	struct vault_message *messages;
	size_t count;
	counting.scan = count_scan;
	w->engine->ops = &counting;
	log_rows_scanned = 0;
	struct error *err = vault_list(&w->op, w->store, w->account,
		&(struct vault_filter){.limit = SIZE_MAX}, &messages, &count, &(bool){false});
	w->engine->ops = uncounted;

	assert_null(err);
	assert_int_equal(count, DELETIONS - DELETIONS / 100);
	assert_in_range(log_rows_scanned, 1, 2 * COMMITS);
}

static void a_listing_removes_a_purged_record_that_came_back(void **state)
{
	struct mail_world *w = *state;
	struct message_id id = given_deleted(w);
	assert_null(vault_purge(&w->op, w->store, w->account, id));
	struct mutation marked = gone_row(w, id);
	when_something_else_happens(w);
	assert_int_equal(when_reclaimed(w, 86400 * US_PER_S), 1);

	when_it_comes_back(w, &marked);
	then_vault_holds(w, 0);
	assert_int_equal(rows_that_solve_puts_right(w), 0);
}

static struct message_id given_restored_and_deleted(struct mail_world *w, struct account_id target)
{
	struct append_result back;
	assert_null(vault_restore(
		&w->op, w->store, w->account, given_deleted(w), target, SLICE("Back"), &back));
	assert_null(mailbox_expunge(
		&w->op, w->store, target, back.mailbox, NULL, false, &(struct expunge_result){0}));
	return back.message;
}

static void the_purge_of_a_restored_message_takes_its_original_too(void **state)
{
	struct mail_world *w = *state;
	size_t purged;
	struct message_id id = given_restored_and_deleted(w, w->account);
	assert_null(vault_purge(&w->op, w->store, w->account, id));
	id = given_restored_and_deleted(w, w->account);
	assert_null(vault_purge_many(&w->op, w->store, w->account, &id, 1, &purged));
	assert_int_equal(purged, 1);

	when_something_else_happens(w);
	assert_int_equal(rows_that_solve_puts_right(w), 0);
	when_reclaimed(w, 86400 * US_PER_S);
	assert_int_equal(contents(w), 0);
}

static void a_purge_leaves_the_original_in_a_held_account(void **state)
{
	struct mail_world *w = *state;
	const struct account_id other = {uuid_v7()};
	assert_null(mail_store_make_account(&w->op, w->store, other, SLICE("bob@example.org")));
	const struct message_id id = given_restored_and_deleted(w, other);
	assert_null(legal_hold_set(&w->op, w->engine,
		slice_from_cstr(uuid_text(&w->op.arena, w->account.uuid)), true));
	assert_null(vault_purge(&w->op, w->store, other, id));

	when_something_else_happens(w);
	w->account = other;
	when_something_else_happens(w);
	when_reclaimed(w, 86400 * US_PER_S);
	assert_int_equal(contents(w), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		SCENARIO(what_cannot_be_reclaimed_holds_up_no_other),
		SCENARIO(a_moved_message_keeps_its_content_if_its_location_is_lost),
		SCENARIO(an_old_candidate_without_a_location_is_sought_in_mailboxes),
		SCENARIO(tidy_restores_a_lost_location),
		SCENARIO(what_is_expunged_is_listed),
		SCENARIO(what_is_in_a_mailbox_still_is_not_listed),
		SCENARIO(a_deleted_mailbox_leaves_its_mail_in_the_vault),
		SCENARIO(an_emptied_account_keeps_its_vault),
		SCENARIO(searches_find_decoded_words_in_any_case),
		SCENARIO(a_list_ends_at_its_limit_and_keeps_to_its_times),
		SCENARIO(a_page_reads_only_the_deletions_that_it_covers),
		SCENARIO(a_visit_holds_one_message_at_a_time_and_ends_at_an_error),
		SCENARIO(a_restored_message_is_what_it_was),
		SCENARIO(a_message_is_restored_once),
		SCENARIO(a_collected_message_cannot_be_restored),
		SCENARIO(what_is_purged_goes_at_the_next_round),
		SCENARIO(a_purge_waits_for_pending_projections),
		SCENARIO(only_its_own_account_sees_a_message),
		SCENARIO(without_a_vault_nothing_is_listed),
		SCENARIO(the_grace_period_starts_with_the_last_deletion),
		SCENARIO(damaged_vault_rows_are_repaired),
		SCENARIO(a_restored_message_is_not_listed_after_repair),
		SCENARIO(repair_does_not_revive_purged_or_collected_messages),
		SCENARIO(nothing_is_damaged_by_what_the_vault_does),
		SCENARIO(a_message_is_found_by_its_message_id_as_long_as_it_is_kept),
		SCENARIO(an_old_message_is_found_once_its_summary_is_rebuilt),
		SCENARIO(a_list_is_right_though_its_rows_are_damaged),
		SCENARIO(a_damaged_summary_hides_nothing_and_is_rebuilt),
		SCENARIO(a_message_that_cannot_be_read_is_listed_as_unreadable),
		SCENARIO(an_expired_message_that_is_half_removed_is_not_listed),
		SCENARIO(a_message_is_restored_though_all_its_rows_are_lost),
		SCENARIO(a_resurrected_location_hides_nothing),
		SCENARIO(what_was_restored_to_another_account_is_not_listed_again),
		SCENARIO(a_purge_holds_though_the_row_from_before_comes_back),
		SCENARIO(a_listing_removes_a_purged_record_that_came_back),
		SCENARIO(the_purge_of_a_restored_message_takes_its_original_too),
		SCENARIO(a_purge_leaves_the_original_in_a_held_account),
	};
	int failed = cmocka_run_group_tests_name("atomic", tests, NULL, NULL);

	/* Each deletion fills a share, so its marks come only after it has been verified. */
	const size_t usual = mail_settings.compared_changes;
	const struct CMUnitTest large[] = {SCENARIO(a_large_vault_is_verified_in_one_pass)};
	mail_settings.compared_changes = 8;
	failed += cmocka_run_group_tests_name("small shares", tests, NULL, NULL);
	failed += cmocka_run_group_tests_name("many shares", large, NULL, NULL);
	mail_settings.compared_changes = usual;

	engine_is_weak = true;
	failed += cmocka_run_group_tests_name("weak", tests, NULL, NULL);
	const struct CMUnitTest about_content[] = {
		SCENARIO(an_emptied_account_keeps_its_vault),
		SCENARIO(a_restored_message_is_what_it_was),
		SCENARIO(a_collected_message_cannot_be_restored),
		SCENARIO(what_is_purged_goes_at_the_next_round),
		SCENARIO(the_grace_period_starts_with_the_last_deletion),
		SCENARIO(nothing_is_damaged_by_what_the_vault_does),
	};
	content_is_inline = true;
	return failed + cmocka_run_group_tests_name("inline", about_content, NULL, NULL);
}
