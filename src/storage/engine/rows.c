#include "storage/engine/rows.h"

#include "base/clock.h"
#include "base/world.h"

#define PAGE_ROWS BATCH_LIMIT(1000)

struct error *rows_get(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, const struct row_type *type, bool *ret_found,
	void *ret_row)
{
	struct engine_row row;
	TRY(engine_get(engine, op, table, partition, key, READ_NORMAL, ret_found, &row));
	return *ret_found ? row_decode(op, type, row.value, ret_row) : NULL;
}

struct error *rows_get_unless_damaged(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice key,
	const struct row_type *type, bool *ret_found, void *ret_row)
{
	struct engine_row row;
	TRY(engine_get(engine, op, table, partition, key, READ_NORMAL, ret_found, &row));
	if (!*ret_found)
		return NULL;
	struct error *err = row_decode(op, type, row.value, ret_row);
	*ret_found = !err;
	return engine_skip_damaged(op, table, err) ? NULL : err;
}

struct error *rows_put(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, const struct row_type *type, const void *row,
	uint64_t version)
{
	const struct mutation put = {
		table, partition, key, row_encode_in(&op->arena, type, row), version};
	return engine_write(engine, op, &put, 1, DURABLE);
}

/* Only PostgreSQL needs a serial read. Cassandra's quorum read already copies what it returns to a
 * quorum. */
enum read_level rows_confirming_level(const struct engine *engine)
{
	return engine->is_shared && engine->is_atomic ? READ_SERIAL : READ_NORMAL;
}

struct error *rows_find_to_delete(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, bool *ret_found, struct engine_row *ret_row)
{
	const enum read_level level = rows_confirming_level(engine);
	TRY(engine_get(engine, op, table, partition, key, READ_NORMAL, ret_found, ret_row));
	if (*ret_found || level == READ_NORMAL)
		return NULL;
	return engine_get(engine, op, table, partition, key, level, ret_found, ret_row);
}

uint64_t rows_version_above(uint64_t stored)
{
	uint64_t now_us = clock_realtime_us();
	return MAX_OF(now_us, stored + 1);
}

struct error *rows_delete(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, const struct engine_row *rows, size_t count)
{
	struct mutations deletes = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++)
		mutations_delete(&deletes, table, partition, rows[i].key,
			rows_version_above(rows[i].version));
	return engine_write(engine, op, deletes.items, count, DURABLE);
}

struct error *rows_each_page(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, rows_page_visitor visit, void *context)
{
	__attribute__((cleanup(buf_done))) struct buf from = buf_heap();
	struct engine_rows page;
	do {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(engine_scan(engine, op, table, partition, buf_as_slice(&from), SLICE_NONE,
			PAGE_ROWS, false, READ_NORMAL, &page));
		if (page.count) {
			from.len = 0;
			buf_append(&from, page.rows[page.count - 1].key);
			buf_u8(&from, 0); /* gives the lowest key above the last one */
			TRY(visit(op, context, page));
		}
		arena_release(&op->arena, mark);
	} while (page.count == PAGE_ROWS);
	return NULL;
}

struct clearing {
	struct engine *engine;
	const struct table *table;
	struct slice partition;
};

static struct error *delete_page(struct op *op, void *context, struct engine_rows page)
{
	const struct clearing *clearing = context;
	return rows_delete(
		clearing->engine, op, clearing->table, clearing->partition, page.rows, page.count);
}

struct error *rows_clear(
	struct engine *engine, struct op *op, const struct table *table, struct slice partition)
{
	return rows_each_page(engine, op, table, partition, delete_page,
		&(struct clearing){engine, table, partition});
}
