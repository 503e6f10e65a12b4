/* All tables share two column families: one for ordinary rows, and one whose large values go to
 * blob files. A plain row carries a version, and the higher version wins. A merge operator decides
 * that for ordinary rows, so writing them needs no lock. A CAS, and a write of a large row, read
 * before they write, so they hold a lock stripe of the partition. Once a damaged file is found,
 * compactions stay off, because a compaction that read the damage would end all writes. */

#include "storage/engine/rocksdb/rocksdb.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/metric.h"
#include "base/sync.h"
#include "storage/engine/rocksdb/rocksdb_compact.h"
#include "storage/engine/rocksdb/rocksdb_read_errors.h"
#include "storage/engine/rocksdb/rocksdb_wal.h"
#include "storage/engine/rocksdb/rocksdb_changes.h"
#include "storage/schema/versions.h"

METRIC_COUNTER(conflicts, "engine_cas_conflicts_total",
	"Compare-and-set requests whose condition was false");
METRIC_COUNTER(full_refusals, "engine_disk_full_refusals_total",
	"Writes rejected because the disk is nearly full");
HEALTH_SIGNAL(damage_found, HEALTH_STORAGE, 1,
	"a file of the embedded store is damaged; check the disk, make a last backup, and restore "
	"it into an empty data directory");
METRIC_HISTOGRAM(write_time, "engine_write_seconds", "Durable write batches");

/* Partitions are hashed onto this many lock stripes. */
#define LOCK_COUNT 1024

/* How long a measurement of free disk space is reused. */
#define ROOM_CHECK_NS (100 * NS_PER_MS)

/* The format of RocksDB's table files. It is pinned so that a newer library, with a newer default,
 * does not write files and backups that the older one cannot open. */
#define TABLE_FORMAT_VERSION 5
#define LOG_ONLY_HEADER 5 /* the library's HEADER_LEVEL */

enum family { FAMILY_ROWS, FAMILY_LARGE, FAMILY_COUNT };

static const char *const family_names[FAMILY_COUNT] = {
	[FAMILY_ROWS] = "default", [FAMILY_LARGE] = "large"};

struct rocksdb_engine {
	struct engine engine;
	struct rocksdb_owner owner;
	uint64_t min_free_bytes;
	char *directory;
	rocksdb_t *db;
	rocksdb_column_family_handle_t *families[FAMILY_COUNT];
	rocksdb_readoptions_t *read;
	rocksdb_writeoptions_t *durable;
	rocksdb_writeoptions_t *relaxed;
	rocksdb_compactionfilter_t *filter;
	rocksdb_cache_t *cache;
	atomic_bool failed, is_damaged;
	_Atomic uint64_t room_checked_ns;
	_Atomic uint64_t free_bytes;
	struct rocksdb_compactor compactor;
	struct change_log *changes;
	struct mutex locks[LOCK_COUNT];
};

static struct rocksdb_engine *self(struct engine *engine)
{
	return (struct rocksdb_engine *)engine;
}

static rocksdb_column_family_handle_t *family_of(
	const struct rocksdb_engine *rocks, const struct table *table)
{
	return rocks->families[table->large_values ? FAMILY_LARGE : FAMILY_ROWS];
}

/* ---- damage ---- */

/* A compaction that reads a damaged block ends all writes, and would run again at each start. So
 * this file in the store's directory turns compactions off, and the store keeps taking mail until
 * it is restored. */
static const char *damage_mark(struct arena *arena, const struct rocksdb_engine *rocks)
{
	return arena_printf(arena, "%s/DAMAGED", rocks->directory);
}

static void report_damage(struct rocksdb_engine *rocks, struct op *op, const char *detail)
{
	log_error(op, "engine-damaged", FIELD_TEXT("error", detail));
	health_raise(&damage_found, detail);
	if (rocks->owner.found_damage)
		rocks->owner.found_damage(rocks->owner.context);
}

/* The mark is not synced. If a crash loses it, the damage is found again. */
static struct error *stop_compacting(struct rocksdb_engine *rocks, struct op *op)
{
	const char *path = damage_mark(&op->arena, rocks);
	const char *name = "disable_auto_compactions", *value = "true";
	char *status = NULL;
	int mark = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (mark < 0)
		return op_fail(op, ERR_UNAVAILABLE, "cannot create %s: %m", path);
	close(mark);
	for (int i = 0; i < FAMILY_COUNT && !status; i++)
		rocksdb_set_options_cf(rocks->db, rocks->families[i], 1, &name, &value, &status);
	return rocksdb_status(op, status, false, "turn compactions off");
}

/* Like rocksdb_status(), for a store that is open. */
static struct error *take_status(
	struct rocksdb_engine *rocks, struct op *op, char *status, bool is_write, const char *what)
{
	const bool is_unreadable = !is_write && rocksdb_read_error_persists(status);
	if ((is_unreadable || rocksdb_status_is_damage(status)) &&
		!atomic_exchange(&rocks->is_damaged, true)) {
		const struct error *err = stop_compacting(rocks, op);
		report_damage(rocks, op,
			err ? arena_printf(&op->arena, "%s; %s", status, err->message) : status);
	}
	struct error *err = rocksdb_status(op, status, is_write, what);
	return is_unreadable ? error_reclassify(err, ERR_CORRUPT) : err;
}

/* ---- partition locks ---- */

/* The lock stripes of one write. They are locked in ascending order, which prevents deadlock. */
struct held_locks {
	struct rocksdb_engine *rocks;
	size_t *stripes;
	size_t count;
};

static size_t stripe_of(struct arena *arena, const struct table *table, struct slice partition)
{
	struct slice key = rocksdb_key(arena, table, partition, SLICE_NONE);
	uint64_t hash = UINT64_C(14695981039346656037);
	for (size_t i = 0; i < key.len; i++)
		hash = (hash ^ (uint8_t)AT(key, i)) * UINT64_C(1099511628211);
	return (size_t)(hash >> 32) % LOCK_COUNT;
}

static int compare_stripes(const void *a, const void *b)
{
	size_t left = *(const size_t *)a;
	size_t right = *(const size_t *)b;
	return left < right ? -1 : left > right;
}

/* Adds the stripes of large rows. Their stored version is read before they are written, which needs
 * the partition's lock. */
static void locks_add(struct arena *arena, struct held_locks *locks,
	const struct mutation *mutations, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (mutations[i].table->large_values)
			locks->stripes[locks->count++] =
				stripe_of(arena, mutations[i].table, mutations[i].partition);
}

static void locks_take(struct held_locks *locks)
{
	qsort(locks->stripes, locks->count, sizeof(size_t), compare_stripes);
	size_t kept = 0;
	for (size_t i = 0; i < locks->count; i++)
		if (!kept || locks->stripes[kept - 1] != locks->stripes[i])
			locks->stripes[kept++] = locks->stripes[i];
	locks->count = kept;
	for (size_t i = 0; i < kept; i++)
		mutex_lock(&locks->rocks->locks[locks->stripes[i]]);
}

static void locks_release(struct held_locks *locks)
{
	while (locks->count)
		mutex_unlock(&locks->rocks->locks[locks->stripes[--locks->count]]);
}

/* ---- reading ---- */

/* Copies the stored bytes of one key. ret_bytes->ptr is NULL if the key is absent. */
static struct error *get_bytes(struct rocksdb_engine *rocks, struct op *op,
	const struct table *table, struct slice key, struct slice *ret_bytes)
{
	char *status = NULL;
	size_t len;
	disable_perf_counters();
	rocksdb_pinnableslice_t *pinned = rocksdb_get_pinned_cf(
		rocks->db, rocks->read, family_of(rocks, table), key.ptr, key.len, &status);
	*ret_bytes = SLICE_NONE;
	if (pinned) {
		const char *bytes = rocksdb_pinnableslice_value(pinned, &len);
		*ret_bytes = arena_dup(&op->arena, slice_of(bytes, len));
		rocksdb_pinnableslice_destroy(pinned);
	}
	return take_status(rocks, op, status, false, "read a row");
}

/* Decodes stored bytes. *ret_found is false for a tombstone or an expired row. */
static struct error *read_row(struct op *op, const struct table *table, struct slice bytes,
	struct engine_row *ret_row, bool *ret_found)
{
	*ret_found = true;
	if (table->kind == TABLE_CAS) {
		ret_row->value = bytes;
		ret_row->version = 0;
		return NULL;
	}
	struct stored_value stored;
	if (!rocksdb_value_read(bytes, &stored))
		return op_fail(op, ERR_CORRUPT, "a stored row of %s cannot be read", table->name);
	*ret_found = rocksdb_value_is_live(&stored, clock_realtime_us());
	ret_row->value = stored.value;
	ret_row->version = stored.version;
	return NULL;
}

static struct error *rocks_get(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, enum read_level level, bool *ret_found,
	struct engine_row *ret_row)
{
	struct slice bytes;
	TRY(get_bytes(
		self(engine), op, table, rocksdb_key(&op->arena, table, partition, key), &bytes));
	if (!bytes.ptr) {
		*ret_found = false;
		return NULL;
	}
	struct engine_row row = {.key = key};
	TRY(read_row(op, table, bytes, &row, ret_found));
	if (*ret_found)
		*ret_row = row;
	return NULL;
}

#define GET_BATCH 32 /* RocksDB's own batch size */

static struct error *get_batch(
	struct rocksdb_engine *rocks, struct op *op, struct engine_read *reads, size_t count)
{
	const char *keys[GET_BATCH];
	size_t lengths[GET_BATCH];
	rocksdb_pinnableslice_t *values[GET_BATCH];
	char *statuses[GET_BATCH];
	struct error *first = NULL;
	for (size_t i = 0; i < count; i++) {
		const struct slice key =
			rocksdb_key(&op->arena, reads[i].table, reads[i].partition, reads[i].key);
		keys[i] = key.ptr;
		lengths[i] = key.len;
	}
	disable_perf_counters();
	rocksdb_batched_multi_get_cf(rocks->db, rocks->read, rocks->families[FAMILY_ROWS], count,
		keys, lengths, values, statuses, false);
	for (size_t i = 0; i < count; i++) {
		struct error *err = take_status(rocks, op, statuses[i], false, "read a row");
		reads[i].found = false;
		reads[i].row = (struct engine_row){.key = reads[i].key};
		if (values[i]) {
			struct slice bytes;
			bytes.ptr = rocksdb_pinnableslice_value(values[i], &bytes.len);
			err = read_row(op, reads[i].table, arena_dup(&op->arena, bytes),
				&reads[i].row, &reads[i].found);
			rocksdb_pinnableslice_destroy(values[i]);
		}
		first = first ? first : err;
	}
	return first;
}

/* MultiGet shares the searches of filters and indexes among adjacent keys. It is a second read path
 * in the library, so it serves only relaxed reads of small rows, on which no decision rests. */
static struct error *rocks_get_many(struct engine *engine, struct op *op, struct engine_read *reads,
	size_t count, enum read_level level)
{
	for (size_t i = 0, end = 0; i < count; i = end) {
		while (level == READ_RELAXED && end < MIN_OF(count, i + GET_BATCH) &&
			!reads[end].table->large_values)
			end++;
		TRY(op_wait(op));
		TRY(memory_check(op));
		if (end > i) {
			TRY(get_batch(self(engine), op, reads + i, end - i));
			continue;
		}
		struct engine_read *one = &reads[end++];
		TRY(rocks_get(engine, op, one->table, one->partition, one->key, level, &one->found,
			&one->row));
	}
	return NULL;
}

/* An iterator over [from, to) in either direction, on one snapshot. RocksDB keeps pointers to the
 * options and their bounds, so both must outlive the iterator. */
struct cursor {
	struct rocksdb_engine *rocks;
	rocksdb_readoptions_t *options;
	rocksdb_iterator_t *iterator;
	bool backwards;
};

static void cursor_open(struct rocksdb_engine *rocks, struct cursor *cursor,
	const struct table *table, struct slice from, struct slice to, bool backwards)
{
	disable_perf_counters();
	cursor->rocks = rocks;
	cursor->backwards = backwards;
	cursor->options = rocksdb_readoptions_create();
	rocksdb_readoptions_set_iterate_lower_bound(cursor->options, from.ptr, from.len);
	rocksdb_readoptions_set_iterate_upper_bound(cursor->options, to.ptr, to.len);
	cursor->iterator =
		rocksdb_create_iterator_cf(rocks->db, cursor->options, family_of(rocks, table));
	if (backwards)
		rocksdb_iter_seek_to_last(cursor->iterator);
	else
		rocksdb_iter_seek_to_first(cursor->iterator);
}

static void cursor_close(struct cursor *cursor)
{
	rocksdb_iter_destroy(cursor->iterator);
	rocksdb_readoptions_destroy(cursor->options);
}

static void cursor_step(struct cursor *cursor)
{
	if (cursor->backwards)
		rocksdb_iter_prev(cursor->iterator);
	else
		rocksdb_iter_next(cursor->iterator);
}

static struct slice cursor_key(const struct cursor *cursor)
{
	size_t len;
	const char *key = rocksdb_iter_key(cursor->iterator, &len);
	return slice_of(key, len);
}

static struct slice cursor_value(const struct cursor *cursor)
{
	size_t len;
	const char *value = rocksdb_iter_value(cursor->iterator, &len);
	return slice_of(value, len);
}

static struct error *cursor_status(struct op *op, const struct cursor *cursor)
{
	char *status = NULL;
	rocksdb_iter_get_error(cursor->iterator, &status);
	return take_status(cursor->rocks, op, status, false, "scan rows");
}

static struct error *collect_rows(struct op *op, const struct table *table, struct cursor *cursor,
	size_t limit, struct engine_rows *list)
{
	for (; list->count < limit && rocksdb_iter_valid(cursor->iterator); cursor_step(cursor)) {
		uint8_t table_id;
		struct slice partition;
		struct engine_row row;
		bool found;
		if (!rocksdb_key_parts(cursor_key(cursor), &table_id, &partition, &row.key))
			return op_fail(
				op, ERR_CORRUPT, "a stored key of %s cannot be read", table->name);
		TRY(read_row(op, table, cursor_value(cursor), &row, &found));
		if (!found)
			continue;
		row.key = arena_dup(&op->arena, row.key);
		row.value = arena_dup(&op->arena, row.value);
		*ARENA_PUSH(&op->arena, list->rows, list->count) = row;
	}
	return cursor_status(op, cursor);
}

static struct error *rocks_scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	struct slice first = rocksdb_key(&op->arena, table, partition, from);
	struct slice end = to.ptr ? rocksdb_key(&op->arena, table, partition, to)
				  : rocksdb_partition_end(&op->arena, table, partition);
	struct engine_rows list = {0};
	if (slice_compare(first, end) < 0) {
		struct cursor cursor;
		cursor_open(self(engine), &cursor, table, first, end, backwards);
		struct error *err = collect_rows(op, table, &cursor, limit, &list);
		cursor_close(&cursor);
		if (err)
			return err;
	}
	*ret_rows = list;
	return NULL;
}

/* Collects the partitions that have a live row, seeking past the rest of each. */
static struct error *collect_partitions(struct op *op, const struct table *table,
	struct cursor *cursor, size_t limit, struct slice *found, size_t *count)
{
	while (*count < limit && rocksdb_iter_valid(cursor->iterator)) {
		uint8_t table_id;
		struct slice partition;
		struct engine_row row;
		bool is_live;
		if (!rocksdb_key_parts(cursor_key(cursor), &table_id, &partition, &row.key))
			return op_fail(
				op, ERR_CORRUPT, "a stored key of %s cannot be read", table->name);
		TRY(read_row(op, table, cursor_value(cursor), &row, &is_live));
		if (!is_live) {
			cursor_step(cursor);
			continue;
		}
		found[*count] = arena_dup(&op->arena, partition);
		struct slice next = rocksdb_partition_end(&op->arena, table, found[*count]);
		(*count)++;
		rocksdb_iter_seek(cursor->iterator, next.ptr, next.len);
	}
	return cursor_status(op, cursor);
}

static struct error *rocks_partitions(struct engine *engine, struct op *op,
	const struct table *table, struct slice after, size_t limit, struct slice **ret_partitions,
	size_t *ret_count)
{
	struct slice first =
		after.len ? rocksdb_partition_end(&op->arena, table, after)
			  : slice_of(arena_dup(&op->arena, slice_of(&table->id, 1)).ptr, 1);
	struct slice *found = ARENA_ARRAY(&op->arena, struct slice, limit ? limit : 1);
	size_t count = 0;
	struct cursor cursor;
	cursor_open(
		self(engine), &cursor, table, first, rocksdb_table_end(&op->arena, table), false);
	struct error *err = collect_partitions(op, table, &cursor, limit, found, &count);
	cursor_close(&cursor);
	if (err)
		return err;
	*ret_partitions = found;
	*ret_count = count;
	return NULL;
}

/* ---- writing ---- */

/* Writes stop well before the disk is full, because running out of space during a flush would be a
 * fatal error. */
static bool has_room(struct rocksdb_engine *rocks, bool may_use_reserve)
{
	uint64_t now_ns = clock_monotonic_ns();
	if (!rocks->room_checked_ns || now_ns - rocks->room_checked_ns >= ROOM_CHECK_NS) {
		struct statvfs disk;
		if (statvfs(rocks->directory, &disk) == 0)
			rocks->free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
		rocks->room_checked_ns = now_ns;
	}
	return rocks->free_bytes >= rocks->min_free_bytes ||
	       (may_use_reserve && rocks->free_bytes >= rocksdb_flush_bytes(&rocks->compactor));
}

static struct error *check_writable(
	struct rocksdb_engine *rocks, struct op *op, bool may_use_reserve)
{
	if (rocks->failed)
		return op_fail(op, ERR_UNAVAILABLE, "the store no longer accepts writes");
	if (has_room(rocks, may_use_reserve))
		return NULL;
	metric_add(&full_refusals, 1);
	return op_fail(op, ERR_UNAVAILABLE, "the disk is full");
}

static bool only_deletes(const struct mutation *mutations, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (!mutations[i].is_delete)
			return false;
	return true;
}

static void fail_permanently(struct rocksdb_engine *rocks, struct op *op, const struct error *err)
{
	if (atomic_exchange(&rocks->failed, true))
		return;
	log_error(op, "engine-failed", FIELD_ERROR(op, err));
	if (rocks->owner.engine_failed)
		rocks->owner.engine_failed(rocks->owner.context, err->message);
}

/* Large rows cannot use the merge operator, because RocksDB puts only whole values in blob files.
 * So this reads the stored version to compare. For a new row that is cheap: the index shows that it
 * is absent. A delete is not compared, because that would read all content that is removed. */
static struct error *add_large(struct rocksdb_engine *rocks, struct op *op,
	rocksdb_writebatch_t *batch, const struct mutation *mutation, struct slice key)
{
	struct slice old_bytes = SLICE_NONE;
	struct stored_value old;
	struct stored_value new;
	if (!mutation->is_delete)
		TRY(get_bytes(rocks, op, mutation->table, key, &old_bytes));
	struct slice head = rocksdb_value_head(&op->arena, mutation);
	if (!rocksdb_value_read(head, &new))
		return op_fail(op, ERR_INTERNAL, "an undecodable value was written");
	if (!mutation->is_delete)
		new.value = mutation->value;
	if (old_bytes.ptr && rocksdb_value_read(old_bytes, &old) && rocksdb_value_wins(&old, &new))
		return NULL;
	const char *const parts[] = {head.ptr, new.value.ptr};
	const size_t lengths[] = {head.len, new.value.len};
	rocksdb_writebatch_putv_cf(batch, rocks->families[FAMILY_LARGE], 1, &key.ptr, &key.len,
		(int)ARRAY_SIZE(parts), parts, lengths);
	return NULL;
}

static struct error *add_mutation(struct rocksdb_engine *rocks, struct op *op,
	rocksdb_writebatch_t *batch, const struct mutation *mutation, struct slice key,
	bool is_with_cas)
{
	rocksdb_column_family_handle_t *family = rocks->families[FAMILY_ROWS];
	if (mutation->table->large_values)
		return add_large(rocks, op, batch, mutation, key);
	if (mutation->is_delete)
		rocks->compactor.deleted_rows++;
	if (mutation->table->kind == TABLE_PLAIN) {
		struct slice value = rocksdb_value(&op->arena, mutation);
		/* Use a put if the row is certain to be newer than the stored one, because a merge
		 * costs a lookup now, and more at each read and compaction. */
		if (is_with_cas && row_is_versioned_by_commits(mutation->table, mutation->key))
			rocksdb_writebatch_put_cf(
				batch, family, key.ptr, key.len, value.ptr, value.len);
		else
			rocksdb_writebatch_merge_cf(
				batch, family, key.ptr, key.len, value.ptr, value.len);
	} else if (mutation->is_delete) {
		rocksdb_writebatch_delete_cf(batch, family, key.ptr, key.len);
	} else {
		rocksdb_writebatch_put_cf(
			batch, family, key.ptr, key.len, mutation->value.ptr, mutation->value.len);
	}
	return NULL;
}

struct keyed_mutation {
	struct slice key;
	const struct mutation *mutation;
};

/* Mutations of one row keep their order. */
static int compare_keys(const void *a, const void *b)
{
	const struct keyed_mutation *left = a, *right = b;
	int order = slice_compare(left->key, right->key);
	return order ? order
		     : (left->mutation > right->mutation) - (left->mutation < right->mutation);
}

/* Adds the mutations in key order, because the memtable then starts each search from the previous
 * position. */
static struct error *add_mutations(struct rocksdb_engine *rocks, struct op *op,
	rocksdb_writebatch_t *batch, const struct mutation *mutations, size_t count,
	bool is_with_cas)
{
	struct keyed_mutation *sorted = ARENA_ARRAY(&op->arena, struct keyed_mutation, count + 1);
	for (size_t i = 0; i < count; i++) {
		const struct mutation *one = &mutations[i];
		sorted[i] = (struct keyed_mutation){
			rocksdb_key(&op->arena, one->table, one->partition, one->key), one};
	}
	qsort(sorted, count, sizeof(*sorted), compare_keys);
	for (size_t i = 0; i < count; i++)
		TRY(add_mutation(rocks, op, batch, sorted[i].mutation, sorted[i].key, is_with_cas));
	/* In the change log, one entry stands for a whole CAS partition. */
	change_log_add(op, rocks->changes, batch, mutations,
		count && mutations->table->kind == TABLE_CAS ? 1 : count);
	return NULL;
}

static struct error *write_batch(struct rocksdb_engine *rocks, struct op *op,
	rocksdb_writebatch_t *batch, enum engine_durability durability)
{
	uint64_t start_ns = clock_monotonic_ns();
	char *status = NULL;
	disable_perf_counters();
	rocksdb_write(
		rocks->db, durability == DURABLE ? rocks->durable : rocks->relaxed, batch, &status);
	bool is_fatal = status && rocksdb_status_is_fatal(status, true);
	struct error *err = take_status(rocks, op, status, true, "write to the store");
	if (is_fatal)
		fail_permanently(rocks, op, err);
	metric_observe_ns(&write_time, clock_monotonic_ns() - start_ns);
	return err;
}

static struct error *rocks_write(struct engine *engine, struct op *op,
	const struct mutation *mutations, size_t count, enum engine_durability durability)
{
	struct rocksdb_engine *rocks = self(engine);
	TRY(check_writable(rocks, op, op->may_use_reserve || only_deletes(mutations, count)));
	struct held_locks locks = {
		.rocks = rocks, .stripes = ARENA_ARRAY(&op->arena, size_t, count)};
	locks_add(&op->arena, &locks, mutations, count);
	rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
	change_log_enter(rocks->changes);
	locks_take(&locks);
	struct error *err = add_mutations(rocks, op, batch, mutations, count, false);
	if (!err)
		err = write_batch(rocks, op, batch, durability);
	locks_release(&locks);
	change_log_leave(op, rocks->changes, rocks->free_bytes < 2 * rocks->min_free_bytes);
	rocksdb_writebatch_destroy(batch);
	return err;
}

static struct error *check_condition(struct rocksdb_engine *rocks, struct op *op,
	const struct cas *cas, struct slice *ret_current)
{
	struct slice current;
	TRY(get_bytes(rocks, op, cas->table,
		rocksdb_key(&op->arena, cas->table, cas->partition, SLICE_NONE), &current));
	if (cas->expected.ptr ? current.ptr && row_columns_equal(cas->table->static_row,
						       cas->table->condition_columns, current,
						       cas->expected)
			      : !current.ptr)
		return NULL;
	metric_add(&conflicts, 1);
	*ret_current = current;
	return op_fail(op, ERR_CONFLICT, "the row of %s has changed", cas->table->name);
}

static struct error *rocks_cas(
	struct engine *engine, struct op *op, const struct cas *cas, struct slice *ret_current)
{
	struct rocksdb_engine *rocks = self(engine);
	TRY(check_writable(rocks, op, op->may_use_reserve));
	struct held_locks locks = {.rocks = rocks,
		.stripes = ARENA_ARRAY(&op->arena, size_t, cas->also_count + 1),
		.count = 1};
	locks.stripes[0] = stripe_of(&op->arena, cas->table, cas->partition);
	locks_add(&op->arena, &locks, cas->also, cas->also_count);
	rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
	change_log_enter(rocks->changes);
	locks_take(&locks);
	struct error *err = check_condition(rocks, op, cas, ret_current);
	if (!err)
		err = add_mutations(rocks, op, batch, cas->mutations, cas->mutation_count, true);
	if (!err)
		err = add_mutations(rocks, op, batch, cas->also, cas->also_count, true);
	if (!err)
		err = write_batch(rocks, op, batch, DURABLE);
	locks_release(&locks);
	change_log_leave(op, rocks->changes, rocks->free_bytes < 2 * rocks->min_free_bytes);
	rocksdb_writebatch_destroy(batch);
	return err;
}

/* ---- checkpoints ---- */

/* Flushes the memtables first, or every backup would contain the whole write-ahead log. A failed
 * flush is a background error of RocksDB, like any other. */
static struct error *rocks_checkpoint(struct engine *engine, struct op *op, const char *folder)
{
	struct rocksdb_engine *rocks = self(engine);
	char *status = NULL;
	TRY(check_writable(rocks, op, false));
	rocksdb_checkpoint_t *checkpoint = rocksdb_checkpoint_object_create(rocks->db, &status);
	if (!status)
		rocksdb_checkpoint_create(checkpoint, folder, 0, &status);
	if (checkpoint)
		rocksdb_checkpoint_object_destroy(checkpoint);
	return rocksdb_status(
		op, status, false, arena_printf(&op->arena, "create a checkpoint in %s", folder));
}

static struct error *rocks_compact(
	struct engine *engine, struct op *op, const struct engine_compaction *request)
{
	TRY(check_writable(self(engine), op, true));
	if (self(engine)->is_damaged)
		return op_fail(op, ERR_CORRUPT, "a damaged store is not compacted; restore it");
	return rocksdb_compact(op, &self(engine)->compactor, request);
}

/* ---- opening and closing ---- */

/* Flushes the memtables, so that no data depends on the WAL after a clean stop. If the flush fails,
 * the WAL still has all the data. */
static void flush_at_close(struct rocksdb_engine *rocks)
{
	AUTO_OP(op, "close the store");
	struct error *err = rocksdb_flush_all(&op, &rocks->compactor);
	if (err)
		log_warn(&op, "engine-flush-failed", FIELD_ERROR(&op, err));
}

static void rocks_close(struct engine *engine)
{
	struct rocksdb_engine *rocks = self(engine);
	if (rocks->db && !rocks->failed)
		flush_at_close(rocks);
	for (int i = 0; i < FAMILY_COUNT; i++)
		if (rocks->families[i])
			rocksdb_column_family_handle_destroy(rocks->families[i]);
	if (rocks->db)
		rocksdb_close(rocks->db);
	change_log_close(rocks->changes);
	rocksdb_readoptions_destroy(rocks->read);
	rocksdb_writeoptions_destroy(rocks->durable);
	rocksdb_writeoptions_destroy(rocks->relaxed);
	rocksdb_compactionfilter_destroy(rocks->filter);
	rocksdb_cache_destroy(rocks->cache);
	for (size_t i = 0; i < LOCK_COUNT; i++)
		mutex_done(&rocks->locks[i]);
	free(rocks->directory);
	free(rocks);
}

static const struct engine_ops rocksdb_ops = {
	.name = "rocksdb",
	.get = rocks_get,
	.get_many = rocks_get_many,
	.scan = rocks_scan,
	.write = rocks_write,
	.cas = rocks_cas,
	.partitions = rocks_partitions,
	.checkpoint = rocks_checkpoint,
	.compact = rocks_compact,
	.close = rocks_close,
};

struct change_log *change_log_of(struct engine *engine)
{
	return engine->ops == &rocksdb_ops ? self(engine)->changes : NULL;
}

struct error *rocksdb_truncate(struct op *op, struct engine *engine, const struct table *table)
{
	const struct slice end = rocksdb_table_end(&op->arena, table);
	rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
	rocksdb_writebatch_delete_range_cf(batch, family_of(self(engine), table),
		(const char *)&table->id, 1, end.ptr, end.len);
	struct error *err = write_batch(self(engine), op, batch, RELAXED);
	rocksdb_writebatch_destroy(batch);
	return err;
}

/* The block cache has few shards, because a shard cannot cache a block larger than itself, and
 * files from older releases have blocks of several MiB. */
#define CACHE_SHARD_BITS 3

static rocksdb_cache_t *cache_new(uint64_t bytes)
{
	rocksdb_lru_cache_options_t *options = rocksdb_lru_cache_options_create();
	rocksdb_lru_cache_options_set_capacity(options, bytes);
	rocksdb_lru_cache_options_set_num_shard_bits(options, CACHE_SHARD_BITS);
	rocksdb_cache_t *cache = rocksdb_cache_create_lru_opts(options);
	rocksdb_lru_cache_options_destroy(options);
	return cache;
}

static void set_table_options(rocksdb_options_t *options, rocksdb_cache_t *cache)
{
	rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
	rocksdb_block_based_options_set_format_version(table, TABLE_FORMAT_VERSION);
	rocksdb_block_based_options_set_block_cache(table, cache);
	rocksdb_block_based_options_set_filter_policy(
		table, rocksdb_filterpolicy_create_bloom_full(10));
	rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
	/* Partition the index and the filter. As single blocks they reach several MiB for a file of
	 * small rows, would not stay in the cache, and would be read again for each lookup. */
	rocksdb_block_based_options_set_partition_filters(table, 1);
	rocksdb_block_based_options_set_index_type(
		table, rocksdb_block_based_table_index_type_two_level_index_search);
	rocksdb_options_set_block_based_table_factory(options, table);
	rocksdb_block_based_options_destroy(table);
}

/* The options take ownership of their merge operator, so each set gets a new one. */
static rocksdb_options_t *family_options(
	struct rocksdb_engine *rocks, const struct rocksdb_limits *limits, enum family family)
{
	rocksdb_options_t *options = rocksdb_options_create();
	rocksdb_options_set_create_if_missing(options, 1);
	rocksdb_options_set_create_missing_column_families(options, 1);
	rocksdb_options_set_paranoid_checks(options, 1);
	rocksdb_options_set_disable_auto_compactions(options, rocks->is_damaged);
	rocksdb_options_set_max_open_files(options, (int)limits->open_files);
	rocksdb_options_set_max_total_wal_size(options, limits->write_buffer_bytes * 4);
	rocksdb_options_set_db_write_buffer_size(options, limits->write_buffer_bytes * 2);
	rocksdb_options_set_keep_log_file_num(options, 4);
	rocksdb_options_set_max_log_file_size(options, MIB(4));
	/* The manifest grows with every flush, by default to 1 GiB or until a restart. */
	rocksdb_options_set_max_manifest_file_size(options, MIB(4));
	/* Once a write to its LOG has failed, the library aborts at the next line. So it logs only
	 * at the start. Its errors reach our log with the next read or write. */
	rocksdb_options_set_info_log_level(options, LOG_ONLY_HEADER);
	/* This recovery mode stops silently at the first damage in the WAL. check_wal() has made
	 * sure that any damage is only a torn tail. */
	rocksdb_options_set_wal_recovery_mode(options, rocksdb_point_in_time_recovery);
	rocksdb_options_set_write_buffer_size(options, limits->write_buffer_bytes);
	rocksdb_options_set_compression(options, rocksdb_lz4_compression);
	set_table_options(options, rocks->cache);
	if (family == FAMILY_LARGE) {
		rocksdb_options_set_enable_blob_files(options, 1);
		rocksdb_options_set_min_blob_size(options, 512);
		rocksdb_options_set_blob_compression_type(options, rocksdb_lz4_compression);
		/* Blob files are rewritten by rocksdb_compact alone, which checks for free space
		 * first. Small files let it work in small steps. */
		rocksdb_options_set_enable_blob_gc(options, 1);
		rocksdb_options_set_blob_gc_age_cutoff(options, 0);
		rocksdb_options_set_blob_file_size(options, limits->write_buffer_bytes / 2);
		rocksdb_options_set_compaction_filter_factory(
			options, rocksdb_large_filters(&rocks->compactor));
	} else {
		rocksdb_options_set_compaction_filter(options, rocks->filter);
		rocksdb_options_set_merge_operator(options, rocksdb_version_merge());
		/* Bounds the writes of one row that a read must merge. Merging at a write costs a
		 * read, so it is not done at every write. */
		rocksdb_options_set_max_successive_merges(options, 16);
		/* Every flush spans all tables, so a compaction of level 0 rewrites all of level 1.
		 * Level 1 is therefore kept about as small as its input from level 0.  Dynamic
		 * level sizes would leave an existing store with more levels than it needs. They
		 * are on by default from RocksDB 8.4, so they are turned off. */
		rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 0);
		rocksdb_options_set_level0_file_num_compaction_trigger(options, 8);
		rocksdb_options_set_max_bytes_for_level_base(
			options, limits->write_buffer_bytes * 2);
		rocksdb_options_set_target_file_size_base(options, limits->write_buffer_bytes / 4);
		rocksdb_options_set_target_file_size_multiplier(options, 2);
	}
	return options;
}

/* Each file opened ahead may add a few milliseconds to startup. */
#define OPENED_AHEAD_MAX 64

/* RocksDB opens only 16 table files at startup. The first reader of any other must wait for its
 * index to load. Asking for the size of a file's key range loads it now. Errors are ignored here,
 * because that reader will get them. */
static void open_files_ahead(struct rocksdb_engine *rocks)
{
	const rocksdb_livefiles_t *files = rocksdb_livefiles(rocks->db);
	int count = rocksdb_livefiles_count(files);
	for (int i = 0, opened = 0; i < count && opened < OPENED_AHEAD_MAX; i++) {
		if (strcmp(rocksdb_livefiles_column_family_name(files, i),
			    family_names[FAMILY_ROWS]) != 0)
			continue;
		size_t first_length, last_length;
		uint64_t bytes;
		char *status = NULL;
		const char *first = rocksdb_livefiles_smallestkey(files, i, &first_length);
		const char *last = rocksdb_livefiles_largestkey(files, i, &last_length);
		rocksdb_approximate_sizes_cf(rocks->db, rocks->families[FAMILY_ROWS], 1, &first,
			&first_length, &last, &last_length, &bytes, &status);
		rocksdb_free(status);
		opened++;
	}
	rocksdb_livefiles_destroy(files);
}

/* The store's directory is directly within the data directory. */
static struct error *check_wal(struct op *op, const char *directory)
{
	struct rocksdb_wal_report report;
	TRY(rocksdb_wal_check(op, directory, &report));
	if (!report.is_corrupt)
		return NULL;
	const char *slash = strrchr(directory, '/');
	return op_fail(op, ERR_INVALID,
		"the write-ahead log %s is corrupt after byte %llu, and starting would lose "
		"acknowledged mail. Restore a backup, or run `holdfastctl salvage %.*s`, which "
		"discards every change after the damage and assigns new UIDVALIDITY values",
		report.files.items[0].path, (unsigned long long)report.good_bytes,
		slash ? (int)(slash - directory) : 1, slash ? directory : ".");
}

static struct error *open_database(
	struct rocksdb_engine *rocks, struct op *op, const struct rocksdb_limits *limits)
{
	rocksdb_options_t *options[FAMILY_COUNT];
	for (int i = 0; i < FAMILY_COUNT; i++)
		options[i] = family_options(rocks, limits, (enum family)i);
	char *status = NULL;
	rocks->db = rocksdb_open_column_families(options[FAMILY_ROWS], rocks->directory,
		FAMILY_COUNT, family_names, (const rocksdb_options_t *const *)options,
		rocks->families, &status);
	for (int i = 0; i < FAMILY_COUNT; i++)
		rocksdb_options_destroy(options[i]);
	if (status && (strstr(status, "lock hold by") || strstr(status, "lock file"))) {
		rocksdb_free(status);
		return op_fail(op, ERR_EXISTS, "another process has %s open", rocks->directory);
	}
	return rocksdb_status(op, status, false,
		arena_printf(&op->arena, "open the store in %s", rocks->directory));
}

struct error *rocksdb_engine_open(struct op *op, const char *directory,
	const struct rocksdb_limits *limits, struct rocksdb_owner owner, struct engine **ret_engine)
{
	if (mkdir(directory, 0700) < 0 && errno != EEXIST)
		return op_fail(op, ERR_UNAVAILABLE, "cannot create %s: %m", directory);
	TRY(check_wal(op, directory));
	struct rocksdb_engine *rocks = HEAP_NEW(struct rocksdb_engine);
	rocks->engine = (struct engine){.ops = &rocksdb_ops, .is_atomic = true};
	rocks->owner = owner;
	rocks->min_free_bytes = limits->min_free_bytes;
	rocks->directory = heap_cstr(slice_from_cstr(directory));
	rocks->free_bytes = UINT64_MAX;
	const char *mark = damage_mark(&op->arena, rocks);
	rocks->is_damaged = access(mark, F_OK) == 0;
	for (size_t i = 0; i < LOCK_COUNT; i++)
		mutex_init(&rocks->locks[i]);
	rocks->cache = cache_new(limits->cache_bytes);
	rocks->filter = rocksdb_expiry_filter();
	rocks->read = rocksdb_readoptions_create();
	rocks->durable = rocksdb_writeoptions_create();
	rocksdb_writeoptions_set_sync(rocks->durable, 1);
	rocks->relaxed = rocksdb_writeoptions_create();
	struct error *err = open_database(rocks, op, limits);
	err = err ? err : change_log_open(op, rocks->db, &rocks->changes);
	if (err) {
		rocks_close(&rocks->engine);
		return err;
	}
	rocks->compactor.db = rocks->db;
	rocks->compactor.directory = rocks->directory;
	rocks->compactor.rows = rocks->families[FAMILY_ROWS];
	rocks->compactor.large = rocks->families[FAMILY_LARGE];
	open_files_ahead(rocks);
	if (rocks->is_damaged)
		report_damage(rocks, op, arena_printf(&op->arena, "%s exists", mark));
	*ret_engine = &rocks->engine;
	return NULL;
}
