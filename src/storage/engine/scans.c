#include "storage/engine/scans.h"

#include "base/parallel.h"
#include "base/sync.h"

struct scanning {
	struct engine *engine;
	struct engine_range *ranges;
	struct mutex lock;
	struct arena *arena; /* the caller's; the lock guards it */
};

static struct error *scan(struct engine *engine, struct op *op, struct engine_range *range)
{
	return engine_scan(engine, op, range->table, range->partition, range->from, range->to,
		range->limit, range->backwards, READ_NORMAL, &range->rows);
}

/* A worker's arena ends with its call, so the rows are copied. */
static struct error *scan_and_copy(struct op *op, void *context, size_t index)
{
	struct scanning *scanning = context;
	struct engine_range *range = &scanning->ranges[index];
	TRY(scan(scanning->engine, op, range));

	AUTO_LOCK(&scanning->lock);
	struct engine_row *rows =
		ARENA_ARRAY(scanning->arena, struct engine_row, range->rows.count + 1);
	for (size_t i = 0; i < range->rows.count; i++) {
		rows[i] = range->rows.rows[i];
		rows[i].key = arena_dup(scanning->arena, rows[i].key);
		rows[i].value = arena_dup(scanning->arena, rows[i].value);
	}
	range->rows.rows = rows;
	return NULL;
}

struct error *engine_scan_many(
	struct engine *engine, struct op *op, struct engine_range *ranges, size_t count)
{
	if (!engine->is_shared || count < 2) {
		for (size_t i = 0; i < count; i++)
			TRY(scan(engine, op, &ranges[i]));
		return NULL;
	}

	struct scanning scanning = {engine, ranges, .arena = &op->arena};
	mutex_init(&scanning.lock);
	struct error *err = parallel_each(op, count, scan_and_copy, &scanning);
	mutex_done(&scanning.lock);
	return err;
}
