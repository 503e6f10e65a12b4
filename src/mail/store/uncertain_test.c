/* Tests the write path when the engine does not respond: the client's result, the ledger, and the
 * fate of the content. */

#include "base/clock.h"
#include "base/world.h"
#include "storage/blob/blob_inline.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "mail/repair/repair.h"
#include "mail/gc/gc.h"
#include "storage/schema/content.h"
#include "mail/vault/vault.h"
#include "storage/schema/dirty.h"
#include "testing/maintenance.h"

struct world {
	struct mail_world mail;
	struct error *err; /* of the last append */
	struct append_result result;
};

/* An outcome that can be found out is found out, however slow the machine is. */
#define LONG_BUDGET_MS 60000

static uint64_t saved_budget_ms;
static bool content_is_inline;

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	mail_world_open(&w->mail, fault_engine_new(memory_engine_new(false), 1), NULL,
		content_is_inline ? BLOB_INLINE_MAX : 0);
	mail_world_make_account(&w->mail, SLICE("a@example.org"));
	saved_budget_ms = commit_settings.resolve_budget_ms;
	commit_settings.resolve_budget_ms = LONG_BUDGET_MS;
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	commit_settings.resolve_budget_ms = saved_budget_ms;
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static void given_next_cas_is(struct world *w, enum fault fault)
{
	fault_on_call(w->mail.engine, FAULT_CAS, 1, fault);
}

/* Makes all reads fail, so that an uncertain CAS cannot be resolved. */
static void given_reads_fail(struct world *w)
{
	commit_settings.resolve_budget_ms = 30;
	fault_set_rates(w->mail.engine, &(struct fault_rates){.refused_reads = 1000});
}

static void given_a_head_in_memory(struct world *w)
{
	struct mailbox_status status;
	assert_null(
		mailbox_find(&w->mail.op, w->mail.store, w->mail.account, SLICE("INBOX"), &status));
}

static void when_appended(struct world *w, const char *once_key)
{
	struct append_request request = {.account = w->mail.account,
		.path = SLICE("INBOX"),
		.content = SLICE("Subject: x\r\n\r\nhello\r\n"),
		.once_key = slice_from_cstr(once_key)};
	w->err = mailbox_append(&w->mail.op, w->mail.store, &request, &w->result);
}

static void when_the_engine_recovers(struct world *w)
{
	commit_settings.resolve_budget_ms = LONG_BUDGET_MS;
	fault_set_rates(w->mail.engine, &(struct fault_rates){0});
}

static void when_the_resolver_runs(struct world *w)
{
	assert_null(commit_resolve_pending(&w->mail.op, w->mail.store->commit, 0, 1));
}

static void then_the_mailbox_holds(struct world *w, uint32_t count)
{
	struct mailbox_status status;
	assert_null(
		mailbox_find(&w->mail.op, w->mail.store, w->mail.account, SLICE("INBOX"), &status));
	assert_int_equal(status.messages, count);
}

static size_t blobs_stored(struct world *w)
{
	struct blob_id *ids;
	size_t count;
	assert_null(blob_list(w->mail.blobs, &w->mail.op, SLICE_NONE, 100, &ids, &count));
	return count;
}

static void when_everything_is_reclaimed(struct world *w)
{
	size_t removed;
	for (int i = 0; i < 3; i++)
		mail_store_work(&w->mail.op, w->mail.store);
	mail_world_commit_nothing(&w->mail);
	assert_null(
		mail_store_collect_garbage(&w->mail.op, w->mail.store, 0, NULL, NULL, &removed));
}

static void an_uncertain_append_that_was_applied_is_ok(void **state)
{
	struct world *w = *state;
	given_next_cas_is(w, FAULT_UNCERTAIN_APPLIED);
	when_appended(w, NULL);
	assert_null(w->err);
	then_the_mailbox_holds(w, 1);
	assert_int_equal(ledger_length(w->mail.ledger), 0);
}

static void an_uncertain_append_that_was_not_applied_is_sent_again(void **state)
{
	struct world *w = *state;
	given_next_cas_is(w, FAULT_UNCERTAIN_NOT_APPLIED);
	when_appended(w, NULL);
	assert_null(w->err);
	then_the_mailbox_holds(w, 1);
}

static void an_append_that_may_surface_later_is_there_once(void **state)
{
	struct world *w = *state;
	given_next_cas_is(w, FAULT_UNCERTAIN_LATER);
	when_appended(w, NULL);
	assert_null(w->err);
	fault_apply_late(w->mail.engine);
	then_the_mailbox_holds(w, 1);
}

static void an_uncertain_append_keeps_its_blob_until_the_truth_is_known(void **state)
{
	struct world *w = *state;
	given_a_head_in_memory(w);
	given_next_cas_is(w, FAULT_UNCERTAIN_APPLIED);
	given_reads_fail(w);
	when_appended(w, NULL);
	assert_non_null(w->err);
	assert_int_equal(w->err->kind, ERR_UNCERTAIN);
	assert_int_equal(ledger_length(w->mail.ledger), 1);

	when_the_engine_recovers(w);
	assert_int_equal(blobs_stored(w), 1);
	when_the_resolver_runs(w);
	assert_int_equal(ledger_length(w->mail.ledger), 0);
	then_the_mailbox_holds(w, 1);
	when_everything_is_reclaimed(w);
	assert_int_equal(blobs_stored(w), 1);
}

static void an_uncertain_append_that_was_not_applied_leaks_nothing(void **state)
{
	struct world *w = *state;
	given_a_head_in_memory(w);
	given_next_cas_is(w, FAULT_UNCERTAIN_NOT_APPLIED);
	given_reads_fail(w);
	when_appended(w, NULL);
	assert_non_null(w->err);
	assert_int_equal(w->err->kind, ERR_UNCERTAIN);

	when_the_engine_recovers(w);
	when_the_resolver_runs(w);
	assert_int_equal(ledger_length(w->mail.ledger), 0);
	then_the_mailbox_holds(w, 0);
	when_everything_is_reclaimed(w);
	assert_int_equal(blobs_stored(w), 0);
}

/* An idempotency key of 32 characters. */
#define KEY "0123456789abcdef0123456789abcdef"

static void the_retry_of_an_uncertain_delivery_is_no_duplicate(void **state)
{
	struct world *w = *state;
	given_a_head_in_memory(w);
	given_next_cas_is(w, FAULT_UNCERTAIN_APPLIED);
	fault_set_rates(w->mail.engine, &(struct fault_rates){0});
	/* With no time to resolve the commit, the append stays uncertain. */
	commit_settings.resolve_budget_ms = 0;
	when_appended(w, KEY);
	assert_non_null(w->err);
	assert_int_equal(ledger_length(w->mail.ledger), 1);

	commit_settings.resolve_budget_ms = LONG_BUDGET_MS;
	when_appended(w, KEY);
	assert_null(w->err);
	assert_true(w->result.was_done_before);
	then_the_mailbox_holds(w, 1);
	assert_int_equal(ledger_length(w->mail.ledger), 0);
}

static void the_retry_of_a_lost_delivery_delivers(void **state)
{
	struct world *w = *state;
	given_a_head_in_memory(w);
	given_next_cas_is(w, FAULT_UNCERTAIN_NOT_APPLIED);
	commit_settings.resolve_budget_ms = 0;
	when_appended(w, KEY);
	assert_non_null(w->err);
	commit_settings.resolve_budget_ms = LONG_BUDGET_MS;
	when_appended(w, KEY);
	assert_null(w->err);
	assert_false(w->result.was_done_before);
	then_the_mailbox_holds(w, 1);
}

static void a_refused_append_is_certain(void **state)
{
	struct world *w = *state;
	given_a_head_in_memory(w);
	given_next_cas_is(w, FAULT_REFUSED);
	when_appended(w, NULL);
	assert_non_null(w->err);
	assert_int_equal(w->err->kind, ERR_UNAVAILABLE);
	assert_int_equal(ledger_length(w->mail.ledger), 0);
	when_everything_is_reclaimed(w);
	assert_int_equal(blobs_stored(w), 0);
}

/* No commit was sent, so the mail is certainly not delivered, even if the content was stored. */
static void content_whose_put_is_uncertain_becomes_a_candidate(void **state)
{
	struct world *w = *state;
	static const enum fault faults[] = {
		FAULT_UNCERTAIN_APPLIED, FAULT_UNCERTAIN_NOT_APPLIED, FAULT_REFUSED};
	uint64_t left_behind = content_left_behind_count();
	given_a_head_in_memory(w);
	/* The first write holds the content and the rows that refer to it. */
	for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
		struct audit_report report;
		fault_on_call(w->mail.engine, FAULT_WRITES, 1, faults[i]);
		when_appended(w, NULL);
		assert_int_equal(w->err->kind, ERR_UNAVAILABLE);
		assert_null(mail_store_audit(&w->mail.op, w->mail.store, &report));
		assert_int_equal(report.orphaned, 0);
		when_everything_is_reclaimed(w);
		assert_int_equal(blobs_stored(w), 0);
	}
	then_the_mailbox_holds(w, 0);
	assert_int_equal(ledger_length(w->mail.ledger), 0);
	assert_int_equal(content_left_behind_count(), left_behind);
}

static void a_failed_candidate_write_is_counted_and_retried(void **state)
{
	struct world *w = *state;
	struct audit_report report;
	given_a_head_in_memory(w);
	/* The first write stores the content and its rows. The second files the collection
	 * candidate. */
	fault_set_rates(w->mail.engine, &(struct fault_rates){.refused_cas = 1000});
	fault_on_call(w->mail.engine, FAULT_WRITES, 2, FAULT_REFUSED);
	when_appended(w, NULL);
	assert_int_equal(w->err->kind, ERR_UNAVAILABLE);
	assert_int_equal(content_left_behind_count(), 1);
	assert_null(mail_store_audit(&w->mail.op, w->mail.store, &report));
	assert_int_equal(report.orphaned, 1);
	fault_set_rates(w->mail.engine, &(struct fault_rates){0});
	when_everything_is_reclaimed(w);
	assert_int_equal(blobs_stored(w), 0);
}

/* Content that a crash left on no list is collected once it is old enough and no commit can own
 * it. */
static void orphaned_content_is_collected(void **state)
{
	struct world *w = *state;
	struct audit_report report;
	given_a_head_in_memory(w);
	fault_set_rates(w->mail.engine, &(struct fault_rates){.refused_cas = 1000});
	fault_on_call(w->mail.engine, FAULT_WRITES, 2, FAULT_REFUSED);
	when_appended(w, NULL);
	assert_non_null(w->err);
	mail_world_restart(&w->mail);
	when_the_engine_recovers(w);
	when_appended(w, NULL);
	assert_null(w->err);
	assert_int_equal(blobs_stored(w), 2);

	assert_null(
		mail_store_collect_orphans(&w->mail.op, w->mail.store, 3600 * US_PER_S, &report));
	assert_int_equal(report.left, 0);
	clock_sleep_ns(3 * NS_PER_MS);
	/* The account has unapplied changes, so a committed message may still lack its location
	 * row. */
	assert_null(mail_store_collect_orphans(&w->mail.op, w->mail.store, 1, &report));
	assert_int_equal(report.left, 0);
	/* Idle long enough for `applied` to advance without a change. */
	clock_sleep_ns(1200 * NS_PER_MS);
	for (int i = 0; i < 3; i++)
		commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL);
	assert_null(mail_store_collect_orphans(&w->mail.op, w->mail.store, 1, &report));
	assert_int_equal(report.orphaned, 1);
	assert_int_equal(report.left, 1);
	when_everything_is_reclaimed(w);
	assert_int_equal(blobs_stored(w), 1);
	then_the_mailbox_holds(w, 1);
}

/* Applies all changes, and records that in the head. */
static void given_an_account_at_rest(struct world *w)
{
	struct commit *commit = w->mail.store->commit;
	commit_apply_pending(&w->mail.op, commit, NULL);
	mail_world_commit_nothing(&w->mail);
	while (commit_apply_pending(&w->mail.op, commit, NULL))
		;
}

/* The remains of a delivery to two recipients that crashed. */
static void orphaned_shared_content_is_collected(void **state)
{
	struct world *w = *state;
	struct audit_report report;
	struct shared_content shared = {0};
	given_an_account_at_rest(w);
	fault_set_rates(w->mail.engine, &(struct fault_rates){.refused_cas = 1000});
	for (int i = 0; i < 2; i++) {
		struct append_request request = {.account = w->mail.account,
			.path = SLICE("INBOX"),
			.content = SLICE("Subject: x\r\n\r\nhello\r\n"),
			.shared = &shared,
			.own_length = 9};
		shared_content_renew(&shared);
		/* Fail the append's last write, which would file the collection candidate. */
		fault_on_call(w->mail.engine, FAULT_WRITES, i == 0 ? 3 : 2, FAULT_REFUSED);
		assert_non_null(mailbox_append(&w->mail.op, w->mail.store, &request, &w->result));
	}
	assert_int_equal(blobs_stored(w), 2); /* counts inline content only */
	mail_world_restart(&w->mail);
	when_the_engine_recovers(w);
	clock_sleep_ns(3 * NS_PER_MS);
	assert_null(mail_store_collect_orphans(&w->mail.op, w->mail.store, 1, &report));
	assert_int_equal(report.left, 2); /* one per message; the shared content goes with them */
	when_everything_is_reclaimed(w);
	assert_null(mail_store_audit(&w->mail.op, w->mail.store, &report));
	assert_int_equal(report.blobs, 0);
}

static void content_given_up_in_the_microsecond_of_a_commit_is_reclaimed(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	uint8_t digest[SHA256_SIZE];
	when_appended(w, NULL);
	assert_null(w->err);
	struct slice content = SLICE("nobody's");
	struct blob_id blob = blob_new_id(w->mail.store->blobs, content.len);
	struct message_id message = {.uuid = blob.uuid};
	struct blob_candidate candidate = {
		.blob_id = blob.uuid, .account_id = w->mail.account.uuid};
	sha256_of(content, digest);
	struct mutations rows = {.arena = &op->arena};
	assert_null(blob_put(
		w->mail.store->blobs, op, blob, content, slice_of(digest, SHA256_SIZE), NULL));
	mutations_put(&rows, &blob_candidate_table,
		key_candidates(&op->arena, message, w->result.modseq),
		key_id_row(&op->arena, 0, message.uuid),
		row_encode_in(&op->arena, &blob_candidate_row, &candidate), w->result.modseq);
	assert_null(engine_write(w->mail.store->engine, op, rows.items, rows.count, DURABLE));
	assert_int_equal(blobs_stored(w), 2);
	when_everything_is_reclaimed(w);
	assert_int_equal(blobs_stored(w), 1);
	then_the_mailbox_holds(w, 1);
}

static void a_commit_is_not_sent_long_after_its_content_was_put(void **state)
{
	struct world *w = *state;
	uint64_t saved_ms = commit_settings.content_age_ms;
	commit_settings.content_age_ms = 0;
	when_appended(w, NULL);
	commit_settings.content_age_ms = saved_ms;
	assert_int_equal(w->err->kind, ERR_TIMEOUT);
	then_the_mailbox_holds(w, 0);
	when_everything_is_reclaimed(w);
	assert_int_equal(blobs_stored(w), 0);
}

static void reads_are_right_while_no_projection_can_be_written(void **state)
{
	struct world *w = *state;
	struct message *messages;
	size_t count;
	struct mailbox_status status;
	struct uid_set all = {.arena = &w->mail.op.arena};
	when_appended(w, NULL);
	when_appended(w, NULL);
	fault_set_rates(w->mail.engine, &(struct fault_rates){.refused_writes = 1000});
	assert_int_not_equal(commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL), 0);
	uid_set_add_range(&all, 1, UINT32_MAX);
	assert_null(
		mailbox_find(&w->mail.op, w->mail.store, w->mail.account, SLICE("INBOX"), &status));
	assert_null(mailbox_messages(
		&w->mail.op, w->mail.store, w->mail.account, status.id, &all, &messages, &count));
	assert_int_equal(count, 2);
	when_the_engine_recovers(w);
	/* Idle long enough for `applied` to advance without a change. */
	clock_sleep_ns(1200 * NS_PER_MS);
	for (int i = 0; i < 4; i++)
		commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL);
	assert_int_equal(commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL), 0);
}

static struct error *copy_state(struct op *op, const struct head *head, void *context)
{
	*(struct account_static *)context = head->state;
	return NULL;
}

static struct account_static state_of_account(struct world *w)
{
	struct account_static state;
	assert_null(commit_read(
		&w->mail.op, w->mail.store->commit, w->mail.account, copy_state, &state));
	return state;
}

static void what_was_copied_ahead_is_trimmed_without_a_write(void **state)
{
	struct world *w = *state;
	struct commit_settings saved = commit_settings;
	struct log_row *rows;
	size_t count;
	bool complete;
	commit_settings.tail_entries = 12;
	when_appended(w, NULL);
	for (int i = 0; i < 7; i++)
		mail_world_commit_nothing(&w->mail);
	commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL);
	fault_set_rates(w->mail.engine, &(struct fault_rates){.refused_writes = 1000});
	for (int i = 0; i < 5; i++)
		mail_world_commit_nothing(&w->mail);
	commit_settings = saved;
	assert_true(state_of_account(w).trimmed != 0);
	assert_null(commit_log_since(
		&w->mail.op, w->mail.store->commit, w->mail.account, 0, &rows, &count, &complete));
	assert_true(complete);
	assert_true(count >= 13);
}

/* Makes deliveries with the keys "0", "1" and so on. None is applied, and most are trimmed. */
static void given_a_busy_account(struct world *w, int mails)
{
	struct commit_settings saved = commit_settings;
	commit_settings.tail_entries = 6;
	for (int i = 0; i < mails; i++)
		when_appended(w, arena_printf(&w->mail.op.arena, "%d", i));
	commit_settings = saved;
	struct account_static at = state_of_account(w);
	assert_true(at.trimmed > at.applied);
}

static void then_a_retry_is_known(struct world *w, const char *once_key, uint32_t uid)
{
	when_appended(w, once_key);
	assert_null(w->err);
	assert_true(w->result.was_done_before);
	assert_int_equal(w->result.uid, uid);
}

static void a_delivery_does_not_read_back_what_was_just_trimmed(void **state)
{
	struct world *w = *state;
	given_a_busy_account(w, 20);
	/* The first read is of the idempotency row. */
	fault_on_call(w->mail.engine, FAULT_READS, 2, FAULT_REFUSED);
	then_a_retry_is_known(w, "1", 2);
}

static void the_applier_does_not_read_back_what_was_just_trimmed(void **state)
{
	struct world *w = *state;
	given_a_busy_account(w, 20);
	given_reads_fail(w);
	commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL);
	when_the_engine_recovers(w);
	mail_world_commit_nothing(&w->mail);
	assert_true(state_of_account(w).applied >= w->result.modseq);
}

static void a_retry_is_known_when_its_row_has_left_the_memory(void **state)
{
	struct world *w = *state;
	given_a_busy_account(w, 80);
	then_a_retry_is_known(w, "1", 2);
	mail_world_restart(&w->mail);
	then_a_retry_is_known(w, "60", 61);
	then_the_mailbox_holds(w, 80);
}

static void one_reading_of_an_account_decides_all_its_entries(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 12; i++) {
		given_a_head_in_memory(w);
		given_next_cas_is(w, i % 3 ? FAULT_UNCERTAIN_APPLIED : FAULT_UNCERTAIN_NOT_APPLIED);
		given_reads_fail(w);
		when_appended(w, NULL);
		when_the_engine_recovers(w);
	}
	given_a_busy_account(w, 10);
	assert_int_equal(ledger_length(w->mail.ledger), 12);
	fault_on_call(w->mail.engine, FAULT_READS, 2, FAULT_REFUSED);
	when_the_resolver_runs(w);
	assert_int_equal(ledger_length(w->mail.ledger), 0);
	uint64_t modseq;
	assert_non_null(/* the second read */
		commit_stored_modseq(&w->mail.op, w->mail.store->commit, w->mail.account, &modseq));
	when_everything_is_reclaimed(w);
	then_the_mailbox_holds(w, 18);
	assert_int_equal(blobs_stored(w), 18);
}

static void the_map_follows_once_an_account_is_quiet(void **state)
{
	struct world *w = *state;
	struct commit_settings saved = commit_settings;
	commit_settings.tail_entries = 6;
	for (int i = 0; i < 4; i++)
		when_appended(w, NULL);
	uint64_t last = w->result.modseq;
	commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL);
	mail_world_commit_nothing(&w->mail);
	assert_true(state_of_account(w).mapped == 0);
	clock_sleep_ns(1200 * NS_PER_MS);
	commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL);
	/* The next commit records the new value of `mapped`. */
	mail_world_commit_nothing(&w->mail);
	commit_settings = saved;
	assert_true(state_of_account(w).mapped >= last);
	mail_world_restart(&w->mail);
	then_the_mailbox_holds(w, 4);
}

/* ---- Only relaxed reads find enough replicas ---- */

static void then_status_is(struct world *w, bool allows_stale_read, enum error_kind wanted)
{
	AUTO_OP(op, "reader");
	struct mailbox_status status;
	op.allows_stale_read = allows_stale_read;
	struct error *err =
		mailbox_find(&op, w->mail.store, w->mail.account, SLICE("INBOX"), &status);
	if (wanted == ERR_KIND_COUNT) {
		assert_null(err);
		assert_int_equal(status.messages, 1);
	} else {
		assert_non_null(err);
		assert_int_equal(err->kind, wanted);
	}
}

static void what_is_in_memory_is_shown_and_decides_nothing(void **state)
{
	struct world *w = *state;
	w->mail.engine->is_shared = true;
	when_appended(w, NULL);
	assert_null(w->err);
	fault_set_short_sighted(w->mail.engine, true);
	then_status_is(w, false, ERR_UNAVAILABLE);
	then_status_is(w, true, ERR_KIND_COUNT);
	then_status_is(w, false, ERR_UNAVAILABLE);
	/* A change that fails to revalidate the head must not evict it. */
	struct expunge_result result;
	assert_non_null(mailbox_expunge(&w->mail.op, w->mail.store, w->mail.account,
		w->result.mailbox, NULL, true, &result));
	then_status_is(w, true, ERR_KIND_COUNT);
}

static void given_a_commit_by_a_node_that_is_killed(struct world *w)
{
	struct mail_store *here = w->mail.store;
	w->mail.store = mail_store_new(w->mail.engine, w->mail.ledger, w->mail.blobs);
	mail_repair_attach(w->mail.store);
	when_appended(w, NULL);
	assert_null(w->err);
	mail_store_free(w->mail.store);
	w->mail.store = here;
}

static void what_is_known_to_be_old_is_not_shown(void **state)
{
	struct world *w = *state;
	w->mail.engine->is_shared = true;
	when_appended(w, NULL);
	given_a_commit_by_a_node_that_is_killed(w);
	fault_set_short_sighted(w->mail.engine, true);
	then_status_is(w, true, ERR_UNAVAILABLE);
}

/* ---- A decided commit that only a minority of replicas has ---- */

static const struct engine_ops *whole_ops;
static struct engine_row seen_row; /* the account's row as non-serial reads see it */
static bool is_finished;
static unsigned account_commits;

static struct error *get_of_few(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, enum read_level level, bool *ret_found,
	struct engine_row *ret_row)
{
	bool is_account = table == &account_table && !key.len;
	is_finished |= is_account && level == READ_SERIAL;
	TRY(whole_ops->get(engine, op, table, partition, key, level, ret_found, ret_row));
	if (is_account && !is_finished)
		*ret_row = seen_row;
	return NULL;
}

static struct error *scan_of_few(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	is_finished |= table == &account_table && level == READ_SERIAL;
	return whole_ops->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows);
}

static struct error *cas_of_few(
	struct engine *engine, struct op *op, const struct cas *cas, struct slice *ret_current)
{
	is_finished |= cas->table == &account_table;
	account_commits += cas->table == &account_table;
	return whole_ops->cas(engine, op, cas, ret_current);
}

static void remember_the_account(struct world *w)
{
	bool found;
	assert_null(engine_get(w->mail.engine, &w->mail.op, &account_table,
		key_account(&w->mail.op.arena, w->mail.account, 0), SLICE_NONE, READ_SERIAL, &found,
		&seen_row));
	assert_true(found);
}

static void given_a_note_so_old_that_it_is_cleared(struct world *w)
{
	struct arena *arena = &w->mail.op.arena;
	uint64_t then_us = clock_realtime_us() - 4 * 3600 * US_PER_S;
	struct mutations note = {.arena = arena};
	mutations_put(&note, &dirty_table,
		key_shard(
			arena, dirty_shard(w->mail.account), (uint32_t)(then_us / DIRTY_BUCKET_US)),
		key_id_row(arena, 0, w->mail.account.uuid),
		row_encode_in(arena, &dirty_row, &(struct dirty){0}), then_us);
	assert_null(engine_write(w->mail.engine, &w->mail.op, note.items, note.count, DURABLE));
}

static void given_few_replicas(struct world *w)
{
	static struct engine_ops few;
	whole_ops = w->mail.engine->ops;
	few = *whole_ops;
	few.get = get_of_few;
	few.scan = scan_of_few;
	few.cas = cas_of_few;
	is_finished = false;
	account_commits = 0;
	w->mail.engine->ops = &few;
}

static void tidy_keeps_the_content_of_a_minority_commit(void **state)
{
	struct world *w = *state;
	struct audit_report report;
	w->mail.engine->is_shared = true;
	given_an_account_at_rest(w);
	remember_the_account(w);
	given_a_commit_by_a_node_that_is_killed(w);
	clock_sleep_ns(3 * NS_PER_MS);
	given_few_replicas(w);
	assert_null(mail_store_collect_orphans(&w->mail.op, w->mail.store, 1, &report));
	w->mail.engine->ops = whole_ops;
	assert_int_equal(report.left, 0);
	when_everything_is_reclaimed(w);
	assert_int_equal(blobs_stored(w), 1);
	then_the_mailbox_holds(w, 1);
}

/* ---- Accounts that cannot be read ---- */

static struct account_id unread[2];

static struct error *scan_of_others(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	for (size_t i = 0; i < ARRAY_SIZE(unread); i++)
		if (table == &account_table &&
			slice_equal(partition, key_account(&op->arena, unread[i], 0)))
			return op_fail(op, ERR_TIMEOUT, "no answer");
	return whole_ops->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows);
}

/* Adds candidates of the unreadable accounts, alternately, ahead of the one real candidate. */
static void given_candidates_of_unread_accounts(struct world *w, uint8_t count)
{
	struct arena *arena = &w->mail.op.arena;
	struct slice *partitions;
	size_t partition_count;
	assert_null(engine_partitions(w->mail.engine, &w->mail.op, &blob_candidate_table,
		SLICE_NONE, 2, &partitions, &partition_count));
	assert_int_equal(partition_count, 1);
	struct mutations rows = {.arena = arena};
	for (size_t i = 0; i < ARRAY_SIZE(unread); i++)
		unread[i].uuid = uuid_v7();
	for (uint8_t i = 0; i < count; i++) {
		struct uuid message = {.bytes = {0, i}};
		struct blob_candidate candidate = {
			.blob_id = message, .account_id = unread[i % ARRAY_SIZE(unread)].uuid};
		mutations_put(&rows, &blob_candidate_table, partitions[0],
			key_id_row(arena, 0, message),
			row_encode_in(arena, &blob_candidate_row, &candidate), clock_realtime_us());
	}
	assert_null(engine_write(w->mail.engine, &w->mail.op, rows.items, rows.count, DURABLE));
}

static void accounts_that_cannot_be_read_do_not_end_a_round(void **state)
{
	struct world *w = *state;
	static struct engine_ops others;
	struct expunge_result result;
	size_t removed;
	when_appended(w, NULL);
	assert_null(w->err);
	assert_null(mailbox_expunge(&w->mail.op, w->mail.store, w->mail.account,
		mail_world_status(&w->mail, "INBOX").id, NULL, false, &result));
	given_an_account_at_rest(w);
	given_candidates_of_unread_accounts(w, 40);
	clock_sleep_ns(2 * NS_PER_MS);
	whole_ops = w->mail.engine->ops;
	others = *whole_ops;
	others.scan = scan_of_others;
	w->mail.engine->ops = &others;
	struct error *err =
		mail_store_collect_garbage(&w->mail.op, w->mail.store, 0, NULL, NULL, &removed);
	w->mail.engine->ops = whole_ops;
	assert_int_equal(err->kind, ERR_TIMEOUT);
	assert_int_equal(removed, 1);
}

/* ---- Two concurrent deliveries of one message ---- */

struct delivering {
	struct world *world;
	pthread_t thread;
	struct error *err;
	struct op op;
};

static struct delivering deliveries[2];

static void *deliver_once(void *argument)
{
	struct delivering *delivering = argument;
	struct mail_world *mail = &delivering->world->mail;
	struct append_result result;
	struct append_request request = {.account = mail->account,
		.path = SLICE("INBOX"),
		.content = SLICE("Subject: y\r\n\r\n"),
		.once_key = SLICE("the same")};
	delivering->err = mailbox_append(&delivering->op, mail->store, &request, &result);
	return NULL;
}

/* Queues both deliveries behind the change in progress. They form one group, whose CAS fails. */
static struct error *cas_with_company(
	struct engine *engine, struct op *op, const struct cas *cas, struct slice *ret_current)
{
	engine->ops = whole_ops;
	for (size_t i = 0; i < ARRAY_SIZE(deliveries); i++) {
		op_init(&deliveries[i].op, "delivery");
		thread_start(&deliveries[i].thread, "delivery", deliver_once, &deliveries[i]);
	}
	clock_sleep_ns(100 * NS_PER_MS);
	fault_on_call(engine, FAULT_CAS, 2, FAULT_REFUSED);
	return whole_ops->cas(engine, op, cas, ret_current);
}

static void a_mail_is_not_there_because_another_try_is_about_to_put_it(void **state)
{
	struct world *w = *state;
	given_a_head_in_memory(w);
	whole_ops = w->mail.engine->ops;
	struct engine_ops in_company = *whole_ops;
	in_company.cas = cas_with_company;
	deliveries[0].world = deliveries[1].world = w;
	w->mail.engine->ops = &in_company;
	when_appended(w, NULL);
	assert_null(w->err);
	uint32_t told = 0;
	for (size_t i = 0; i < ARRAY_SIZE(deliveries); i++) {
		thread_join(deliveries[i].thread);
		told += !deliveries[i].err;
		op_done(&deliveries[i].op);
	}
	struct mailbox_status status;
	assert_null(
		mailbox_find(&w->mail.op, w->mail.store, w->mail.account, SLICE("INBOX"), &status));
	assert_true(!told || status.messages == 2);
}

/* A no-op needs a commit, because an earlier change on a minority of replicas could contradict
 * it. */
static void a_noop_is_acknowledged_only_after_a_commit(void **state)
{
	struct world *w = *state;
	struct mail_world *mail = &w->mail;
	w->mail.engine->is_shared = true;
	assert_null(
		mailbox_subscribe(&mail->op, mail->store, mail->account, SLICE("INBOX"), false));
	given_an_account_at_rest(w);
	remember_the_account(w);
	given_few_replicas(w);
	assert_null(
		mailbox_subscribe(&mail->op, mail->store, mail->account, SLICE("INBOX"), false));
	w->mail.engine->ops = whole_ops;
	assert_int_equal(account_commits, 1);
}

static void a_minority_commit_is_found_before_its_dirty_marker_is_cleared(void **state)
{
	struct world *w = *state;
	uint64_t saved_delay_ms = commit_settings.projection_delay_ms;
	commit_settings.projection_delay_ms = 0;
	w->mail.engine->is_shared = true;
	given_an_account_at_rest(w);
	remember_the_account(w);
	given_a_commit_by_a_node_that_is_killed(w);
	given_a_note_so_old_that_it_is_cleared(w);

	given_few_replicas(w);
	struct error *err = commit_sweep(&w->mail.op, w->mail.store->commit);
	size_t owed = commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL);
	w->mail.engine->ops = whole_ops;
	commit_settings.projection_delay_ms = saved_delay_ms;

	assert_null(err);
	assert_int_equal(owed, 0);
	struct engine_rows rows;
	assert_null(engine_scan(w->mail.engine, &w->mail.op, &mailbox_message_table,
		key_message_bucket(&w->mail.op.arena, mail_world_status(&w->mail, "INBOX").id, 1),
		SLICE_NONE, SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
	assert_int_equal(rows.count, 1);
}

/* It must stop however many accounts have dirty markers. */
static void a_sweep_ends_when_the_server_stops(void **state)
{
	struct world *w = *state;
	given_an_account_at_rest(w);
	mail_store_stop_work(w->mail.store);
	struct error *err = commit_sweep(&w->mail.op, w->mail.store->commit);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_CANCELLED);
}

/* ---- Several accounts with unapplied changes ---- */

static unsigned message_writes;

static struct error *count_message_writes(struct engine *engine, struct op *op,
	const struct mutation *mutations, size_t count, enum engine_durability durability)
{
	bool has_message = false;
	for (size_t i = 0; i < count; i++)
		has_message |= mutations[i].table == &mailbox_message_table;
	message_writes += has_message;
	return whole_ops->write(engine, op, mutations, count, durability);
}

/* Counts the writes that apply the logs of two accounts with one new message each. */
static unsigned writes_for_two_accounts(struct world *w, enum fault fault)
{
	static struct engine_ops counting;
	uint64_t saved_delay_ms = commit_settings.projection_delay_ms;
	commit_settings.projection_delay_ms = 0;
	when_appended(w, NULL);
	mail_world_make_account(&w->mail, SLICE("b@example.org"));
	when_appended(w, NULL);
	if (fault)
		fault_on_call(w->mail.engine, FAULT_WRITES, 1, fault);
	whole_ops = w->mail.engine->ops;
	counting = *whole_ops;
	counting.write = count_message_writes;
	w->mail.engine->ops = &counting;
	message_writes = 0;
	commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL);
	w->mail.engine->ops = whole_ops;
	commit_settings.projection_delay_ms = saved_delay_ms;
	return message_writes;
}

static size_t rows_of_inbox(struct world *w)
{
	struct engine_rows rows;
	assert_null(engine_scan(w->mail.engine, &w->mail.op, &mailbox_message_table,
		key_message_bucket(&w->mail.op.arena, mail_world_status(&w->mail, "INBOX").id, 1),
		SLICE_NONE, SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
	return rows.count;
}

static void projections_of_several_accounts_are_written_together(void **state)
{
	struct world *w = *state;
	struct account_id first = w->mail.account;
	assert_int_equal(writes_for_two_accounts(w, FAULT_NONE), 1);
	assert_int_equal(rows_of_inbox(w), 1);
	w->mail.account = first;
	assert_int_equal(rows_of_inbox(w), 1);
}

static void accounts_that_cannot_be_written_together_are_written_apart(void **state)
{
	struct world *w = *state;
	struct account_id first = w->mail.account;
	assert_int_equal(writes_for_two_accounts(w, FAULT_REFUSED), 3);
	assert_int_equal(rows_of_inbox(w), 1);
	w->mail.account = first;
	assert_int_equal(rows_of_inbox(w), 1);
}

/* ---- Another node that commits whenever this one waits ---- */

static struct world *racing;
static struct mail_store *elsewhere;
static uint64_t now_ns;

static uint64_t racing_monotonic_ns(void)
{
	return now_ns += NS_PER_MS;
}

static uint64_t racing_realtime_us(void)
{
	return now_ns / 1000;
}

static void racing_random(void *bytes, size_t len)
{
	static uint8_t next;
	for (size_t i = 0; i < len; i++)
		((uint8_t *)bytes)[i] = ++next;
}

static void commit_elsewhere(void)
{
	struct mail_store *here = racing->mail.store;
	struct append_result result = racing->result;
	racing->mail.store = elsewhere;
	when_appended(racing, NULL);
	assert_null(racing->err);
	racing->mail.store = here;
	racing->result = result;
}

/* The other node yields too, and no node commits during that nested sleep. */
static void racing_sleep(uint64_t monotonic_ns)
{
	static bool is_elsewhere;
	now_ns = monotonic_ns;
	if (is_elsewhere)
		return;
	is_elsewhere = true;
	commit_elsewhere();
	is_elsewhere = false;
}

static void racing_yield(void)
{
	fail();
}

static void a_change_gets_its_turn_beside_a_busy_node(void **state)
{
	static const struct world_hooks hooks = {.monotonic_ns = racing_monotonic_ns,
		.realtime_us = racing_realtime_us,
		.random_bytes = racing_random,
		.yield = racing_yield,
		.sleep_until = racing_sleep};
	struct world *w = racing = *state;
	now_ns = clock_monotonic_ns();
	w->mail.engine->is_shared = true;
	elsewhere = mail_store_new(w->mail.engine, w->mail.ledger, w->mail.blobs);
	mail_repair_attach(elsewhere);
	world_hooks = &hooks;
	when_appended(w, NULL);
	struct error *first = w->err;
	commit_elsewhere();
	when_appended(w, NULL);
	world_hooks = NULL;
	assert_null(first);
	assert_null(w->err);
	mail_store_free(elsewhere);
}

/* ---- An account that changes flags fast ---- */

static uint64_t standing_ns(void)
{
	return now_ns;
}

static void when_reflagged(struct mail_world *mail, unsigned times)
{
	struct flag_result result;
	struct uid_set first = {.arena = &mail->op.arena};
	struct mailbox_id inbox = mail_world_status(mail, "INBOX").id;
	uid_set_add(&first, 1);
	for (unsigned i = 0; i < times; i++) {
		struct flag_change change = {
			.mode = i % 2 ? FLAGS_REMOVE : FLAGS_ADD, .flags = FLAG_SEEN};
		assert_null(mailbox_change_flags(
			&mail->op, mail->store, mail->account, inbox, &first, &change, &result));
	}
}

static unsigned ms_until_applied(struct mail_world *mail)
{
	unsigned ms = 0;
	for (bool is_any = false; !is_any && ms < 5000; ms++) {
		now_ns += NS_PER_MS;
		commit_apply_pending(&mail->op, mail->store->commit, &is_any);
	}
	return ms;
}

static void many_edits_make_the_next_ones_wait_a_second_at_the_most(void **state)
{
	static const struct world_hooks hooks = {.monotonic_ns = standing_ns,
		.realtime_us = racing_realtime_us,
		.random_bytes = racing_random,
		.yield = racing_yield};
	static const unsigned changes[] = {2, 100, 300, 2, 2};
	static const unsigned expected_ms[] = {50, 50, 400, 1000, 50};
	unsigned waited_ms[ARRAY_SIZE(changes)];
	struct world *w = *state;
	uint64_t saved_delay_ms = commit_settings.projection_delay_ms;
	commit_settings.projection_delay_ms = 50;
	w->mail.engine->is_shared = true;
	when_appended(w, NULL);
	now_ns = clock_monotonic_ns();
	world_hooks = &hooks;
	ms_until_applied(&w->mail);
	for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
		when_reflagged(&w->mail, changes[i]);
		waited_ms[i] = ms_until_applied(&w->mail);
	}
	world_hooks = NULL;
	commit_settings.projection_delay_ms = saved_delay_ms;
	assert_memory_equal(waited_ms, expected_ms, sizeof(expected_ms));
}

/* ---- Accounts created by another node ---- */

static struct error *look(struct op *op, const struct head *head, void *context)
{
	return NULL;
}

static void an_account_that_another_node_has_made_is_found_by_a_delivery(void **state)
{
	struct world *w = *state;
	struct mail_world other = w->mail;
	w->mail.engine->is_shared = true;
	other.account = w->mail.account = (struct account_id){uuid_v7()};
	/* This node looks the account up before it exists. */
	assert_non_null(
		commit_read(&w->mail.op, w->mail.store->commit, w->mail.account, look, NULL));
	other.store = mail_store_new(w->mail.engine, w->mail.ledger, w->mail.blobs);
	mail_repair_attach(other.store);
	assert_null(mail_store_make_account(
		&w->mail.op, other.store, other.account, SLICE("b@example.org")));
	w->mail.op.begun_ns = clock_monotonic_ns(); /* as a new operation */
	when_appended(w, "key");
	assert_null(w->err);
	mail_store_free(other.store);
}

static void a_commit_that_has_left_the_head_is_found_in_the_log(void **state)
{
	struct world *w = *state;
	const struct commit_settings saved = commit_settings;
	struct ledger_entry *entry;
	size_t count;
	bool is_applied;
	given_a_head_in_memory(w);
	given_next_cas_is(w, FAULT_UNCERTAIN_APPLIED);
	commit_settings.resolve_budget_ms = 0;
	when_appended(w, NULL);
	ledger_list(&w->mail.op, w->mail.ledger, &entry, &count);
	assert_int_equal(count, 1);

	when_the_engine_recovers(w);
	commit_settings.tail_entries = 6;
	for (int i = 0; i < 12; i++)
		mail_world_commit_nothing(&w->mail);
	commit_settings = saved;
	assert_true(state_of_account(w).trimmed > entry->modseq);

	assert_null(commit_resolve(&w->mail.op, w->mail.store->commit, entry, &is_applied));
	assert_true(is_applied);
}

enum hole { HOLE_FIRST, HOLE_MIDDLE, HOLE_LAST, HOLE_ALL };

static void resolve_with_hole(struct world *w, enum hole hole)
{
	struct commit_settings saved = commit_settings;
	struct ledger_entry entry = {.operation.uuid = uuid_v7(), .account = w->mail.account};
	struct log_row *rows;
	size_t count;
	bool complete, applied;
	entry.expected_modseq = state_of_account(w).modseq;
	commit_settings.tail_entries = 6;
	for (int i = 0; i < 12; i++)
		mail_world_commit_nothing(&w->mail);
	commit_settings = saved;
	struct account_static at = state_of_account(w);
	assert_null(commit_log_since(&w->mail.op, w->mail.store->commit, w->mail.account,
		entry.expected_modseq, &rows, &count, &complete));
	assert_true(count > 3 && rows[2].modseq < at.trimmed);
	struct mutations lost = {.arena = &w->mail.op.arena};
	const uint64_t chosen = hole == HOLE_LAST ? at.trimmed : rows[hole == HOLE_MIDDLE].modseq;
	for (size_t i = 0; i < count && rows[i].modseq <= at.trimmed; i++)
		if (hole == HOLE_ALL || rows[i].modseq == chosen)
			mutations_delete(&lost, &account_log_table,
				key_log_segment(&w->mail.op.arena, w->mail.account, at.segment),
				key_u64_row(&w->mail.op.arena, rows[i].modseq), rows[i].modseq + 1);
	assert_null(engine_write(w->mail.engine, &w->mail.op, lost.items, lost.count, DURABLE));
	struct error *err = commit_resolve(&w->mail.op, w->mail.store->commit, &entry, &applied);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_UNCERTAIN);
}

static void a_log_with_a_hole_is_no_verdict(void **state)
{
	for (enum hole hole = HOLE_FIRST; hole <= HOLE_ALL; hole++)
		resolve_with_hole(*state, hole);
}

/* ---- A node that stops between two rows of one commit ---- */

static const struct engine_ops *full_ops;
static bool deletions_arrive;

/* Writes only the collection candidates and, optionally, the deletions. */
static struct error *write_some(struct engine *engine, struct op *op,
	const struct mutation *mutations, size_t count, enum engine_durability durability)
{
	struct mutations arrive = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++) {
		const struct mutation *m = &mutations[i];
		if (m->table == &blob_candidate_table)
			mutations_put(
				&arrive, m->table, m->partition, m->key, m->value, m->version);
		else if (deletions_arrive && !m->value.ptr)
			mutations_delete(&arrive, m->table, m->partition, m->key, m->version);
	}
	TRY(full_ops->write(engine, op, arrive.items, arrive.count, durability));
	return arrive.count == count ? NULL : op_fail(op, ERR_UNAVAILABLE, "the rest is late");
}

/* Applies the pending changes in part and runs garbage collection. The other rows arrive later. */
static void when_reclaimed_amidst_a_commit(struct world *w, bool with_deletions)
{
	struct engine *engine = w->mail.engine;
	struct engine_ops some_ops = *engine->ops;
	full_ops = engine->ops;
	some_ops.write = write_some;
	engine->ops = &some_ops;
	deletions_arrive = with_deletions;
	commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL);
	engine->ops = full_ops;
	size_t removed;
	assert_null(
		mail_store_collect_garbage(&w->mail.op, w->mail.store, 0, NULL, NULL, &removed));
	assert_int_equal(removed, 0);
	clock_sleep_ns(200 * NS_PER_MS); /* longer than the retry delay */
}

static struct mailbox_id mailbox_named(struct world *w, const char *path)
{
	return mail_world_status(&w->mail, path).id;
}

static void a_half_applied_move_is_not_reclaimed(void **state)
{
	struct world *w = *state;
	struct uid_set uids = {.arena = &w->mail.op.arena};
	struct copy_result moved;
	struct message *messages;
	struct slice content;
	size_t count;
	when_appended(w, NULL);
	while (commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL))
		clock_sleep_ns(100 * NS_PER_MS);
	uid_set_add(&uids, w->result.uid);
	assert_null(mailbox_move(&w->mail.op, w->mail.store, w->mail.account,
		mailbox_named(w, "INBOX"), &uids, mailbox_named(w, "Archive"), &moved));
	when_reclaimed_amidst_a_commit(w, true);
	when_everything_is_reclaimed(w);
	uid_set_add(&uids, moved.to[0]);
	assert_null(mailbox_messages(&w->mail.op, w->mail.store, w->mail.account,
		mailbox_named(w, "Archive"), &uids, &messages, &count));
	assert_int_equal(count, 1);
	assert_null(
		message_content(&w->mail.op, w->mail.store, &messages[0], 0, UINT64_MAX, &content));
}

static void a_half_applied_expunge_leaves_nothing(void **state)
{
	struct world *w = *state;
	struct uid_set uids = {.arena = &w->mail.op.arena};
	struct expunge_result expunged;
	when_appended(w, NULL);
	while (commit_apply_pending(&w->mail.op, w->mail.store->commit, NULL))
		clock_sleep_ns(100 * NS_PER_MS);
	uid_set_add(&uids, w->result.uid);
	assert_null(mailbox_expunge(&w->mail.op, w->mail.store, w->mail.account,
		mailbox_named(w, "INBOX"), &uids, false, &expunged));
	when_reclaimed_amidst_a_commit(w, false);
	when_everything_is_reclaimed(w);
	assert_int_equal(blobs_stored(w), 0);
}

static const struct engine_ops *answering;

/* The head is loaded with a scan, so this refuses only the read that follows a verdict. */
static struct error *refuse_serial_get(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice key, enum read_level level,
	bool *ret_found, struct engine_row *ret_row)
{
	if (level == READ_SERIAL)
		return op_fail(op, ERR_UNAVAILABLE, "no quorum");
	return answering->get(engine, op, table, partition, key, level, ret_found, ret_row);
}

static void a_resolved_commit_is_acknowledged_only_when_a_quorum_has_it(void **state)
{
	static struct engine_ops ops;
	struct world *w = *state;
	w->mail.engine->is_shared = true;
	commit_settings.resolve_budget_ms = 30;
	answering = w->mail.engine->ops;
	ops = *answering;
	ops.get = refuse_serial_get;
	w->mail.engine->ops = &ops;

	/* The ledger resolves one entry by itself, and several by one read of the log. */
	for (size_t count = 1; count <= 2; count++) {
		given_next_cas_is(w, FAULT_UNCERTAIN_APPLIED);
		when_appended(w, "");
		assert_true(w->err && w->err->kind == ERR_UNCERTAIN);
		assert_non_null(commit_resolve_pending(&w->mail.op, w->mail.store->commit, 0, 1));
		assert_int_equal(ledger_length(w->mail.ledger), count);
	}

	w->mail.engine->ops = answering;
	when_the_resolver_runs(w);
	assert_int_equal(ledger_length(w->mail.ledger), 0);
	then_the_mailbox_holds(w, 2);
}

static void a_deletion_that_is_resolved_later_is_finished_without_a_sweep(void **state)
{
	struct world *w = *state;
	struct mailbox_id id;
	struct append_result result;
	struct vault_message deleted;
	const struct append_request request = {
		.account = w->mail.account, .path = SLICE("Work"), .content = SLICE("a\r\n")};
	assert_null(
		mailbox_create(&w->mail.op, w->mail.store, w->mail.account, request.path, 0, &id));
	assert_null(mailbox_append(&w->mail.op, w->mail.store, &request, &result));

	given_next_cas_is(w, FAULT_UNCERTAIN_APPLIED);
	given_reads_fail(w);
	struct error *err =
		mailbox_delete(&w->mail.op, w->mail.store, w->mail.account, request.path, NULL);
	assert_true(err && err->kind == ERR_UNCERTAIN);

	when_the_engine_recovers(w);
	when_the_resolver_runs(w);
	commit_finish_pending(&w->mail.op, w->mail.store->commit);
	assert_null(
		vault_get(&w->mail.op, w->mail.store, w->mail.account, result.message, &deleted));
}

int main(void)
{
#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		SCENARIO(an_uncertain_append_that_was_applied_is_ok),
		SCENARIO(an_uncertain_append_that_was_not_applied_is_sent_again),
		SCENARIO(an_append_that_may_surface_later_is_there_once),
		SCENARIO(an_uncertain_append_keeps_its_blob_until_the_truth_is_known),
		SCENARIO(an_uncertain_append_that_was_not_applied_leaks_nothing),
		SCENARIO(the_retry_of_an_uncertain_delivery_is_no_duplicate),
		SCENARIO(the_retry_of_a_lost_delivery_delivers),
		SCENARIO(a_refused_append_is_certain),
		SCENARIO(content_whose_put_is_uncertain_becomes_a_candidate),
		SCENARIO(a_failed_candidate_write_is_counted_and_retried),
		SCENARIO(orphaned_content_is_collected),
		SCENARIO(orphaned_shared_content_is_collected),
		SCENARIO(content_given_up_in_the_microsecond_of_a_commit_is_reclaimed),
		SCENARIO(a_commit_is_not_sent_long_after_its_content_was_put),
		SCENARIO(reads_are_right_while_no_projection_can_be_written),
		SCENARIO(what_was_copied_ahead_is_trimmed_without_a_write),
		SCENARIO(the_map_follows_once_an_account_is_quiet),
		SCENARIO(what_is_in_memory_is_shown_and_decides_nothing),
		SCENARIO(what_is_known_to_be_old_is_not_shown),
		SCENARIO(a_change_gets_its_turn_beside_a_busy_node),
		SCENARIO(an_account_that_another_node_has_made_is_found_by_a_delivery),
		SCENARIO(a_delivery_does_not_read_back_what_was_just_trimmed),
		SCENARIO(the_applier_does_not_read_back_what_was_just_trimmed),
		SCENARIO(a_retry_is_known_when_its_row_has_left_the_memory),
		SCENARIO(one_reading_of_an_account_decides_all_its_entries),
		SCENARIO(a_commit_that_has_left_the_head_is_found_in_the_log),
		SCENARIO(a_log_with_a_hole_is_no_verdict),
		SCENARIO(a_half_applied_move_is_not_reclaimed),
		SCENARIO(a_half_applied_expunge_leaves_nothing),
		SCENARIO(tidy_keeps_the_content_of_a_minority_commit),
		SCENARIO(accounts_that_cannot_be_read_do_not_end_a_round),
		SCENARIO(a_mail_is_not_there_because_another_try_is_about_to_put_it),
		SCENARIO(a_noop_is_acknowledged_only_after_a_commit),
		SCENARIO(a_minority_commit_is_found_before_its_dirty_marker_is_cleared),
		SCENARIO(a_sweep_ends_when_the_server_stops),
		SCENARIO(projections_of_several_accounts_are_written_together),
		SCENARIO(accounts_that_cannot_be_written_together_are_written_apart),
		SCENARIO(many_edits_make_the_next_ones_wait_a_second_at_the_most),
		SCENARIO(a_resolved_commit_is_acknowledged_only_when_a_quorum_has_it),
		SCENARIO(a_deletion_that_is_resolved_later_is_finished_without_a_sweep),
	};
	const struct CMUnitTest about_content[] = {
		SCENARIO(an_uncertain_append_keeps_its_blob_until_the_truth_is_known),
		SCENARIO(an_uncertain_append_that_was_not_applied_leaks_nothing),
		SCENARIO(a_refused_append_is_certain),
		SCENARIO(content_whose_put_is_uncertain_becomes_a_candidate),
		SCENARIO(orphaned_content_is_collected),
	};
	int failed = cmocka_run_group_tests_name("uncertain", tests, NULL, NULL);
	content_is_inline = true;
	return failed + cmocka_run_group_tests_name("uncertain, inline", about_content, NULL, NULL);
}
