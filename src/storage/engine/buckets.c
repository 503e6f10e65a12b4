/* Lists, reads and retires the time buckets of engine/buckets.h. */

#include "storage/engine/buckets.h"

#include <stdlib.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/world.h"

#define SHARDS_MAX 64
/* Beyond this many buckets per shard, enumerating the partitions is cheaper than reading each
 * bucket. */
#define ADDRESSED_MAX 1024
/* The page is small, because Cassandra counts the tombstones of a whole page against its limit. */
#define PARTITIONS_PAGE BATCH_LIMIT(16)

struct marks {
	struct slice partition;
	uint32_t number[SHARDS_MAX]; /* 0: none */
	uint64_t version[SHARDS_MAX];
};

static bool has_shard(uint64_t shards, unsigned shard)
{
	return shard < SHARDS_MAX && (shards >> shard & 1);
}

/* A damaged mark counts as missing. */
static struct error *read_marks(struct op *op, struct engine *engine,
	const struct bucket_list *list, struct marks *ret_marks)
{
	struct engine_rows rows;
	*ret_marks = (struct marks){.partition = key_kind_row(&op->arena, list->table->id)};
	TRY(engine_scan(engine, op, &bucket_mark_table, ret_marks->partition, SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct bucket_mark mark;
		struct reader key = reader_of(slice_from(rows.rows[i].key, 1));
		uint32_t shard = reader_u32(&key);
		if (!reader_is_complete(&key) || shard >= list->shards)
			continue;
		ret_marks->version[shard] = rows.rows[i].version;
		struct error *err = row_decode(op, &bucket_mark_row, rows.rows[i].value, &mark);
		if (engine_skip_damaged(op, &bucket_mark_table, err))
			continue;
		TRY(err);
		ret_marks->number[shard] = mark.number;
	}
	return NULL;
}

/* Can a listing start at this low-water mark? It may be one bucket too high, as written by a clock
 * that is slightly ahead, and must not be more than ADDRESSED_MAX buckets back. */
static bool is_usable(uint32_t mark, const struct bucket_range *range)
{
	return mark && mark <= range->open_from + 1 && (uint64_t)mark + ADDRESSED_MAX >= range->end;
}

struct id_list {
	struct bucket_id *items;
	size_t count;
};

static struct error *enumerate(struct op *op, struct engine *engine, const struct bucket_list *list,
	uint64_t shards, uint32_t from, uint32_t end, struct id_list *out)
{
	for (struct slice after = SLICE_NONE;;) {
		struct slice *partitions;
		size_t count;
		TRY(engine_partitions(
			engine, op, list->table, after, PARTITIONS_PAGE, &partitions, &count));
		if (!count)
			return NULL;
		for (size_t i = 0; i < count; i++) {
			struct reader key = reader_of(partitions[i]);
			uint8_t shard = reader_u8(&key);
			uint32_t number = reader_u32(&key);
			if (has_shard(shards, shard) && number >= from && number < end)
				*ARENA_PUSH(&op->arena, out->items, out->count) =
					(struct bucket_id){shard, number};
		}
		after = partitions[count - 1];
	}
}

static int compare_ids(const void *a, const void *b)
{
	const struct bucket_id *left = a, *right = b;
	if (left->number != right->number)
		return left->number < right->number ? -1 : 1;
	return left->shard - right->shard;
}

static struct error *list_from_marks(struct op *op, struct engine *engine,
	const struct bucket_list *list, const struct bucket_range *range, const struct marks *marks,
	struct id_list *out)
{
	uint64_t unknown = 0;
	for (uint8_t shard = 0; shard < list->shards; shard++) {
		uint32_t from = range->open_from;
		if (!has_shard(range->shards, shard))
			continue;
		if (is_usable(marks->number[shard], range))
			from = MIN_OF(from, marks->number[shard]);
		else
			unknown |= UINT64_C(1) << shard;
		for (uint32_t number = MAX_OF(from, list->first); number < range->end; number++)
			*ARENA_PUSH(&op->arena, out->items, out->count) =
				(struct bucket_id){shard, number};
	}
	if (unknown)
		TRY(enumerate(op, engine, list, unknown, list->first,
			MIN_OF(range->open_from, range->end), out));
	if (out->count)
		qsort(out->items, out->count, sizeof(*out->items), compare_ids);
	return NULL;
}

struct error *buckets_list(struct op *op, struct engine *engine, const struct bucket_list *list,
	const struct bucket_range *range, struct bucket_id **ret_ids, size_t *ret_count)
{
	struct marks marks;
	struct id_list ids = {0};
	TRY(read_marks(op, engine, list, &marks));
	TRY(list_from_marks(op, engine, list, range, &marks, &ids));
	*ret_ids = ids.items;
	*ret_count = ids.count;
	return NULL;
}

struct error *buckets_list_later(struct op *op, struct engine *engine,
	const struct bucket_list *list, const struct bucket_range *range,
	struct bucket_id **ret_ids, size_t *ret_count)
{
	struct id_list ids = {0};
	TRY(enumerate(op, engine, list, range->shards, range->end, UINT32_MAX, &ids));
	*ret_ids = ids.items;
	*ret_count = ids.count;
	return NULL;
}

static bool is_receipt(const struct engine_row *row)
{
	return row->key.len && AT(row->key, 0) == BUCKET_RECEIPT;
}

/* A damaged receipt does not mark its entry as finished, so the work is done again. */
static bool receipt_covers_entry(const struct engine_row *receipt, const struct engine_row *entry)
{
	return !receipt->is_damaged && receipt->version >= entry->version;
}

static int compare_keys(const struct engine_row *a, const struct engine_row *b)
{
	return slice_compare(slice_from(a->key, 1), slice_from(b->key, 1));
}

/* Entries sort before receipts, and both in the same order. */
static void find_pending(struct arena *arena, const struct engine_rows *rows, struct bucket *bucket)
{
	size_t entries = 0;
	for (size_t i = 0; i < rows->count; i++) {
		entries += AT(rows->rows[i].key, 0) == BUCKET_ENTRY;
		bucket->newest = MAX_OF(bucket->newest, MAX_OF(rows->rows[i].version, UINT64_C(1)));
	}
	bucket->pending = ARENA_ARRAY(arena, struct engine_row, entries + 1);
	for (size_t i = 0, at = entries; i < entries; i++) {
		const struct engine_row *entry = &rows->rows[i];
		while (at < rows->count && compare_keys(&rows->rows[at], entry) < 0)
			at++;
		const struct engine_row *receipt = at < rows->count ? &rows->rows[at] : NULL;
		if (!receipt || !is_receipt(receipt) || compare_keys(receipt, entry) != 0 ||
			!receipt_covers_entry(receipt, entry))
			bucket->pending[bucket->count++] = *entry;
	}
}

struct error *bucket_read(struct op *op, struct engine *engine, const struct table *table,
	struct bucket_id id, struct bucket *ret_bucket)
{
	struct engine_rows rows;
	*ret_bucket = (struct bucket){.partition = key_shard(&op->arena, id.shard, id.number)};
	TRY(engine_scan(engine, op, table, ret_bucket->partition, SLICE_NONE, SLICE_NONE, SIZE_MAX,
		false, READ_NORMAL, &rows));
	find_pending(&op->arena, &rows, ret_bucket);
	return NULL;
}

static struct slice receipt_key(struct arena *arena, struct slice entry_key)
{
	struct buf key = buf_in(arena);
	buf_u8(&key, BUCKET_RECEIPT);
	buf_append(&key, slice_from(entry_key, 1));
	return buf_as_slice(&key);
}

/* A bucket that is read page by page. */
struct paging {
	struct engine *engine;
	const struct table *table;
	struct slice partition;
	enum read_level level;
	struct bucket_cursor *cursor;
};

/* Reads the next entries, followed by the receipts in the same range of keys. The ranges leave no
 * gap, so receipts without an entry are read too. */
static struct error *read_page(struct op *op, const struct paging *p, struct engine_rows *ret_rows,
	struct bucket *ret_page)
{
	struct arena *arena = &op->arena;
	const struct slice from =
		p->cursor->len ? arena_dup(arena, slice_of(p->cursor->key, p->cursor->len))
			       : SLICE_NONE;
	struct engine_rows rows, receipts;
	*ret_page = (struct bucket){.partition = p->partition};
	/* A small bucket needs only this one request. */
	TRY(engine_scan(p->engine, op, p->table, p->partition, from, SLICE_NONE,
		BATCH_LIMIT(BUCKET_PAGE_ROWS) + 1, false, p->level, &rows));
	size_t entries = 0;
	while (entries < MIN_OF(rows.count, BATCH_LIMIT(BUCKET_PAGE_ROWS)) &&
		!is_receipt(&rows.rows[entries]))
		entries++;
	const bool is_last = entries == rows.count || is_receipt(&rows.rows[entries]);
	const struct slice next = is_last ? SLICE_NONE : rows.rows[entries].key;
	if (next.len > sizeof(p->cursor->key))
		return op_fail(op, ERR_CORRUPT, "a row of %s has a key of %zu bytes",
			p->table->name, next.len);
	if (from.len || rows.count > BATCH_LIMIT(BUCKET_PAGE_ROWS)) {
		TRY(engine_scan(p->engine, op, p->table, p->partition,
			from.len ? receipt_key(arena, from) : key_kind_row(arena, BUCKET_RECEIPT),
			is_last ? SLICE_NONE : receipt_key(arena, next), SIZE_MAX, false, p->level,
			&receipts));
		struct engine_row *both =
			ARENA_ARRAY(arena, struct engine_row, entries + receipts.count + 1);
		for (size_t i = 0; i < entries + receipts.count; i++)
			both[i] = i < entries ? rows.rows[i] : receipts.rows[i - entries];
		rows = (struct engine_rows){both, entries + receipts.count};
	}
	*p->cursor = (struct bucket_cursor){.len = next.len, .is_at_end = is_last};
	if (!is_last)
		COPY_BYTES(p->cursor->key, sizeof(p->cursor->key), next);
	find_pending(arena, &rows, ret_page);
	*ret_rows = rows;
	return NULL;
}

struct error *bucket_read_page(struct op *op, struct engine *engine, const struct table *table,
	struct bucket_id id, struct bucket_cursor *inout_cursor, struct bucket *ret_page)
{
	const struct paging paging = {engine, table, key_shard(&op->arena, id.shard, id.number),
		READ_NORMAL, inout_cursor};
	struct engine_rows rows;
	return read_page(op, &paging, &rows, ret_page);
}

struct error *bucket_is_pending(struct op *op, struct engine *engine, const struct table *table,
	struct slice partition, struct slice key, bool *ret_is_pending)
{
	struct engine_read reads[] = {{.table = table, .partition = partition, .key = key},
		{.table = table, .partition = partition, .key = receipt_key(&op->arena, key)}};
	TRY(engine_get_many(engine, op, reads, ARRAY_SIZE(reads), READ_NORMAL));
	*ret_is_pending = reads[0].found &&
			  !(reads[1].found && receipt_covers_entry(&reads[1].row, &reads[0].row));
	return NULL;
}

void bucket_put_receipt(struct mutations *out, const struct table *table, struct slice partition,
	struct slice key, uint64_t version)
{
	mutations_put(out, table, partition, receipt_key(out->arena, key),
		row_encode_in(out->arena, &bucket_receipt_row, &(struct bucket_receipt){0}),
		version);
}

/* Deletes the rows only up to the versions that were read, so that a later entry survives. */
static struct error *delete_rows(
	struct op *op, const struct paging *p, const struct engine_rows *rows)
{
	struct mutations out = {.arena = &op->arena};
	for (size_t i = 0; i < rows->count; i++)
		mutations_delete(
			&out, p->table, p->partition, rows->rows[i].key, rows->rows[i].version);
	return engine_write(p->engine, op, out.items, out.count, DURABLE);
}

/* Removes a bucket whose entries are all finished. If the engine cannot drop a partition, each
 * finished page is deleted as soon as it has been read. */
static struct error *drop_finished(struct op *op, struct engine *engine, const struct table *table,
	struct bucket_id id, uint64_t before_us, bool *ret_is_gone)
{
	struct bucket_cursor cursor = {0};
	const struct paging paging = {engine, table, key_shard(&op->arena, id.shard, id.number),
		engine->has_remote_datacenters ? READ_EVERYWHERE : READ_NORMAL, &cursor};
	struct arena_mark mark = arena_mark(&op->arena);
	struct mutation drop = {.table = table, .partition = paging.partition, .is_delete = true};
	*ret_is_gone = false;
	while (!cursor.is_at_end) {
		struct engine_rows rows;
		struct bucket page;
		TRY(read_page(op, &paging, &rows, &page));
		if (page.count || page.newest > before_us)
			return NULL;
		drop.version = MAX_OF(drop.version, page.newest);
		if (!engine->drops_partitions)
			TRY(delete_rows(op, &paging, &rows));
		arena_release(&op->arena, mark);
	}
	*ret_is_gone = true;
	return engine->drops_partitions && drop.version
		       ? engine_write(engine, op, &drop, 1, DURABLE)
		       : NULL;
}

struct error *bucket_drop_finished(struct op *op, struct engine *engine, const struct table *table,
	struct bucket_id id, uint64_t before_us, bool *ret_is_gone)
{
	struct arena_mark mark = arena_mark(&op->arena);
	return op_release(op, mark, drop_finished(op, engine, table, id, before_us, ret_is_gone));
}

struct error *buckets_retire(struct op *op, struct engine *engine, const struct bucket_list *list,
	const struct bucket_range *range)
{
	struct marks marks;
	struct id_list ids = {0};
	uint32_t oldest[SHARDS_MAX];
	TRY(read_marks(op, engine, list, &marks));
	TRY(list_from_marks(op, engine, list, range, &marks, &ids));
	for (size_t shard = 0; shard < SHARDS_MAX; shard++)
		oldest[shard] = range->end;
	for (size_t i = 0; i < ids.count; i++) {
		struct bucket_id id = ids.items[i];
		bool is_gone = false;
		TRY(bucket_drop_finished(op, engine, list->table, id, UINT64_MAX, &is_gone));
		if (!is_gone)
			oldest[id.shard] = MIN_OF(oldest[id.shard], id.number);
	}
	struct mutations out = {.arena = &op->arena};
	for (uint8_t shard = 0; shard < list->shards; shard++) {
		struct bucket_mark mark = {oldest[shard]};
		if (has_shard(range->shards, shard) && mark.number != marks.number[shard])
			mutations_put(&out, &bucket_mark_table, marks.partition,
				key_u32_row(&op->arena, shard),
				row_encode_in(&op->arena, &bucket_mark_row, &mark),
				MAX_OF(clock_realtime_us(), marks.version[shard] + 1));
	}
	return engine_write(engine, op, out.items, out.count, DURABLE);
}

struct error *buckets_low_water(struct op *op, struct engine *engine,
	const struct bucket_list *list, uint64_t shards, uint32_t *ret_number)
{
	struct marks marks;
	TRY(read_marks(op, engine, list, &marks));
	*ret_number = UINT32_MAX;
	for (uint8_t shard = 0; shard < list->shards; shard++)
		if (has_shard(shards, shard))
			*ret_number = MIN_OF(*ret_number, marks.number[shard]);
	return NULL;
}
