/* Which checksum verifies which read, with the layers that the embedded store has. */

#include "testing/test.h"

#include "base/clock.h"
#include "storage/engine/rows.h"
#include "storage/blob/blob_by_size.h"
#include "storage/blob/blob_inline.h"
#include "storage/blob/blob_sealed.h"
#include "storage/blob/blob_verified.h"
#include "storage/schema/content.h"
#include "testing/engine_memory.h"

#define CONTENT SLICE("Subject: again and again and again and again and again and again\r\n\r\nEnd")

struct world {
	struct op op;
	struct engine *engine;
	struct blob_store *stored; /* what backups and copies read */
	struct blob_store *blobs;
	struct blob_id id;
};

/* `hashed` is the text whose SHA-256 is given with the content. */
static void put(
	struct world *w, struct blob_store *store, struct slice content, struct slice hashed)
{
	uint8_t digest[SHA256_SIZE];
	sha256_of(hashed, digest);
	w->id.uuid = uuid_v7();
	assert_null(
		blob_put(store, &w->op, w->id, content, slice_of(digest, sizeof(digest)), NULL));
}

static int set_up(void **state)
{
	struct world *w = *state = HEAP_NEW(struct world);
	op_init(&w->op, "test");
	w->engine = memory_engine_new(true);
	w->stored =
		blob_by_size_new(blob_engine_new(w->engine), blob_engine_new(w->engine), KIB(1));
	w->stored = blob_inline_new(blob_verified_new(w->stored, w->engine), w->engine, 0);
	assert_null(blob_sealed_open(&w->op, &(struct blob_sealed_config){.compression = BLOB_ZSTD},
		w->stored, &w->blobs));
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	blob_store_close(w->blobs);
	engine_close(w->engine);
	op_done(&w->op);
	free(w);
	return 0;
}

static bool is_read(struct world *w, struct blob_store *store)
{
	struct slice bytes;
	struct error *err = blob_read(store, &w->op, w->id, 0, UINT64_MAX, &bytes);
	assert_true(err ? err->kind == ERR_CORRUPT : slice_equal(bytes, CONTENT));
	return !err;
}

static struct slice with_flipped_bit(struct world *w, struct slice bytes, size_t at)
{
	struct buf copy = buf_in(&w->op.arena);
	buf_append(&copy, bytes);
	AT(copy, at) ^= 1;
	return buf_as_slice(&copy);
}

static void damage_end_of_row(struct world *w, struct slice key)
{
	struct engine_row row;
	bool found;
	assert_null(engine_get(
		w->engine, &w->op, &blob_table, ID_SLICE(w->id), key, READ_NORMAL, &found, &row));
	assert_true(found);
	const struct mutation damaged = {&blob_table, ID_SLICE(w->id), key,
		with_flipped_bit(w, row.value, row.value.len - 2), row.version + 1};
	assert_null(engine_write(w->engine, &w->op, &damaged, 1, DURABLE));
}

static void an_ordinary_read_finds_damage(void **state)
{
	struct world *w = *state;
	put(w, w->stored, CONTENT, CONTENT);
	assert_true(is_read(w, w->blobs));
	damage_end_of_row(w, key_blob_chunk(&w->op.arena, 0));
	assert_false(is_read(w, w->blobs));
}

static void a_damaged_xxh3_loses_no_content(void **state)
{
	struct world *w = *state;
	put(w, w->blobs, CONTENT, CONTENT);
	damage_end_of_row(w, key_kind_row(&w->op.arena, BLOB_INFO));
	assert_true(is_read(w, w->blobs));
}

static void only_ordinary_reads_skip_the_sha256(void **state)
{
	struct world *w = *state;
	put(w, w->stored, CONTENT, SLICE("other"));
	assert_true(is_read(w, w->blobs));
	assert_false(is_read(w, w->stored));

	w->op.bypasses_cache = true;
	assert_false(is_read(w, w->blobs));
	put(w, w->blobs, CONTENT, SLICE("other"));
	assert_false(is_read(w, w->blobs));
}

static void content_from_before_level_6_is_verified_by_its_sha256(void **state)
{
	struct world *w = *state;
	const struct slice key = key_kind_row(&w->op.arena, BLOB_INFO);
	struct blob_info info;
	bool found;
	put(w, w->stored, CONTENT, SLICE("other"));
	assert_null(rows_get(w->engine, &w->op, &blob_table, ID_SLICE(w->id), key, &blob_info_row,
		&found, &info));
	assert_true(found);
	info.xxh3 = 0;
	assert_null(rows_put(w->engine, &w->op, &blob_table, ID_SLICE(w->id), key, &blob_info_row,
		&info, clock_realtime_us() + 1));
	assert_false(is_read(w, w->blobs));
}

static void a_frame_that_was_compressed_wrongly_is_refused(void **state)
{
	struct world *w = *state;
	struct slice sealed;
	put(w, w->blobs, CONTENT, CONTENT);
	assert_null(blob_read(w->stored, &w->op, w->id, 0, UINT64_MAX, &sealed));

	sealed = with_flipped_bit(w, sealed, slice_find(sealed, SLICE("Subject")));
	put(w, w->stored, sealed, sealed);
	assert_false(is_read(w, w->blobs));
}

#define PREPARED(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		PREPARED(an_ordinary_read_finds_damage),
		PREPARED(a_damaged_xxh3_loses_no_content),
		PREPARED(only_ordinary_reads_skip_the_sha256),
		PREPARED(content_from_before_level_6_is_verified_by_its_sha256),
		PREPARED(a_frame_that_was_compressed_wrongly_is_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
