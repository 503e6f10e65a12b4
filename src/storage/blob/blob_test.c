#include "testing/test.h"

#include <limits.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/parallel.h"
#include "storage/blob/blob_by_size.h"
#include "storage/blob/blob_sealed.h"
#include "testing/blob_contract.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"

static struct engine *engine;
static char folder[64] = "/tmp/holdfast-blob-test-XXXXXX";
static int folders;

static struct blob_store *in_the_engine(struct op *op)
{
	engine_close(engine);
	engine = memory_engine_new(true);
	return blob_engine_new(engine);
}

static struct blob_store *in_files(struct op *op)
{
	struct blob_store *blobs;
	assert_null(blob_file_open(
		op, arena_printf(&op->arena, "%s/%d", folder, folders++), 0, &blobs));
	return blobs;
}

#define LARGE 200 /* the contract suite has blobs on both sides of this */

static struct blob_store *by_size(struct op *op)
{
	return blob_by_size_new(in_the_engine(op), in_files(op), LARGE);
}

static struct blob_store *sealed_in_files(struct op *op)
{
	struct blob_store *blobs;
	const char *keys = arena_printf(&op->arena, "%s/keys", folder);
	FILE *file = fopen(keys, "we");
	assert_non_null(file);
	fputs("k 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n", file);
	fclose(file);
	const struct blob_sealed_config config = {.compression = BLOB_ZSTD, .key_file = keys};
	assert_null(blob_sealed_open(op, &config, in_files(op), &blobs));
	return blobs;
}

static struct blob_store *packed_in_the_engine(struct op *op)
{
	struct blob_store *blobs;
	const struct blob_sealed_config config = {.compression = BLOB_ZSTD};
	assert_null(blob_sealed_open(op, &config, in_the_engine(op), &blobs));
	return blobs;
}

static void then_content_is(struct op *op, struct blob_store *blobs, struct blob_id id,
	uint64_t offset, struct slice expected)
{
	struct slice bytes;
	assert_null(blob_read(blobs, op, id, offset, offset ? 5 : UINT64_MAX, &bytes));
	assert_true(slice_equal(bytes, slice_range(expected, offset, offset ? offset + 5 : 100)));
}

/* Encryption can be turned on for a store that already has plain content. */
static void plain_content_is_read_where_it_is_accepted(void **state)
{
	struct op op;
	op_init(&op, "test");
	const char *place = arena_printf(&op.arena, "%s/%d", folder, folders);
	struct blob_store *below = in_files(&op);
	struct blob_id id = {uuid_v7()};
	struct slice content = SLICE("stored before there were keys");
	struct slice bytes;
	uint8_t digest[SHA256_SIZE];
	sha256_of(content, digest);
	assert_null(blob_put(below, &op, id, content, slice_of(digest, sizeof(digest)), NULL));
	blob_store_close(sealed_in_files(&op)); /* writes the keys */
	struct blob_sealed_config config = {
		.key_file = arena_printf(&op.arena, "%s/keys", folder), .accept_plain = true};
	struct blob_store *blobs;
	assert_null(blob_sealed_open(&op, &config, below, &blobs));
	then_content_is(&op, blobs, id, 0, content);
	then_content_is(&op, blobs, id, 7, content);
	config.accept_plain = false;
	struct blob_store *strict;
	assert_null(blob_file_open(&op, place, 0, &below));
	assert_null(blob_sealed_open(&op, &config, below, &strict));
	struct error *err = blob_read(strict, &op, id, 0, UINT64_MAX, &bytes);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_CORRUPT);
	err = blob_read(strict, &op, id, 3, 2, &bytes);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_CORRUPT);
	blob_store_close(strict);
	blob_store_close(blobs);
	op_done(&op);
}

/* Release 0.1 stored such content unchanged, and compression is on by default. */
static void plain_content_that_begins_with_the_magic_bytes_is_read(void **state)
{
	AUTO_OP(op, "test");
	const struct slice contents[] = {SLICE("\x89HFSEAL\x01 is too short for a header"),
		SLICE("\x89HFSEAL\x01 is followed by enough text to fill the fixed part of a "
		      "header, but it is no header")};
	struct blob_store *blobs = packed_in_the_engine(&op);
	for (size_t i = 0; i < ARRAY_SIZE(contents); i++) {
		const struct blob_id id = {uuid_v7()};
		uint8_t digest[SHA256_SIZE];
		sha256_of(contents[i], digest);
		assert_null(blob_put(blobs->below, &op, id, contents[i],
			slice_of(digest, sizeof(digest)), NULL));
		then_content_is(&op, blobs, id, 0, contents[i]);
		then_content_is(&op, blobs, id, 7, contents[i]);
	}
	blob_store_close(blobs);
}

/* Only a normal read may conclude that content is missing. */
static void what_a_relaxed_read_does_not_see_is_not_taken_for_lost(void **state)
{
	AUTO_OP(op, "test");
	struct slice bytes;
	struct engine *rows = fault_engine_new(memory_engine_new(false), 1);
	struct blob_store *blobs = blob_engine_new(rows);
	struct blob_id absent = {uuid_v7()};
	fault_set_short_sighted(rows, true);
	assert_int_equal(blob_read(blobs, &op, absent, 0, 1, &bytes)->kind, ERR_UNAVAILABLE);
	fault_set_short_sighted(rows, false);
	assert_int_equal(blob_read(blobs, &op, absent, 0, 1, &bytes)->kind, ERR_NOT_FOUND);
	blob_store_close(blobs);
	engine_close(rows);
}

/* A remote engine gets large content in several writes. If a later one fails, the error must not
 * claim that nothing was written. */
static void a_partly_written_content_is_uncertain(void **state)
{
	AUTO_OP(op, "test");
	uint8_t digest[SHA256_SIZE];
	struct slice content = slice_of(arena_alloc(&op.arena, MIB(9)), MIB(9));
	struct engine *rows = fault_engine_new(memory_engine_new(false), 1);
	struct blob_store *blobs = blob_engine_new(rows);
	sha256_of(content, digest);
	rows->is_shared = true;
	for (unsigned call = 1; call <= 3; call++) {
		struct blob_id id = {uuid_v7()};
		fault_on_call(rows, FAULT_WRITES, call, FAULT_REFUSED);
		struct error *err =
			blob_put(blobs, &op, id, content, slice_of(digest, sizeof(digest)), NULL);
		assert_non_null(err);
		assert_int_equal(err->kind, call == 1 ? ERR_UNAVAILABLE : ERR_UNCERTAIN);
	}
	blob_store_close(blobs);
	engine_close(rows);
}

static struct blob_id put_of(struct op *op, struct blob_store *blobs, size_t size)
{
	struct blob_id id = {uuid_v7()};
	struct slice content = slice_of(arena_alloc(&op->arena, size), size);
	uint8_t digest[SHA256_SIZE];
	sha256_of(content, digest);
	assert_null(blob_put(blobs, op, id, content, slice_of(digest, sizeof(digest)), NULL));
	return id;
}

static void content_is_found_whatever_the_limit_was(void **state)
{
	AUTO_OP(op, "test");
	const char *place = arena_printf(&op.arena, "%s/%d", folder, folders);
	struct slice bytes;
	struct blob_store *blobs = by_size(&op);
	struct blob_id ids[] = {put_of(&op, blobs, LARGE - 1), put_of(&op, blobs, LARGE)};
	assert_int_equal(
		access(arena_printf(&op.arena, "%s/%02x/%02x/%s", place, ids[1].uuid.bytes[15],
			       ids[1].uuid.bytes[14], uuid_text(&op.arena, ids[1].uuid)),
			F_OK),
		0);
	blob_store_close(blobs);
	for (uint64_t limit = 0; limit <= UINT32_MAX; limit += UINT32_MAX) {
		struct blob_store *files;
		assert_null(blob_file_open(&op, place, 0, &files));
		blobs = blob_by_size_new(blob_engine_new(engine), files, limit);
		for (size_t i = 0; i < ARRAY_SIZE(ids); i++) {
			assert_null(blob_read(blobs, &op, ids[i], 0, UINT64_MAX, &bytes));
			assert_int_equal(bytes.len, LARGE - 1 + i);
		}
		blob_store_close(blobs);
	}
}

/* The folder that was last synced. */
static _Thread_local char synced[PATH_MAX];

int fsync(int file) /* NOLINT: the name of its argument */
{
	char link[64];
	snprintf(link, sizeof(link), "/proc/self/fd/%d", file);
	ssize_t len = readlink(link, synced, sizeof(synced) - 1);
	synced[MAX_OF(len, 0)] = 0;
	return (int)syscall(SYS_fsync, file);
}

/* Otherwise a power cut could lose all content files at once. */
static void the_folder_of_all_files_is_durable(void **state)
{
	AUTO_OP(op, "test");
	synced[0] = 0;
	blob_store_close(in_files(&op));
	assert_string_equal(synced, folder);
}

static void what_a_killed_put_has_left_goes_after_the_grace(void **state)
{
	AUTO_OP(op, "test");
	uint8_t digest[SHA256_SIZE];
	size_t removed;
	const char *place = arena_printf(&op.arena, "%s/%d", folder, folders);
	struct blob_store *blobs = in_files(&op);
	struct blob_id id = {uuid_v7()};
	struct slice content = SLICE("whole");
	sha256_of(content, digest);
	assert_null(blob_put(blobs, &op, id, content, slice_of(digest, sizeof(digest)), NULL));
	const char *half = arena_printf(
		&op.arena, "%s/%02x/%02x/half.new", place, id.uuid.bytes[15], id.uuid.bytes[14]);
	FILE *file = fopen(half, "we");
	assert_non_null(file);
	fclose(file);
	uint64_t now_us = clock_realtime_us();
	assert_null(blob_clean_up(blobs, &op, now_us - 3600 * US_PER_S, &removed));
	assert_int_equal(removed, 0);
	assert_null(blob_clean_up(blobs, &op, now_us + 3600 * US_PER_S, &removed));
	assert_int_equal(removed, 1);
	assert_int_equal(access(half, F_OK), -1);
	then_content_is(&op, blobs, id, 0, content);
	blob_store_close(blobs);
}

static struct error *put_and_read_one_blob(struct op *op, void *blobs, size_t index)
{
	const struct blob_id id = {{{1}}};
	struct slice content = slice_of(arena_alloc(&op->arena, KIB(64)), KIB(64));
	uint8_t digest[SHA256_SIZE];
	sha256_of(content, digest);
	TRY(blob_put(blobs, op, id, content, slice_of(digest, sizeof(digest)), NULL));
	return blob_read(blobs, op, id, 0, UINT64_MAX, &content);
}

static void puts_of_one_blob_may_overlap(void **state)
{
	AUTO_OP(op, "test");
	struct blob_store *blobs = in_files(&op);
	assert_null(parallel_each(&op, 64, put_and_read_one_blob, blobs));
	blob_store_close(blobs);
}

int main(void)
{
	int failed = blob_contract_run("blob in the engine", in_the_engine);
	if (!mkdtemp(folder))
		return 1;
	failed += blob_contract_run("blob in files", in_files);
	failed += blob_contract_run("blob by size", by_size);
	failed += blob_contract_run("blob sealed in files", sealed_in_files);
	failed += blob_contract_run("blob packed in the engine", packed_in_the_engine);
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(plain_content_is_read_where_it_is_accepted),
		cmocka_unit_test(plain_content_that_begins_with_the_magic_bytes_is_read),
		cmocka_unit_test(what_a_relaxed_read_does_not_see_is_not_taken_for_lost),
		cmocka_unit_test(a_partly_written_content_is_uncertain),
		cmocka_unit_test(content_is_found_whatever_the_limit_was),
		cmocka_unit_test(the_folder_of_all_files_is_durable),
		cmocka_unit_test(what_a_killed_put_has_left_goes_after_the_grace),
		cmocka_unit_test(puts_of_one_blob_may_overlap),
	};
	failed += cmocka_run_group_tests_name("sealing", tests, NULL, NULL);
	engine_close(engine);
	char command[128];
	snprintf(command, sizeof(command), "rm -r '%s'", folder);
	failed += system(command) != 0; /* NOLINT: the test's own folder */
	return failed;
}
