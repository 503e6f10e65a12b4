/* Tests the WAL parser on a log that the installed RocksDB has written. */

#include "storage/engine/rocksdb/wal_scan.h"

#include <rocksdb/c.h>
#include <stdio.h>

#include "testing/scratch.h"
#include "testing/test.h"
#include "storage/engine/rocksdb/rocksdb_files.h"

#define WRITES 12
#define SECTOR 512

/* Write 4 spans three blocks; the last five are in the last block. */
static const size_t value_sizes[WRITES] = {
	100, 9000, 30000, 50, 70000, 20000, 9000, 40, 300, 7, 900, 2000};

static char original[8 * WAL_BLOCK_SIZE];
static char wal[sizeof(original)];
static size_t ends[WRITES]; /* of each write in the log */
static size_t size;

static int write_log(void **state)
{
	AUTO_OP(op, "test");
	char *status = NULL;
	struct rocksdb_files files;
	const char *directory = scratch_path(&op.arena);
	rocksdb_options_t *options = rocksdb_options_create();
	rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
	rocksdb_options_set_create_if_missing(options, 1);
	rocksdb_t *db = rocksdb_open(options, directory, &status);
	assert_null(status);
	memset(wal, 'x', sizeof(wal));
	for (size_t i = 0; i < WRITES; i++) {
		rocksdb_put(db, write, "key", 3, wal, value_sizes[i], &status);
		assert_null(status);
		assert_null(rocksdb_files_list(&op, directory, ".log", &files));
		assert_int_equal(files.count, 1);
		ends[i] = files.items[0].size;
	}
	FILE *file = fopen(files.items[0].path, "re");
	assert_non_null(file);
	size = fread(original, 1, sizeof(original), file);
	assert_int_equal(size, ends[WRITES - 1]);
	fclose(file);
	rocksdb_close(db);
	rocksdb_writeoptions_destroy(write);
	rocksdb_options_destroy(options);
	return 0;
}

static void scan_file(struct wal_scan *scan, const char *bytes, size_t length)
{
	for (size_t at = 0; at < length; at += WAL_BLOCK_SIZE)
		wal_scan_block(
			scan, slice_of(bytes + at, MIN_OF(length - at, (size_t)WAL_BLOCK_SIZE)));
	wal_scan_end_file(scan);
}

static struct wal_scan scan_of(size_t length)
{
	struct wal_scan scan = {0};
	scan_file(&scan, wal, length);
	return scan;
}

static void reset(void)
{
	memcpy(wal, original, sizeof(wal));
}

static size_t start_of_write_at(size_t offset)
{
	size_t start = 0;
	for (size_t i = 0; i < WRITES && ends[i] <= offset; i++)
		start = ends[i];
	return start;
}

static void check_flip(size_t offset, unsigned bit)
{
	reset();
	wal[offset] = (char)((uint8_t)wal[offset] ^ 1U << bit);
	struct wal_scan scan = scan_of(size);
	if (!scan.is_corrupt)
		fail_msg("bit %u of byte %zu is not found", bit, offset);
	assert_int_equal(scan.good_bytes, start_of_write_at(offset));
}

static void an_intact_log_is_not_damaged(void **state)
{
	reset();
	assert_false(scan_of(size).is_damaged);
	assert_false(scan_of(0).is_damaged);
}

static void a_flipped_bit_is_corruption_even_in_the_last_write(void **state)
{
	for (size_t i = 0; i < WRITES; i++)
		for (unsigned bit = 0; bit < 7 * 8; bit++)
			check_flip((i ? ends[i - 1] : 0) + bit / 8, bit % 8);
	for (size_t offset = 20; offset < size; offset += 997)
		check_flip(offset, offset % 8);
	check_flip(size - 1, 7);
}

static void a_zeroed_sector_before_the_last_write_is_corruption(void **state)
{
	for (size_t offset = 0; offset + SECTOR <= ends[WRITES - 2]; offset += 4 * SECTOR) {
		reset();
		memset(wal + offset, 0, SECTOR);
		assert_true(scan_of(size).is_corrupt);
	}
}

static void a_cut_or_zero_filled_end_is_a_torn_tail(void **state)
{
	for (size_t length = 1; length < size; length += 1009) {
		reset();
		struct wal_scan cut = scan_of(length);
		assert_false(cut.is_corrupt);
		assert_int_equal(cut.is_damaged, length != start_of_write_at(length));
		memset(wal + length, 0, size - length);
		assert_false(scan_of(size).is_corrupt);
	}
}

static void a_hole_in_the_last_write_is_a_torn_tail(void **state)
{
	reset();
	memset(wal + ends[3], 0, 8 * SECTOR);
	struct wal_scan scan = scan_of(ends[4]);
	assert_true(scan.is_damaged);
	assert_false(scan.is_corrupt);
}

static void a_cut_file_is_corrupt_if_a_later_one_has_writes(void **state)
{
	const size_t lengths[] = {ends[3] + 3, ends[3] + 100, 2 * WAL_BLOCK_SIZE};
	for (size_t i = 0; i < ARRAY_SIZE(lengths); i++) {
		struct wal_scan scan = {0};
		scan_file(&scan, original, size);
		scan_file(&scan, original, lengths[i]);
		scan_file(&scan, original, 0);
		assert_false(scan.is_corrupt);
		scan_file(&scan, original, size);
		assert_true(scan.is_corrupt);
		assert_int_equal(scan.good_file, 1);
		assert_int_equal(scan.good_bytes, ends[3]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_intact_log_is_not_damaged),
		cmocka_unit_test(a_flipped_bit_is_corruption_even_in_the_last_write),
		cmocka_unit_test(a_zeroed_sector_before_the_last_write_is_corruption),
		cmocka_unit_test(a_cut_or_zero_filled_end_is_a_torn_tail),
		cmocka_unit_test(a_hole_in_the_last_write_is_a_torn_tail),
		cmocka_unit_test(a_cut_file_is_corrupt_if_a_later_one_has_writes),
	};
	return cmocka_run_group_tests_name("WAL scan", tests, write_log, NULL);
}
