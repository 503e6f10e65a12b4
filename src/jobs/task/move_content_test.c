/* Moves content between two stores that misbehave on request. The steps run without a runner. */

#include "jobs/task/move_content_kind.h"

#include "base/clock.h"
#include "jobs/task/task_private.h"
#include "mail/store/content/held_content.h"
#include "storage/blob/blob_fallback.h"
#include "storage/copies/store_record.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

#define OLD_NAME NEED_BUCKET "old/"

struct odd_store {
	struct blob_store store;
	struct engine *engine;
	struct blob_store *below;
	bool lists_nothing, is_down, has_damage, is_quick;
	struct blob_store *loses_original; /* during a put, that store loses the same id */
	atomic_int puts;
	atomic_bool had_parallel_puts;
};

struct world {
	struct mail_world mail; /* its content is in `from` */
	struct odd_store from, to;
	uint64_t failed;
};

static struct error *odd_put(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	struct odd_store *odd = (struct odd_store *)store;
	if (odd->puts++)
		odd->had_parallel_puts = true;
	if (!odd->is_quick)
		clock_sleep_ns(10 * NS_PER_MS); /* lets other threads arrive */
	struct error *err = blob_put(odd->below, op, id, content, sha256, NULL);
	odd->puts--;
	return err || !odd->loses_original ? err : blob_remove(odd->loses_original, op, id);
}

static struct error *odd_read(struct blob_store *store, struct op *op, struct blob_id id,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct odd_store *odd = (struct odd_store *)store;
	if (odd->is_down)
		return op_fail(op, ERR_UNAVAILABLE, "as requested");
	TRY(blob_read(odd->below, op, id, offset, length, ret_bytes));
	return odd->has_damage ? op_fail(op, ERR_CORRUPT, "as requested") : NULL;
}

static struct error *odd_remove(struct blob_store *store, struct op *op, struct blob_id id)
{
	return blob_remove(((struct odd_store *)store)->below, op, id);
}

static struct error *odd_list(struct blob_store *store, struct op *op, struct slice after,
	size_t limit, struct blob_id **ret_ids, size_t *ret_count)
{
	struct odd_store *odd = (struct odd_store *)store;
	*ret_count = 0;
	return odd->lists_nothing ? NULL
				  : blob_list(odd->below, op, after, limit, ret_ids, ret_count);
}

static void odd_close(struct blob_store *store)
{
	blob_store_close(((struct odd_store *)store)->below);
	engine_close(((struct odd_store *)store)->engine);
}

static void odd_open(struct odd_store *odd)
{
	static const struct blob_ops ops = {"odd", odd_put, odd_read, .remove = odd_remove,
		.list = odd_list, .close = odd_close};
	odd->store = (struct blob_store){.ops = &ops, .is_outside_engine = true};
	odd->engine = memory_engine_new(true);
	odd->below = blob_engine_new(odd->engine);
}

static int set_up(void **state)
{
	struct world *w = *state = HEAP_NEW(struct world);
	odd_open(&w->from);
	odd_open(&w->to);
	mail_world_open(&w->mail, memory_engine_new(true), &w->from.store, 0);
	assert_null(store_need_set(&w->mail.op, w->mail.engine, SLICE(OLD_NAME), true));
	task_move_content_set_stores(
		&(struct content_move){&w->from.store, &w->to.store, OLD_NAME, SLICE("both")});
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	mail_world_close(&w->mail);
	odd_close(&w->to.store);
	free(w);
	return 0;
}

/* As a queued mail or a document is stored. */
static struct blob_id given_content(struct world *w, size_t size, bool has_rows)
{
	struct op *op = &w->mail.op;
	struct blob_id id;
	struct mutations rows = {.arena = &op->arena};
	assert_null(held_content_put(
		op, w->mail.store, slice_of(arena_alloc(&op->arena, size), size), 0, &rows, &id));
	if (has_rows)
		assert_null(engine_write(w->mail.engine, op, rows.items, rows.count, DURABLE));
	return id;
}

/* Returns whether the old store is released. The first error ends the task. */
static bool when_moved(struct world *w, const char *kind)
{
	struct task_run run = {
		.store = w->mail.store, .kind = task_kind_find(slice_from_cstr(kind))};
	struct store_needs needs;
	for (bool more = true; more;) {
		AUTO_OP(op, "step");
		if (run.kind->step(&op, &run, &more))
			break;
	}
	w->failed = run.counts[task_count_index(run.kind, "failed")];
	buf_done(&run.cursor);
	buf_done(&run.findings);
	assert_null(store_needs_get(&w->mail.op, w->mail.engine, &needs));
	return !store_needs_have(needs, SLICE(OLD_NAME));
}

static bool has(struct world *w, struct odd_store *store, struct blob_id id)
{
	struct slice bytes;
	return !blob_read(store->below, &w->mail.op, id, 0, UINT64_MAX, &bytes);
}

static void a_copy_stays_if_another_run_has_removed_the_original(void **state)
{
	struct world *w = *state;
	const struct blob_id needed = given_content(w, 10, true),
			     purged = given_content(w, 10, false);
	w->to.loses_original = &w->from.store;
	assert_true(when_moved(w, "move-content"));
	assert_true(has(w, &w->to, needed));
	assert_false(has(w, &w->to, purged));
}

static void a_copy_stays_if_its_rows_are_still_to_come(void **state)
{
	struct world *w = *state;
	const struct blob_id id = given_content(w, 10, false);
	assert_true(when_moved(w, "empty-fallback"));
	assert_true(has(w, &w->to, id));
	assert_false(has(w, &w->from, id));
}

static void content_that_the_listing_omits_is_found_by_its_rows(void **state)
{
	struct world *w = *state;
	const struct blob_id id = given_content(w, 10, true);
	w->from.lists_nothing = w->from.is_down = true;
	assert_false(when_moved(w, "move-content"));

	w->from.is_down = false;
	assert_true(when_moved(w, "move-content"));
	assert_true(has(w, &w->to, id));
}

/* More than a page of the listing (256), and than a page of the proof (512). */
#define MANY 520

static void given_many(struct world *w, bool has_rows, struct blob_id ret_ids[static MANY])
{
	w->from.is_quick = w->to.is_quick = true;
	for (size_t i = 0; i < MANY; i++)
		ret_ids[i] = given_content(w, 10, has_rows);
}

/* This content has no rows yet, so the proof cannot make up for the copy. */
static void every_page_of_the_listing_is_moved(void **state)
{
	struct world *w = *state;
	struct blob_id ids[MANY];
	given_many(w, false, ids);
	assert_true(when_moved(w, "move-content"));
	for (size_t i = 0; i < MANY; i++)
		assert_true(has(w, &w->to, ids[i]));
}

static void every_page_of_the_rows_is_proved(void **state)
{
	struct world *w = *state;
	struct blob_id ids[MANY];
	given_many(w, true, ids);
	w->from.lists_nothing = true;
	assert_true(when_moved(w, "move-content"));
	for (size_t i = 0; i < MANY; i++)
		assert_true(has(w, &w->to, ids[i]));
}

static void an_outage_of_the_new_store_is_no_loss(void **state)
{
	struct world *w = *state;
	assert_null(blob_remove(&w->from.store, &w->mail.op, given_content(w, 10, true)));
	w->to.is_down = true;
	assert_false(when_moved(w, "move-content"));

	w->to.is_down = false;
	assert_true(when_moved(w, "move-content"));
	assert_int_equal(w->failed, 1);
}

static void a_damaged_original_is_named_and_not_removed(void **state)
{
	struct world *w = *state;
	const struct blob_id id = given_content(w, 10, true);
	w->from.has_damage = true;
	assert_true(when_moved(w, "empty-fallback"));
	assert_int_equal(w->failed, 1);
	assert_true(has(w, &w->from, id));
}

static void a_copy_that_reads_back_damaged_keeps_the_old_store(void **state)
{
	struct world *w = *state;
	const struct blob_id id = given_content(w, 10, true);
	w->to.has_damage = true;
	assert_false(when_moved(w, "empty-fallback"));
	assert_true(has(w, &w->from, id));

	w->from.lists_nothing = true;
	assert_false(when_moved(w, "empty-fallback"));
}

static void large_objects_are_copied_one_at_a_time(void **state)
{
	struct world *w = *state;
	struct blob_id ids[4];
	for (size_t i = 0; i < ARRAY_SIZE(ids); i++)
		ids[i] = given_content(w, MIB(1) + i, true);
	assert_true(when_moved(w, "empty-fallback"));
	assert_false(w->to.had_parallel_puts);
	for (size_t i = 0; i < ARRAY_SIZE(ids); i++)
		assert_true(has(w, &w->to, ids[i]) && !has(w, &w->from, ids[i]));
}

static void one_place_under_two_names_is_neither_emptied_nor_released(void **state)
{
	struct world *w = *state;
	const struct blob_id id = given_content(w, 10, true);
	struct blob_store *own = w->to.below;
	w->to.below = w->from.below;
	const bool is_released = when_moved(w, "empty-fallback") || when_moved(w, "move-content");
	w->to.below = own;
	assert_true(has(w, &w->from, id));
	assert_false(is_released);
}

static void a_move_does_not_go_on_between_other_stores(void **state)
{
	struct world *w = *state;
	struct task_run run = {
		.store = w->mail.store, .kind = task_kind_find(SLICE("move-content"))};
	bool more;
	assert_null(run.kind->step(&w->mail.op, &run, &more));

	task_move_content_set_stores(
		&(struct content_move){&w->from.store, &w->to.store, OLD_NAME, SLICE("others")});
	assert_non_null(run.kind->step(&w->mail.op, &run, &more));
	buf_done(&run.cursor);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_copy_stays_if_another_run_has_removed_the_original),
		TEST(a_copy_stays_if_its_rows_are_still_to_come),
		TEST(content_that_the_listing_omits_is_found_by_its_rows),
		TEST(every_page_of_the_listing_is_moved),
		TEST(every_page_of_the_rows_is_proved),
		TEST(an_outage_of_the_new_store_is_no_loss),
		TEST(a_damaged_original_is_named_and_not_removed),
		TEST(a_copy_that_reads_back_damaged_keeps_the_old_store),
		TEST(a_move_does_not_go_on_between_other_stores),
		TEST(large_objects_are_copied_one_at_a_time),
		TEST(one_place_under_two_names_is_neither_emptied_nor_released),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
