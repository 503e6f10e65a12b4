/* Compacts the embedded store in steps that fit into the free space of its disk. */

#include "storage/engine/rocksdb/rocksdb_compact.h"

#include <stdlib.h>

#include "storage/engine/rocksdb/rocksdb_files.h"

/* Up to this size, rewriting everything is cheap enough to do for a single deleted row. */
#define SMALL_BYTES MIB(64)
/* Larger blob files are rewritten when one byte in this many is deleted. */
#define GARBAGE_SHARE 10
/* Above SMALL_BYTES, the rows are compacted once one row in this many is deleted. Above
 * ROWS_MAX_BYTES that would delay a shutdown, and RocksDB's own compactions are frequent enough. */
#define DELETED_ROWS_SHARE 4
#define ROWS_MAX_BYTES MIB(1024)
#define PASS_MAX_BYTES MIB(512)
#define SLACK_BYTES MIB(1)
#define BOTTOMMOST_FORCE_OPTIMIZED 3

static rocksdb_compactionfilter_t *create_filter(
	void *state, rocksdb_compactionfiltercontext_t *context)
{
	struct rocksdb_compactor *compactor = state;
	return compactor->skips_expiry ? NULL : rocksdb_expiry_filter();
}

static const char *factory_name(void *state)
{
	return "holdfast.expiry";
}

static void keep_state(void *state)
{
}

rocksdb_compactionfilterfactory_t *rocksdb_large_filters(struct rocksdb_compactor *compactor)
{
	return rocksdb_compactionfilterfactory_create(
		compactor, keep_state, create_filter, factory_name);
}

static uint64_t property(const struct rocksdb_compactor *compactor,
	rocksdb_column_family_handle_t *family, const char *name)
{
	uint64_t value = 0;
	if (rocksdb_property_int_cf(compactor->db, family, name, &value) != 0)
		abort(); /* only for a name that the library does not know */
	return value;
}

uint64_t rocksdb_flush_bytes(const struct rocksdb_compactor *compactor)
{
	return property(compactor, compactor->rows, "rocksdb.cur-size-all-mem-tables") +
	       property(compactor, compactor->large, "rocksdb.cur-size-all-mem-tables") +
	       SLACK_BYTES;
}

/* Running out of space is a fatal error of the library, so each step checks first. */
static struct error *require_space(
	struct op *op, const struct rocksdb_compactor *compactor, uint64_t needed)
{
	uint64_t available;
	TRY(rocksdb_free_space(op, compactor->directory, &available));
	if (available >= needed)
		return NULL;
	return op_fail(op, ERR_UNAVAILABLE,
		"the disk is full: the next step needs %llu MiB of free space in %s",
		(unsigned long long)(needed / MIB(1) + 1), compactor->directory);
}

struct error *rocksdb_flush_all(struct op *op, const struct rocksdb_compactor *compactor)
{
	char *status = NULL;
	TRY(require_space(op, compactor, rocksdb_flush_bytes(compactor)));
	rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
	rocksdb_flush_cf(compactor->db, options, compactor->large, &status);
	if (!status)
		rocksdb_flush_cf(compactor->db, options, compactor->rows, &status);
	rocksdb_flushoptions_destroy(options);
	return rocksdb_status(op, status, false, "flush the store");
}

static uint64_t table_bytes(
	const struct rocksdb_compactor *compactor, rocksdb_column_family_handle_t *family)
{
	return property(compactor, family, "rocksdb.live-sst-files-size");
}

static struct error *compact_family(struct op *op, const struct rocksdb_compactor *compactor,
	rocksdb_column_family_handle_t *family, uint64_t blob_bytes)
{
	TRY(require_space(
		op, compactor, table_bytes(compactor, family) + blob_bytes + SLACK_BYTES));
	/* The C API returns no status for a compaction, so compare the count of background errors
	 * before and after it. */
	uint64_t errors = property(compactor, compactor->rows, "rocksdb.background-errors");
	rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
	rocksdb_compactoptions_set_bottommost_level_compaction(options, BOTTOMMOST_FORCE_OPTIMIZED);
	rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
	rocksdb_compact_range_cf_opt(compactor->db, family, options, NULL, 0, NULL, 0);
	rocksdb_compactoptions_destroy(options);
	if (property(compactor, compactor->rows, "rocksdb.background-errors") == errors)
		return NULL;
	return op_fail(op, ERR_CORRUPT, "a compaction in %s failed; the next write logs why",
		compactor->directory);
}

/* Compactions move the live values out of this oldest fraction of the blob files. */
static struct error *set_age_cutoff(
	struct op *op, const struct rocksdb_compactor *compactor, unsigned millionths)
{
	char *status = NULL;
	const char *name = "blob_garbage_collection_age_cutoff";
	const char *value = arena_printf(&op->arena, "%ue-6", millionths);
	rocksdb_set_options_cf(compactor->db, compactor->large, 1, &name, &value, &status);
	return rocksdb_status(op, status, false, "set the store's options");
}

static uint64_t garbage_bytes(const struct rocksdb_compactor *compactor)
{
	return property(compactor, compactor->large, "rocksdb.live-blob-file-garbage-size");
}

static uint64_t live_bytes(const struct rocksdb_compactor *compactor)
{
	uint64_t total = property(compactor, compactor->large, "rocksdb.live-blob-file-size");
	uint64_t garbage = garbage_bytes(compactor);
	return total - MIN_OF(garbage, total);
}

/* Rewrites as many of the oldest files as fit into half of the free space, and at least one. */
static struct error *rewrite_oldest(
	struct op *op, struct rocksdb_compactor *compactor, const struct rocksdb_files *files)
{
	uint64_t available;
	TRY(rocksdb_free_space(op, compactor->directory, &available));
	uint64_t budget = MIN_OF(available / 2, PASS_MAX_BYTES);
	uint64_t live = live_bytes(compactor);
	uint64_t bytes = files->items[0].size;
	size_t count = 1;
	while (count < files->count && MIN_OF(bytes + files->items[count].size, live) <= budget)
		bytes += files->items[count++].size;
	bool is_all = count == files->count;
	TRY(set_age_cutoff(op, compactor,
		is_all ? 1000000 : (unsigned)((count * 1000000 + 500000) / files->count)));
	compactor->skips_expiry = !is_all;
	struct error *err = compact_family(op, compactor, compactor->large, MIN_OF(bytes, live));
	struct error *reset = set_age_cutoff(op, compactor, 0);
	return err ? err : reset;
}

static struct error *check_cancelled(struct op *op, const struct engine_compaction *request)
{
	if (!request->goes_on || request->goes_on(request->context))
		return NULL;
	return op_fail(op, ERR_CANCELLED, "the compaction was interrupted");
}

/* Rewritten values go to new files, so as many passes as there are files reach every file. */
static struct error *rewrite_blobs(
	struct op *op, struct rocksdb_compactor *compactor, const struct engine_compaction *request)
{
	struct rocksdb_files files;
	TRY(rocksdb_files_list(op, compactor->directory, ".blob", &files));
	for (size_t passes = files.count; passes && files.count && garbage_bytes(compactor);
		passes--) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(check_cancelled(op, request));
		TRY(rocksdb_files_list(op, compactor->directory, ".blob", &files));
		if (files.count)
			TRY(rewrite_oldest(op, compactor, &files));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static struct error *compact_large(
	struct op *op, struct rocksdb_compactor *compactor, const struct engine_compaction *request)
{
	/* This pass moves no values. It counts the garbage and drops files that hold nothing else.
	 */
	compactor->skips_expiry = true;
	TRY(compact_family(op, compactor, compactor->large, 0));
	uint64_t garbage = garbage_bytes(compactor);
	uint64_t live = live_bytes(compactor);
	bool is_worthwhile = request->is_full || live <= SMALL_BYTES ||
			     garbage * GARBAGE_SHARE >= live + garbage;
	return is_worthwhile ? rewrite_blobs(op, compactor, request) : NULL;
}

static struct error *compact_rows(
	struct op *op, struct rocksdb_compactor *compactor, const struct engine_compaction *request)
{
	uint64_t bytes = table_bytes(compactor, compactor->rows);
	uint64_t deleted = compactor->deleted_rows;
	bool are_many_deleted = deleted * DELETED_ROWS_SHARE >=
				property(compactor, compactor->rows, "rocksdb.estimate-num-keys");
	if (!request->is_full && bytes > SMALL_BYTES &&
		(!are_many_deleted || bytes > ROWS_MAX_BYTES))
		return NULL;
	TRY(check_cancelled(op, request));
	TRY(compact_family(op, compactor, compactor->rows, 0));
	compactor->deleted_rows -= deleted;
	return NULL;
}

struct error *rocksdb_compact(
	struct op *op, struct rocksdb_compactor *compactor, const struct engine_compaction *request)
{
	if (atomic_exchange(&compactor->is_running, true))
		return op_fail(op, ERR_EXISTS, "a compaction is already running: try again later");
	struct error *err = rocksdb_flush_all(op, compactor);
	if (!err)
		err = compact_large(op, compactor, request);
	if (!err)
		err = compact_rows(op, compactor, request);
	compactor->skips_expiry = false;
	compactor->is_running = false;
	return err;
}
