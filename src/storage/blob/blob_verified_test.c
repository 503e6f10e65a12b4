#include "storage/blob/blob_verified.h"

#include "base/clock.h"
#include "testing/test.h"
#include "testing/blob_contract.h"
#include "testing/engine_memory.h"
#include "storage/schema/message.h"

#define LARGE (KIB(700) + 5) /* one row of the store below */

static struct engine *engine;
static struct blob_store *below;

static struct blob_store *open_store(struct op *op)
{
	engine_close(engine);
	engine = memory_engine_new(true);
	below = blob_engine_new(engine);
	return blob_verified_new(below, engine);
}

struct world {
	struct op op;
	struct blob_store *blobs;
	struct blob_id id;
	struct slice content;
	uint8_t sha256[SHA256_SIZE];
};

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	op_init(&w->op, "test");
	w->blobs = open_store(&w->op);
	w->id.uuid = uuid_v7();
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	blob_store_close(w->blobs);
	op_done(&w->op);
	free(w);
	return 0;
}

static void put(struct world *w, struct blob_store *store, struct slice bytes)
{
	assert_null(blob_put(store, &w->op, w->id, bytes, slice_of(w->sha256, SHA256_SIZE), NULL));
	clock_sleep_ns(NS_PER_MS); /* so that the next write has a higher version */
}

static void given_content(struct world *w, struct blob_store *store, size_t size)
{
	char *bytes = arena_alloc(&w->op.arena, size);
	for (size_t i = 0; i < size; i++)
		bytes[i] = (char)(i % 251);
	w->content = slice_of(bytes, size);
	sha256_of(w->content, w->sha256);
	put(w, store, w->content);
}

static void when_altered(struct world *w, size_t at)
{
	struct buf bytes = buf_in(&w->op.arena);
	buf_append(&bytes, w->content);
	bytes.ptr[at] ^= 1;
	put(w, below, buf_as_slice(&bytes));
}

static void then_is_read(struct world *w, size_t at)
{
	struct slice bytes;
	assert_null(blob_read(w->blobs, &w->op, w->id, at, 10, &bytes));
	assert_true(slice_equal(bytes, slice_range(w->content, at, at + 10)));
}

static void then_is_refused(struct world *w, size_t at)
{
	struct slice bytes;
	struct error *err = blob_read(w->blobs, &w->op, w->id, at, 10, &bytes);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_CORRUPT);
}

static void no_altered_byte_is_read(void **state)
{
	struct world *w = *state;
	const size_t sizes[] = {100, BLOB_BLOCKS_FROM - 1, BLOB_BLOCKS_FROM, LARGE};
	for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
		const size_t places[] = {1, sizes[i] / 2, sizes[i] - 1};
		w->id.uuid = uuid_v7();
		given_content(w, w->blobs, sizes[i]);
		for (size_t j = 0; j < ARRAY_SIZE(places); j++) {
			when_altered(w, places[j]);
			then_is_refused(w, places[j] - 1);
		}
	}
}

static void what_is_cut_off_is_not_taken_for_the_end(void **state)
{
	struct world *w = *state;
	given_content(w, w->blobs, LARGE);
	put(w, below, slice_range(w->content, 0, 6 * BLOB_BLOCK));
	then_is_refused(w, 6 * BLOB_BLOCK - 5);
	then_is_refused(w, 7 * BLOB_BLOCK);
}

/* Damages one block. Reads of other blocks succeed only if they do not read the whole content. */
static void then_parts_are_read_alone(struct world *w)
{
	when_altered(w, 7 * BLOB_BLOCK);
	then_is_read(w, 0);
	then_is_read(w, 6 * BLOB_BLOCK - 5);
	then_is_read(w, LARGE - 3);
	then_is_refused(w, 7 * BLOB_BLOCK - 5);
}

static void a_part_is_read_without_the_rest(void **state)
{
	struct world *w = *state;
	given_content(w, w->blobs, LARGE);
	then_parts_are_read_alone(w);
}

static void content_without_checksums_is_read_whole_once(void **state)
{
	struct world *w = *state;
	given_content(w, below, LARGE);
	when_altered(w, 3);
	then_is_refused(w, 0);
	put(w, below, w->content);
	then_is_read(w, 7);
	then_parts_are_read_alone(w);
}

static void wrong_checksums_are_made_anew(void **state)
{
	struct world *w = *state;
	put(w, w->blobs, slice_of(arena_alloc(&w->op.arena, LARGE), LARGE));
	given_content(w, below, LARGE);
	then_is_read(w, 7);
	then_parts_are_read_alone(w);
}

static void checksums_go_with_their_content(void **state)
{
	struct world *w = *state;
	struct engine_rows rows;
	for (int is_many = 0; is_many < 2; is_many++) {
		given_content(w, w->blobs, LARGE);
		assert_null(is_many ? blob_remove_many(w->blobs, &w->op, &w->id, 1)
				    : blob_remove(w->blobs, &w->op, w->id));
		assert_null(engine_scan(engine, &w->op, &message_table, ID_SLICE(w->id), SLICE_NONE,
			SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
		assert_int_equal(rows.count, 0);
	}
}

int main(void)
{
#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		SCENARIO(no_altered_byte_is_read),
		SCENARIO(what_is_cut_off_is_not_taken_for_the_end),
		SCENARIO(a_part_is_read_without_the_rest),
		SCENARIO(content_without_checksums_is_read_whole_once),
		SCENARIO(wrong_checksums_are_made_anew),
		SCENARIO(checksums_go_with_their_content),
	};
	int failed = blob_contract_run("blob verified", open_store);
	failed += cmocka_run_group_tests_name("parts", tests, NULL, NULL);
	engine_close(engine);
	return failed;
}
