/* The scrub of a cluster, whose steps run here without a runner. */

#include "jobs/task/task_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "storage/cluster/nodes.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

#define ACCOUNTS 40
/* The rows that the scrub expects for all of them. */
#define ROWS (ACCOUNTS * 11 * 5)

/* Two nodes, of which none takes a part. Each account has lost a row that no map shows. */
static int set_up(void **state)
{
	struct mail_world *w = HEAP_NEW(struct mail_world);
	log_set_level(LOG_LEVEL_ERROR);
	mail_world_open(w, memory_engine_new(true), NULL, 0);
	for (int i = 0; i < ACCOUNTS; i++) {
		struct append_result result;
		mail_world_make_account(w, slice_printf(&w->op.arena, "u%d@example.org", i));
		const struct append_request request = {
			.account = w->account, .path = SLICE("INBOX"), .content = SLICE("a\r\n")};
		assert_null(mailbox_append(&w->op, w->store, &request, &result));
		mail_world_lose_location(w, result.message);
	}
	w->engine->is_shared = true;
	for (int i = 0; i < 2; i++)
		assert_null(node_announce(
			&w->op, w->engine, &(struct node_info){.id = uuid_v7(), .collect_ms = 1}));
	/* One row per second, for a quarter of the interval: at least an eighth of a part. */
	mail_settings.watch_rate = 10;
	task_intervals.scrub_ms = (ROWS / 8 + 1) * UINT64_C(4000);
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	mail_world_close(*state);
	free(*state);
	return 0;
}

/* Returns how many rows it has repaired. */
static uint64_t scrub(struct mail_world *w)
{
	struct task task = {.kind = SLICE("scrub"), .state = TASK_DONE};
	struct task_run run = {.store = w->store,
		.accounts = accounts_new(w->store),
		.kind = task_kind_find(task.kind),
		.task = &task,
		.id = uuid_v7(),
		.cursor = buf_heap(),
		.findings = buf_heap()};
	struct uuid id;
	for (bool more = true; more;) {
		AUTO_OP(op, "step");
		assert_null(run.kind->step(&op, &run, &more));
	}
	assert_int_equal(run.counts[task_count_index(run.kind, "accounts")], ACCOUNTS);
	task.cursor = buf_as_slice(&run.cursor);
	assert_null(task_record(&w->op, w->engine, &task, &id));
	buf_done(&run.cursor);
	buf_done(&run.findings);
	accounts_free(run.accounts);
	return run.counts[task_count_index(run.kind, "fixed")];
}

static void the_samples_cover_every_account_in_rotation(void **state)
{
	uint64_t fixed = scrub(*state);
	assert_true(fixed < ACCOUNTS);
	for (int round = 1; round < 8; round++)
		fixed += scrub(*state);
	assert_int_equal(fixed, ACCOUNTS);
}

static void a_single_server_is_scrubbed_whole(void **state)
{
	struct mail_world *w = *state;
	w->engine->is_shared = false;
	assert_int_equal(scrub(w), ACCOUNTS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_samples_cover_every_account_in_rotation),
		TEST(a_single_server_is_scrubbed_whole),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
