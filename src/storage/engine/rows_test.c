/* The row helpers on the memory engine. */

#include "testing/test.h"

#include "storage/engine/rows.h"
#include "storage/schema/removed_user.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"

#define PARTITION SLICE("0123456789abcdef")

struct world {
	struct op op;
	struct engine *engine;
	bool found;
	struct removed_user row;
};

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	op_init(&w->op, "test");
	w->engine = fault_engine_new(memory_engine_new(true), 1);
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

static struct error *put(struct world *w, uint64_t removed_us, uint64_t version)
{
	return rows_put(w->engine, &w->op, &removed_user_table, PARTITION, SLICE_NONE,
		&removed_user_row, &(struct removed_user){.removed_us = removed_us}, version);
}

static struct error *get(struct world *w)
{
	return rows_get(w->engine, &w->op, &removed_user_table, PARTITION, SLICE_NONE,
		&removed_user_row, &w->found, &w->row);
}

static void the_put_with_the_highest_version_wins(void **state)
{
	struct world *w = *state;
	assert_null(put(w, 7, 20));
	assert_null(put(w, 8, 10));
	assert_null(get(w));
	assert_true(w->found);
	assert_int_equal(w->row.removed_us, 7);
}

static struct error *get_unless_damaged(struct world *w)
{
	return rows_get_unless_damaged(w->engine, &w->op, &removed_user_table, PARTITION,
		SLICE_NONE, &removed_user_row, &w->found, &w->row);
}

static void a_damaged_row_is_an_error_unless_the_caller_can_do_without_it(void **state)
{
	struct world *w = *state;
	const struct mutation torn = {&removed_user_table, PARTITION, SLICE_NONE, SLICE("\3"), 10};
	assert_null(engine_write(w->engine, &w->op, &torn, 1, DURABLE));
	assert_int_equal(get(w)->kind, ERR_CORRUPT);
	assert_null(get_unless_damaged(w));
	assert_false(w->found);

	assert_null(put(w, 7, 20));
	assert_null(get_unless_damaged(w));
	assert_true(w->found);
	assert_int_equal(w->row.removed_us, 7);
}

static void a_failed_read_is_not_taken_for_a_missing_row(void **state)
{
	struct world *w = *state;
	assert_null(get_unless_damaged(w));
	assert_false(w->found);
	fault_set_down(w->engine, true);
	assert_non_null(get(w));
	assert_non_null(get_unless_damaged(w));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_put_with_the_highest_version_wins),
		TEST(a_damaged_row_is_an_error_unless_the_caller_can_do_without_it),
		TEST(a_failed_read_is_not_taken_for_a_missing_row),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
