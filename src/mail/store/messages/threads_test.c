/* Thread ids, their backfill for old messages, and the repair of the date listing. The engine is
 * not atomic, so projections are applied only where a test says so. */

#include "base/clock.h"
#include "storage/commit/commit_private.h"
#include "mail/repair/repair.h"
#include "mail/store/messages/backfill.h"
#include "mail/store/messages/by_date.h"
#include "mail/store/messages/threads.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/maintenance.h"

#define ROOT "Message-ID: <root@x>\r\nSubject: Lunch  plans\r\n\r\n"
#define REPLY                                                                          \
	"Message-ID: <reply@x>\r\nIn-Reply-To: <root@x>\r\nSubject: Re: [team] lunch " \
	"plans\r\n\r\n"
#define SECOND_REPLY "In-Reply-To: <reply@x>\r\nSubject: =?utf-8?q?RE:_Lunch_plans?=\r\n\r\n"

static int set_up(void **state)
{
	struct mail_world *w = HEAP_NEW(struct mail_world);
	mail_world_open(w, fault_engine_new(memory_engine_new(false), 1), NULL, 0);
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

static void apply(struct mail_world *w)
{
	assert_null(commit_apply_now(&w->op, w->store->commit, w->account));
	mail_world_commit_nothing(w);
}

static struct uid_set one_uid(struct mail_world *w, uint32_t uid)
{
	struct uid_set uids = {.arena = &w->op.arena};
	uid_set_add(&uids, uid);
	return uids;
}

static struct message message_at(struct mail_world *w, const char *path, uint32_t uid)
{
	struct uid_set uids = one_uid(w, uid);
	struct message *messages;
	size_t count;
	assert_null(mailbox_messages(&w->op, w->store, w->account, mail_world_status(w, path).id,
		&uids, &messages, &count));
	assert_int_equal(count, 1);
	return messages[0];
}

static struct uuid thread_at(struct mail_world *w, const char *path, uint32_t uid)
{
	struct uuid thread_id = message_at(w, path, uid).thread_id;
	assert_false(uuid_is_nil(thread_id));
	return thread_id;
}

static struct append_request request_of(struct mail_world *w, const char *content)
{
	return (struct append_request){
		.account = w->account, .path = SLICE("INBOX"), .content = slice_from_cstr(content)};
}

static struct uuid append(struct mail_world *w, const char *content)
{
	struct append_request request = request_of(w, content);
	struct append_result result;
	assert_null(mailbox_append(&w->op, w->store, &request, &result));
	return thread_at(w, "INBOX", result.uid);
}

static void copy(struct mail_world *w, const char *from, uint32_t uid, const char *to, bool is_move)
{
	struct uid_set uids = one_uid(w, uid);
	struct copy_result result;
	assert_null((is_move ? mailbox_move : mailbox_copy)(&w->op, w->store, w->account,
		mail_world_status(w, from).id, &uids, mail_world_status(w, to).id, &result));
}

static struct date_page listing(struct mail_world *w)
{
	struct date_page page;
	assert_null(messages_by_date(
		&w->op, w->store, w->account, &(struct date_query){.limit = 999}, &page));
	return page;
}

static void related_messages_meet_by_the_log_and_by_the_rows(void **state)
{
	struct mail_world *w = *state;
	struct uuid thread = append(w, ROOT);
	assert_true(uuid_equal(append(w, REPLY), thread));
	apply(w);
	mail_world_restart(w);
	assert_true(uuid_equal(append(w, SECOND_REPLY), thread));
	copy(w, "INBOX", 2, "Trash", false);
	assert_true(uuid_equal(thread_at(w, "Trash", 1), thread));
	assert_false(
		uuid_equal(append(w, "In-Reply-To: <root@x>\r\nSubject: Other\r\n\r\n"), thread));
	assert_false(uuid_equal(
		append(w, "Message-ID: <no@x>\r\nSubject: Lunch plans\r\n\r\n"), thread));
	assert_false(uuid_equal(append(w, "\r\n"), append(w, "\r\n")));
	mail_world_make_account(w, SLICE("b@example.org"));
	assert_false(uuid_equal(append(w, REPLY), thread));
}

static void a_late_parent_joins_and_threads_are_not_merged(void **state)
{
	struct mail_world *w = *state;
	struct uuid first = append(w, ROOT), second = append(w, SECOND_REPLY);
	assert_false(uuid_equal(first, second));
	assert_true(uuid_equal(append(w, REPLY), second));
	assert_true(uuid_equal(thread_at(w, "INBOX", 1), first));
}

static struct thread_candidate candidate_of(struct mail_world *w, const char *content)
{
	struct message_summary summary;
	struct thread_candidate candidate;
	assert_null(mime_summarise(&w->op, slice_from_cstr(content), &summary));
	thread_candidate_init(&w->op.arena, (struct message_id){0}, &summary, &candidate);
	return candidate;
}

/* For its own id, an earlier release stored only the first key of a message. */
static void a_reply_has_the_key_of_a_thread_that_was_stored_with_a_label(void **state)
{
	static const char *const prefixes[] = {"", "Re: ", "SV: ", "***SPAM*** Re: "};
	struct mail_world *w = *state;
	uint64_t stored = candidate_of(w, "Message-ID: <a@x>\r\nSubject: AW: Plan\r\n\r\n").keys[0];
	assert_true(
		stored != candidate_of(w, "Message-ID: <a@x>\r\nSubject: Plan\r\n\r\n").keys[0]);
	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
		struct thread_candidate reply =
			candidate_of(w, arena_printf(&w->op.arena,
						"Message-ID: <b@x>\r\nIn-Reply-To: "
						"<a@x>\r\nSubject: %sAW: Plan\r\n\r\n",
						prefixes[i]));
		size_t found = 0;
		for (size_t k = 0; k < reply.key_count; k++)
			found += reply.keys[k] == stored;
		assert_int_equal(found, 1);
	}
}

static void related_messages_of_one_change_meet(void **state)
{
	struct mail_world *w = *state;
	struct append_request requests[] = {request_of(w, ROOT), request_of(w, REPLY)};
	struct append_batch batch = {.requests = requests, .count = 2};
	struct append_result results[2];
	assert_null(mailbox_append_batch(&w->op, w->store, &batch, results));
	assert_true(uuid_equal(thread_at(w, "INBOX", 1), thread_at(w, "INBOX", 2)));
}

/* ---- One group commit ---- */

struct appender {
	struct mail_world *w;
	const char *content;
	pthread_t thread;
	bool has_failed;
};

static void *run_appender(void *argument)
{
	struct appender *appender = argument;
	AUTO_OP(op, "test");
	struct append_request request = request_of(appender->w, appender->content);
	struct append_result result;
	appender->has_failed = mailbox_append(&op, appender->w->store, &request, &result) != NULL;
	return NULL;
}

static size_t waiting_changes(struct mail_world *w)
{
	struct commit_account *account = account_get(w->store->commit, w->account);
	mutex_lock(&account->lock);
	size_t waiting = account->waiting;
	mutex_unlock(&account->lock);
	account_put(w->store->commit, account);
	return waiting;
}

/* Holds the account's lead until both appends are queued. */
static struct error *plan_queue_two(struct op *op, struct commit_plan *plan, void *context)
{
	struct appender *appenders = context;
	for (int i = 0; i < 2; i++)
		thread_start(&appenders[i].thread, "append", run_appender, &appenders[i]);
	while (waiting_changes(appenders->w) < 2)
		clock_sleep_ns(NS_PER_MS);
	return NULL;
}

static void related_messages_of_one_group_commit_meet(void **state)
{
	struct mail_world *w = *state;
	struct appender appenders[] = {{.w = w, .content = ROOT}, {.w = w, .content = REPLY}};
	struct commit_change hold = {.plan = plan_queue_two, .context = appenders};
	assert_null(commit_run(&w->op, w->store->commit, w->account, &hold));
	for (int i = 0; i < 2; i++) {
		thread_join(appenders[i].thread);
		assert_false(appenders[i].has_failed);
	}
	assert_true(uuid_equal(thread_at(w, "INBOX", 1), thread_at(w, "INBOX", 2)));
}

/* ---- Backfill ---- */

static struct error *plan_old(struct op *op, struct commit_plan *plan, void *context)
{
	struct mailbox_message *row = context;
	struct mailbox_id id;
	assert_true(plan_find_path(plan, SLICE("Trash"), &id));
	struct account_mailbox *mailbox = plan_change_mailbox(plan, id);
	struct buf entry = log_entry_begin(&op->arena);
	mailbox->highest_modseq = row->modseq = plan_modseq(plan);
	count_message(mailbox, 0, row->size, +1);
	plan_state(plan)->data_version = 0;
	log_entry_append(&entry, id, mailbox->uidnext++, mailbox->uidvalidity, row, SLICE_NONE);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

/* Into Trash, without a thread id and without a summary. */
static void append_old(struct mail_world *w, const char *content)
{
	struct slice bytes = slice_from_cstr(content);
	struct blob_id blob = blob_new_id(w->blobs, bytes.len);
	struct mailbox_message row = {.message_id = blob.uuid,
		.blob_id = blob.uuid,
		.size = bytes.len,
		.internal_date_us = 1};
	struct commit_change change = {.plan = plan_old, .context = &row};
	uint8_t digest[SHA256_SIZE];
	sha256_of(bytes, digest);
	assert_null(
		blob_put(w->blobs, &w->op, blob, bytes, slice_of(digest, sizeof(digest)), NULL));
	assert_null(commit_run(&w->op, w->store->commit, w->account, &change));
}

static void assert_undamaged(struct mail_world *w)
{
	struct account_repair_report report;
	assert_null(mail_store_repair(&w->op, w->store, w->account, false, &report));
	assert_int_equal(report.rows.fixed + report.maps_fixed + report.counts_wrong, 0);
}

/* Trash is the last folder. While it is backfilled, a client moves a message to INBOX, the first.
 */
static bool move_once(void *context, size_t rows)
{
	struct mail_world *w = context;
	if (rows == 3 && !mail_world_status(w, "INBOX").messages)
		copy(w, "Trash", 3, "INBOX", true);
	return true;
}

static void old_messages_are_backfilled_while_they_move(void **state)
{
	struct mail_world *w = *state;
	struct backfill backfill = {.pace = move_once, .pace_context = w};
	append_old(w, ROOT);
	append_old(w, REPLY);
	append_old(w, "References: <root@x> <reply@x>\r\nSubject: Re: Lunch plans\r\n\r\n");
	copy(w, "Trash", 1, "Sent", false);
	apply(w);
	uint64_t modseq = message_at(w, "Trash", 1).modseq;
	assert_false(listing(w).is_complete);
	assert_null(mail_store_backfill(&w->op, w->store, w->account, &backfill));
	assert_int_equal(backfill.assigned, 4);
	struct uuid thread = thread_at(w, "Sent", 1);
	/* First by the overlay, then by the rows. */
	for (int i = 0; i < 2; i++, apply(w)) {
		assert_true(uuid_equal(thread_at(w, "Trash", 1), thread));
		assert_true(uuid_equal(thread_at(w, "Trash", 2), thread));
		assert_true(uuid_equal(thread_at(w, "INBOX", 1), thread));
		assert_true(listing(w).is_complete && listing(w).count == 4);
		assert_int_equal(message_at(w, "Trash", 1).modseq, modseq);
	}
	assert_undamaged(w);
}

static void a_backfill_that_fails_anywhere_can_be_repeated(void **state)
{
	struct mail_world *w = *state;
	struct backfill backfill = {0};
	unsigned call = 1;
	for (int i = 0; i < 120; i++)
		append_old(w, i % 2 ? REPLY : ROOT);
	for (;; call += 1 + call / 8, mail_world_restart(w)) {
		fault_on_call(
			w->engine, FAULT_READS | FAULT_WRITES | FAULT_CAS, call, FAULT_REFUSED);
		if (!mail_store_backfill(&w->op, w->store, w->account, &backfill))
			break;
	}
	fault_on_call(w->engine, 0, 0, FAULT_NONE);
	struct date_page page = listing(w);
	assert_true(call > 1 && page.is_complete && page.count == 120 && backfill.assigned == 120);
	for (uint32_t uid = 1; uid <= 120; uid++)
		assert_true(uuid_equal(thread_at(w, "Trash", uid), page.items[0].thread_id));
}

static void the_date_listing_is_repaired(void **state)
{
	struct mail_world *w = *state;
	struct arena *arena = &w->op.arena;
	struct account_repair_report report;
	struct account_static now;
	const struct thread_pointer row = {append(w, ROOT)};
	append(w, REPLY);
	struct date_page before = listing(w);
	copy(w, "INBOX", 1, "Trash", true);
	assert_undamaged(w);
	apply(w);
	assert_null(commit_read_state(&w->op, w->store->commit, w->account, &now));
	/* The row of the reply is lost, and the old row of the moved message comes back. */
	struct mutations damage = {.arena = arena};
	struct slice partition =
		key_date_period(arena, w->account, date_period(before.items[0].key.date_us));
	mutations_delete(&damage, &message_date_table, partition,
		key_date(arena, &before.items[0].key), now.modseq);
	mutations_put(&damage, &message_date_table, partition,
		key_date(arena, &before.items[1].key),
		row_encode_in(arena, &thread_pointer_row, &row), now.modseq);
	assert_null(engine_write(w->engine, &w->op, damage.items, damage.count, DURABLE));
	assert_null(mail_store_repair(&w->op, w->store, w->account, false, &report));
	assert_true(
		report.rows.missing == 1 && report.rows.orphaned == 1 && report.rows.fixed == 2);
	struct date_page after = listing(w);
	assert_true(after.count == 2 && after.items[0].key.uid == 2);
	assert_true(ID_EQUAL(after.items[1].key.mailbox, mail_world_status(w, "Trash").id));
	assert_undamaged(w);
}

#define SCENARIO(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		SCENARIO(related_messages_meet_by_the_log_and_by_the_rows),
		SCENARIO(a_late_parent_joins_and_threads_are_not_merged),
		SCENARIO(a_reply_has_the_key_of_a_thread_that_was_stored_with_a_label),
		SCENARIO(related_messages_of_one_change_meet),
		SCENARIO(related_messages_of_one_group_commit_meet),
		SCENARIO(old_messages_are_backfilled_while_they_move),
		SCENARIO(a_backfill_that_fails_anywhere_can_be_repeated),
		SCENARIO(the_date_listing_is_repaired),
	};
	return cmocka_run_group_tests_name("mailbox/threads", tests, NULL, NULL);
}
