/* A recall reaches the hits and the waiting copies beyond the first page. */

#include "jobs/task/search_kinds.h"

#include "base/log.h"
#include "jobs/recall/waiting.h"
#include "jobs/task/task_private.h"
#include "mta/queue/steps.h"
#include "mta/repository/repository.h"
#include "storage/schema/feature_level.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "users/directory/accounts.h"

#define CONTENT SLICE("Subject: Invoice\r\n\r\n")

struct world {
	struct mail_world mail;
	struct search_user user;
};

static int set_up(void **state)
{
	struct world *w = *state = HEAP_NEW(struct world);
	mail_world_open(&w->mail, memory_engine_new(true), NULL, 0);
	mail_world_make_account(&w->mail, SLICE("a@example.org"));
	w->user = (struct search_user){w->mail.store, accounts_new(w->mail.store),
		{.id = uuid_v7(), .row.terms = SLICE("subject:invoice")}, RANK_SERVER};
	assert_null(search_record_parse_terms(&w->mail.op, &w->user.search));
	assert_null(search_record_put(&w->mail.op, w->mail.engine, &w->user.search));
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	accounts_free(w->user.accounts);
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static struct uuid given_message(struct mail_world *m)
{
	const struct append_request request = {
		.account = m->account, .path = SLICE("INBOX"), .content = CONTENT};
	struct append_result result;
	assert_null(mailbox_append(&m->op, m->store, &request, &result));
	return result.message.uuid;
}

/* Returns the number of hits that the task reports as recalled. */
static uint64_t when_recalled(struct world *w)
{
	struct task_run run = {.store = w->mail.store,
		.accounts = w->user.accounts,
		.kind = task_kind_find(SLICE("mail-recall")),
		.task = &(struct task){.input = search_user_encode(&w->mail.op.arena, &w->user)}};
	for (bool more = true; more;) {
		AUTO_OP(op, "step");
		assert_null(task_recall_step(&op, &run, &more));
	}
	task_recall_end(&run);
	buf_done(&run.cursor);
	buf_done(&run.findings);
	return run.counts[task_count_index(run.kind, "recalled")];
}

/* Only the hits around the end of the first page still have a message. They have no digest, so the
 * recall cannot find a skipped one as a copy of another. */
static void a_recall_loads_every_page_of_hits(void **state)
{
	enum { RECALLED_BEFORE = 999, HITS = 1002 }; /* A page has 1,000 hits. */
	struct world *w = *state;
	struct mail_world *m = &w->mail;
	struct search_hit *hits = ARENA_ARRAY(&m->op.arena, struct search_hit, HITS);
	for (size_t i = 0; i < HITS; i++) {
		const bool is_gone = i < RECALLED_BEFORE;
		hits[i] = (struct search_hit){
			uuid_v7(), {.account = m->account.uuid,
					   .message = is_gone ? uuid_v7() : given_message(m),
					   .state = is_gone ? HIT_RECALLED : HIT_FOUND}};
	}
	assert_null(search_hits_put(&m->op, m->engine, w->user.search.id, hits, HITS, DURABLE));

	assert_int_equal(when_recalled(w), HITS);
	assert_int_equal(mail_world_status(m, "INBOX").messages, 0);
}

static struct queue_route route(struct op *op, void *context, struct slice sender,
	struct slice recipient, struct slice name)
{
	return (struct queue_route){.destination = SLICE("example.net")};
}

static void every_page_of_waiting_copies_is_counted(void **state)
{
	enum { COPIES = 102 }; /* A page has 100 mails. */
	struct world *w = *state;
	struct op *op = &w->mail.op;
	struct queue *queue = queue_new(w->mail.store, "node", &(struct queue_carrier){route});
	const struct repository_mail held = {
		.recipients = &(struct repository_recipient){SLICE("a@example.org")},
		.recipient_count = 1,
		.content = CONTENT};
	assert_null(queue_keep_leases(op, queue));
	for (size_t i = 0; i < COPIES; i++) {
		struct queue_target target = {.recipient.address = SLICE("x@example.net")};
		struct queue_request request = {
			.id = uuid_v7(), .content = CONTENT, .targets = &target, .target_count = 1};
		assert_null(queue_add(op, queue, &request));
		assert_null(repository_store(
			op, w->mail.store, SLICE(REPOSITORY_QUARANTINE), &held, NULL));
	}

	struct waiting_copies copies;
	assert_null(search_count_waiting(op, &w->user, queue, &copies));
	assert_int_equal(copies.queued, COPIES);
	assert_int_equal(copies.quarantined, COPIES);
	assert_true(copies.is_complete);
	queue_free(queue);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_recall_loads_every_page_of_hits),
		TEST(every_page_of_waiting_copies_is_counted),
	};
	/* The lease outlasts the test, which does not renew it. */
	queue_config = (struct queue_config){.lifetime_ms = 86400000, .lease_ms = 900000};
	features_use(FEATURE_LEVEL_LATEST);
	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
