/* The layer between callers and every engine. It checksums and encrypts rows on writes, reverses
 * that on reads, and enforces the operation's limits on blocking and memory. */

#include "storage/engine/engine.h"

#include <assert.h>

#include "base/background.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "storage/engine/checksum.h"
#include "storage/engine/failed_reads.h"
#include "storage/engine/overwrite.h"
#include "storage/engine/row_cipher.h"
#include "storage/engine/sites.h"
#include "storage/engine/unsent.h"
#include "base/memory.h"

METRIC_COUNTER(damaged, "rows_damaged_total", "Rows that failed their checksum when read");

#define LOG_EVERY_NS (60 * NS_PER_S)

void engine_close(struct engine *engine)
{
	if (!engine)
		return;
	sites_free(engine->sites);
	engine->sites = NULL;
	engine->ops->close(engine);
}

/* A damaged row still exists, but gets an empty value, so decoding it fails. */
static struct error *open_row(struct op *op, const struct table *table, struct slice partition,
	struct engine_row *inout_row)
{
	TRY(row_from_stored(op, table, partition, inout_row));
	metric_add(&damaged, inout_row->is_damaged);
	return NULL;
}

bool engine_skip_damaged(struct op *op, const struct table *table, const struct error *err)
{
	static _Atomic uint64_t logged_ns;
	static _Atomic(const struct table *) logged;
	if (!err || err->kind != ERR_CORRUPT)
		return false;
	uint64_t now_ns = clock_monotonic_ns();
	if (logged != table || now_ns - logged_ns > LOG_EVERY_NS) {
		logged = table;
		logged_ns = now_ns;
		log_warn(op, "row-passed-over", FIELD_TEXT("table", table->name),
			FIELD_ERROR(op, err));
	}
	return true;
}

static _Thread_local uint64_t failed_reads;
static _Thread_local char last_read_failure[HEALTH_DETAIL_MAX];

uint64_t engine_failed_reads(void)
{
	return failed_reads;
}

const char *engine_last_read_failure(void)
{
	return last_read_failure;
}

static struct error *count_read(struct op *op, enum read_level level, struct error *err)
{
	if (err && err->kind != ERR_CORRUPT && level == READ_NORMAL) {
		failed_reads++;
		health_copy_detail(last_read_failure, error_chain(&op->arena, err));
	}
	return err;
}

struct error *engine_get(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, enum read_level level, bool *ret_found,
	struct engine_row *ret_row)
{
	TRY(op_wait(op));
	TRY(memory_check(op));
	TRY(count_read(op, level,
		engine->ops->get(engine, op, table, partition, key, level, ret_found, ret_row)));
	return *ret_found ? count_read(op, level, open_row(op, table, partition, ret_row)) : NULL;
}

struct error *engine_get_many(struct engine *engine, struct op *op, struct engine_read *reads,
	size_t count, enum read_level level)
{
	if (!engine->ops->get_many || count < 2) {
		for (size_t i = 0; i < count; i++)
			TRY(engine_get(engine, op, reads[i].table, reads[i].partition, reads[i].key,
				level, &reads[i].found, &reads[i].row));
		return NULL;
	}
	TRY(op_wait(op));
	TRY(memory_check(op));
	TRY(count_read(op, level, engine->ops->get_many(engine, op, reads, count, level)));
	for (size_t i = 0; i < count; i++)
		if (reads[i].found)
			TRY(count_read(op, level,
				open_row(op, reads[i].table, reads[i].partition, &reads[i].row)));
	return NULL;
}

struct error *engine_checkpoint(struct engine *engine, struct op *op, const char *folder)
{
	if (engine->ops->checkpoint)
		return engine->ops->checkpoint(engine, op, folder);
	return op_fail(op, ERR_INVALID,
		"Holdfast backs up only the embedded engine (engine.kind); use the database's own "
		"tools");
}

struct error *engine_compact(
	struct engine *engine, struct op *op, const struct engine_compaction *request)
{
	if (engine->ops->compact)
		return engine->ops->compact(engine, op, request);
	return op_fail(op, ERR_INVALID, "Holdfast does not compact Cassandra; use nodetool");
}

struct error *engine_scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	TRY(op_wait(op));
	TRY(memory_check(op));
	TRY(count_read(op, level,
		engine->ops->scan(engine, op, table, partition, from, to, limit, backwards, level,
			ret_rows)));
	for (size_t i = 0; i < ret_rows->count; i++)
		TRY(count_read(op, level, open_row(op, table, partition, &ret_rows->rows[i])));
	return NULL;
}

struct error *engine_get_or_relaxed(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, bool *ret_found, struct engine_row *ret_row)
{
	struct error *err =
		engine_get(engine, op, table, partition, key, READ_NORMAL, ret_found, ret_row);
	if (!engine_may_read_relaxed(op, err))
		return err;
	return engine_get(engine, op, table, partition, key, READ_RELAXED, ret_found, ret_row);
}

struct error *engine_scan_or_relaxed(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice from, struct slice to,
	size_t limit, struct engine_rows *ret_rows)
{
	struct error *err = engine_scan(
		engine, op, table, partition, from, to, limit, false, READ_NORMAL, ret_rows);
	if (!engine_may_read_relaxed(op, err))
		return err;
	return engine_scan(
		engine, op, table, partition, from, to, limit, false, READ_RELAXED, ret_rows);
}

static struct mutation *to_stored(
	struct arena *arena, const struct mutation *mutations, size_t count)
{
	struct mutation *stored = ARENA_ARRAY(arena, struct mutation, count ? count : 1);
	for (size_t i = 0; i < count; i++) {
		stored[i] = mutations[i];
		if (!stored[i].is_delete)
			stored[i].value = row_to_stored(arena, &mutations[i]);
	}
	return stored;
}

static _Thread_local uint64_t possible_writes;

uint64_t engine_possible_writes(void)
{
	return possible_writes;
}

void engine_count_write(const struct error *err)
{
	possible_writes += !err || !error_nothing_written(err);
}

struct error *engine_write(struct engine *engine, struct op *op, const struct mutation *mutations,
	size_t count, enum engine_durability durability)
{
	for (size_t i = 0; i < count; i++)
		assert(mutations[i].table->kind == TABLE_PLAIN);
	if (!count)
		return NULL;
	TRY(op_wait(op));
	if (durability != RELAXED && !engine->has_remote_datacenters)
		durability = DURABLE;
	bool may_be_unsent = durability == DURABLE && engine->has_remote_datacenters;
	uint64_t begun_ns = may_be_unsent ? clock_boottime_ns() : 0;
	struct error *err = engine->ops->write(
		engine, op, to_stored(&op->arena, mutations, count), count, durability);
	background_count_write();
	engine_count_write(err);
	return may_be_unsent ? unsent_follow(op, engine, mutations, count, begun_ns, err) : err;
}

struct error *engine_cas(
	struct engine *engine, struct op *op, const struct cas *cas, struct slice *ret_current)
{
	assert(cas->table->kind == TABLE_CAS);
	assert(engine->is_atomic || !cas->also_count);
	TRY(op_wait(op));
	for (size_t i = 0; i < cas->mutation_count; i++)
		assert(cas->mutations[i].table == cas->table &&
			slice_equal(cas->mutations[i].partition, cas->partition));
	for (size_t i = 0; i < cas->also_count; i++)
		assert(cas->also[i].table->kind == TABLE_PLAIN);
	struct cas stored = *cas;
	stored.mutations = to_stored(&op->arena, cas->mutations, cas->mutation_count);
	stored.also = to_stored(&op->arena, cas->also, cas->also_count);
	/* The expected row needs its checksum too, because an engine may write it back
	 * unchanged. */
	if (cas->expected.ptr)
		stored.expected = row_add_checksum(
			&op->arena, cas->table, cas->partition, SLICE_NONE, 0, cas->expected);
	*ret_current = SLICE_NONE;
	struct error *err = engine->ops->cas(engine, op, &stored, ret_current);
	background_count_write();
	engine_count_write(err);
	struct engine_row current = {.value = *ret_current};
	if (err && err->kind == ERR_CONFLICT && ret_current->ptr) {
		TRY(open_row(op, cas->table, cas->partition, &current));
		*ret_current = current.is_damaged ? SLICE("") : current.value;
	}
	if (!engine->has_remote_datacenters)
		return err;
	return unsent_follow(op, engine, cas->mutations, cas->mutation_count, 0, err);
}

struct error *engine_overwrite(
	struct engine *engine, struct op *op, const struct mutation *mutations, size_t count)
{
	assert(count && mutations->table->kind == TABLE_CAS);
	if (engine->is_atomic)
		return engine->ops->write(
			engine, op, to_stored(&op->arena, mutations, count), count, DURABLE);

	struct buf hex = buf_in(&op->arena);
	for (size_t i = 0; i < mutations->partition.len; i++)
		buf_printf(&hex, "%02x", (uint8_t)AT(mutations->partition, i));
	return op_fail(op, ERR_INVALID,
		"run `nodetool repair --full` on every host. If the damage stays, run this in "
		"cqlsh, in Holdfast's keyspace: DELETE FROM %s WHERE partition = 0x" SLICE_FMT ";",
		mutations->table->name, SLICE_ARG(buf_as_slice(&hex)));
}

struct error *engine_partitions(struct engine *engine, struct op *op, const struct table *table,
	struct slice after, size_t limit, struct slice **ret_partitions, size_t *ret_count)
{
	TRY(op_wait(op));
	TRY(memory_check(op));
	return count_read(op, READ_NORMAL,
		engine->ops->partitions(
			engine, op, table, after, limit, ret_partitions, ret_count));
}

static struct mutation *add_mutation(struct mutations *list)
{
	return ARENA_PUSH_SIZED(list->arena, list->items, list->count, list->capacity);
}

void mutations_put(struct mutations *list, const struct table *table, struct slice partition,
	struct slice key, struct slice value, uint64_t version)
{
	*add_mutation(list) = (struct mutation){.table = table,
		.partition = partition,
		.key = key,
		.value = value,
		.version = version};
}

void mutations_delete(struct mutations *list, const struct table *table, struct slice partition,
	struct slice key, uint64_t version)
{
	*add_mutation(list) = (struct mutation){.table = table,
		.partition = partition,
		.key = key,
		.version = version,
		.is_delete = true};
}
