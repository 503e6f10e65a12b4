/* The journal and an undo read a log of several pages. tests/mail/undo tests their rules. */

#include "mail/undo/undo.h"

#include "mail/undo/journal.h"
#include "storage/schema/feature_level.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

/* The journal reads 256 changes at once. The pages of an undo grow from 8 changes to 256. */
#define CHANGES 270

struct world {
	struct mail_world mail;
	uint64_t modseqs[CHANGES];
};

/* Flags each message in a change of its own. */
static int set_up(void **state)
{
	struct world *w = *state = HEAP_NEW(struct world);
	struct mail_world *m = &w->mail;
	mail_world_open(m, memory_engine_new(true), NULL, 0);
	mail_world_make_account(m, SLICE("a@example.org"));
	m->op.actor = (struct actor){.kind = ACTOR_USER, .name = SLICE("a@example.org")};
	const struct append_request request = {.account = m->account,
		.path = SLICE("INBOX"),
		.content = SLICE("Subject: x\r\n\r\n")};
	for (size_t i = 0; i < CHANGES; i++)
		assert_null(mailbox_append(&m->op, m->store, &request, &(struct append_result){0}));

	const struct mailbox_id inbox = mail_world_status(m, "INBOX").id;
	for (uint32_t i = 0; i < CHANGES; i++) {
		struct uid_set uids = {.arena = &m->op.arena};
		struct flag_result result;
		uid_set_add(&uids, i + 1);
		assert_null(mailbox_change_flags(&m->op, m->store, m->account, inbox, &uids,
			&(struct flag_change){FLAGS_ADD, FLAG_SEEN}, &result));
		w->modseqs[i] = result.modseq;
	}
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static void the_journal_lists_each_change_of_several_pages_once(void **state)
{
	struct world *w = *state;
	const struct journal_filter filter = {.since_us = w->modseqs[0], .limit = 2 * CHANGES};
	struct journal_page page;
	assert_null(account_journal(&w->mail.op, w->mail.store, w->mail.account, &filter, &page));
	assert_int_equal(page.count, CHANGES);
	assert_false(page.has_more);
	for (size_t i = 0; i < CHANGES; i++)
		assert_int_equal(page.events[i].at_us, w->modseqs[CHANGES - 1 - i]);
}

static void an_undo_takes_back_the_changes_of_several_pages(void **state)
{
	struct world *w = *state;
	struct mail_world *m = &w->mail;
	const struct undo_request request = {
		.since_us = w->modseqs[0], .until_us = w->modseqs[CHANGES - 1]};
	uint64_t counts[UNDO_COUNT_END] = {0};
	struct undo_report report = {&m->op.arena, counts};
	assert_int_equal(mail_world_status(m, "INBOX").unseen, 0);

	assert_null(account_undo(&m->op, m->store, m->account, &request, &report));
	assert_int_equal(counts[UNDO_FLAGS], CHANGES);
	assert_int_equal(counts[UNDO_KEPT] + counts[UNDO_LOST], 0);
	assert_int_equal(mail_world_status(m, "INBOX").unseen, CHANGES);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_journal_lists_each_change_of_several_pages_once),
		TEST(an_undo_takes_back_the_changes_of_several_pages),
	};
	/* The tail of the log is not read in pages, so it is kept short. */
	commit_settings.tail_entries = 8;
	features_use(FEATURE_LEVEL_LATEST);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
