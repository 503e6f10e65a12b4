#include "storage/engine/rocksdb/rocksdb.h"

#include <dirent.h>
#include <signal.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "storage/blob/blob.h"
#include "testing/test.h"
#include "testing/engine_contract.h"
#include "storage/engine/rocksdb/rocksdb_private.h"
#include "storage/schema/account.h"
#include "storage/schema/content.h"
#include "storage/schema/message.h"

static const struct rocksdb_limits small = {
	.write_buffer_bytes = KIB(256), .cache_bytes = MIB(4), .open_files = 64};
static char directory[128];

/* ThreadSanitizer calls this. Debian's RocksDB is not instrumented, so its synchronisation is
 * invisible and would be reported as races. */
const char *__tsan_default_suppressions(void); /* NOLINT: its name */
const char *__tsan_default_suppressions(void)  /* NOLINT: its name */
{
	return "race:librocksdb.so\nrace:libstdc++.so\n";
}

static void remove_tree(const char *path)
{
	DIR *dir = opendir(path);
	if (!dir)
		return;
	struct dirent *entry;
	while ((entry = readdir(dir))) {
		char name[512];
		snprintf(name, sizeof(name), "%s/%s", path, entry->d_name);
		unlink(name);
	}
	closedir(dir);
	rmdir(path);
}

static struct engine *open_with(const struct rocksdb_limits *limits)
{
	AUTO_OP(op, "test");
	struct engine *engine = NULL;
	struct error *err =
		rocksdb_engine_open(&op, directory, limits, (struct rocksdb_owner){0}, &engine);
	if (err)
		fail_msg("%s", error_chain(&op.arena, err));
	return engine;
}

static struct engine *open_directory(void)
{
	return open_with(&small);
}

static struct engine *open_new(void)
{
	remove_tree(directory);
	return open_directory();
}

static struct engine *reopen(struct engine *engine)
{
	engine_close(engine);
	return open_directory();
}

/* ---- kill -9 ---- */

static struct slice content_of(struct arena *arena, uint32_t n)
{
	size_t len = KIB(300);
	char *bytes = arena_alloc(arena, len);
	memset(bytes, 'a' + (int)(n % 26), len);
	return slice_of(bytes, len);
}

/* Writes accounts in a loop, each with a projection and content, and reports each acknowledged one
 * to the descriptor. */
static NORETURN void write_until_killed(int acknowledged)
{
	struct engine *engine = open_directory();
	for (uint32_t n = 0;; n++) {
		AUTO_OP(op, "writer");
		struct slice partition = key_u32_row(&op.arena, n);
		struct account_static row = {.modseq = n + 1};
		struct mutation truth = {.table = &account_table,
			.partition = partition,
			.value = row_encode_in(&op.arena, &account_static_row, &row)};
		struct mutation copy = {.table = &mailbox_map_table,
			.partition = partition,
			.key = key_u32_row(&op.arena, 0),
			.value = SLICE("copy"),
			.version = n + 1};
		struct cas cas = {.table = &account_table,
			.partition = partition,
			.mutations = &truth,
			.mutation_count = 1,
			.also = &copy,
			.also_count = 1};
		struct mutation content = {.table = &blob_table,
			.partition = partition,
			.key = key_blob_chunk(&op.arena, 0),
			.value = content_of(&op.arena, n),
			.version = 1};
		struct slice current;
		if (engine_write(engine, &op, &content, 1, DURABLE) ||
			engine_cas(engine, &op, &cas, &current) ||
			write(acknowledged, &n, sizeof(n)) != sizeof(n))
			_exit(1);
	}
}

/* Executes this program again, because a plain fork would inherit locks held by threads that it
 * does not have. */
static pid_t start_writer(int acknowledged)
{
	/* Under emulation, Meson names the program that must start this one. */
	char shell[] = "/bin/sh", option[] = "-c",
	     script[] = "exec $MESON_EXE_WRAPPER \"$0\" \"$@\"";
	char descriptor[16], self[PATH_MAX] = "";
	assert_true(readlink("/proc/self/exe", self, sizeof(self) - 1) > 0);
	snprintf(descriptor, sizeof(descriptor), "%d", acknowledged);
	char *const arguments[] = {shell, option, script, self, directory, descriptor, NULL};
	pid_t child;
	assert_int_equal(posix_spawn(&child, shell, NULL, NULL, arguments, environ), 0);
	return child;
}

static void then_account_is_whole(struct engine *engine, uint32_t n)
{
	AUTO_OP(op, "reader");
	bool has_truth;
	bool has_copy;
	struct engine_row row;
	struct slice partition = key_u32_row(&op.arena, n);
	assert_null(engine_get(
		engine, &op, &account_table, partition, SLICE_NONE, READ_SERIAL, &has_truth, &row));
	assert_null(engine_get(engine, &op, &mailbox_map_table, partition,
		key_u32_row(&op.arena, 0), READ_NORMAL, &has_copy, &row));
	assert_true(has_truth);
	assert_true(has_copy);
	bool has_content;
	assert_null(engine_get(engine, &op, &blob_table, partition, key_blob_chunk(&op.arena, 0),
		READ_NORMAL, &has_content, &row));
	assert_true(has_content);
	assert_true(slice_equal(row.value, content_of(&op.arena, n)));
}

static void what_was_acknowledged_survives_kill_9(void **state)
{
	remove_tree(directory);
	for (int round = 0; round < 3; round++) {
		remove_tree(directory);
		int ends[2];
		assert_int_equal(pipe(ends), 0);
		pid_t child = start_writer(ends[1]);
		close(ends[1]);
		uint32_t last = 0;
		uint32_t n;
		while (last < 40 + 30 * (uint32_t)round &&
			read(ends[0], &n, sizeof(n)) == sizeof(n))
			last = n;
		assert_true(last >= 40);
		kill(child, SIGKILL);
		while (read(ends[0], &n, sizeof(n)) == sizeof(n))
			last = n;
		assert_int_equal(waitpid(child, NULL, 0), child);
		close(ends[0]);
		struct engine *engine = open_directory();
		for (n = 0; n <= last; n++)
			then_account_is_whole(engine, n);
		engine_close(engine);
	}
}

/* ---- behaviour specific to RocksDB ---- */

static void a_second_opening_is_refused(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = open_new();
	struct engine *second = NULL;
	struct error *err =
		rocksdb_engine_open(&op, directory, &small, (struct rocksdb_owner){0}, &second);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_EXISTS);
	engine_close(engine);
}

static void a_disk_without_room_refuses_writes_and_is_read(void **state)
{
	AUTO_OP(op, "test");
	struct rocksdb_limits greedy = small;
	greedy.min_free_bytes = UINT64_MAX;
	remove_tree(directory);
	struct engine *engine;
	assert_null(
		rocksdb_engine_open(&op, directory, &greedy, (struct rocksdb_owner){0}, &engine));
	struct mutation change = {
		.table = &mailbox_map_table, .partition = SLICE("p"), .value = SLICE("v")};
	struct error *err = engine_write(engine, &op, &change, 1, DURABLE);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_UNAVAILABLE);
	bool found;
	struct engine_row row;
	assert_null(engine_get(engine, &op, &mailbox_map_table, SLICE("p"), SLICE_NONE, READ_NORMAL,
		&found, &row));
	assert_false(found);
	engine_close(engine);
}

static void keys_of_one_partition_stand_between_its_bounds(void **state)
{
	AUTO_OP(op, "test");
	static const char *const partitions[] = {"", "a", "\xff", "\xff\xff", "ab"};
	for (size_t i = 0; i < ARRAY_SIZE(partitions); i++) {
		struct slice partition = slice_from_cstr(partitions[i]);
		struct slice end = rocksdb_partition_end(&op.arena, &idempotency_table, partition);
		struct slice first =
			rocksdb_key(&op.arena, &idempotency_table, partition, SLICE_NONE);
		struct slice last = rocksdb_key(
			&op.arena, &idempotency_table, partition, SLICE("\xff\xff\xff"));
		assert_true(slice_compare(first, last) < 0);
		assert_true(slice_compare(last, end) < 0);
		assert_true(
			slice_compare(end, rocksdb_table_end(&op.arena, &idempotency_table)) <= 0);
		for (size_t j = 0; j < ARRAY_SIZE(partitions); j++) {
			struct slice other = rocksdb_key(&op.arena, &idempotency_table,
				slice_from_cstr(partitions[j]), SLICE("x"));
			if (i != j)
				assert_true(slice_compare(other, first) < 0 ||
					    slice_compare(other, end) >= 0);
		}
	}
}

static void expired_rows_and_old_tombstones_are_dropped_and_others_kept(void **state)
{
	AUTO_OP(op, "test");
	uint64_t now_us = clock_realtime_us();
	struct stored_value stored = {.version = 1, .expires_us = now_us - 1};
	assert_false(rocksdb_value_is_live(&stored, now_us));
	stored.expires_us = now_us + 1;
	assert_true(rocksdb_value_is_live(&stored, now_us));
	stored.expires_us = 0;
	assert_true(rocksdb_value_is_live(&stored, now_us));
	stored.is_delete = true;
	assert_false(rocksdb_value_is_live(&stored, now_us));

	struct mutation lasting = {.table = &mailbox_map_table, .value = SLICE("v"), .version = 3};
	assert_true(rocksdb_value_read(rocksdb_value(&op.arena, &lasting), &stored));
	assert_int_equal(stored.expires_us, 0);
	lasting.is_delete = true;
	assert_true(rocksdb_value_read(rocksdb_value(&op.arena, &lasting), &stored));
	assert_true(stored.is_delete && stored.expires_us > now_us);
	struct mutation passing = {.table = &idempotency_table, .value = SLICE("v"), .version = 3};
	assert_true(rocksdb_value_read(rocksdb_value(&op.arena, &passing), &stored));
	assert_true(stored.expires_us > now_us);
	assert_false(rocksdb_value_read(SLICE("\x01\x02"), &stored));
}

static void each_status_text_has_its_outcome(void **state)
{
	static const struct {
		const char *status;
		enum error_kind read, write;
		bool is_fatal;
	} cases[] = {
		{"Corruption: block checksum mismatch", ERR_CORRUPT, ERR_UNCERTAIN, true},
		{"IO error: No space left on device: While appending", ERR_UNAVAILABLE,
			ERR_UNCERTAIN, true},
		{"Resource busy: ", ERR_UNAVAILABLE, ERR_UNAVAILABLE, false},
		{"Operation timed out: Timeout waiting to lock key", ERR_UNAVAILABLE,
			ERR_UNAVAILABLE, false},
		{"Operation failed. Try again.: ", ERR_UNAVAILABLE, ERR_UNAVAILABLE, false},
		{"Invalid argument: no such column family", ERR_INTERNAL, ERR_UNAVAILABLE, false},
		{"Not implemented: ", ERR_INTERNAL, ERR_UNAVAILABLE, false},
		{"Something new", ERR_UNAVAILABLE, ERR_UNCERTAIN, true},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		assert_int_equal(rocksdb_outcome(cases[i].status, false), cases[i].read);
		assert_int_equal(rocksdb_outcome(cases[i].status, true), cases[i].write);
		assert_int_equal(rocksdb_status_is_fatal(cases[i].status, true), cases[i].is_fatal);
		assert_false(rocksdb_status_is_fatal(cases[i].status, false));
	}
}

/* Rewrites enough data to cause flushes and compactions. */
static void versions_hold_through_flushes_and_compactions(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = open_new();
	char *filler = arena_alloc(&op.arena, 2000);
	for (uint32_t round = 1; round <= 12; round++) {
		for (uint32_t n = 0; n < 40; n++) {
			AUTO_OP(step, "step");
			uint64_t version = round % 2 ? 100 + round : round;
			memcpy(filler, &version, sizeof(version));
			struct mutation change = {.table = &mailbox_map_table,
				.partition = SLICE("p"),
				.key = key_u32_row(&step.arena, n),
				.value = slice_of(filler, 2000),
				.version = version,
				.is_delete = n % 4 == 0 && round == 11};
			assert_null(engine_write(engine, &step, &change, 1, RELAXED));
		}
	}
	engine = reopen(engine);
	struct engine_rows rows;
	assert_null(engine_scan(engine, &op, &mailbox_map_table, SLICE("p"), SLICE_NONE, SLICE_NONE,
		1000, false, READ_NORMAL, &rows));
	assert_int_equal(rows.count, 30);
	for (size_t i = 0; i < rows.count; i++)
		assert_int_equal(rows.rows[i].version, 111);
	engine_close(engine);
}

/* Returns the bytes that this process has read, including from the page cache. */
static uint64_t bytes_read(void)
{
	unsigned long long bytes;
	FILE *io = fopen("/proc/self/io", "re");
	assert_non_null(io);
	assert_int_equal(fscanf(io, "rchar: %llu", &bytes), 1);
	assert_int_equal(fclose(io), 0);
	return bytes;
}

/* As single blocks, this file's index and filter would be too large for the cache. */
static void a_row_of_a_large_file_is_found_without_reading_much_of_it(void **state)
{
	enum { ROWS = 500000, BATCH = 10000, LOOKS = 1000 };
	const struct rocksdb_limits limits = {
		.write_buffer_bytes = MIB(128), .cache_bytes = MIB(4), .open_files = 64};
	remove_tree(directory);
	struct engine *engine = open_with(&limits);
	for (uint32_t n = 0; n < ROWS;) {
		AUTO_OP(op, "test");
		struct mutations rows = {.arena = &op.arena};
		for (int i = 0; i < BATCH; i++, n++)
			mutations_put(&rows, &mailbox_map_table, SLICE("p"),
				key_u32_row(&op.arena, n), SLICE("v"), 1);
		assert_null(engine_write(engine, &op, rows.items, rows.count, RELAXED));
	}
	engine_close(engine);
	engine = open_with(&limits); /* the rows are in one table file by now */
	uint64_t before = bytes_read();
	for (uint32_t i = 0; i < LOOKS; i++) {
		AUTO_OP(op, "test");
		struct engine_row row;
		bool found;
		assert_null(engine_get(engine, &op, &mailbox_map_table, SLICE("p"),
			key_u32_row(&op.arena, i * (ROWS / LOOKS)), READ_NORMAL, &found, &row));
		assert_true(found);
	}
	assert_true((bytes_read() - before) / LOOKS < KIB(64));
	engine_close(engine);
}

static void content_is_removed_without_being_read(void **state)
{
	AUTO_OP(op, "test");
	const struct blob_id id = {uuid_v7()};
	struct buf content = buf_in(&op.arena);
	struct engine_rows rows;
	while (content.len < KIB(200))
		buf_append(&content, slice_of(uuid_random().bytes, sizeof(struct uuid)));
	struct engine *engine = open_new();
	struct blob_store *blobs = blob_engine_new(engine);
	assert_null(blob_put(blobs, &op, id, buf_as_slice(&content), SLICE("unchecked"), NULL));
	blob_store_close(blobs);

	engine = reopen(engine);
	blobs = blob_engine_new(engine);
	const uint64_t before = bytes_read();
	assert_null(blob_remove(blobs, &op, id));
	assert_in_range(bytes_read() - before, 0, KIB(50));
	assert_null(engine_scan(engine, &op, &blob_table, ID_SLICE(id), SLICE_NONE, SLICE_NONE, 10,
		false, READ_NORMAL, &rows));
	assert_int_equal(rows.count, 0);
	blob_store_close(blobs);
	engine_close(engine);
}

static void key_comparisons_are_not_counted(void **state)
{
	AUTO_OP(op, "test");
	struct engine *engine = open_new();
	rocksdb_perfcontext_t *counters = rocksdb_perfcontext_create();
	rocksdb_set_perf_level(rocksdb_enable_count);
	rocksdb_perfcontext_reset(counters);
	for (uint32_t n = 0; n < 10; n++) {
		const struct mutation row = {
			&mailbox_map_table, SLICE("p"), key_u32_row(&op.arena, n), SLICE("v"), 1};
		assert_null(engine_write(engine, &op, &row, 1, RELAXED));
	}
	assert_int_equal(
		rocksdb_perfcontext_metric(counters, rocksdb_user_key_comparison_count), 0);
	rocksdb_perfcontext_destroy(counters);
	engine_close(engine);
}

/* Reads max_open_files from RocksDB's newest OPTIONS file. */
static int open_files_noted(void)
{
	AUTO_OP(op, "test");
	const char *newest = "";
	int most = 0;
	DIR *folder = opendir(directory);
	assert_non_null(folder);
	for (struct dirent *entry; (entry = readdir(folder));)
		if (strncmp(entry->d_name, "OPTIONS-", 8) == 0 && strcmp(entry->d_name, newest) > 0)
			newest = arena_printf(&op.arena, "%s", entry->d_name);
	closedir(folder);
	FILE *file = fopen(arena_printf(&op.arena, "%s/%s", directory, newest), "re");
	assert_non_null(file);
	char line[256];
	while (fgets(line, sizeof(line), file))
		if (sscanf(line, " max_open_files=%d", &most) == 1)
			break;
	fclose(file);
	return most;
}

static void a_new_store_has_its_limit_of_open_files(void **state)
{
	remove_tree(directory);
	engine_close(open_directory());
	assert_int_equal(open_files_noted(), small.open_files);
}

/* Counts the table files in a folder, and symbolic links to them. */
static size_t tables_in(const char *path)
{
	size_t count = 0;
	DIR *folder = opendir(path);
	assert_non_null(folder);
	for (struct dirent *entry; (entry = readdir(folder));) {
		char target[256] = "";
		bool is_link =
			readlinkat(dirfd(folder), entry->d_name, target, sizeof(target) - 1) > 0;
		count += strstr(is_link ? target : entry->d_name, ".sst") != NULL;
	}
	closedir(folder);
	return count;
}

static void a_store_of_few_files_has_all_of_them_open(void **state)
{
	/* RocksDB keeps within the soft limit, which holdfastd raises like this. */
	struct rlimit files;
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
	files.rlim_cur = files.rlim_max;
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);

	enum { FILES = 24 };
	struct rocksdb_limits limits = small;
	limits.open_files = 2000;
	remove_tree(directory);
	for (uint32_t n = 0; n < FILES; n++) {
		AUTO_OP(op, "test");
		struct engine *engine = open_with(&limits); /* each round produces one table file */
		struct mutations rows = {.arena = &op.arena};
		for (uint32_t i = 0; i < 2; i++)
			mutations_put(&rows, &mailbox_map_table, SLICE("p"),
				key_u32_row(&op.arena, 2 * n + i), SLICE("v"), 1);
		assert_null(engine_write(engine, &op, rows.items, rows.count, RELAXED));
		engine_close(engine);
	}
	struct engine *engine = open_with(&limits);
	assert_int_equal(tables_in(directory), FILES);
	assert_int_equal(tables_in("/proc/self/fd"), FILES);
	engine_close(engine);
	assert_int_equal(open_files_noted(), 2000);
}

int main(int argc, char **argv)
{
	if (argc == 3) {
		snprintf(directory, sizeof(directory), "%s", argv[1]);
		write_until_killed(atoi(argv[2]));
	}
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_was_acknowledged_survives_kill_9),
		cmocka_unit_test(a_second_opening_is_refused),
		cmocka_unit_test(a_disk_without_room_refuses_writes_and_is_read),
		cmocka_unit_test(keys_of_one_partition_stand_between_its_bounds),
		cmocka_unit_test(expired_rows_and_old_tombstones_are_dropped_and_others_kept),
		cmocka_unit_test(each_status_text_has_its_outcome),
		cmocka_unit_test(versions_hold_through_flushes_and_compactions),
		cmocka_unit_test(a_row_of_a_large_file_is_found_without_reading_much_of_it),
		cmocka_unit_test(content_is_removed_without_being_read),
		cmocka_unit_test(key_comparisons_are_not_counted),
		cmocka_unit_test(a_new_store_has_its_limit_of_open_files),
		cmocka_unit_test(a_store_of_few_files_has_all_of_them_open),
	};
	snprintf(directory, sizeof(directory), "/tmp/holdfast-rocksdb-test-%d", getpid());
	int failed = cmocka_run_group_tests_name("engine rocksdb", tests, NULL, NULL);
	failed += engine_contract_run("engine rocksdb, the contract", open_new, reopen);
	remove_tree(directory);
	return failed;
}
