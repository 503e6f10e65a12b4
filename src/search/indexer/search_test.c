#include "testing/test.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/random.h"
#include "testing/scratch.h"
#include "testing/engine_memory.h"
#include "format/text/charset.h"
#include "format/search/find_text.h"
#include "format/header.h"
#include "search/index/fts5/fts5.h"
#include "mail/store/follow.h"
#include "testing/mail_world.h"
#include "search/indexer/search_private.h"
#include "mail/repair/repair.h"
#include "base/suspects.h"

struct world {
	struct mail_world m;
	const char *folder;
	struct search *search;
};

static void open_search(struct world *w)
{
	struct index *index;
	const struct fts5_options options = {
		.folder = w->folder, .open_files = 4, .rules = search_texts_rules()};
	assert_null(fts5_open(&w->m.op, &options, &index));
	w->search = search_new(w->m.store, index);
}

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	mail_world_open(&w->m, memory_engine_new(true), NULL, 0);
	mail_world_make_account(&w->m, SLICE("alice@example.org"));
	w->folder = scratch_path(&w->m.op.arena);
	open_search(w);
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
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

static struct mailbox_id box(struct world *w, const char *path)
{
	return mail_world_status(&w->m, path).id;
}

static uint32_t append(struct world *w, const char *path, struct slice content)
{
	struct append_result result;
	struct append_request request = {
		.account = w->m.account, .path = slice_from_cstr(path), .content = content};
	check(w, mailbox_append(&w->m.op, w->m.store, &request, &result));
	return result.uid;
}

static void expunge(struct world *w, const char *path, uint32_t first, uint32_t last)
{
	struct uid_set uids;
	struct expunge_result result;
	uid_set_init(&uids, &w->m.op.arena);
	uid_set_add_range(&uids, first, last);
	check(w, mailbox_expunge(
			 &w->m.op, w->m.store, w->m.account, box(w, path), &uids, false, &result));
}

static void transfer(struct world *w, const char *from, const char *to, uint32_t uid, bool moves)
{
	struct uid_set uids;
	struct copy_result result;
	uid_set_init(&uids, &w->m.op.arena);
	uid_set_add(&uids, uid);
	struct mailbox_id source = box(w, from);
	struct mailbox_id target = box(w, to);
	if (moves)
		check(w, mailbox_move(&w->m.op, w->m.store, w->m.account, source, &uids, target,
				 &result));
	else
		check(w, mailbox_copy(&w->m.op, w->m.store, w->m.account, source, &uids, target,
				 &result));
}

static void catch_up(struct world *w)
{
	check(w, search_catch_up(&w->m.op, w->search, w->m.account));
}

static struct search_status status(struct world *w)
{
	struct search_status status;
	check(w, search_status(&w->m.op, w->search, w->m.account, &status));
	return status;
}

static struct index_size size(struct world *w)
{
	struct index_size size;
	check(w, search_measure(&w->m.op, w->search, w->m.account, &size));
	return size;
}

static struct snapshot *snapshot_of(struct world *w, const char *path)
{
	struct snapshot *snapshot;
	check(w, mailbox_snapshot(&w->m.op, w->m.store, w->m.account, box(w, path), &snapshot));
	return snapshot;
}

static struct search_narrowing narrow(
	struct world *w, const char *path, unsigned fields, struct slice needle)
{
	struct search_narrowing narrowing;
	struct snapshot *snapshot = snapshot_of(w, path);
	search_narrow(&w->m.op, w->search, w->m.account, snapshot, fields,
		utf8_fold(&w->m.op.arena, needle), &narrowing);
	snapshot_unref(snapshot);
	return narrowing;
}

static bool is_proposed(struct world *w, const char *path, uint32_t uid, const char *needle)
{
	struct search_narrowing narrowing =
		narrow(w, path, INDEX_ALL_FIELDS, slice_from_cstr(needle));
	return !search_is_left_out(&narrowing, uid);
}

static struct slice mail(struct world *w, const char *subject, const char *body)
{
	return slice_printf(&w->m.op.arena,
		"From: Carol <carol@example.net>\r\nSubject: %s\r\n\r\n%s\r\n", subject, body);
}

static bool stop_at_once(void *context, size_t messages)
{
	return false;
}

static uint64_t index_id(struct world *w)
{
	struct index_state known;
	check(w, index_get_state(w->search->index, &w->m.op, w->m.account, &known));
	return known.id;
}

static void what_is_indexed_narrows_a_search(void **state)
{
	struct world *w = *state;
	append(w, "INBOX", mail(w, "first", "apples and pears"));
	append(w, "INBOX", mail(w, "second", "oranges"));
	assert_true(is_proposed(w, "INBOX", 2, "apples"));
	catch_up(w);
	assert_true(is_proposed(w, "INBOX", 1, "Apples"));
	assert_false(is_proposed(w, "INBOX", 2, "apples"));
	assert_false(is_proposed(w, "INBOX", 1, "second"));
	assert_false(is_proposed(w, "INBOX", 1, "nowhere"));
	struct search_status now = status(w);
	assert_int_equal(now.messages, 2);
	assert_int_equal(now.indexed, 2);
	assert_int_equal(size(w).documents, 2);
}

/* Of a million accounts most may never get any mail. */
static void an_account_without_mail_has_no_index(void **state)
{
	struct world *w = *state;
	bool more;
	catch_up(w);
	check(w, search_rebuild_step(
			 &w->m.op, w->search, w->m.account, true, &(struct search_pace){0}, &more));
	assert_false(more);
	assert_int_equal(index_id(w), 0);
	append(w, "INBOX", mail(w, "first", "apples"));
	catch_up(w);
	assert_false(is_proposed(w, "INBOX", 1, "pears"));
}

static void what_has_just_come_is_proposed(void **state)
{
	struct world *w = *state;
	append(w, "INBOX", mail(w, "first", "one"));
	catch_up(w);
	uint32_t uid = append(w, "INBOX", mail(w, "second", "two"));
	assert_true(is_proposed(w, "INBOX", uid, "anything"));
	assert_false(is_proposed(w, "INBOX", 1, "anything"));
}

static void short_needles_are_not_narrowed(void **state)
{
	struct world *w = *state;
	append(w, "INBOX", mail(w, "first", "one"));
	catch_up(w);
	assert_true(is_proposed(w, "INBOX", 1, "zz"));
	assert_true(is_proposed(w, "INBOX", 1, ""));
	/* Three bytes are one bit of a signature, and up to 40% of the bits are set. */
	unsigned proposed = 0;
	for (int letter = 'a'; letter <= 'z'; letter++) {
		struct search_narrowing narrowing = narrow(
			w, "INBOX", 1U << TEXT_BODY, slice_of((char[]){'z', 'z', (char)letter}, 3));
		proposed += !search_is_left_out(&narrowing, 1);
	}
	assert_in_range(proposed, 0, 13);
}

static void the_cursor_keeps_up_with_deliveries(void **state)
{
	struct world *w = *state;
	struct account_changes news;
	for (int i = 0; i < 100; i++) {
		append(w, "INBOX", mail(w, "again", "text"));
		catch_up(w);
	}
	check(w,
		account_changes_since(&w->m.op, w->m.store, w->m.account, status(w).cursor, &news));
	assert_true(news.is_complete);
	assert_in_range(news.log_rows, 0, 32);
}

static void an_account_that_searches_often_gets_a_word_table(void **state)
{
	struct world *w = *state;
	struct index *index;
	const struct fts5_options options = {.folder = w->folder,
		.open_files = 4,
		.rules = search_texts_rules(),
		.has_words = true};
	search_free(w->search);
	check(w, fts5_open(&w->m.op, &options, &index));
	w->search = search_new(w->m.store, index);
	for (int i = 0; i < 50; i++)
		append(w, "INBOX", mail(w, "fruit", "apples"));
	uint32_t inside = append(w, "INBOX", mail(w, "fruit", "pineapples"));
	catch_up(w);
	struct search_narrowing found = narrow(w, "INBOX", 1U << TEXT_BODY, SLICE("apples"));
	assert_false(uid_set_contains(&found.sure, 1));
	search_start(w->search);
	for (int ms = 0; ms < 60000 && !uid_set_contains(&found.sure, 1); ms += 5) {
		usleep(5000);
		found = narrow(w, "INBOX", 1U << TEXT_BODY, SLICE("apples"));
		assert_false(search_is_left_out(&found, 1) || search_is_left_out(&found, inside));
	}
	assert_true(uid_set_contains(&found.sure, 1));
	assert_false(uid_set_contains(&found.sure, inside));
}

static void copies_and_moves_read_nothing(void **state)
{
	struct world *w = *state;
	append(w, "INBOX", mail(w, "first", "apples"));
	append(w, "INBOX", mail(w, "second", "pears"));
	catch_up(w);
	transfer(w, "INBOX", "Archive", 1, false);
	transfer(w, "INBOX", "Archive", 2, true);
	catch_up(w);
	assert_true(is_proposed(w, "Archive", 1, "apples"));
	assert_false(is_proposed(w, "Archive", 1, "pears"));
	assert_true(is_proposed(w, "Archive", 2, "pears"));
	assert_int_equal(size(w).documents, 2);
	assert_int_equal(size(w).places, 3);
	assert_int_equal(size(w).dead, 0);
}

static void expunged_mail_leaves_the_index(void **state)
{
	struct world *w = *state;
	append(w, "INBOX", mail(w, "first", "apples"));
	append(w, "INBOX", mail(w, "second", "pears"));
	append(w, "Archive", mail(w, "third", "plums"));
	catch_up(w);
	expunge(w, "INBOX", 1, 1);
	check(w, mailbox_delete(&w->m.op, w->m.store, w->m.account, SLICE("Archive"), NULL));
	struct search_narrowing narrowing = narrow(w, "INBOX", INDEX_ALL_FIELDS, SLICE("apples"));
	assert_true(uid_set_contains(&narrowing.maybe, 1));
	catch_up(w);
	narrowing = narrow(w, "INBOX", INDEX_ALL_FIELDS, SLICE("apples"));
	assert_true(uid_set_is_empty(&narrowing.maybe));
	assert_int_equal(size(w).places, 1);
}

static void an_index_of_dead_mail_is_made_anew(void **state)
{
	struct world *w = *state;
	enum { MESSAGES = 1500 };
	for (int i = 0; i < MESSAGES; i++)
		append(w, "INBOX", mail(w, "many", "short"));
	catch_up(w);
	expunge(w, "INBOX", 2, MESSAGES);
	clock_set_skew_us((int64_t)(7200 * US_PER_S));
	append(w, "INBOX", mail(w, "last", "later"));
	catch_up(w);
	clock_set_skew_us(0);
	struct search_status now = status(w);
	assert_int_equal(size(w).documents, 2);
	assert_int_equal(size(w).dead, 0);
	assert_int_equal(now.indexed, 2);
}

/* ---- Rebuilding and verification ---- */

static void searches_are_narrowed_while_the_index_is_made_anew(void **state)
{
	struct world *w = *state;
	enum { MESSAGES = 250 };
	bool more = true;
	int steps = 0;
	const struct search_pace stop = {.pace = stop_at_once};
	for (int i = 0; i < MESSAGES; i++)
		append(w, "INBOX", mail(w, "one of many", "apples"));
	catch_up(w);
	uint64_t id = index_id(w);
	for (; more; steps++) {
		check(w, search_rebuild_step(
				 &w->m.op, w->search, w->m.account, steps == 0, &stop, &more));
		assert_false(is_proposed(w, "INBOX", 1, "nowhere"));
		assert_true(is_proposed(w, "INBOX", 1, "apples"));
		assert_true(more == (index_id(w) == id));
	}
	assert_true(steps >= 3);
	assert_int_equal(size(w).documents, MESSAGES);
	assert_int_equal(status(w).indexed, MESSAGES);
}

static struct verify_report verify(struct world *w, enum verify_mode mode)
{
	struct verify_report report = {0};
	const struct verify_scope scope = {.mode = mode};
	check(w, search_verify(&w->m.op, w->search, w->m.account, &scope, &report));
	return report;
}

static void then_verified(struct world *w, uint64_t checked)
{
	struct verify_report report = verify(w, VERIFY_REPORTS);
	assert_int_equal(report.checked, checked);
	assert_int_equal(report.missing + report.stale + report.orphaned + report.behind, 0);
}

/* Applies a batch as a faulty indexer would. */
static void damage_index(struct world *w, struct index_batch batch)
{
	struct index_state known;
	check(w, index_get_state(w->search->index, &w->m.op, w->m.account, &known));
	batch.expected_cursor = known.cursor;
	check(w, index_apply(w->search->index, &w->m.op, w->m.account, &batch));
}

/* Removes a location, but leaves it covered. */
static void lose(struct world *w, const char *path, uint32_t uid)
{
	struct index_location lost = {box(w, path), uid};
	damage_index(w, (struct index_batch){.removed = &lost, .removed_count = 1});
}

static void what_an_index_has_lost_is_proposed_at_once(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 5; i++)
		append(w, "INBOX", mail(w, "one", i == 3 ? "apples" : "pears"));
	catch_up(w);
	lose(w, "INBOX", 4);
	assert_true(is_proposed(w, "INBOX", 4, "apples"));
	assert_true(is_proposed(w, "INBOX", 4, "nowhere"));
	assert_false(is_proposed(w, "INBOX", 5, "apples"));
	/* An expunged message that is still indexed makes the count match, but the loss is still
	 * detected. */
	append(w, "INBOX", mail(w, "last", "plums"));
	expunge(w, "INBOX", 2, 2);
	assert_true(is_proposed(w, "INBOX", 4, "apples"));
	assert_false(is_proposed(w, "INBOX", 3, "apples"));
	assert_true(is_proposed(w, "INBOX", 6, "apples"));
}

static bool is_mended(struct world *w)
{
	for (int i = 0; i < 1000; i++) {
		if (verify(w, VERIFY_REPORTS).missing == 0)
			return true;
		clock_sleep_ns(10 * NS_PER_MS);
	}
	return false;
}

static const struct index_ops *whole_ops;
static struct world *mending;

/* Repairs the index just before it is listed, as another search might. */
static struct error *mend_and_list(struct index *index, struct op *op, struct account_id account,
	struct mailbox_id mailbox, uint32_t from, size_t limit, struct index_entry **ret_entries,
	size_t *ret_count)
{
	struct verify_report report = {0};
	const struct verify_scope scope = {.mode = VERIFY_REPAIRS};
	index->ops = whole_ops;
	check(mending, search_verify(op, mending->search, account, &scope, &report));
	assert_int_equal(report.fixed, 1);
	return index_list(index, op, account, mailbox, from, limit, ret_entries, ret_count);
}

static void what_is_mended_while_it_is_searched_is_not_left_out(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 5; i++)
		append(w, "INBOX", mail(w, "one", i == 3 ? "apples" : "pears"));
	catch_up(w);
	lose(w, "INBOX", 4);
	whole_ops = w->search->index->ops;
	mending = w;
	struct index_ops late = *whole_ops;
	late.list = mend_and_list;
	w->search->index->ops = &late;
	assert_true(is_proposed(w, "INBOX", 4, "apples"));
	assert_ptr_equal(w->search->index->ops, whole_ops);
	assert_true(is_proposed(w, "INBOX", 4, "apples"));
	assert_false(is_proposed(w, "INBOX", 4, "nowhere"));
}

static struct error *die_on_the_second(struct index *index, struct op *op,
	struct account_id account, const struct index_batch *batch)
{
	for (size_t i = 0; i < batch->added_count; i++)
		if (batch->added[i].texts && batch->added[i].place.uid == 2)
			_exit(77);
	return whole_ops->apply(index, op, account, batch);
}

static void of_a_page_that_kills_the_process_only_the_fatal_message_is_left_out(void **state)
{
	struct world *w = *state;
	const char *path = scratch_path(&w->m.op.arena);
	for (int i = 0; i < 3; i++)
		append(w, "INBOX", mail(w, "one", "apples"));
	whole_ops = w->search->index->ops;
	struct index_ops fatal = *whole_ops;
	fatal.apply = die_on_the_second;
	w->search->index->ops = &fatal;
	for (int i = 0, code; i < SUSPECT_CRASHES_MAX; i++) {
		if (!fork())
			_exit(suspects_open(&w->m.op, path, "test") ||
				search_catch_up(&w->m.op, w->search, w->m.account));
		assert_true(wait(&code) > 0 && WEXITSTATUS(code) == 77);
	}
	check(w, suspects_open(&w->m.op, path, "test"));
	catch_up(w);
	suspects_close();
	w->search->index->ops = whole_ops;
	for (uint32_t uid = 1; uid <= 3; uid++)
		assert_int_equal(is_proposed(w, "INBOX", uid, "nowhere"), uid == 2);
}

static void what_a_search_finds_lost_is_mended_behind_it(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 3; i++)
		append(w, "INBOX", mail(w, "one", "apples"));
	catch_up(w);
	lose(w, "INBOX", 2);
	search_start(w->search);
	assert_true(is_proposed(w, "INBOX", 2, "nowhere"));
	assert_true(is_mended(w));
	assert_false(is_proposed(w, "INBOX", 2, "nowhere"));
	assert_true(is_proposed(w, "INBOX", 2, "apples"));
}

static void differences_are_reported_and_repaired(void **state)
{
	struct world *w = *state;
	enum { MESSAGES = 230 };
	struct search_texts wrong = {.fields = {[TEXT_BODY] = SLICE("rubbish")}, .is_whole = true};
	for (int i = 0; i < MESSAGES; i++)
		append(w, "INBOX", mail(w, "one of many", "apples"));
	append(w, "Archive", mail(w, "another", "pears"));
	expunge(w, "INBOX", 50, 50);
	catch_up(w);
	then_verified(w, MESSAGES);

	struct mailbox_id inbox = box(w, "INBOX");
	struct index_add adds[] = {
		{.place = {inbox, 10}, .message = {uuid_v7()}, .texts = &wrong},  /* stale */
		{.place = {inbox, 20}},                                           /* unknown */
		{.place = {inbox, 50}, .message = {uuid_v7()}, .texts = &wrong}}; /* orphaned */
	struct index_location removed[] = {{inbox, 30}, {box(w, "Archive"), 1}};
	damage_index(w, (struct index_batch){.added = adds,
				.added_count = ARRAY_SIZE(adds),
				.removed = removed,
				.removed_count = ARRAY_SIZE(removed)});
	append(w, "INBOX", mail(w, "later", "plums"));
	struct verify_report told = verify(w, VERIFY_REPORTS);
	assert_int_equal(told.checked, MESSAGES);
	assert_int_equal(told.missing, 2);
	assert_int_equal(told.stale, 2);
	assert_int_equal(told.orphaned, 1);
	assert_int_equal(told.behind, 1);
	assert_int_equal(told.fixed, 0);

	struct verify_report retried = verify(w, VERIFY_RETRIES);
	assert_true(retried.checked < 10);
	assert_int_equal(retried.stale, 1);
	struct verify_report mended = verify(w, VERIFY_REPAIRS);
	assert_int_equal(mended.stale, 1);
	assert_int_equal(mended.orphaned, 1);
	assert_int_equal(mended.fixed + retried.fixed, 5);
	then_verified(w, MESSAGES + 1);
	assert_false(is_proposed(w, "INBOX", 10, "rubbish"));
	assert_true(is_proposed(w, "INBOX", 10, "apples"));
	assert_true(is_proposed(w, "Archive", 1, "pears"));
}

static void one_message_is_indexed_again(void **state)
{
	struct world *w = *state;
	struct verify_report report = {0};
	struct verify_scope scope = {.mode = VERIFY_RENEWS, .path = SLICE("INBOX"), .uid = 2};
	for (int i = 0; i < 3; i++)
		append(w, "INBOX", mail(w, "some", "mail"));
	check(w, search_verify(&w->m.op, w->search, w->m.account, &scope, &report));
	assert_int_equal(report.checked, 1);
	assert_int_equal(report.fixed, 1);
	assert_int_equal(size(w).dead, 1);
	then_verified(w, 3);
	scope.path = SLICE("Nowhere");
	struct error *err = search_verify(&w->m.op, w->search, w->m.account, &scope, &report);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_NOT_FOUND);
}

/* Each turn ends after one page. Everything covered must be indexed, with no gap between turns. */
static void work_that_is_cut_short_goes_on_where_it_was(void **state)
{
	struct world *w = *state;
	enum { MESSAGES = 230 };
	struct catch_up work = {.store = w->m.store,
		.index = w->search->index,
		.account = w->m.account,
		.until_ns = 0};
	for (uint32_t uid = 1; uid <= MESSAGES; uid++)
		append(w, "INBOX",
			mail(w, "one of many", arena_printf(&w->m.op.arena, "number%03u", uid)));
	expunge(w, "INBOX", 95, 104);
	int turns = 0;
	for (bool more = true; more; turns++) {
		check(w, catch_up_run(&w->m.op, &work, &more));
		for (uint32_t uid = 1; uid <= MESSAGES; uid += 3) {
			const char *needle = arena_printf(&w->m.op.arena, "number%03u", uid);
			assert_true(
				is_proposed(w, "INBOX", uid, needle) || (uid >= 95 && uid <= 104));
		}
	}
	assert_true(turns >= 3);
	assert_int_equal(size(w).documents, MESSAGES - 10);
	assert_false(is_proposed(w, "INBOX", 1, "number002"));
	assert_false(is_proposed(w, "INBOX", MESSAGES, "number002"));
}

struct dropping {
	struct world *w;
	int pages;
};

static bool drop_at_the_second_page(void *context, size_t messages)
{
	struct dropping *dropping = context;
	struct world *w = dropping->w;
	if (++dropping->pages == 2)
		check(w, index_drop(w->search->index, &w->m.op, w->m.account));
	return true;
}

static void an_index_that_is_dropped_meanwhile_is_begun_anew(void **state)
{
	struct world *w = *state;
	enum { MESSAGES = 250 };
	struct dropping dropping = {.w = w};
	struct catch_up work = {.store = w->m.store,
		.index = w->search->index,
		.account = w->m.account,
		.until_ns = UINT64_MAX,
		.pace = drop_at_the_second_page,
		.pace_context = &dropping};
	bool more = true;
	for (int i = 0; i < MESSAGES; i++)
		append(w, "INBOX", mail(w, "one of many", "apples"));
	while (more)
		check(w, catch_up_run(&w->m.op, &work, &more));
	assert_true(dropping.pages > 3);
	assert_true(is_proposed(w, "INBOX", 1, "apples"));
	assert_int_equal(size(w).documents, MESSAGES);
}

static void no_account_no_index(void **state)
{
	struct world *w = *state;
	append(w, "INBOX", mail(w, "first", "apples"));
	catch_up(w);
	const char *path = fts5_path(&w->m.op.arena, w->folder, w->m.account);
	assert_int_equal(access(path, F_OK), 0);
	/* The account does not exist in this other engine. */
	struct engine *empty = memory_engine_new(true);
	struct mail_store *other = mail_store_new(empty, w->m.ledger, w->m.blobs);
	mail_repair_attach(other);
	struct mail_store *own = w->m.store;
	w->search->store = other;
	catch_up(w);
	w->search->store = own;
	mail_store_free(other);
	engine_close(empty);
	assert_int_not_equal(access(path, F_OK), 0);
}

/* The rows were restored from a backup older than the index, so an indexed UID may name another
 * message. */
static void an_index_of_another_history_is_of_no_use(void **state)
{
	struct world *w = *state;
	bool has_stood = true;
	append(w, "INBOX", mail(w, "first", "apples"));
	append(w, "INBOX", mail(w, "second", "pears"));
	catch_up(w);
	struct search_status before = status(w);
	assert_null(account_history_has_modseq(
		&w->m.op, w->m.store, w->m.account, before.cursor, &has_stood));
	assert_true(has_stood);
	struct index_batch batch = {.expected_cursor = before.cursor, .cursor = before.cursor - 1};
	check(w, index_apply(w->search->index, &w->m.op, w->m.account, &batch));
	assert_true(is_proposed(w, "INBOX", 1, "nowhere"));
	catch_up(w);
	assert_int_equal(status(w).cursor, before.cursor);
	assert_false(is_proposed(w, "INBOX", 1, "nowhere"));
	batch.expected_cursor = before.cursor;
	batch.cursor = before.cursor + 1000;
	check(w, index_apply(w->search->index, &w->m.op, w->m.account, &batch));
	assert_true(is_proposed(w, "INBOX", 1, "nowhere"));
	/* The mismatch is still detected after the account's MODSEQ has passed the cursor. */
	clock_set_skew_us((int64_t)US_PER_S);
	append(w, "INBOX", mail(w, "third", "plums"));
	clock_set_skew_us(0);
	assert_true(is_proposed(w, "INBOX", 1, "nowhere"));
	catch_up(w);
	assert_false(is_proposed(w, "INBOX", 1, "nowhere"));
}

/* ---- The thread ---- */

static void changed(void *context, struct account_id account, uint64_t modseq)
{
	search_account_changed(context, account);
}

static bool comes_true(struct world *w, bool (*holds)(struct world *w))
{
	uint64_t until_ns = clock_monotonic_ns() + 120 * NS_PER_S;
	while (!holds(w)) {
		if (clock_monotonic_ns() >= until_ns)
			return false;
		clock_sleep_ns(5 * NS_PER_MS);
	}
	return true;
}

static bool all_is_indexed(struct world *w)
{
	struct search_status now = status(w);
	return now.indexed == now.messages && !now.is_waiting;
}

static void the_thread_follows_what_happens(void **state)
{
	struct world *w = *state;
	mail_store_listen(w->m.store, changed, w->search);
	search_start(w->search);
	for (int i = 0; i < 20; i++)
		append(w, "INBOX", mail(w, "some", "mail"));
	assert_true(comes_true(w, all_is_indexed));
	assert_int_equal(size(w).documents, 20);
	uint64_t id = index_id(w);
	check(w, search_rebuild(&w->m.op, w->search, w->m.account));
	assert_true(comes_true(w, all_is_indexed));
	assert_int_equal(size(w).documents, 20);
	assert_true(index_id(w) != id);
}

/* The indexer got no notification, and finds the account by its dirty marker. */
static void what_a_crash_left_behind_is_found(void **state)
{
	struct world *w = *state;
	append(w, "INBOX", mail(w, "some", "mail"));
	assert_int_equal(status(w).cursor, 0);
	search_start(w->search);
	assert_true(comes_true(w, all_is_indexed));
	assert_int_equal(size(w).documents, 1);
}

static bool is_failing(struct world *w)
{
	return search_is_failing(w->search);
}

/* A file blocks the creation of the account's folder. */
static void an_index_that_cannot_be_written_is_told_of_and_waits(void **state)
{
	struct world *w = *state;
	char *folder = arena_printf(
		&w->m.op.arena, "%s", fts5_path(&w->m.op.arena, w->folder, w->m.account));
	*strrchr(folder, '/') = '\0';
	int fd = open(folder, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	assert_true(fd >= 0);
	close(fd);
	append(w, "INBOX", mail(w, "some", "mail"));
	search_start(w->search);
	assert_true(is_proposed(w, "INBOX", 1, "nowhere"));
	assert_true(comes_true(w, is_failing));
	assert_true(is_proposed(w, "INBOX", 1, "nowhere"));
	assert_int_equal(unlink(folder), 0);
	assert_true(comes_true(w, all_is_indexed));
	assert_false(search_is_failing(w->search));
	assert_false(is_proposed(w, "INBOX", 1, "nowhere"));
}

static bool says_behind(void *context, struct account_id account)
{
	return *(bool *)context;
}

/* Dirty markers are kept until the index has caught up, however long that takes. */
static void dirty_markers_outlive_a_long_delay(void **state)
{
	struct world *w = *state;
	bool is_behind = true;
	size_t count;
	struct account_id *accounts;
	append(w, "INBOX", mail(w, "some", "mail"));
	mail_store_follow(w->m.store, NULL, w->search);
	mail_store_follow(w->m.store, says_behind, &is_behind);
	clock_set_skew_us((int64_t)(10 * 3600 * US_PER_S));
	check(w, commit_sweep(&w->m.op, mail_store_commit(w->m.store)));
	check(w, mail_store_unsettled(&w->m.op, w->m.store, &accounts, &count));
	assert_int_equal(count, 1);
	assert_true(ID_EQUAL(accounts[0], w->m.account));
	is_behind = false;
	/* The marker has moved to a new slice, which is kept for two hours. */
	check(w, commit_sweep(&w->m.op, mail_store_commit(w->m.store)));
	check(w, mail_store_unsettled(&w->m.op, w->m.store, &accounts, &count));
	assert_int_equal(count, 1);
	clock_set_skew_us((int64_t)(13 * 3600 * US_PER_S));
	check(w, commit_sweep(&w->m.op, mail_store_commit(w->m.store)));
	check(w, mail_store_unsettled(&w->m.op, w->m.store, &accounts, &count));
	clock_set_skew_us(0);
	mail_store_follow(w->m.store, NULL, &is_behind);
	assert_int_equal(count, 0);
}

/* ---- A search finds the same with and without the index ---- */

static const char *const words[] = {"apple", "Pear", "gro\xc3\x9f", "caf\xc3\xa9",
	"re: ", "=?utf-8?q?K=C3=B6ln?=", "100%", "a\"b", "\xe6\x97\xa5\xe6\x9c\xac\xe8\xaa\x9e",
	"\xef\xac\x81n", "x", "\r\n ", "<b>bold</b>", "&uuml;ber"};

static struct slice random_text(struct world *w, uint64_t length)
{
	struct buf text = buf_in(&w->m.op.arena);
	for (; length; length--) {
		buf_append(&text, slice_from_cstr(words[random_below(ARRAY_SIZE(words))]));
		if (random_below(3))
			buf_append_char(&text, ' ');
	}
	return buf_as_slice(&text);
}

static struct slice random_mail(struct world *w)
{
	static const char *const types[] = {"text/plain", "text/html", "text/plain; charset=utf-8",
		"image/png; name=apple.png", "message/rfc822"};
	struct buf text = buf_in(&w->m.op.arena);
	struct slice subject = random_text(w, random_below(4));
	struct slice from = random_text(w, 1);
	struct slice body = random_text(w, random_below(30));
	buf_printf(&text, "From: " SLICE_FMT "\r\nSubject: " SLICE_FMT "\r\n", SLICE_ARG(from),
		SLICE_ARG(subject));
	buf_printf(&text, "Content-Type: %s\r\n\r\n" SLICE_FMT,
		types[random_below(ARRAY_SIZE(types))], SLICE_ARG(body));
	return buf_as_slice(&text);
}

static bool field_has(
	struct arena *arena, struct slice header, struct slice name, struct slice needle)
{
	struct search_texts texts;
	search_texts_make(arena, header, header.len, SIZE_MAX, &texts);
	struct slice text = texts.fields[text_field_of(name)];
	return slice_find(text, needle) < text.len;
}

static void compare(struct world *w, const char *path, size_t *inout_left_out)
{
	size_t count;
	struct message *messages;
	struct uid_set all = {.arena = &w->m.op.arena};
	struct slice raw = random_text(w, 3);
	size_t at = random_below(raw.len);
	struct slice needle =
		utf8_fold(&w->m.op.arena, slice_range(raw, at, at + 1 + random_below(9)));
	struct search_narrowing text = narrow(w, path, INDEX_ALL_FIELDS, needle);
	struct search_narrowing body = narrow(w, path, 1U << TEXT_BODY, needle);
	struct search_narrowing subject = narrow(w, path, 1U << TEXT_SUBJECT, needle);
	if (!needle.len)
		return;
	uid_set_add_range(&all, 1, UINT32_MAX);
	check(w, mailbox_messages(&w->m.op, w->m.store, w->m.account, box(w, path), &all, &messages,
			 &count));
	for (size_t i = 0; i < count; i++) {
		struct slice bytes;
		check(w,
			message_content(&w->m.op, w->m.store, &messages[i], 0, UINT64_MAX, &bytes));
		struct slice header = slice_range(bytes, 0, messages[i].header_length);
		uint32_t uid = messages[i].uid;
		bool in_body = body_contains(&w->m.op.arena, bytes, needle);
		bool in_header = header_contains(&w->m.op.arena, header, needle);
		bool in_subject = field_has(&w->m.op.arena, header, SLICE("subject"), needle);
		assert_false((in_body || in_header) && search_is_left_out(&text, uid));
		assert_false(in_body && search_is_left_out(&body, uid));
		assert_false(in_subject && search_is_left_out(&subject, uid));
		*inout_left_out += search_is_left_out(&text, uid);
	}
}

static void damage(struct world *w)
{
	const char *path = fts5_path(&w->m.op.arena, w->folder, w->m.account);
	if (random_below(2)) {
		unlink(path);
		return;
	}
	search_free(w->search);
	int fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd >= 0) {
		assert_int_equal(pwrite(fd, "rubbish", 7, 0), 7);
		close(fd);
		unlink(arena_printf(&w->m.op.arena, "%s-wal", path));
	}
	open_search(w);
}

static const char *random_box(void)
{
	return random_below(2) ? "INBOX" : "Archive";
}

static void do_something(struct world *w)
{
	const char *from = random_box();
	uint32_t uid = 1 + (uint32_t)random_below(30);
	switch (random_below(12)) {
	case 0:
		expunge(w, from, uid, uid + 3);
		break;
	case 1:
	case 2:
		transfer(w, from, random_box(), uid, random_below(2));
		break;
	case 3:
	case 4:
	case 5:
		catch_up(w);
		break;
	case 6:
		if (random_below(6) == 0)
			damage(w);
		break;
	default:
		append(w, from, random_mail(w));
		break;
	}
}

static void a_search_with_the_index_finds_what_a_scan_finds(void **state)
{
	struct world *w = *state;
	size_t left_out = 0;
	for (int i = 0; i < 250; i++) {
		struct arena_mark mark = arena_mark(&w->m.op.arena);
		do_something(w);
		for (int j = 0; j < 3; j++)
			compare(w, random_box(), &left_out);
		arena_release(&w->m.op.arena, mark);
	}
	assert_true(left_out > 100);
}

/* ---- Attachments ---- */

static void open_search_with_attachments(struct world *w)
{
	struct index *index;
	const struct fts5_options options = {.folder = scratch_path(&w->m.op.arena),
		.open_files = 4,
		.rules = search_texts_rules(),
		.has_words = true,
		.has_attached = true};
	search_free(w->search);
	check(w, fts5_open(&w->m.op, &options, &index));
	w->search = search_new(w->m.store, index);
	/* Nobody listens there. */
	search_config.tika = "http://127.0.0.1:1";
	search_config.tika_timeout_ms = 1000;
	search_config.tika_tries = 1;
	search_config.attached = (struct attachment_rules){"text/plain", MIB(1)};
	check(w, search_read_attachments(&w->m.op, w->search));
}

static struct search_ranking rank_with_attached(struct world *w, const char *text)
{
	struct search_ranking ranking;
	struct search_words wanted;
	struct snapshot *snapshot = snapshot_of(w, "INBOX");
	search_words_ask(&w->m.op.arena, slice_from_cstr(text), &wanted);
	search_rank(&w->m.op, w->search, w->m.account, snapshot,
		SEARCH_WORDS_FIELDS | search_attached_field(w->search, true), &wanted, false,
		&ranking);
	snapshot_unref(snapshot);
	return ranking;
}

static struct slice mail_with_file(void)
{
	return SLICE("Subject: file\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
		     "--b\r\n\r\nsee it\r\n--b\r\nContent-Type: application/pdf\r\n\r\n%PDF\r\n"
		     "--b--\r\n");
}

static void what_is_attached_is_owed_and_a_search_says_so(void **state)
{
	struct world *w = *state;
	open_search_with_attachments(w);
	assert_true(search_may_have_pending_attachments(&w->m.op, w->search, mail_with_file()));
	assert_false(
		search_may_have_pending_attachments(&w->m.op, w->search, mail(w, "plain", "text")));
	append(w, "INBOX", mail(w, "plain", "text"));
	uint32_t uid = append(w, "INBOX", mail_with_file());
	/* Nothing is covered yet, so the search must scan. */
	assert_int_equal(rank_with_attached(w, "pelican").below, 0);
	catch_up(w);
	assert_true(backlog_has(&w->search->owed, w->m.account));
	struct search_ranking ranking = rank_with_attached(w, "pelican");
	assert_int_equal(ranking.below, uid + 1);
	assert_int_equal(ranking.owed, 1);
	/* Meanwhile the message is found by its own text. */
	ranking = rank_with_attached(w, "see");
	assert_int_equal(ranking.count, 1);
	assert_int_equal(ranking.hits[0].uid, uid);
	/* Tika being unavailable does not count against the message. */
	check(w, attachments_catch_up(&w->m.op, w->search, w->m.account));
	assert_int_equal(size(w).owed, 1);
	assert_int_equal(size(w).given_up, 0);
	expunge(w, "INBOX", uid, uid);
	catch_up(w);
	assert_int_equal(rank_with_attached(w, "pelican").owed, 0);
}

static void who_waits_because_it_failed_waits_on(void **state)
{
	struct world *w = *state;
	struct account_id account;
	uint64_t forgotten;
	open_search_with_attachments(w);
	attachments_enqueue(w->search, w->m.account);
	assert_true(backlog_take(&w->search->owed, &account, &forgotten));
	backlog_end_turn(&w->search->owed, account, &(struct turn){TURN_FAILED});
	const struct waiting *waiting =
		hash_map_find(&w->search->owed.waiting, ID_SLICE(w->m.account));
	uint64_t due_ns = waiting->entry.at;
	attachments_enqueue(w->search, w->m.account);
	assert_int_equal(waiting->entry.at, due_ns);
}

static void a_rebuild_ends_though_mail_comes_between_all_its_steps(void **state)
{
	struct world *w = *state;
	bool more = true;
	append(w, "INBOX", mail(w, "early", "apples"));
	append(w, "Trash", mail(w, "early", "apples"));
	catch_up(w);
	uint64_t id = index_id(w);
	const struct search_pace stop = {.pace = stop_at_once, .begun_us = clock_realtime_us()};
	for (int step = 0; more && step < 10; step++) {
		check(w, search_rebuild_step(
				 &w->m.op, w->search, w->m.account, step == 0, &stop, &more));
		append(w, "INBOX", mail(w, "late", "pears"));
	}
	assert_false(more);
	assert_int_not_equal(index_id(w), id);
	assert_false(is_proposed(w, "Trash", 1, "pears"));
	assert_true(is_proposed(w, "INBOX", 2, "pears"));
	catch_up(w);
	assert_int_equal(status(w).indexed, status(w).messages);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			what_is_indexed_narrows_a_search, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_account_without_mail_has_no_index, set_up, tear_down),
		cmocka_unit_test_setup_teardown(what_has_just_come_is_proposed, set_up, tear_down),
		cmocka_unit_test_setup_teardown(short_needles_are_not_narrowed, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			the_cursor_keeps_up_with_deliveries, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_account_that_searches_often_gets_a_word_table, set_up, tear_down),
		cmocka_unit_test_setup_teardown(copies_and_moves_read_nothing, set_up, tear_down),
		cmocka_unit_test_setup_teardown(expunged_mail_leaves_the_index, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_index_of_dead_mail_is_made_anew, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			what_is_attached_is_owed_and_a_search_says_so, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			who_waits_because_it_failed_waits_on, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			searches_are_narrowed_while_the_index_is_made_anew, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			differences_are_reported_and_repaired, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			what_an_index_has_lost_is_proposed_at_once, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			what_a_search_finds_lost_is_mended_behind_it, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			of_a_page_that_kills_the_process_only_the_fatal_message_is_left_out, set_up,
			tear_down),
		cmocka_unit_test_setup_teardown(
			what_is_mended_while_it_is_searched_is_not_left_out, set_up, tear_down),
		cmocka_unit_test_setup_teardown(one_message_is_indexed_again, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			work_that_is_cut_short_goes_on_where_it_was, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_index_that_is_dropped_meanwhile_is_begun_anew, set_up, tear_down),
		cmocka_unit_test_setup_teardown(no_account_no_index, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_index_of_another_history_is_of_no_use, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_thread_follows_what_happens, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			what_a_crash_left_behind_is_found, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			an_index_that_cannot_be_written_is_told_of_and_waits, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			dirty_markers_outlive_a_long_delay, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			a_search_with_the_index_finds_what_a_scan_finds, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			a_rebuild_ends_though_mail_comes_between_all_its_steps, set_up, tear_down),
	};
	int failures = cmocka_run_group_tests_name("search", tests, NULL, NULL);
	return failures + scratch_remove();
}
