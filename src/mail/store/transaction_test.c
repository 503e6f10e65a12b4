/* A transaction is one commit, all or nothing, and happens once for its key. */

#include "mail/store/transaction.h"

#include "base/log.h"
#include "base/metric.h"
#include "mail/repair/repair.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/maintenance.h"

#define KEY SLICE("0123456789abcdef0123456789abcdef")

static void open_world(struct mail_world *w, bool is_atomic)
{
	struct append_result result;
	log_set_level(LOG_LEVEL_ERROR + 1);
	mail_world_open(w, fault_engine_new(memory_engine_new(is_atomic), 1), NULL, 0);
	mail_world_make_account(w, SLICE("a@example.org"));
	const struct append_request old = {
		.account = w->account, .path = SLICE("Drafts"), .content = SLICE("old\r\n")};
	assert_null(mailbox_append(&w->op, w->store, &old, &result));
}

static void then_counts_are(struct mail_world *w, const char *expected)
{
	static const char *const paths[] = {"INBOX", "Archive", "Sent", "Drafts", "Junk"};
	struct buf counts = buf_in(&w->op.arena);
	struct account_repair_report report;
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		struct mailbox_status status = mail_world_status(w, paths[i]);
		buf_printf(&counts, "%s%u/%u", i ? " " : "", status.messages, status.unseen);
	}
	assert_string_equal(arena_cstr(&w->op.arena, buf_as_slice(&counts)), expected);
	assert_null(mail_store_repair(&w->op, w->store, w->account, true, &report));
	assert_int_equal(
		report.rows.fixed + report.maps_fixed + report.counts_wrong + report.content_lost,
		0);
}

#define BEFORE "0/0 0/0 0/0 1/1 0/0"
#define AFTER "1/1 1/1 1/0 0/0 0/0"

/* The last step changes nothing, so an earlier row has to carry the key. */
static struct error *when_all_kinds_run(
	struct mail_world *w, bool has_bad_target, bool *ret_was_done)
{
	struct uid_set first = {.arena = &w->op.arena};
	uid_set_add(&first, 1);
	struct mailbox_id drafts = mail_world_status(w, "Drafts").id;
	struct mailbox_id sent =
		has_bad_target ? (struct mailbox_id){uuid_v7()} : mail_world_status(w, "Sent").id;
	struct mail_step steps[7] = {
		{MAIL_APPEND, {.path = SLICE("INBOX"), .content = SLICE("new\r\n")}},
		{MAIL_COPY, .of_append = &steps[0], .to = mail_world_status(w, "Archive").id},
		{MAIL_APPEND, {.path = SLICE("Junk"), .content = SLICE("junk\r\n")}},
		{MAIL_CHANGE_FLAGS, .mailbox = drafts, .uids = &first,
			.flags = {FLAGS_ADD, FLAG_SEEN}},
		{MAIL_MOVE, .mailbox = drafts, .uids = &first, .to = sent},
		{MAIL_EXPUNGE, .of_append = &steps[2]},
		{MAIL_EXPUNGE, .mailbox = drafts, .uids = &first},
	};
	struct mail_transaction transaction = {w->account, KEY, steps, ARRAY_SIZE(steps)};
	TRY(mailbox_transact(&w->op, w->store, &transaction));
	*ret_was_done = transaction.was_done_before;
	if (!*ret_was_done)
		assert_true(steps[1].copied.count == 1 && steps[4].copied.to[0] == 1 &&
			    !steps[6].expunged.modseq);
	return NULL;
}

static void all_steps_are_one_commit_and_happen_once(void **state)
{
	for (int is_atomic = 0; is_atomic < 2; is_atomic++) {
		struct mail_world w = {0};
		const struct metric *commits = metric_find("holdfast_commits_total");
		bool was_done = false;
		open_world(&w, is_atomic);
		int64_t before = metric_value(commits);
		assert_null(when_all_kinds_run(&w, false, &was_done));
		assert_false(was_done);
		assert_int_equal(metric_value(commits), before + 1);
		/* The key is found in the log first, and in its own row after a restart. */
		for (int round = 0; round < 2; round++) {
			assert_null(when_all_kinds_run(&w, false, &was_done));
			assert_true(was_done);
			then_counts_are(&w, AFTER);
			mail_world_commit_nothing(&w);
			mail_world_restart(&w);
		}
		mail_world_close(&w);
	}
}

static void a_step_that_fails_undoes_the_earlier_ones(void **state)
{
	struct mail_world w = {0};
	bool was_done = false;
	open_world(&w, false);
	assert_int_equal(when_all_kinds_run(&w, true, &was_done)->kind, ERR_NOT_FOUND);
	then_counts_are(&w, BEFORE);
	assert_null(when_all_kinds_run(&w, false, &was_done));
	assert_false(was_done);
	then_counts_are(&w, AFTER);
	mail_world_close(&w);
}

static void a_retry_after_any_fault_applies_it_once(void **state)
{
	static const enum fault faults[] = {
		FAULT_REFUSED, FAULT_UNCERTAIN_APPLIED, FAULT_UNCERTAIN_NOT_APPLIED};
	uint64_t budget_ms = commit_settings.resolve_budget_ms;
	commit_settings.resolve_budget_ms = 0;
	for (size_t f = 0; f < ARRAY_SIZE(faults); f++)
		for (unsigned n = 1; n <= 6; n++) {
			struct mail_world w = {0};
			bool was_done = false;
			open_world(&w, false);
			fault_on_call(w.engine, FAULT_WRITES | FAULT_CAS, n, faults[f]);
			struct error *err = when_all_kinds_run(&w, false, &was_done);
			fault_on_call(w.engine, 0, 0, FAULT_NONE);
			if (err)
				assert_null(when_all_kinds_run(&w, false, &was_done));
			then_counts_are(&w, AFTER);
			mail_world_close(&w);
		}
	commit_settings.resolve_budget_ms = budget_ms;
}

static void a_transaction_that_is_too_large_is_refused(void **state)
{
	struct mail_world w = {0};
	open_world(&w, true);
	struct uid_set many = {.arena = &w.op.arena};
	uid_set_add_range(&many, 1, 1001);
	struct mail_step step = {
		MAIL_EXPUNGE, .mailbox = mail_world_status(&w, "Drafts").id, .uids = &many};
	struct mail_transaction transaction = {.account = w.account, .steps = &step, .count = 1};
	assert_int_equal(mailbox_transact(&w.op, w.store, &transaction)->kind, ERR_LIMIT);
	then_counts_are(&w, BEFORE);
	mail_world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_steps_are_one_commit_and_happen_once),
		cmocka_unit_test(a_step_that_fails_undoes_the_earlier_ones),
		cmocka_unit_test(a_retry_after_any_fault_applies_it_once),
		cmocka_unit_test(a_transaction_that_is_too_large_is_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
