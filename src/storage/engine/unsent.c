/* Sends changed rows to every data centre, or lists them: see unsent.h. */

#include "storage/engine/unsent.h"

#include "base/clock.h"
#include "storage/engine/sites.h"

/* The timeout of each step after the change itself, which may have used up the caller's time. */
#define STEP_NS (3 * NS_PER_S)

struct error *unsent_send(
	struct op *op, struct engine *engine, const struct mutation *rows, size_t count)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count + 1);
	size_t read_count = 0;
	ROUTE_VIA(op, NULL);
	for (const struct mutation *row = rows; row < rows + count; row++) {
		struct engine_rows all;
		/* A whole partition is read with a scan, because Cassandra's read repair covers
		 * only the columns that are read. */
		if (!row->key.len)
			TRY(engine_scan(engine, op, row->table, row->partition, SLICE_NONE,
				SLICE_NONE, SIZE_MAX, false, READ_EVERYWHERE, &all));
		else
			reads[read_count++] =
				(struct engine_read){row->table, row->partition, row->key};
	}
	return engine_get_many(engine, op, reads, read_count, READ_EVERYWHERE);
}

struct error *unsent_add(struct op *op, struct engine *engine, enum unsent_list list,
	const struct mutation *rows, size_t count)
{
	struct arena *arena = &op->arena;
	struct buf names = buf_in(arena);
	for (size_t i = 0; i < count; i++) {
		buf_u8(&names, rows[i].table->id);
		buf_u8(&names, rows[i].is_delete);
		buf_slice(&names, rows[i].partition);
		buf_slice(&names, rows[i].key);
	}
	const struct mutation entry = {.table = &unsent_table,
		.partition = key_kind_row(arena, (uint8_t)list),
		.key = key_id_row(arena, 0, uuid_v7()),
		.value = row_encode_in(arena, &unsent_row, &(struct unsent){buf_as_slice(&names)}),
		.version = clock_realtime_us()};
	ROUTE_VIA(op, NULL);
	return engine_write(engine, op, &entry, 1, DURABLE_HERE);
}

struct error *unsent_decode(struct op *op, struct slice value, struct mutations *ret_rows)
{
	struct unsent entry;
	TRY(row_decode(op, &unsent_row, value, &entry));
	*ret_rows = (struct mutations){.arena = &op->arena};
	for (struct reader reader = reader_of(entry.rows); reader.rest.len;) {
		const struct table *table = table_by_id(reader_u8(&reader));
		bool is_delete = reader_u8(&reader);
		struct slice partition = reader_slice(&reader);
		struct slice key = reader_slice(&reader);
		if (reader.failed)
			return op_fail(op, ERR_CORRUPT, "an entry of unsent is damaged");
		if (!table)
			return op_fail(
				op, ERR_UNAVAILABLE, "an entry of unsent requires a newer release");
		mutations_put(ret_rows, table, partition, key, SLICE_NONE, 0);
		ret_rows->items[ret_rows->count - 1].is_delete = is_delete;
	}
	return NULL;
}

static struct error *send_or_add(struct op *op, struct engine *engine, const struct mutations *rows)
{
	op->deadline_ns = clock_monotonic_ns() + STEP_NS;
	if (!sites_are_cut(engine->sites) && !sites_any_is_out(engine->sites) &&
		!unsent_send(op, engine, rows->items, rows->count))
		return NULL;
	op->has_unsent_change = true;
	op->deadline_ns = clock_monotonic_ns() + STEP_NS;
	return unsent_add(op, engine, UNSENT_GLOBAL, rows->items, rows->count);
}

struct error *unsent_follow(struct op *op, struct engine *engine, const struct mutation *mutations,
	size_t count, uint64_t begun_ns, struct error *outcome)
{
	struct mutations rows = {0};
	if (outcome && outcome->kind != ERR_UNCERTAIN)
		return outcome;
	for (size_t i = 0; i < count; i++)
		if (mutations[i].table->is_global)
			*ARENA_PUSH(&op->arena, rows.items, rows.count) = mutations[i];
	/* A CAS is always sent again, because it is never sure to have reached more than a
	 * majority. */
	if (!rows.count || (!outcome && rows.items->table->kind == TABLE_PLAIN &&
				   !sites_wrote_locally_since(engine->sites, begun_ns) &&
				   !sites_any_is_out(engine->sites)))
		return outcome;
	const struct op_sent sent = op->sent;
	uint64_t deadline_ns = op->deadline_ns;
	struct error *err = send_or_add(op, engine, &rows);
	op->deadline_ns = deadline_ns;
	op->sent = sent;
	if (!err || outcome)
		return outcome;
	err = op_wrap(
		op, err, "the change was made here, but may never reach the other data centres");
	return error_reclassify(err, ERR_UNCERTAIN);
}
