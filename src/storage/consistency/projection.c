/* Applying and repairing both group the changes by row, and fold each row's changes in memory.
 * Applying reads a stored row only if all its changes are edits, because a put or a delete does not
 * depend on the old value. Repairing computes the rows from the changes alone, and compares them
 * with the stored ones in batches. A row that differs is checked against later commits before it
 * counts as damaged, because the account may change during the comparison. */

#include "storage/consistency/projection.h"

#include "base/hash_map.h"
#include "base/metric.h"
#include "base/world.h"

METRIC_COUNTER(repaired, "projection_repairs_total", "Derived rows repaired");

/* If more rows than this are needed from one partition, they are read with one scan. The threshold
 * is higher for the embedded engine, whose scans step over the old versions of recently written
 * rows, while its point reads do not. */
#define SCAN_FROM_ROWS BATCH_LIMIT(8)
#define SCAN_FROM_ROWS_EMBEDDED BATCH_LIMIT(32)

void row_changes_init(struct row_changes *changes, struct arena *arena)
{
	*changes = (struct row_changes){.arena = arena};
}

void row_changes_add(struct row_changes *changes, const struct row_change *change)
{
	*ARENA_PUSH_SIZED(changes->arena, changes->items, changes->count, changes->capacity) =
		*change;
}

/* The state of one row while the changes are applied to it. */
struct pending {
	const struct table *table;
	struct slice partition;
	struct slice key;
	bool is_read; /* the stored row has been read, or is not needed */
	bool exists;
	struct slice value;
	uint64_t version;
	uint64_t begun;
	bool is_changed;
	bool is_unreadable;
	struct pending *next; /* the next row, in order of first appearance */
	/* The remaining fields are used only by repair. */
	bool is_known;  /* the changes alone determine its value */
	bool is_stored; /* the table has a row with this key */
	struct pending *next_differing;
};

static struct slice pending_key(struct op *op, const struct row_change *change)
{
	struct buf key = buf_in(&op->arena);
	buf_u8(&key, change->table->id);
	buf_slice(&key, change->partition);
	buf_append(&key, change->key);
	return buf_as_slice(&key);
}

static struct error *change_row(struct op *op, const struct row_change *change, bool *inout_exists,
	struct slice *inout_value, uint64_t *inout_version)
{
	switch (change->kind) {
	case ROW_PUT:
		*inout_exists = true;
		*inout_value = change->value;
		break;
	case ROW_DELETE:
		*inout_exists = false;
		break;
	case ROW_EDIT:
		if (*inout_exists)
			TRY(change->edit(op, change, *inout_value, inout_value));
		break;
	}
	*inout_version = change->modseq;
	return NULL;
}

struct work {
	struct hash_map rows;
	struct pending *first;
	struct pending **last;
};

static struct pending *pending_of(struct op *op, struct work *work, const struct row_change *change)
{
	struct slice key = pending_key(op, change);
	struct pending *row = hash_map_find(&work->rows, key);
	if (row)
		return row;
	row = ARENA_NEW(&op->arena, struct pending);
	row->table = change->table;
	row->partition = change->partition;
	row->key = change->key;
	hash_map_put(&work->rows, key, row);
	*work->last = row;
	work->last = &row->next;
	return row;
}

static void set_stored(struct pending *row, bool found, const struct engine_row *stored)
{
	row->is_read = true;
	row->exists = found;
	if (found) {
		row->value = stored->value;
		row->version = stored->version;
		row->is_unreadable = stored->is_damaged;
	}
}

static bool same_partition(const struct pending *a, const struct pending *b)
{
	return a->table == b->table && slice_equal(a->partition, b->partition);
}

static struct error *scan_partition(struct op *op, struct engine *engine, struct pending *first,
	struct slice low, struct slice high)
{
	struct buf to = buf_in(&op->arena);
	buf_append(&to, high);
	buf_u8(&to, 0);
	struct engine_rows rows;
	TRY(engine_scan(engine, op, first->table, first->partition, low, buf_as_slice(&to),
		SIZE_MAX, false, READ_NORMAL, &rows));
	struct hash_map stored = {0};
	for (size_t i = 0; i < rows.count; i++)
		hash_map_put(&stored, rows.rows[i].key, &rows.rows[i]);
	for (struct pending *row = first; row; row = row->next)
		if (!row->is_read && same_partition(row, first)) {
			struct engine_row *found = hash_map_find(&stored, row->key);
			set_stored(row, found != NULL, found);
		}
	hash_map_done(&stored);
	return NULL;
}

/* Reads these rows with concurrent point reads. */
static struct error *read_individually(
	struct op *op, struct engine *engine, struct pending **rows, size_t count)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count + 1);
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){.table = rows[i]->table,
			.partition = rows[i]->partition,
			.key = rows[i]->key};
	TRY(engine_get_many(engine, op, reads, count, READ_NORMAL));
	for (size_t i = 0; i < count; i++)
		set_stored(rows[i], reads[i].found, &reads[i].row);
	return NULL;
}

/* Reads the stored rows that edits need: with a scan if a partition has many, otherwise with point
 * reads. */
static struct error *read_stored(
	struct op *op, struct engine *engine, struct pending *first, size_t most)
{
	size_t scan_from = engine->is_shared ? SCAN_FROM_ROWS : SCAN_FROM_ROWS_EMBEDDED;
	struct pending **apart = ARENA_ARRAY(&op->arena, struct pending *, most + 1);
	size_t apart_count = 0;
	for (struct pending *row = first; row; row = row->next) {
		if (row->is_read)
			continue;
		size_t together = 0;
		struct slice low = row->key;
		struct slice high = row->key;
		for (struct pending *other = row; other; other = other->next)
			if (!other->is_read && same_partition(other, row)) {
				together++;
				low = slice_compare(other->key, low) < 0 ? other->key : low;
				high = slice_compare(other->key, high) > 0 ? other->key : high;
			}
		if (together > scan_from)
			TRY(scan_partition(op, engine, row, low, high));
		else
			apart[apart_count++] = row;
	}
	return read_individually(op, engine, apart, apart_count);
}

/* Applies one change unless the row has it already. An edit skips a damaged row, so that it does
 * not block the others; projection_repair can rebuild it from its first change. */
static struct error *compute_row(
	struct op *op, const struct row_change *change, struct pending *row)
{
	bool is_edit = change->kind == ROW_EDIT;
	if (change->modseq <= row->version || (is_edit && row->is_unreadable))
		return NULL;
	struct error *err = change_row(op, change, &row->exists, &row->value, &row->version);
	row->is_unreadable = err && err->kind == ERR_CORRUPT && is_edit;
	row->is_changed |= !err && (row->exists || change->kind == ROW_DELETE);
	return row->is_unreadable ? NULL : err;
}

static struct error *compute(struct op *op, struct engine *engine,
	const struct row_changes *changes, struct work *work, struct mutations *out)
{
	for (size_t i = 0; i < changes->count; i++) {
		struct pending *row = pending_of(op, work, &changes->items[i]);
		/* A row with a put or a delete need not be read. An older stored row loses to the
		 * result, and a newer one wins by its version. */
		if (changes->items[i].kind != ROW_EDIT)
			row->is_read = true;
	}
	for (size_t i = 0; i < changes->count; i++)
		if (changes->items[i].kind == ROW_EDIT) {
			TRY(read_stored(op, engine, work->first, work->rows.count));
			break;
		}
	for (size_t i = 0; i < changes->count; i++) {
		const struct row_change *change = &changes->items[i];
		TRY(compute_row(op, change, pending_of(op, work, change)));
	}
	for (struct pending *row = work->first; row; row = row->next) {
		if (!row->is_changed)
			continue;
		if (row->exists)
			mutations_put(out, row->table, row->partition, row->key, row->value,
				row->version);
		else
			mutations_delete(out, row->table, row->partition, row->key, row->version);
	}
	return NULL;
}

struct error *projection_rows(struct op *op, struct engine *engine,
	const struct row_changes *changes, struct mutations *out)
{
	struct work work = {0};
	work.last = &work.first;
	struct error *err = compute(op, engine, changes, &work, out);
	hash_map_done(&work.rows);
	return err;
}

struct error *projection_overlay(struct op *op, const struct row_changes *changes,
	const struct table *table, struct slice partition, struct slice key, bool *inout_found,
	struct engine_row *inout_row)
{
	if (!*inout_found)
		*inout_row = (struct engine_row){.key = key};
	for (size_t i = 0; i < changes->count; i++) {
		const struct row_change *change = &changes->items[i];
		if (change->table != table || change->modseq <= inout_row->version ||
			!slice_equal(change->key, key) ||
			!slice_equal(change->partition, partition))
			continue;
		TRY(change_row(op, change, inout_found, &inout_row->value, &inout_row->version));
	}
	return NULL;
}

struct error *projection_write_repairs(struct op *op, struct engine *engine,
	const struct mutations *repairs, struct repair_report *inout_report)
{
	TRY(engine_write(engine, op, repairs->items, repairs->count, DURABLE));
	inout_report->fixed += repairs->count;
	metric_add(&repaired, (int64_t)repairs->count);
	return NULL;
}

/* The number of rows that are read and compared in one batch. */
#define REPAIRED_TOGETHER 500

struct repairing {
	struct engine *engine;
	const struct repair_bounds *bounds;
	struct repair_report *report;
	struct pending *rows[REPAIRED_TOGETHER];
	struct engine_read reads[REPAIRED_TOGETHER];
	size_t count;
	struct pending *differing; /* rows whose stored value differs from the computed one */
	bool has_differed;
};

/* Compares two rows by their values. A row that was stored before a column was added has different
 * bytes for the same values. */
static bool has_same_values(struct op *op, const struct pending *row, struct slice stored)
{
	if (slice_equal(row->value, stored))
		return true;
	const struct row_type *type = row->table->rows[(uint8_t)AT(row->key, 0)];
	void *decoded = arena_alloc(&op->arena, type->size);
	return !row_decode(op, type, stored, decoded) &&
	       slice_equal(row->value, row_encode_in(&op->arena, type, decoded));
}

static bool is_different(struct op *op, const struct repair_bounds *bounds,
	const struct pending *row, const struct engine_read *read)
{
	if (!read->found)
		return row->exists;
	/* The version of a damaged row cannot be trusted either. */
	if (!read->row.is_damaged && read->row.version > bounds->newest)
		return false;
	return !row->exists || !has_same_values(op, row, read->row.value);
}

static struct error *go_on(struct op *op, const struct repair_bounds *bounds, size_t rows)
{
	return bounds->go_on ? bounds->go_on(op, bounds->context, rows) : NULL;
}

static struct error *compare_rows(struct op *op, struct repairing *r)
{
	struct arena_mark mark = arena_mark(&op->arena);
	TRY(go_on(op, r->bounds, r->count));
	TRY(engine_get_many(r->engine, op, r->reads, r->count, READ_NORMAL));
	for (size_t i = 0; i < r->count; i++) {
		struct pending *row = r->rows[i];
		row->is_stored = r->reads[i].found;
		if (!is_different(op, r->bounds, row, &r->reads[i]))
			continue;
		row->next_differing = r->differing;
		r->differing = row;
	}
	arena_release(&op->arena, mark);
	r->report->checked += r->count;
	r->count = 0;
	return NULL;
}

static bool can_be_verified(const struct pending *row, const struct repair_bounds *bounds)
{
	const struct made_row made = {
		row->table, row->partition, row->key, row->begun, row->version, row->exists};
	return row->is_known && row->version <= bounds->applied &&
	       (!bounds->is_certain || bounds->is_certain(bounds->context, &made));
}

/* Marks the rows that were changed after the log was read. They differ, but are not damaged. */
static struct error *skip_changed(struct op *op, const struct repairing *r, const struct work *work)
{
	struct row_changes later;
	row_changes_init(&later, &op->arena);
	if (!r->differing || !r->bounds->find_later)
		return NULL;
	TRY(r->bounds->find_later(op, r->bounds->context, r->bounds->newest, &later));
	for (size_t i = 0; i < later.count; i++) {
		struct pending *row = hash_map_find(&work->rows, pending_key(op, &later.items[i]));
		if (row)
			row->is_changed = true;
	}
	return NULL;
}

/* Can a compare-only run stop now? It stops at the first damage, because the repair reads
 * everything again. Only the first batch with a difference is checked, so that a busy account's log
 * is not read for every batch. */
static struct error *is_decided(
	struct op *op, struct repairing *r, const struct work *work, bool *ret_is)
{
	*ret_is = false;
	if (r->bounds->version || !r->differing || r->has_differed)
		return NULL;
	r->has_differed = true;
	TRY(skip_changed(op, r, work));
	for (const struct pending *row = r->differing; row; row = row->next_differing)
		*ret_is |= !row->is_changed;
	return NULL;
}

static struct error *write_repairs(struct op *op, const struct repairing *r)
{
	uint64_t version = r->bounds->version;
	struct mutations out = {.arena = &op->arena};
	for (const struct pending *row = r->differing; row; row = row->next_differing) {
		if (row->is_changed)
			continue;
		r->report->missing += !row->is_stored;
		r->report->orphaned += !row->exists;
		r->report->stale += row->exists && row->is_stored;
		if (version && row->exists)
			mutations_put(
				&out, row->table, row->partition, row->key, row->value, version);
		else if (version)
			mutations_delete(&out, row->table, row->partition, row->key, version);
	}
	return projection_write_repairs(op, r->engine, &out, r->report);
}

static struct error *repair(
	struct op *op, const struct row_changes *changes, struct work *work, struct repairing *r)
{
	for (size_t i = 0; i < changes->count; i++) {
		if (i % BATCH_LIMIT(REPAIRED_TOGETHER) == 0)
			TRY(go_on(op, r->bounds, 0));
		const struct row_change *change = &changes->items[i];
		struct pending *row = pending_of(op, work, change);
		if (!row->is_read) {
			row->is_known = change->kind != ROW_EDIT;
			row->begun = change->modseq;
		}
		row->is_read = true;
		if (row->is_known)
			TRY(change_row(op, change, &row->exists, &row->value, &row->version));
	}
	for (struct pending *row = work->first; row; row = row->next) {
		if (!can_be_verified(row, r->bounds))
			continue;
		r->rows[r->count] = row;
		r->reads[r->count++] = (struct engine_read){
			.table = row->table, .partition = row->partition, .key = row->key};
		if (r->count < BATCH_LIMIT(REPAIRED_TOGETHER))
			continue;
		bool ends;
		TRY(compare_rows(op, r));
		TRY(is_decided(op, r, work, &ends));
		if (ends)
			return write_repairs(op, r);
	}
	TRY(compare_rows(op, r));
	TRY(skip_changed(op, r, work));
	return write_repairs(op, r);
}

struct error *projection_repair(struct op *op, struct engine *engine,
	const struct row_changes *changes, const struct repair_bounds *bounds,
	struct repair_report *inout_report)
{
	struct work work = {0};
	work.last = &work.first;
	struct repairing *repairing = ARENA_NEW(&op->arena, struct repairing);
	repairing->engine = engine;
	repairing->bounds = bounds;
	repairing->report = inout_report;
	struct error *err = repair(op, changes, &work, repairing);
	hash_map_done(&work.rows);
	return err;
}

uint64_t projection_repair_count(void)
{
	return (uint64_t)metric_value(&repaired);
}
