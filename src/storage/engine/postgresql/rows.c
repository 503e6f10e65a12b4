/* Implements the engine's calls with the functions in schema.sql. The rows of all tables are stored
 * in holdfast.records, under keys that join the table, the partition and the row's key. A write or
 * compare-and-set is one call of holdfast.write_rows, which gets only the winning change of each
 * row. A delete in a plain table leaves a tombstone, which is removed after it expires. */

#include <stdlib.h>
#include <xxhash.h>

#include "storage/engine/postgresql/pool.h"
#include "storage/engine/stored_key.h"

/* Tombstones are kept this long. By then, no write with a lower version can still be under way. */
#define TOMBSTONE_S (7 * 24 * 3600)
#define SHORT_TOMBSTONE_S 3600
#define EXPIRED_PER_STEP 2000

static struct slice lock_of(struct arena *arena, const struct table *table, struct slice partition)
{
	struct slice key = stored_key(arena, table, partition, SLICE_NONE);
	return pg_bigint(arena, XXH3_64bits(key.ptr, key.len));
}

/* ---- Reading ---- */

struct range {
	struct slice low, high;
	size_t limit;
	bool is_backwards, wants_values;
	struct slice lock; /* set for a serial read */
};

/* The rows are returned with their keys in stored form. */
static struct error *read_range(
	struct op *op, struct pool *pool, const struct range *range, struct engine_rows *ret_rows)
{
	struct pool_request request = {
		"SELECT * FROM holdfast.scan($1, $2, $3, $4, $5, $6, $7, $8)",
		{[2] = range->lock,
			range->low,
			range->high,
			pg_bigint(&op->arena, MIN_OF((uint64_t)range->limit, (uint64_t)INT64_MAX)),
			pg_boolean(range->is_backwards),
			pg_boolean(range->wants_values)},
		8, range->lock.ptr ? POOL_CONFIRM : POOL_READ_UNCONFIRMED, "holdfast.scan"};
	TRY(pool_run(op, pool, &request));
	ret_rows->count = request.row_count;
	ret_rows->rows = ARENA_ARRAY(&op->arena, struct engine_row, request.row_count + 1);
	for (size_t i = 0; i < request.row_count; i++) {
		const struct slice *cells = &request.cells[3 * i];
		ret_rows->rows[i] =
			(struct engine_row){cells[0], cells[1], pg_read_bigint(cells[2])};
	}
	return NULL;
}

static struct error *scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	struct arena *arena = &op->arena;
	const struct range range = {.low = stored_key(arena, table, partition, from),
		.high = to.ptr ? stored_key(arena, table, partition, to)
			       : stored_key_after(arena, table, partition),
		.limit = limit,
		.is_backwards = backwards,
		.wants_values = true,
		.lock = level == READ_SERIAL ? lock_of(arena, table, partition) : SLICE_NONE};
	TRY(read_range(op, pool_of(engine), &range, ret_rows));
	for (struct engine_row *row = ret_rows->rows; row < ret_rows->rows + ret_rows->count; row++)
		row->key = slice_from(row->key, stored_key_prefix_length(partition));
	return NULL;
}

static struct error *get(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice key, enum read_level level, bool *ret_found,
	struct engine_row *ret_row)
{
	struct buf next = buf_in(&op->arena);
	struct engine_rows rows;
	buf_append(&next, key);
	buf_u8(&next, 0);
	TRY(scan(engine, op, table, partition, key, buf_as_slice(&next), 1, false, level, &rows));
	*ret_found = rows.count > 0;
	if (*ret_found)
		*ret_row = rows.rows[0];
	return NULL;
}

static struct error *get_many(struct engine *engine, struct op *op, struct engine_read *reads,
	size_t count, enum read_level level)
{
	if (level == READ_SERIAL) {
		for (struct engine_read *r = reads; r < reads + count; r++)
			TRY(get(engine, op, r->table, r->partition, r->key, level, &r->found,
				&r->row));
		return NULL;
	}
	struct buf keys = pg_array(&op->arena, PG_BYTEA, count);
	for (struct engine_read *r = reads; r < reads + count; r++) {
		pg_array_add(&keys, stored_key(&op->arena, r->table, r->partition, r->key));
		r->found = false;
	}
	struct pool_request request = {"SELECT * FROM holdfast.get($1, $2)",
		{[1] = buf_as_slice(&keys)}, 2, .name = "holdfast.get"};
	TRY(pool_run(op, pool_of(engine), &request));
	for (size_t i = 0; i < request.row_count; i++) {
		const struct slice *cells = &request.cells[3 * i];
		uint64_t index = pg_read_bigint(cells[0]) - 1;
		if (index >= count)
			return op_fail(op, ERR_INTERNAL, "PostgreSQL returned a row not asked for");
		reads[index].found = true;
		reads[index].row =
			(struct engine_row){reads[index].key, cells[1], pg_read_bigint(cells[2])};
	}
	return NULL;
}

/* Lists partitions by reading a few keys at a time. Each request skips the rest of the last
 * partition that the previous one found. */
static struct error *partitions(struct engine *engine, struct op *op, const struct table *table,
	struct slice after, size_t limit, struct slice **ret_partitions, size_t *ret_count)
{
	struct arena *arena = &op->arena;
	struct range range = {
		.low = after.len ? stored_key_after(arena, table, after) : slice_of(&table->id, 1),
		.high = stored_key_after_table(arena, table)};
	struct slice *found = ARENA_ARRAY(arena, struct slice, limit + 1);
	struct engine_rows rows;
	size_t count = 0;
	while (count < limit) {
		range.limit = MIN_OF(limit - count, (size_t)64);
		TRY(read_range(op, pool_of(engine), &range, &rows));
		for (size_t i = 0; i < rows.count; i++) {
			uint8_t id;
			stored_key_read(rows.rows[i].key, &id, &found[count]);
			count += !count || !slice_equal(found[count], found[count - 1]);
		}
		if (rows.count < range.limit)
			break;
		range.low = stored_key_after(arena, table, found[count - 1]);
	}
	*ret_partitions = found;
	*ret_count = count;
	return NULL;
}

/* ---- Writing ---- */

struct change {
	struct slice key;
	const struct mutation *mutation;
};

struct changes {
	struct change *items;
	size_t count;
};

static void add_changes(
	struct arena *arena, struct changes *changes, const struct mutation *all, size_t count)
{
	for (const struct mutation *m = all; count > 0; m++, count--)
		*ARENA_PUSH(arena, changes->items, changes->count) =
			(struct change){stored_key(arena, m->table, m->partition, m->key), m};
}

/* Sorts by key. Among the changes of one row, the winner comes last. */
static int compare_changes(const void *left, const void *right)
{
	const struct change *a = left, *b = right;
	const struct mutation *x = a->mutation, *y = b->mutation;
	int order = slice_compare(a->key, b->key);
	if (order)
		return order;
	if (x->table->kind == TABLE_CAS)
		return (x > y) - (x < y);
	if (x->version != y->version)
		return x->version < y->version ? -1 : 1;
	return x->is_delete != y->is_delete ? x->is_delete - y->is_delete
					    : slice_compare(x->value, y->value);
}

static bool removes_row(const struct mutation *mutation)
{
	return mutation->is_delete && mutation->table->kind == TABLE_CAS;
}

/* Keeps only the winning change of each row, and returns how many of these changes remove a row.
 * Only a delete in a CAS table does that. */
static size_t sort_changes(struct changes *changes)
{
	size_t kept = 0, removals = 0;
	if (changes->count)
		qsort(changes->items, changes->count, sizeof(struct change), compare_changes);
	for (size_t i = 0; i < changes->count; i++) {
		const struct change change = changes->items[i];
		if (i + 1 < changes->count && slice_equal(change.key, changes->items[i + 1].key))
			continue;
		changes->items[kept++] = change;
		removals += removes_row(change.mutation);
	}
	changes->count = kept;
	return removals;
}

static struct slice lifetime_of(struct arena *arena, const struct mutation *mutation)
{
	const struct table *table = mutation->table;
	uint64_t tombstone_s = table->short_lived ? SHORT_TOMBSTONE_S : TOMBSTONE_S;
	uint64_t seconds = mutation->is_delete ? tombstone_s : table->ttl_s;
	return seconds && table->kind == TABLE_PLAIN ? pg_bigint(arena, seconds) : SLICE_NONE;
}

/* The columns that a compare-and-set compares. A row that cannot be decoded is compared whole. */
static struct slice condition_of(struct op *op, const struct table *table, struct slice row)
{
	struct row_type first = *table->static_row;
	void *decoded = arena_alloc(&op->arena, first.size);
	if (!row.ptr || row_decode(op, &first, row, decoded))
		return row;
	first.column_count = table->condition_columns;
	return row_encode_in(&op->arena, &first, decoded);
}

enum write_parameter {
	KNOWN_XID = 2,
	LOCK,
	STATIC_KEY,
	EXPECTED,
	NEW_CONDITION,
	REMOVED,
	KEYS,
	VALUES,
	VERSIONS,
	LIFETIMES,
	WRITE_PARAMETER_COUNT,
};

enum write_cell { OWN_XID, IS_CONFLICT, STATIC_ROW };

/* Sets all parameters except those specific to a compare-and-set, and sends the request. */
static struct error *send_changes(
	struct op *op, struct pool *pool, struct changes *changes, struct pool_request *request)
{
	struct arena *arena = &op->arena;
	const size_t removals = sort_changes(changes), puts = changes->count - removals;
	struct buf removed = pg_array(arena, PG_BYTEA, removals),
		   keys = pg_array(arena, PG_BYTEA, puts), values = pg_array(arena, PG_BYTEA, puts),
		   versions = pg_array(arena, PG_BIGINT, puts),
		   lifetimes = pg_array(arena, PG_BIGINT, puts);
	for (size_t i = 0; i < changes->count; i++) {
		const struct mutation *m = changes->items[i].mutation;
		pg_array_add(removes_row(m) ? &removed : &keys, changes->items[i].key);
		if (removes_row(m))
			continue;
		pg_array_add(&values, m->is_delete   ? SLICE_NONE
				      : m->value.len ? m->value
						     : SLICE(""));
		pg_array_add(&versions,
			m->table->kind == TABLE_CAS ? SLICE_NONE : pg_bigint(arena, m->version));
		pg_array_add(&lifetimes, lifetime_of(arena, m));
	}
	request->text = "SELECT * FROM holdfast.write_rows($1, $2, $3, $4, $5, $6, $7, $8, $9, "
			"$10, $11, $12)";
	request->name = "holdfast.write_rows";
	request->parameters[KNOWN_XID] = pg_bigint(arena, pool->xid);
	request->parameters[REMOVED] = buf_as_slice(&removed);
	request->parameters[KEYS] = buf_as_slice(&keys);
	request->parameters[VALUES] = buf_as_slice(&values);
	request->parameters[VERSIONS] = buf_as_slice(&versions);
	request->parameters[LIFETIMES] = buf_as_slice(&lifetimes);
	request->parameter_count = WRITE_PARAMETER_COUNT;
	request->effect = POOL_WRITE;
	TRY(pool_run(op, pool, request));
	if (!request->row_count)
		return op_fail(op, ERR_UNCERTAIN, "PostgreSQL returned no result for a write");
	term_note_xid(pool, pg_read_bigint(request->cells[OWN_XID]));
	return NULL;
}

/* RELAXED is durable too: the database can crash alone, and the node would not know of the loss. */
static struct error *write_rows(struct engine *engine, struct op *op,
	const struct mutation *mutations, size_t count, enum engine_durability durability)
{
	struct changes changes = {0};
	struct arena_mark mark = arena_mark(&op->arena);
	add_changes(&op->arena, &changes, mutations, count);
	return op_release(
		op, mark, send_changes(op, pool_of(engine), &changes, &(struct pool_request){0}));
}

static struct error *compare_and_set(
	struct engine *engine, struct op *op, const struct cas *cas, struct slice *ret_current)
{
	struct arena *arena = &op->arena;
	struct changes changes = {0};
	struct pool_request request = {
		.parameters = {[LOCK] = lock_of(arena, cas->table, cas->partition),
			[STATIC_KEY] = stored_key(arena, cas->table, cas->partition, SLICE_NONE),
			[EXPECTED] = condition_of(op, cas->table, cas->expected)}};
	for (size_t i = 0; i < cas->mutation_count; i++)
		if (!cas->mutations[i].key.len && !cas->mutations[i].is_delete)
			request.parameters[NEW_CONDITION] =
				condition_of(op, cas->table, cas->mutations[i].value);
	add_changes(arena, &changes, cas->mutations, cas->mutation_count);
	add_changes(arena, &changes, cas->also, cas->also_count);
	TRY(send_changes(op, pool_of(engine), &changes, &request));
	if (!pg_read_boolean(request.cells[IS_CONFLICT]))
		return NULL;
	*ret_current = request.cells[STATIC_ROW];
	return op_fail(op, ERR_CONFLICT, "the row of %s has changed", cas->table->name);
}

/* Removes expired rows and tombstones. Autovacuum then frees their space. */
static struct error *expire(
	struct engine *engine, struct op *op, const struct engine_compaction *compaction)
{
	for (uint64_t removed = EXPIRED_PER_STEP; removed == EXPIRED_PER_STEP;) {
		if (compaction->goes_on && !compaction->goes_on(compaction->context))
			return op_fail(
				op, ERR_CANCELLED, "the removal of expired rows was stopped");
		struct arena_mark mark = arena_mark(&op->arena);
		struct pool_request request = {"SELECT holdfast.expire($1, $2)",
			{[1] = pg_bigint(&op->arena, EXPIRED_PER_STEP)}, 2};
		TRY(pool_run(op, pool_of(engine), &request));
		removed = request.row_count ? pg_read_bigint(request.cells[0]) : 0;
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static void close_engine(struct engine *engine)
{
	pool_close(pool_of(engine));
}

static const struct engine_ops ops = {
	.name = "postgresql",
	.get = get,
	.get_many = get_many,
	.scan = scan,
	.write = write_rows,
	.cas = compare_and_set,
	.partitions = partitions,
	.compact = expire,
	.close = close_engine,
};

struct error *postgresql_engine_open(struct op *op, const struct postgresql_options *options,
	struct postgresql_memory memory, struct postgresql_owner owner, struct engine **ret_engine)
{
	struct pool *pool;
	TRY(pool_open(op, options, memory, owner, &pool));
	pool->engine = (struct engine){.ops = &ops, .is_atomic = true, .is_shared = true};
	*ret_engine = &pool->engine;
	return NULL;
}

/* Deletes in steps, so that no statement reaches its timeout. */
struct error *postgresql_truncate(struct op *op, struct engine *engine, const struct table *table)
{
	for (struct slice from = slice_of(&table->id, 1);;) {
		struct pool_request request = {
			"WITH gone AS (DELETE FROM holdfast.records WHERE key = ANY (ARRAY("
			"SELECT key FROM holdfast.records WHERE key >= $3 AND key < $4 "
			"ORDER BY key LIMIT 2000)) RETURNING key) "
			"SELECT key FROM gone, holdfast.begin_write($1, $2) ORDER BY key DESC "
			"LIMIT 1",
			{[2] = from, stored_key_after_table(&op->arena, table)}, 4, POOL_WRITE};
		TRY(pool_run(op, pool_of(engine), &request));
		if (!request.row_count)
			return NULL;
		from = request.cells[0];
	}
}
