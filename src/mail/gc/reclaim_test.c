/* Garbage collection of many candidates together. */

#include "base/clock.h"
#include "mail/gc/gc.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/messages/departed.h"
#include "mail/vault/vault.h"
#include "storage/engine/rows.h"
#include "storage/schema/content.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/maintenance.h"

#define COMMON "Subject: common\r\n\r\nbody\r\n"
#define OWN "Delivered-To: somebody\r\n"

enum { ALICE, BOB, CAROL, ACCOUNTS };

struct world {
	struct mail_world mail;
	struct account_id accounts[ACCOUNTS];
};

static void open_world(struct world *w)
{
	const char *const addresses[] = {"a@example.org", "b@example.org", "c@example.org"};
	*w = (struct world){0};
	mail_world_open(&w->mail, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	for (size_t i = 0; i < ACCOUNTS; i++) {
		mail_world_make_account(&w->mail, slice_from_cstr(addresses[i]));
		w->accounts[i] = w->mail.account;
	}
}

/* One delivery to the accounts from `first` to `last`, which share it if they are several. */
static void deliver(struct world *w, size_t first, size_t last)
{
	struct shared_content shared = {0};
	for (size_t i = first; i <= last; i++) {
		struct append_result result;
		struct append_request request = {.account = w->accounts[i],
			.path = SLICE("INBOX"),
			.content = SLICE(OWN COMMON)};
		if (first != last) {
			shared_content_renew(&shared);
			request.shared = &shared;
			request.own_length = strlen(OWN);
		}
		assert_null(mailbox_append(&w->mail.op, w->mail.store, &request, &result));
	}
}

static struct mailbox_id inbox_of(struct world *w, size_t account)
{
	w->mail.account = w->accounts[account];
	return mail_world_status(&w->mail, "INBOX").id;
}

static void expunge(struct world *w, size_t account)
{
	struct expunge_result result;
	assert_null(mailbox_expunge(&w->mail.op, w->mail.store, w->accounts[account],
		inbox_of(w, account), NULL, false, &result));
	clock_sleep_ns(2 * NS_PER_MS);
}

static size_t collect(struct world *w, uint64_t shards)
{
	size_t removed;
	assert_null(mail_store_collect_shards(
		&w->mail.op, w->mail.store, &(struct gc_request){.shards = shards}, &removed));
	return removed;
}

static struct audit_report audit(struct world *w)
{
	struct audit_report report;
	assert_null(mail_store_audit(&w->mail.op, w->mail.store, &report));
	return report;
}

static void shares_of_the_shards_remove_each_message_once(void **state)
{
	struct world w;
	open_world(&w);
	for (int i = 0; i < 250; i++)
		deliver(&w, ALICE, ALICE);
	expunge(&w, ALICE);
	const size_t first = collect(&w, 0x00ff);
	assert_in_range(first, 1, 249);
	assert_int_equal(collect(&w, 0x00ff), 0);
	assert_int_equal(collect(&w, 0xff00), 250 - first);
	assert_int_equal(audit(&w).blobs, 0);
	mail_world_close(&w.mail);
}

/* An older reference can be written afterwards only where no tombstone is. */
static void only_references_that_exist_get_a_tombstone(void **state)
{
	struct world w;
	struct append_result results[2];
	struct sharers sharers;
	open_world(&w);
	struct op *op = &w.mail.op;
	w.mail.engine->is_shared = false;
	const struct append_request request = {
		.account = w.accounts[ALICE], .path = SLICE("INBOX"), .content = SLICE(COMMON)};
	for (size_t i = 0; i < 2; i++)
		assert_null(mailbox_append(op, w.mail.store, &request, &results[i]));
	assert_null(sharers_protect_blob(op, w.mail.engine, results[1].blob, request.account));
	expunge(&w, ALICE);
	assert_int_equal(collect(&w, UINT64_MAX), 2);

	struct mutations rows = {.arena = &op->arena};
	for (size_t i = 0; i < 2; i++)
		put_blob_references(&rows, request.account, results[i].message, results[i].blob, 1);
	assert_null(engine_write(w.mail.engine, op, rows.items, rows.count, DURABLE));
	for (size_t i = 0; i < 2; i++) {
		assert_null(sharers_list(op, w.mail.engine, results[i].blob, 1, &sharers));
		assert_int_equal(sharers.count, 1 - i);
	}
	mail_world_close(&w.mail);
}

static void a_hold_keeps_only_its_own_candidates_of_a_batch(void **state)
{
	struct world w;
	open_world(&w);
	for (size_t i = 0; i < 30; i++)
		deliver(&w, i % ACCOUNTS, i % ACCOUNTS);
	for (size_t i = 0; i < ACCOUNTS; i++)
		expunge(&w, i);
	struct slice scope = slice_from_cstr(uuid_text(&w.mail.op.arena, w.accounts[BOB].uuid));
	assert_null(legal_hold_set(&w.mail.op, w.mail.engine, scope, true));
	assert_int_equal(collect(&w, UINT64_MAX), 20);
	assert_int_equal(audit(&w).waiting, 10);
	assert_null(legal_hold_set(&w.mail.op, w.mail.engine, scope, false));
	clock_sleep_ns(2 * NS_PER_MS);
	assert_int_equal(collect(&w, UINT64_MAX), 10);
	mail_world_close(&w.mail);
}

static void a_hold_of_the_domain_or_the_server_covers_each_account(void **state)
{
	const struct slice scopes[] = {SLICE("example.org"), RETENTION_SERVER};
	struct world w;
	open_world(&w);
	for (size_t i = 0; i < ARRAY_SIZE(scopes); i++) {
		deliver(&w, i, i);
		expunge(&w, i);
		assert_null(legal_hold_set(&w.mail.op, w.mail.engine, scopes[i], true));
		assert_int_equal(collect(&w, UINT64_MAX), 0);

		assert_null(legal_hold_set(&w.mail.op, w.mail.engine, scopes[i], false));
		clock_sleep_ns(2 * NS_PER_MS);
		assert_int_equal(collect(&w, UINT64_MAX), 1);
	}
	mail_world_close(&w.mail);
}

struct crash {
	struct engine *engine;
	unsigned steps_left;
};

static void crash_in_time(void *context)
{
	struct crash *crash = context;
	if (crash->steps_left && !--crash->steps_left)
		fault_set_down(crash->engine, true);
}

/* Carol keeps her mail. Returns false if the round has ended before the crash. */
static bool collect_with_a_crash(unsigned steps)
{
	struct world w;
	struct message *messages;
	struct slice content;
	size_t count;
	open_world(&w);
	struct crash crash = {w.mail.engine, steps};
	for (int i = 0; i < 2; i++) {
		deliver(&w, ALICE, ALICE);
		deliver(&w, ALICE, BOB);
		deliver(&w, ALICE, CAROL);
	}
	expunge(&w, ALICE);
	expunge(&w, BOB);
	fault_on_step(w.mail.engine, crash_in_time, &crash);
	struct error *err =
		mail_store_collect_garbage(&w.mail.op, w.mail.store, 0, NULL, NULL, &count);
	const bool has_crashed = !crash.steps_left;
	assert_true(has_crashed || (!err && count == 4));
	crash.steps_left = 0;
	fault_set_down(w.mail.engine, false);
	mail_world_restart(&w.mail);
	collect(&w, UINT64_MAX);
	const struct audit_report report = audit(&w);
	assert_int_equal(report.blobs, 4); /* two shared ones, and Carol's own parts */
	assert_int_equal(report.live, 4);
	struct uid_set all = {.arena = &w.mail.op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	assert_null(mailbox_messages(&w.mail.op, w.mail.store, w.accounts[CAROL],
		inbox_of(&w, CAROL), &all, &messages, &count));
	assert_int_equal(count, 2);
	for (size_t i = 0; i < count; i++) {
		assert_null(message_content(
			&w.mail.op, w.mail.store, &messages[i], 0, UINT64_MAX, &content));
		assert_true(slice_equal(content, SLICE(OWN COMMON)));
	}
	mail_world_close(&w.mail);
	return has_crashed;
}

/* The fault engine counts two steps for each call. */
static void the_next_round_finishes_a_batch_that_crashed_at_any_point(void **state)
{
	unsigned steps = 1;
	while (collect_with_a_crash(steps))
		steps += 2;
	assert_true(steps > 100);
}

/* ---- Projections that are behind the log ---- */

static void apply_log(struct mail_world *w)
{
	assert_null(commit_apply_now(&w->op, w->store->commit, w->account));
	mail_world_commit_nothing(w);
}

static struct uid_set all_uids(struct mail_world *w)
{
	struct uid_set all = {.arena = &w->op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	return all;
}

static void move_all(struct mail_world *w, const char *from, const char *to)
{
	const struct uid_set all = all_uids(w);
	struct copy_result result;
	assert_null(mailbox_move(&w->op, w->store, w->account, mail_world_status(w, from).id, &all,
		mail_world_status(w, to).id, &result));
}

/* Files a message in Drafts by COPY and EXPUNGE, which leaves a candidate and a deletion record. */
static struct message open_with_filed_message(struct world *w)
{
	struct mail_world *mail = &w->mail;
	struct copy_result copied;
	struct message *messages;
	size_t count;
	*w = (struct world){0};
	mail_world_open(mail, fault_engine_new(memory_engine_new(false), 1), NULL, 0);
	mail_world_make_account(mail, SLICE("a@example.org"));
	w->accounts[ALICE] = mail->account;

	const struct uid_set all = all_uids(mail);
	const struct mailbox_id drafts = mail_world_status(mail, "Drafts").id;
	deliver(w, ALICE, ALICE);
	assert_null(mailbox_copy(
		&mail->op, mail->store, mail->account, inbox_of(w, ALICE), &all, drafts, &copied));
	expunge(w, ALICE);
	apply_log(mail);
	assert_null(mailbox_messages(
		&mail->op, mail->store, mail->account, drafts, &all, &messages, &count));
	return messages[0];
}

static void a_moved_message_has_a_location_wherever_the_applier_stops(void **state)
{
	struct world w;
	const struct message filed = open_with_filed_message(&w);
	for (int i = 0; i < 300; i++)
		deliver(&w, ALICE, ALICE);
	apply_log(&w.mail);
	move_all(&w.mail, "Drafts", "INBOX");
	move_all(&w.mail, "INBOX", "Sent");

	unsigned writes = 0;
	struct error *err;
	do {
		fault_on_call(w.mail.engine, FAULT_WRITES, ++writes, FAULT_REFUSED);
		err = commit_apply_now(&w.mail.op, w.mail.store->commit, w.mail.account);
		assert_int_equal(mail_world_locations(&w.mail, filed.id), 1);
	} while (err);
	assert_true(writes > 3);
	mail_world_close(&w.mail);
}

/* A node of 0.5.0 may die when it has removed the old location, and not yet written the new one. */
static void a_half_applied_move_keeps_the_content(void **state)
{
	struct world w;
	struct slice content;
	const struct message filed = open_with_filed_message(&w);
	move_all(&w.mail, "Drafts", "Sent");
	mail_world_lose_location(&w.mail, filed.id);
	assert_int_equal(collect(&w, UINT64_MAX), 0);

	apply_log(&w.mail);
	assert_int_equal(collect(&w, UINT64_MAX), 0);
	assert_null(message_content(&w.mail.op, w.mail.store, &filed, 0, UINT64_MAX, &content));
	mail_world_close(&w.mail);
}

static const struct engine_ops *whole_ops;
static size_t candidates_written;

/* A write is not atomic across partitions. Of this one, only the candidates arrive. */
static struct error *write_only_candidates(struct engine *engine, struct op *op,
	const struct mutation *rows, size_t count, enum engine_durability durability)
{
	for (size_t i = 0; i < count; i++) {
		if (rows[i].table != &blob_candidate_table)
			continue;
		TRY(whole_ops->write(engine, op, &rows[i], 1, durability));
		candidates_written++;
	}
	return op_fail(op, ERR_UNCERTAIN, "the node has stalled");
}

static void apply_only_candidates(struct mail_world *w)
{
	struct engine_ops stalling = *w->engine->ops;
	stalling.write = write_only_candidates;
	whole_ops = w->engine->ops;
	w->engine->ops = &stalling;
	const struct error *err = commit_apply_now(&w->op, w->store->commit, w->account);
	w->engine->ops = whole_ops;
	assert_non_null(err);
}

/* The copy is older than the candidate, so step 5 does not count it in the log. Only its
 * location shows that the message is alive, and that is not written yet. */
static void a_candidate_ahead_of_its_commit_keeps_the_content(void **state)
{
	struct world w = {0};
	struct mail_world *mail = &w.mail;
	struct message *copy;
	struct slice content;
	size_t count;
	mail_world_open(mail, memory_engine_new(false), NULL, 0);
	mail_world_make_account(mail, SLICE("a@example.org"));
	w.accounts[ALICE] = mail->account;
	apply_log(mail);

	const struct uid_set all = all_uids(mail);
	const struct mailbox_id drafts = mail_world_status(mail, "Drafts").id;
	deliver(&w, ALICE, ALICE);
	assert_null(mailbox_copy(&mail->op, mail->store, mail->account, inbox_of(&w, ALICE), &all,
		drafts, &(struct copy_result){0}));
	expunge(&w, ALICE);
	assert_null(mailbox_messages(
		&mail->op, mail->store, mail->account, drafts, &all, &copy, &count));
	apply_only_candidates(mail);
	assert_int_equal(candidates_written, 1);
	assert_int_equal(mail_world_locations(mail, copy->id), 0);

	collect(&w, UINT64_MAX);
	apply_log(mail);
	collect(&w, UINT64_MAX);
	const struct error *err =
		message_content(&mail->op, mail->store, copy, 0, UINT64_MAX, &content);
	if (err)
		fail_msg("the content is lost: %s", error_chain(&mail->op.arena, err));
	assert_true(slice_equal(content, SLICE(OWN COMMON)));
	mail_world_close(mail);
}

static void unapplied_changes_of_other_messages_delay_nothing(void **state)
{
	struct world w;
	open_with_filed_message(&w);
	move_all(&w.mail, "Drafts", "INBOX");
	expunge(&w, ALICE);
	apply_log(&w.mail);
	deliver(&w, ALICE, ALICE);
	assert_int_equal(collect(&w, UINT64_MAX), 1);
	mail_world_close(&w.mail);
}

static void the_grace_period_runs_from_the_latest_deletion(void **state)
{
	const int64_t day_us = 86400 * US_PER_S;
	const struct gc_request request = {.shards = UINT64_MAX, .grace_us = day_us};
	struct world w;
	size_t early;
	size_t due;
	open_with_filed_message(&w);
	clock_set_skew_us(2 * day_us);
	move_all(&w.mail, "Drafts", "INBOX");
	expunge(&w, ALICE);
	apply_log(&w.mail);

	assert_null(mail_store_collect_shards(&w.mail.op, w.mail.store, &request, &early));
	clock_set_skew_us(4 * day_us);
	assert_null(mail_store_collect_shards(&w.mail.op, w.mail.store, &request, &due));
	mail_world_close(&w.mail);
	clock_set_skew_us(0);
	assert_int_equal(early, 0);
	assert_int_equal(due, 1);
}

static void a_move_that_the_log_has_lost_keeps_the_content(void **state)
{
	struct world w;
	struct mail_world *mail = &w.mail;
	struct account_static head = {0};
	struct message *moved;
	size_t count;
	open_world(&w);
	deliver(&w, CAROL, CAROL);
	move_all(mail, "INBOX", "Sent");
	const struct mailbox_status sent = mail_world_status(mail, "Sent");
	const struct uid_set all = all_uids(mail);
	assert_null(mailbox_messages(
		&mail->op, mail->store, mail->account, sent.id, &all, &moved, &count));
	while (head.trimmed < sent.highest_modseq) {
		mail_world_commit_nothing(mail);
		mail_store_work(&mail->op, mail->store);
		assert_null(
			commit_read_state(&mail->op, mail->store->commit, mail->account, &head));
	}

	assert_null(rows_clear(mail->engine, &mail->op, &account_log_table,
		key_log_segment(&mail->op.arena, mail->account, 0)));
	mail_world_lose_location(mail, moved->id);
	assert_int_equal(collect(&w, UINT64_MAX), 0);
	assert_int_equal(mail_world_locations(mail, moved->id), 1);
	mail_world_close(mail);
}

/* ---- A log that cannot prove that a message is gone ---- */

static struct account_static head_of(struct mail_world *w)
{
	struct account_static head;
	assert_null(commit_read_state(&w->op, w->store->commit, w->account, &head));
	return head;
}

/* Trims the latest commit from the head, and then damages or deletes its row. */
static void spoil_latest_commit(struct mail_world *w, bool is_deleted)
{
	struct arena *arena = &w->op.arena;
	const uint64_t modseq = head_of(w).modseq;
	while (head_of(w).trimmed <= modseq)
		mail_world_commit_nothing(w);

	struct mutation row = {.table = &account_log_table,
		.partition = key_log_segment(arena, w->account, 0),
		.key = key_u64_row(arena, modseq),
		.value = is_deleted ? SLICE_NONE : SLICE("damaged"),
		.version = rows_version_above(modseq),
		.is_delete = is_deleted};
	assert_null(engine_write(w->engine, &w->op, &row, 1, DURABLE));
}

static void then_collection_keeps(struct mail_world *w, struct message message, const char *reason)
{
	struct slice content;
	size_t removed;
	const struct error *err = mail_store_collect_shards(
		&w->op, w->store, &(struct gc_request){.shards = UINT64_MAX}, &removed);
	assert_null(message_content(&w->op, w->store, &message, 0, UINT64_MAX, &content));
	assert_non_null(err);
	assert_non_null(strstr(error_chain(&w->op.arena, err), reason));
}

static void a_copy_that_the_log_has_lost_keeps_the_content(void **state)
{
	for (int is_deleted = 0; is_deleted < 2; is_deleted++) {
		struct world w;
		struct mail_world *mail = &w.mail;
		struct copy_result copied;
		struct message *moved;
		size_t count;
		open_world(&w);
		deliver(&w, CAROL, CAROL);
		move_all(mail, "INBOX", "Sent");
		const struct mailbox_id sent = mail_world_status(mail, "Sent").id;
		const struct uid_set all = all_uids(mail);
		assert_null(mailbox_messages(
			&mail->op, mail->store, mail->account, sent, &all, &moved, &count));
		mail_world_lose_location(mail, moved->id);
		assert_null(mailbox_copy(&mail->op, mail->store, mail->account, sent, &all,
			inbox_of(&w, CAROL), &copied));
		spoil_latest_commit(mail, is_deleted);

		mail_world_lose_location(mail, moved->id);
		then_collection_keeps(mail, *moved, is_deleted ? "has a gap" : "is damaged");
		mail_world_close(mail);
	}
}

static void a_half_applied_move_that_the_log_has_lost_keeps_the_content(void **state)
{
	for (int is_deleted = 0; is_deleted < 2; is_deleted++) {
		struct world w;
		const struct message filed = open_with_filed_message(&w);
		move_all(&w.mail, "Drafts", "Sent");
		spoil_latest_commit(&w.mail, is_deleted);
		mail_world_lose_location(&w.mail, filed.id);
		then_collection_keeps(&w.mail, filed, "is incomplete");
		mail_world_close(&w.mail);
	}
}

/* ---- Purges ---- */

static void a_purge_is_unfinished_until_its_commits_stand(void **state)
{
	struct world w;
	struct mail_world *mail = &w.mail;
	struct vault_message kept;
	mail_settings.keeps_vault = true;
	const struct message filed = open_with_filed_message(&w);
	move_all(mail, "Drafts", "INBOX");
	expunge(&w, ALICE);
	apply_log(mail);

	fault_set_rates(mail->engine, &(struct fault_rates){.refused_cas = 1000});
	assert_non_null(vault_purge(&mail->op, mail->store, mail->account, filed.id));
	fault_set_rates(mail->engine, &(struct fault_rates){0});
	mail_world_restart(mail);
	assert_null(vault_get(&mail->op, mail->store, mail->account, filed.id, &kept));

	/* The second is the commit that makes backups read the account again. */
	fault_on_call(mail->engine, FAULT_CAS, 2, FAULT_REFUSED);
	assert_non_null(vault_purge(&mail->op, mail->store, mail->account, filed.id));
	assert_null(vault_purge(&mail->op, mail->store, mail->account, filed.id));
	assert_non_null(vault_get(&mail->op, mail->store, mail->account, filed.id, &kept));
	mail_world_close(mail);
}

static void deleted_mail_is_not_served_after_its_time_or_its_purge(void **state)
{
	struct world w;
	struct mail_world *mail = &w.mail;
	struct message found;
	mail_settings.keeps_vault = true;
	const struct message_id id = open_with_filed_message(&w).id;
	move_all(mail, "Drafts", "INBOX");
	expunge(&w, ALICE);
	apply_log(mail);
	assert_null(message_find_departed(&mail->op, mail->store, mail->account, id, 0, &found));
	assert_non_null(message_find_departed(
		&mail->op, mail->store, mail->account, id, clock_realtime_us() + US_PER_S, &found));

	assert_null(vault_purge(&mail->op, mail->store, mail->account, id));
	assert_non_null(
		message_find_departed(&mail->op, mail->store, mail->account, id, 0, &found));
	mail_world_close(mail);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(shares_of_the_shards_remove_each_message_once),
		cmocka_unit_test(only_references_that_exist_get_a_tombstone),
		cmocka_unit_test(a_hold_keeps_only_its_own_candidates_of_a_batch),
		cmocka_unit_test(a_hold_of_the_domain_or_the_server_covers_each_account),
		cmocka_unit_test(the_next_round_finishes_a_batch_that_crashed_at_any_point),
		cmocka_unit_test(a_moved_message_has_a_location_wherever_the_applier_stops),
		cmocka_unit_test(a_half_applied_move_keeps_the_content),
		cmocka_unit_test(a_candidate_ahead_of_its_commit_keeps_the_content),
		cmocka_unit_test(unapplied_changes_of_other_messages_delay_nothing),
		cmocka_unit_test(the_grace_period_runs_from_the_latest_deletion),
		cmocka_unit_test(a_move_that_the_log_has_lost_keeps_the_content),
		cmocka_unit_test(a_copy_that_the_log_has_lost_keeps_the_content),
		cmocka_unit_test(a_half_applied_move_that_the_log_has_lost_keeps_the_content),
		cmocka_unit_test(a_purge_is_unfinished_until_its_commits_stand),
		cmocka_unit_test(deleted_mail_is_not_served_after_its_time_or_its_purge),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
