/* Tests dead letters of the search index, with an index that rejects chosen messages. */

#include "testing/test.h"

#include "testing/scratch.h"
#include "events/consumer/consumer_private.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "search/index/fts5/fts5.h"
#include "testing/mail_world.h"

#define PATIENCE_NS (120 * NS_PER_S)

static const struct index_ops *good_ops;

/* What the index rejects. */
static enum { NOTHING, POISON, THIS_ACCOUNT } picky;
static atomic_uint faults;

struct world {
	struct mail_world m;
	struct index *index;
	struct search *search;
	struct consumers *consumers;
};

static bool is_poisoned(const struct index_add *add)
{
	struct slice body = add->texts ? add->texts->fields[TEXT_BODY] : SLICE_NONE;
	return slice_find(body, SLICE("poison")) < body.len;
}

static struct error *apply(struct index *index, struct op *op, struct account_id account,
	const struct index_batch *batch)
{
	if (picky == THIS_ACCOUNT) {
		faults++;
		return op_fail(op, ERR_INTERNAL, "it fails by this account");
	}
	for (size_t i = 0; picky == POISON && i < batch->added_count; i++)
		if (is_poisoned(&batch->added[i]))
			return op_fail(op, ERR_INVALID, "this cannot be in an index");
	return good_ops->apply(index, op, account, batch);
}

static int set_up(void **state)
{
	static struct index_ops ops;
	struct world *w = HEAP_NEW(struct world);
	picky = POISON;
	mail_world_open(&w->m, fault_engine_new(memory_engine_new(true), 7), NULL, 0);
	mail_world_make_account(&w->m, SLICE("alice@example.org"));
	const struct fts5_options options = {.folder = scratch_path(&w->m.op.arena),
		.open_files = 4,
		.rules = search_texts_rules()};
	assert_null(fts5_open(&w->m.op, &options, &w->index));
	good_ops = w->index->ops;
	ops = *good_ops;
	ops.apply = apply;
	w->index->ops = &ops;
	w->search = search_new(w->m.store, w->index);
	w->consumers = consumers_new(w->m.store);
	consumers_keep_for_search(w->consumers, w->search);
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	search_stop(w->search);
	consumers_free(w->consumers);
	search_free(w->search);
	mail_world_close(&w->m);
	free(w);
	return 0;
}

static void check(struct world *w, struct error *err)
{
	if (err)
		fail_msg("%s", error_chain(&w->m.op.arena, err));
}

static void append(struct world *w, const char *body)
{
	struct append_result result;
	struct append_request request = {.account = w->m.account,
		.path = SLICE("INBOX"),
		.content = slice_printf(&w->m.op.arena, "Subject: one\r\n\r\n%s\r\n", body)};
	check(w, mailbox_append(&w->m.op, w->m.store, &request, &result));
}

static void catch_up(struct world *w)
{
	check(w, search_catch_up(&w->m.op, w->search, w->m.account));
}

static struct verify_report verify(struct world *w, enum verify_mode mode)
{
	struct verify_report report = {0};
	const struct verify_scope scope = {.mode = mode};
	check(w, search_verify(&w->m.op, w->search, w->m.account, &scope, &report));
	return report;
}

static size_t letters(struct world *w, struct letter **ret_letters)
{
	const struct letter_filter filter = {
		.consumer = SLICE(SEARCH_CONSUMER), .address = SLICE("alice@example.org")};
	size_t count;
	bool more;
	check(w, letters_list(&w->m.op, w->consumers, &filter, SLICE_NONE, 100, ret_letters, &count,
			 &more));
	return count;
}

static size_t letter_count(struct world *w)
{
	struct letter *all;
	return letters(w, &all);
}

static struct letter only_letter(struct world *w)
{
	struct letter *all;
	assert_int_equal(letters(w, &all), 1);
	return all[0];
}

static struct letter given_a_letter(struct world *w)
{
	append(w, "apples");
	append(w, "poison");
	append(w, "pears");
	catch_up(w);
	return only_letter(w);
}

static enum delivery redeliver(struct world *w, const struct letter *letter)
{
	struct consumer_outcome outcome;
	check(w, letter_redeliver(&w->m.op, w->consumers, letter, &outcome));
	return outcome.delivery;
}

static bool is_proposed(struct world *w, uint32_t uid, struct slice needle)
{
	struct snapshot *snapshot;
	struct search_narrowing narrowing;
	check(w, mailbox_snapshot(&w->m.op, w->m.store, w->m.account,
			 mail_world_status(&w->m, "INBOX").id, &snapshot));
	search_narrow(
		&w->m.op, w->search, w->m.account, snapshot, INDEX_ALL_FIELDS, needle, &narrowing);
	snapshot_unref(snapshot);
	return !search_is_left_out(&narrowing, uid);
}

static void what_the_index_refuses_is_a_letter_and_holds_up_nothing(void **state)
{
	struct world *w = *state;
	struct letter found, letter = given_a_letter(w);
	assert_int_equal(letter.uid, 2);
	assert_int_equal(letter.row.attempts, 1);
	assert_true(slice_equal(letter.row.path, SLICE("INBOX")));
	assert_non_null(strstr(arena_cstr(&w->m.op.arena, letter.row.last_error), "cannot be"));
	struct slice name = letter_name(&w->m.op.arena, &letter);
	check(w, letter_get(&w->m.op, w->consumers, name, &found));
	assert_true(slice_equal(letter_name(&w->m.op.arena, &found), name));
	assert_true(is_proposed(w, 2, SLICE("nowhere")));
	assert_false(is_proposed(w, 1, SLICE("nowhere")));
	assert_false(is_proposed(w, 3, SLICE("nowhere")));
	check(w, letters_count(&w->m.op, w->consumers));
	assert_int_equal(consumers_letters(w->consumers), 1);
}

/* Removes the first message's content. */
static struct message_id lose_content(struct world *w)
{
	struct uid_set uids;
	struct message *messages;
	size_t count;
	uid_set_init(&uids, &w->m.op.arena);
	uid_set_add(&uids, 1);
	check(w, mailbox_messages(&w->m.op, w->m.store, w->m.account,
			 mail_world_status(&w->m, "INBOX").id, &uids, &messages, &count));
	check(w, blob_remove(w->m.blobs, &w->m.op, messages[0].blob_id));
	return messages[0].id;
}

static void content_that_cannot_be_read_is_a_letter(void **state)
{
	struct world *w = *state;
	append(w, "apples");
	struct message_id lost = lose_content(w);
	catch_up(w);
	struct letter letter = only_letter(w);
	assert_true(uuid_equal(letter.row.message_id, lost.uuid));
	assert_int_equal(redeliver(w, &letter), DELIVERY_FAILED);
	assert_int_equal(only_letter(w).row.attempts, 2);
}

/* Otherwise a letter would be settled and written again in every round. */
static void what_the_index_has_is_no_letter_when_its_content_is_lost(void **state)
{
	struct world *w = *state;
	append(w, "apples");
	catch_up(w);
	lose_content(w);
	assert_int_equal(verify(w, VERIFY_REPAIRS).unreadable, 1);
	assert_int_equal(letter_count(w), 0);
	assert_false(is_proposed(w, 1, SLICE("nowhere")));
}

static void a_letter_is_redelivered_when_the_index_takes_it(void **state)
{
	struct world *w = *state;
	struct letter letter = given_a_letter(w);
	assert_int_equal(redeliver(w, &letter), DELIVERY_FAILED);
	letter = only_letter(w);
	assert_int_equal(letter.row.attempts, 2);
	picky = NOTHING;
	assert_int_equal(redeliver(w, &letter), DELIVERY_DONE);
	assert_int_equal(letter_count(w), 0);
	assert_false(is_proposed(w, 2, SLICE("nowhere")));
	assert_true(is_proposed(w, 2, SLICE("poison")));
}

/* Advances the clock, so that the letters are no longer fresh. */
static void settle(struct world *w)
{
	clock_set_skew_us((int64_t)(61 * US_PER_S));
	check(w, left_out_settle(&w->m.op, w->consumers));
	clock_set_skew_us(0);
}

static bool stop_at_once(void *context, size_t messages)
{
	return false;
}

/* The live index still has the message during the rebuild. */
static void a_letter_of_an_index_that_is_made_anew_stays(void **state)
{
	struct world *w = *state;
	const struct search_pace slow = {.pace = stop_at_once};
	append(w, "apples");
	catch_up(w);
	lose_content(w);
	int steps = 0;
	for (bool more = true; more; steps++) {
		check(w, search_rebuild_step(
				 &w->m.op, w->search, w->m.account, steps == 0, &slow, &more));
		settle(w);
		assert_int_equal(letter_count(w), 1);
	}
	assert_true(steps > 1);
}

static void a_letter_of_what_is_indexed_or_gone_does_not_stay(void **state)
{
	struct world *w = *state;
	struct uid_set uids;
	struct expunge_result result;
	given_a_letter(w);
	append(w, "more poison");
	catch_up(w);
	assert_int_equal(letter_count(w), 2);
	settle(w);
	assert_int_equal(letter_count(w), 2);
	uid_set_init(&uids, &w->m.op.arena);
	uid_set_add(&uids, 2);
	check(w, mailbox_expunge(&w->m.op, w->m.store, w->m.account,
			 mail_world_status(&w->m, "INBOX").id, &uids, false, &result));
	settle(w);
	assert_int_equal(only_letter(w).uid, 4);
	picky = NOTHING;
	assert_int_equal(verify(w, VERIFY_RETRIES).fixed, 1);
	settle(w);
	assert_int_equal(letter_count(w), 0);
}

static void a_damaged_letter_is_written_anew(void **state)
{
	struct world *w = *state;
	struct arena *arena = &w->m.op.arena;
	struct letter letter = given_a_letter(w);
	struct mutations rows = {.arena = arena};
	mutations_put(&rows, &dead_letter_table,
		key_dead_letters(arena, letter.consumer, letter.modseq),
		key_dead_message(arena, letter.account, letter.mailbox, letter.uid),
		SLICE("damaged"), letter.version + 1);
	check(w, engine_write(w->m.engine, &w->m.op, rows.items, rows.count, DURABLE));
	assert_int_equal(letter_count(w), 0);
	verify(w, VERIFY_RETRIES);
	assert_int_equal(only_letter(w).uid, 2);
}

/* A routine repair retries the message, and continues without a new letter. */
static void a_letter_that_was_deleted_is_not_written_again(void **state)
{
	struct world *w = *state;
	struct letter letter = given_a_letter(w);
	check(w, letter_delete(&w->m.op, w->consumers, &letter));
	struct verify_report report = verify(w, VERIFY_REPAIRS);
	assert_int_equal(report.checked, 3);
	assert_int_equal(report.fixed, 0);
	assert_int_equal(letter_count(w), 0);
	verify(w, VERIFY_RETRIES);
	assert_int_equal(letter_count(w), 1);
}

static void lose_places(struct world *w, const struct index_location *lost, size_t count)
{
	struct index_state known;
	check(w, index_get_state(w->index, &w->m.op, w->m.account, &known));
	const struct index_batch batch = {
		.expected_cursor = known.cursor, .removed = lost, .removed_count = count};
	check(w, index_apply(w->index, &w->m.op, w->m.account, &batch));
}

/* The index has lost the message and now rejects it, which must not block the others. */
static void what_is_refused_while_it_is_mended_is_a_letter(void **state)
{
	struct world *w = *state;
	picky = NOTHING;
	append(w, "apples");
	append(w, "poison");
	catch_up(w);
	const struct index_location lost[] = {{mail_world_status(&w->m, "INBOX").id, 1},
		{mail_world_status(&w->m, "INBOX").id, 2}};
	lose_places(w, lost, ARRAY_SIZE(lost));
	picky = POISON;
	assert_int_equal(verify(w, VERIFY_DOUBTS).missing, 2);
	assert_int_equal(only_letter(w).uid, 2);
	assert_false(is_proposed(w, 1, SLICE("nowhere")));
	assert_int_equal(verify(w, VERIFY_DOUBTS).missing, 0);
}

static void the_letter_is_durable_before_the_index_goes_on(void **state)
{
	struct world *w = *state;
	struct search_status status;
	append(w, "poison");
	fault_on_call(w->m.engine, FAULT_WRITES, 1, FAULT_REFUSED);
	struct error *err = search_catch_up(&w->m.op, w->search, w->m.account);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_UNAVAILABLE);
	check(w, search_status(&w->m.op, w->search, w->m.account, &status));
	assert_int_equal(status.indexed, 0);
	assert_int_equal(letter_count(w), 0);
	catch_up(w);
	assert_int_equal(letter_count(w), 1);
}

/* Each rebuild request triggers the next attempt at once. */
static void an_account_that_goes_on_failing_is_a_letter(void **state)
{
	struct world *w = *state;
	uint64_t until_ns = clock_monotonic_ns() + PATIENCE_NS;
	picky = THIS_ACCOUNT;
	append(w, "apples");
	search_start(w->search);
	while (!letter_count(w) && clock_monotonic_ns() < until_ns) {
		check(w, search_rebuild(&w->m.op, w->search, w->m.account));
		clock_sleep_ns(5 * NS_PER_MS);
	}
	search_stop(w->search);
	struct letter letter = only_letter(w);
	assert_true(ID_IS_NIL(letter.mailbox) && letter.row.attempts >= 8);
	settle(w);
	assert_int_equal(redeliver(w, &letter), DELIVERY_FAILED);
	picky = NOTHING;
	assert_int_equal(redeliver(w, &letter), DELIVERY_DONE);
	assert_int_equal(letter_count(w), 0);
	assert_false(is_proposed(w, 1, SLICE("nowhere")));
}

/* The lost entry cannot be restored. The indexer stops retrying until the account's next change. */
static void an_account_that_cannot_be_mended_is_left_alone(void **state)
{
	struct world *w = *state;
	struct search_status status = {.is_waiting = true};
	uint64_t until_ns = clock_monotonic_ns() + PATIENCE_NS;
	append(w, "apples");
	catch_up(w);
	const struct index_location lost = {mail_world_status(&w->m, "INBOX").id, 1};
	lose_places(w, &lost, 1);
	picky = THIS_ACCOUNT;
	search_start(w->search);
	for (faults = 0; faults < 8; clock_sleep_ns(5 * NS_PER_MS))
		assert_true(is_proposed(w, 1, SLICE("nowhere")));
	while (status.is_waiting && clock_monotonic_ns() < until_ns) {
		clock_sleep_ns(5 * NS_PER_MS);
		check(w, search_status(&w->m.op, w->search, w->m.account, &status));
	}
	search_stop(w->search);
	assert_false(status.is_waiting);
	assert_true(ID_IS_NIL(only_letter(w).mailbox));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(what_the_index_refuses_is_a_letter_and_holds_up_nothing),
		TEST(content_that_cannot_be_read_is_a_letter),
		TEST(what_the_index_has_is_no_letter_when_its_content_is_lost),
		TEST(a_letter_is_redelivered_when_the_index_takes_it),
		TEST(a_letter_of_an_index_that_is_made_anew_stays),
		TEST(a_letter_of_what_is_indexed_or_gone_does_not_stay),
		TEST(a_damaged_letter_is_written_anew),
		TEST(a_letter_that_was_deleted_is_not_written_again),
		TEST(what_is_refused_while_it_is_mended_is_a_letter),
		TEST(the_letter_is_durable_before_the_index_goes_on),
		TEST(an_account_that_goes_on_failing_is_a_letter),
		TEST(an_account_that_cannot_be_mended_is_left_alone),
	};
	int failures = cmocka_run_group_tests_name("left_out", tests, NULL, NULL);
	return failures + scratch_remove();
}
