/* Time buckets on the memory engine. */

#include "testing/test.h"

#include "storage/engine/buckets.h"
#include "storage/schema/dirty.h"
#include "testing/engine_memory.h"

static const struct bucket_list list = {&dirty_table, 2, 0};

struct world {
	struct op op;
	struct engine *engine;
	struct engine_ops ops;
};

static const struct engine_ops *inner;
static unsigned enumerations;

static struct error *count_enumerations(struct engine *engine, struct op *op,
	const struct table *table, struct slice after, size_t limit, struct slice **ret_partitions,
	size_t *ret_count)
{
	enumerations++;
	return inner->partitions(engine, op, table, after, limit, ret_partitions, ret_count);
}

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	op_init(&w->op, "test");
	w->engine = memory_engine_new(true);
	inner = w->engine->ops;
	w->ops = *inner;
	w->ops.partitions = count_enumerations;
	w->engine->ops = &w->ops;
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	engine_close(w->engine);
	op_done(&w->op);
	free(w);
	return 0;
}

static void write_row(
	struct world *w, uint32_t number, uint16_t id, uint64_t version, bool is_receipt)
{
	struct arena *arena = &w->op.arena;
	struct slice partition = key_shard(arena, 1, number);
	struct slice key =
		key_id_row(arena, BUCKET_ENTRY, (struct uuid){{(uint8_t)(id >> 8), (uint8_t)id}});
	struct mutations out = {.arena = arena};
	if (is_receipt)
		bucket_put_receipt(&out, &dirty_table, partition, key, version);
	else
		mutations_put(&out, &dirty_table, partition, key,
			row_encode_in(arena, &dirty_row, &(struct dirty){0}), version);
	assert_null(engine_write(w->engine, &w->op, out.items, out.count, DURABLE));
}

static void add(struct world *w, uint32_t number, uint16_t id, uint64_t version)
{
	write_row(w, number, id, version, false);
}

static void finish(struct world *w, uint32_t number, uint16_t id, uint64_t version)
{
	write_row(w, number, id, version, true);
}

static size_t pending(struct world *w, uint32_t now)
{
	struct bucket_id *ids;
	size_t count, total = 0;
	assert_null(buckets_list(
		&w->op, w->engine, &list, &(struct bucket_range){3, now, now + 1}, &ids, &count));
	for (size_t i = 0; i < count; i++) {
		struct bucket bucket;
		assert_null(bucket_read(&w->op, w->engine, &dirty_table, ids[i], &bucket));
		total += bucket.count;
	}
	return total;
}

/* Returns the low-water mark. */
static uint32_t retire(struct world *w, uint32_t now)
{
	uint32_t mark;
	assert_null(buckets_retire(&w->op, w->engine, &list, &(struct bucket_range){3, now, now}));
	assert_null(buckets_low_water(&w->op, w->engine, &list, 3, &mark));
	return mark;
}

static void a_receipt_finishes_its_entry_up_to_its_version(void **state)
{
	struct world *w = *state;
	add(w, 100, 2, 10);
	add(w, 100, 4, 10);
	finish(w, 100, 1, 10);
	finish(w, 100, 3, 10);
	assert_int_equal(pending(w, 100), 2);
	finish(w, 100, 4, 10);
	assert_int_equal(pending(w, 100), 1);
	add(w, 100, 4, 11);
	assert_int_equal(pending(w, 100), 2);
}

static void entries_from_before_the_first_mark_are_found(void **state)
{
	struct world *w = *state;
	add(w, 7, 1, 10);
	add(w, 4990, 2, 10);
	assert_int_equal(pending(w, 5000), 2);
	assert_int_equal(retire(w, 5000), 7);
	assert_int_equal(pending(w, 5000), 2);
	finish(w, 7, 1, 10);
	assert_int_equal(retire(w, 5000), 4990);
	enumerations = 0;
	assert_int_equal(pending(w, 5000), 1);
	finish(w, 4990, 2, 10);
	assert_int_equal(retire(w, 5001), 5001);
	assert_int_equal(enumerations, 0);

	struct slice *partitions;
	size_t count;
	assert_null(engine_partitions(
		w->engine, &w->op, &dirty_table, SLICE_NONE, 10, &partitions, &count));
	assert_int_equal(count, 0);
}

static void a_mark_from_a_wrong_clock_hides_nothing(void **state)
{
	struct world *w = *state;
	assert_int_equal(retire(w, 9000), 9000);
	add(w, 100, 1, 10);
	assert_int_equal(pending(w, 110), 1);
	assert_int_equal(retire(w, 110), 100);
}

static size_t pending_by_pages(struct world *w, uint32_t number)
{
	size_t total = 0;
	for (struct bucket_cursor cursor = {0}; !cursor.is_at_end;) {
		struct bucket page;
		assert_null(bucket_read_page(&w->op, w->engine, &dirty_table,
			(struct bucket_id){1, number}, &cursor, &page));
		assert_true(page.count <= BUCKET_PAGE_ROWS);
		total += page.count;
	}
	return total;
}

static void a_large_bucket_is_read_and_dropped_by_pages(void **state)
{
	struct world *w = *state;
	const uint16_t sizes[] = {BUCKET_PAGE_ROWS / 2 + 1, BUCKET_PAGE_ROWS, BUCKET_PAGE_ROWS + 1,
		2 * BUCKET_PAGE_ROWS + 7};
	for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
		const uint32_t number = 100 + (uint32_t)i;
		const uint16_t last = sizes[i];
		struct bucket left;
		for (uint16_t id = 1; id <= last; id++)
			add(w, number, id, 10);
		assert_int_equal(pending_by_pages(w, number), last);
		/* The first and the last receipt have no entry. */
		for (uint16_t id = 0; id <= last + 1; id++)
			finish(w, number, id, id == last ? 9 : 10);
		assert_int_equal(pending_by_pages(w, number), 1);
		assert_int_equal(retire(w, number + 1), number);
		assert_int_equal(pending_by_pages(w, number), 1);
		finish(w, number, last, 10);
		assert_int_equal(retire(w, number + 1), number + 1);
		assert_null(bucket_read(
			&w->op, w->engine, &dirty_table, (struct bucket_id){1, number}, &left));
		assert_int_equal(left.newest, 0);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_receipt_finishes_its_entry_up_to_its_version),
		TEST(entries_from_before_the_first_mark_are_found),
		TEST(a_mark_from_a_wrong_clock_hides_nothing),
		TEST(a_large_bucket_is_read_and_dropped_by_pages),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
