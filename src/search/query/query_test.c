/* Filters, sorts, pages and threads a mailbox without a protocol front end. */

#include "testing/test.h"

#include "search/query/page.h"
#include "search/query/sort.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

struct world {
	struct mail_world mail;
	struct query query;
	struct query_run run;
	struct snapshot *snapshot;
	struct query_pace pace;
	unsigned steps;
};

static bool ends_every_step(const struct query_pace *pace)
{
	return true;
}

static struct error *go_on(struct op *op, const struct query_pace *pace)
{
	return NULL;
}

static struct error *cancel(struct op *op, const struct query_pace *pace)
{
	return op_fail(op, ERR_CANCELLED, "cancelled");
}

static struct search_node *node(struct world *w, enum search_kind kind)
{
	struct search_node *made = ARENA_NEW(&w->mail.op.arena, struct search_node);
	search_node_init(made, kind);
	return made;
}

static struct search_node *text(
	struct world *w, enum search_kind kind, const char *field, const char *wanted)
{
	struct search_node *made = node(w, kind);
	made->field = slice_from_cstr(field);
	search_node_set_text(&w->mail.op.arena, made, slice_from_cstr(wanted), false);
	return made;
}

static int set_up(void **state)
{
	static const char *const messages[] = {
		"Message-ID: <1@x>\r\nFrom: carol@x\r\nSubject: Plan\r\n\r\napples\r\n",
		"Message-ID: <2@x>\r\nFrom: alice@x\r\nSubject: Lunch\r\n\r\npears\r\n",
		"References: <1@x>\r\nFrom: bob@x\r\nSubject: Re: Plan\r\n\r\nApples too\r\n",
	};
	struct world *w = HEAP_NEW(struct world);
	*w = (struct world){.pace = {ends_every_step, go_on}};
	mail_world_open(&w->mail, memory_engine_new(true), NULL, 0);
	mail_world_make_account(&w->mail, SLICE("alice@example.org"));
	for (size_t i = 0; i < ARRAY_SIZE(messages); i++) {
		struct append_result result;
		const struct append_request request = {.account = w->mail.account,
			.path = SLICE("INBOX"),
			.content = slice_from_cstr(messages[i]),
			.flags = i == 0 ? FLAG_SEEN : 0};
		assert_null(mailbox_append(&w->mail.op, w->mail.store, &request, &result));
	}
	struct mailbox_id inbox = mail_world_status(&w->mail, "INBOX").id;
	w->query.scope = (struct query_scope){
		.store = w->mail.store, .account = w->mail.account, .mailbox = inbox};
	assert_null(
		mailbox_snapshot(&w->mail.op, w->mail.store, w->mail.account, inbox, &w->snapshot));
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	snapshot_unref(w->snapshot);
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static void begin(struct world *w, struct search_node *condition)
{
	w->query.filter = node(w, SEARCH_AND);
	search_node_add(w->query.filter, condition);
	query_begin(&w->mail.op, &w->query, w->snapshot, w->snapshot, &w->run);
}

static const char *found(struct world *w, struct search_node *condition)
{
	struct buf out = buf_in(&w->mail.op.arena);
	begin(w, condition);
	w->steps = 0;
	for (bool more = true; more; w->steps++)
		assert_null(query_step(&w->mail.op, &w->run, w->snapshot, &w->pace, &more));
	uid_set_print(w->run.result, &out);
	return arena_cstr(&w->mail.op.arena, buf_as_slice(&out));
}

static struct sorting sorted(struct world *w, const struct sort_order *order)
{
	struct sorting sorting = {.order = order, .run = &w->run};
	assert_string_equal(found(w, node(w, SEARCH_ALL)), "1:3");
	for (bool more = true; more;)
		assert_null(sorting_step(&w->mail.op, &sorting, &w->pace, &more));
	assert_int_equal(sorting.count, 3);
	return sorting;
}

static void conditions_combine(void **state)
{
	struct world *w = *state;
	struct search_node *unseen = node(w, SEARCH_NOFLAG), *both = node(w, SEARCH_AND);
	struct search_node *either = node(w, SEARCH_OR), *neither = node(w, SEARCH_NOT);
	assert_string_equal(found(w, text(w, SEARCH_BODY, NULL, "APPLES")), "1,3");
	unseen->flag = FLAG_SEEN;
	search_node_add(both, text(w, SEARCH_BODY, NULL, "apples"));
	search_node_add(both, unseen);
	assert_string_equal(found(w, both), "3");
	assert_int_equal(w->run.read, 2); /* the snapshot rules out the seen message */
	search_node_add(either, text(w, SEARCH_HEADER, "From", "alice"));
	search_node_add(either, text(w, SEARCH_TEXT, NULL, "too"));
	search_node_add(neither, either);
	assert_string_equal(found(w, neither), "1");
}

static void the_pace_ends_steps_and_cancels(void **state)
{
	struct world *w = *state;
	bool more;
	assert_string_equal(found(w, text(w, SEARCH_BODY, NULL, "s")), "1:3");
	assert_true(w->steps >= 3);
	w->pace.check = cancel;
	begin(w, text(w, SEARCH_BODY, NULL, "s"));
	assert_int_equal(query_step(&w->mail.op, &w->run, w->snapshot, &w->pace, &more)->kind,
		ERR_CANCELLED);
}

static void a_limit_keeps_the_newest(void **state)
{
	struct world *w = *state;
	w->query.limit = 2;
	assert_string_equal(found(w, node(w, SEARCH_ALL)), "2:3");
	assert_int_equal(w->run.limited_to, 2);
}

static void results_are_sorted_and_paged(void **state)
{
	const struct sort_order order = {
		.keys = {{SORT_SUBJECT, true}, {SORT_FROM, false}}, .key_count = 2};
	const struct query_page last_two = {.is_from_end = true, .first = 1, .last = 2};
	struct sorting sorting = sorted(*state, &order);
	uint64_t from, to;
	assert_int_equal(sorting.items[0].uid, 3);
	assert_int_equal(sorting.items[1].uid, 1);
	assert_int_equal(sorting.items[2].uid, 2);
	query_page_bounds(&last_two, sorting.count, &from, &to);
	assert_int_equal(from, 1);
	assert_int_equal(to, 3);
}

static void results_are_threaded(void **state)
{
	struct world *w = *state;
	const struct sort_order order = {.is_thread = true, .algorithm = THREAD_REFERENCES};
	struct sorting sorting = sorted(w, &order);
	const struct thread_node *thread = sorting.threads;
	assert_int_equal(thread->number, 1);
	assert_int_equal(thread->first->number, 3);
	assert_int_equal(thread->next->number, 2);
	assert_null(thread->next->next);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(conditions_combine),
		TEST(the_pace_ends_steps_and_cancels),
		TEST(a_limit_keeps_the_newest),
		TEST(results_are_sorted_and_paged),
		TEST(results_are_threaded),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
