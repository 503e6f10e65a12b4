/* What counts as a copy when content moves to another store. */

#include "storage/blob/blob_fallback.h"

#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/test.h"

#define ORIGINAL SLICE("Pay 100 to Alice")

struct stores {
	struct op op;
	struct engine *new_rows, *old_rows;
	struct blob_store *primary, *fallback, *both;
	struct blob_id id;
};

static int set_up(void **state)
{
	struct stores *s = HEAP_NEW(struct stores);
	op_init(&s->op, "test");
	s->new_rows = fault_engine_new(memory_engine_new(true), 1);
	s->old_rows = memory_engine_new(true);
	s->primary = blob_engine_new(s->new_rows);
	s->fallback = blob_engine_new(s->old_rows);
	s->both = blob_fallback_new(s->primary, s->fallback);
	s->id = (struct blob_id){uuid_v7()};
	*state = s;
	return blob_put_copy(s->fallback, &s->op, s->id, ORIGINAL, NULL) != NULL;
}

static int tear_down(void **state)
{
	struct stores *s = *state;
	blob_store_close(s->both);
	engine_close(s->new_rows);
	engine_close(s->old_rows);
	op_done(&s->op);
	free(s);
	return 0;
}

static void an_equal_copy_is_written_once(void **state)
{
	struct stores *s = *state;
	bool was_written;
	assert_null(blob_ensure_copy(s->primary, &s->op, s->id, ORIGINAL, &was_written));
	assert_true(was_written);
	assert_null(blob_ensure_copy(s->primary, &s->op, s->id, ORIGINAL, &was_written));
	assert_false(was_written);
}

static void other_bytes_with_a_sound_checksum_are_no_copy_and_stay(void **state)
{
	struct stores *s = *state;
	const struct slice others[] = {
		SLICE("Pay 900 to Alice"), SLICE("Pay 100 to Alic"), SLICE("Pay 100 to Alice.")};
	for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
		const struct blob_id id = {uuid_v7()};
		struct slice stored;
		bool was_written;
		assert_null(blob_put_copy(s->primary, &s->op, id, others[i], NULL));
		const struct error *err =
			blob_ensure_copy(s->primary, &s->op, id, ORIGINAL, &was_written);
		assert_true(err && err->kind == ERR_CORRUPT);
		assert_null(blob_read(s->primary, &s->op, id, 0, UINT64_MAX, &stored));
		assert_true(slice_equal(stored, others[i]));
	}
}

static void an_outage_of_the_new_store_is_not_taken_for_missing_content(void **state)
{
	struct stores *s = *state;
	struct slice stored;
	bool was_written;
	assert_null(blob_read(s->both, &s->op, s->id, 0, UINT64_MAX, &stored));

	fault_on_call(s->new_rows, FAULT_READS, 1, FAULT_REFUSED);
	const struct error *err =
		blob_ensure_copy(s->primary, &s->op, s->id, ORIGINAL, &was_written);
	assert_true(err && err->kind == ERR_UNAVAILABLE);

	fault_set_down(s->new_rows, true);
	err = blob_read(s->both, &s->op, s->id, 0, UINT64_MAX, &stored);
	assert_true(err && err->kind == ERR_UNAVAILABLE);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(an_equal_copy_is_written_once),
		CASE(other_bytes_with_a_sound_checksum_are_no_copy_and_stay),
		CASE(an_outage_of_the_new_store_is_not_taken_for_missing_content),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
