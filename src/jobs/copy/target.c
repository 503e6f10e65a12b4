/* Writes and verifies the pages of a copy. */

#include "jobs/copy/copy.h"

#include "base/clock.h"
#include "base/parallel.h"
#include "jobs/backup/record.h"
#include "mail/image/image.h"
#include "storage/blob/blob_fallback.h"
#include "storage/schema/account.h"
#include "storage/schema/admin.h"
#include "storage/schema/backup.h"
#include "storage/schema/bucket.h"
#include "storage/schema/clone_state.h"
#include "storage/schema/content.h"
#include "storage/schema/dirty.h"
#include "storage/schema/features.h"
#include "storage/schema/installation.h"
#include "storage/schema/queue.h"
#include "storage/schema/restore_mark.h"
#include "storage/schema/upgrade.h"

#define READ_AT_ONCE ((size_t)200)

struct page {
	struct engine *engine;
	struct blob_store *store;
	unsigned mode;
	struct mutations plain;
	struct mutations *partitions; /* the rows of each partition of a CAS table */
	struct backup_content *contents;
	struct blob_id *removed;
	size_t partition_count, content_count, removed_count;
};

/* ---- Differences between engines ---- */

static struct slice joined(struct op *op, struct slice first, struct slice second)
{
	struct buf both = buf_in(&op->arena);
	buf_append(&both, first);
	buf_append(&both, second);
	return buf_as_slice(&both);
}

/* Inserts the name of the target's data centre into the keys and values that need it. The source
 * has no data centres, and so has an empty name there. */
static struct error *name_data_centre(struct op *op, struct slice name, struct mutation *row)
{
	const struct table *table = row->table;
	if (table == &queue_slot_table || table == &queue_shard_table ||
		table == &restore_mark_table || table == &standing_table ||
		(table == &task_table &&
			slice_equal(row->partition, key_tasks(&op->arena, SLICE_NONE)))) {
		row->partition = joined(op, row->partition, name);
	} else if (table == &backup_state_table && !slice_equal(row->partition, BACKUP_RESTORED)) {
		row->partition = joined(op, name, row->partition);
	} else if (table == &upgrade_table && row->key.len == 1) {
		row->key = joined(op, row->key, name);
	} else if (table == &account_table && !row->key.len) {
		struct account_static state;
		TRY(row_decode(op, &account_static_row, row->value, &state));
		state.home = name;
		row->value = row_encode_in(&op->arena, &account_static_row, &state);
	} else if (table == &queue_mail_table && !row->is_delete &&
		   slice_equal(row->key, key_kind_row(&op->arena, QUEUE_ENVELOPE))) {
		struct queue_envelope envelope;
		TRY(row_decode(op, &queue_envelope_row, row->value, &envelope));
		envelope.datacenter = name;
		row->value = row_encode_in(&op->arena, &queue_envelope_row, &envelope);
	}
	return NULL;
}

/* The feature gate is not copied, because it lists the target's own nodes. Dirty markers are not
 * copied to Cassandra, which has fewer shards of them, so each account gets a new marker there. */
static bool is_left_out(struct op *op, const struct engine *engine, const struct mutation *row)
{
	if (row->table == &task_table)
		return slice_equal(row->partition, key_features(&op->arena));
	return !engine_is_atomic(engine) &&
	       (row->table == &dirty_table ||
		       (row->table == &bucket_mark_table &&
			       slice_equal(row->partition, slice_of(&dirty_table.id, 1))));
}

static struct error *take_row(struct op *op, struct page *page, const struct backup_row *stored)
{
	struct mutation row;
	struct uuid id = {0};
	TRY(backup_row_mutation(op, stored, &row));
	row.is_delete = !row.value.len;
	if (is_left_out(op, page->engine, &row) ||
		(page->mode & COPY_SKIPS_SCHEDULE &&
			(row.table == &queue_slot_table || row.table == &queue_shard_table)))
		return NULL;
	if (page->engine->datacenter.len)
		TRY(name_data_centre(op, page->engine->datacenter, &row));

	uuid_from_slice(slice_range(row.partition, 0, sizeof(id)), &id);
	if (row.table == &blob_table) {
		*ARENA_PUSH(&op->arena, page->removed, page->removed_count) = (struct blob_id){id};
		return NULL;
	}
	if (row.table == &account_table && !row.key.len && !engine_is_atomic(page->engine))
		image_put_dirty_marker(op, (struct account_id){id}, &page->plain);

	struct mutations *list = &page->plain;
	if (row.table->kind == TABLE_CAS) {
		if (!row.key.len)
			*ARENA_PUSH(&op->arena, page->partitions, page->partition_count) =
				(struct mutations){.arena = &op->arena};
		list = page->partition_count ? &page->partitions[page->partition_count - 1] : NULL;
		if (!list || (list->count &&
				     (list->items->table != row.table ||
					     !slice_equal(list->items->partition, row.partition))))
			return op_fail(op, ERR_CORRUPT,
				"a partition of %s has lost its head; run `holdfastctl repair` on "
				"the old server",
				row.table->name);
	}
	mutations_put(list, row.table, row.partition, row.key, row.value, row.version);
	list->items[list->count - 1].is_delete = row.is_delete;
	return NULL;
}

static struct error *differs(struct op *op, const struct table *table)
{
	return op_fail(op, ERR_CORRUPT,
		"a row of %s differs in the target after it was written; run `holdfastctl store "
		"cancel`, and begin again",
		table->name);
}

/* ---- CAS partitions ---- */

/* Returns true for a row of the target that the copy must not delete. The target keeps its own
 * installation id beside the source's, because its bucket may be marked with it. */
static bool is_kept(const struct table *table, struct slice key)
{
	return table == &task_table && key.len && AT(key, 0) == INSTALLATION_ID;
}

/* Builds the CAS that makes the target's partition equal to `wanted`. Both are in key order. */
static struct error *plan_cas(
	struct op *op, struct engine *engine, const struct mutations *wanted, struct cas *ret_cas)
{
	const struct table *table = wanted->items->table;
	const struct slice partition = wanted->items->partition;
	struct engine_rows found;
	TRY(engine_scan(engine, op, table, partition, SLICE_NONE, SLICE_NONE, SIZE_MAX, false,
		READ_SERIAL, &found));

	struct mutations changes = {.arena = &op->arena};
	for (size_t w = 0, f = 0; w < wanted->count || f < found.count;) {
		const int order = w == wanted->count ? 1
				  : f == found.count
					  ? -1
					  : slice_compare(wanted->items[w].key, found.rows[f].key);
		if (order > 0 && !is_kept(table, found.rows[f].key))
			mutations_delete(&changes, table, partition, found.rows[f].key, 0);
		if (order < 0 ||
			(!order && !slice_equal(wanted->items[w].value, found.rows[f].value)))
			mutations_put(&changes, table, partition, wanted->items[w].key,
				wanted->items[w].value, 0);
		w += order <= 0;
		f += order >= 0;
	}
	*ret_cas = (struct cas){.table = table,
		.partition = partition,
		.expected = found.count && !found.rows->key.len ? found.rows->value : SLICE_NONE,
		.mutations = changes.items,
		.mutation_count = changes.count};
	return NULL;
}

/* Deletes trimmed log rows as a range. Otherwise each such row of a busy account would leave a
 * tombstone. */
static void clear_trimmed_log(struct op *op, const struct mutations *wanted, struct cas *cas)
{
	for (size_t i = 1; cas->table == &account_table && cas->expected.ptr && i < wanted->count;
		i++) {
		if (AT(wanted->items[i].key, 0) == ACCOUNT_LOG) {
			cas->cleared_from = key_account_log(&op->arena, 0);
			cas->cleared_to = wanted->items[i].key;
			return;
		}
	}
}

static struct error *apply_partition(struct op *op, void *context, size_t index)
{
	const struct page *page = context;
	const struct mutations *wanted = &page->partitions[index];
	struct slice current;
	struct cas cas;
	TRY(plan_cas(op, page->engine, wanted, &cas));
	if (!cas.mutation_count)
		return NULL;

	clear_trimmed_log(op, wanted, &cas);
	struct error *err = engine_cas(page->engine, op, &cas, &current);
	/* A conflict means that an earlier, uncertain attempt has been applied late. */
	if (err)
		return err->kind == ERR_CONFLICT ? error_reclassify(err, ERR_UNAVAILABLE) : err;
	if (!(page->mode & COPY_VERIFIES))
		return NULL;

	TRY(plan_cas(op, page->engine, wanted, &cas));
	return cas.mutation_count ? differs(op, cas.table) : NULL;
}

/* ---- Plain rows ---- */

/* A page may have several versions of one row, and the highest version wins. */
static bool is_applied(const struct mutation *row, const struct engine_read *read)
{
	if (!read->found)
		return row->is_delete;
	return !read->row.is_damaged && (read->row.version > row->version ||
						(read->row.version == row->version &&
							slice_equal(read->row.value, row->value)));
}

static struct error *keep_differing(struct op *op, struct engine *engine, struct mutations *rows)
{
	struct engine_read reads[READ_AT_ONCE];
	size_t kept = 0;
	for (size_t at = 0; at < rows->count; at += READ_AT_ONCE) {
		const struct mutation *some = rows->items + at;
		const size_t count = MIN_OF(rows->count - at, READ_AT_ONCE);
		for (size_t i = 0; i < count; i++)
			reads[i] =
				(struct engine_read){some[i].table, some[i].partition, some[i].key};
		TRY(engine_get_many(engine, op, reads, count, READ_NORMAL));
		for (size_t i = 0; i < count; i++)
			if (!is_applied(&some[i], &reads[i]))
				rows->items[kept++] = some[i];
	}
	rows->count = kept;
	return NULL;
}

static struct error *apply_plain(struct op *op, struct page *page)
{
	if (!(page->mode & COPY_WRITES))
		TRY(keep_differing(op, page->engine, &page->plain));
	TRY(image_write_rows(op, page->engine, &page->plain));
	if (!(page->mode & COPY_VERIFIES))
		return NULL;

	/* The row may have changed while the page was read, so the caller asks for it again. */
	TRY(keep_differing(op, page->engine, &page->plain));
	return page->plain.count
		       ? error_reclassify(differs(op, page->plain.items->table), ERR_UNAVAILABLE)
		       : NULL;
}

/* ---- Content ---- */

static struct error *apply_content(struct op *op, void *context, size_t index)
{
	const struct page *page = context;
	const struct backup_content *content = &page->contents[index];
	const struct blob_id id = {content->id};
	bool was_written;
	return page->mode & COPY_VERIFIES
		       ? blob_ensure_copy(page->store, op, id, content->bytes, &was_written)
		       : blob_put_copy(page->store, op, id, content->bytes, NULL);
}

static struct error *apply_contents(struct op *op, struct page *page)
{
	if (page->removed_count)
		TRY(blob_remove_many(page->store, op, page->removed, page->removed_count));
	if (page->store->is_outside_engine || page->mode & COPY_VERIFIES)
		return (page->store->is_outside_engine ? parallel_each_wide : parallel_each)(
			op, page->content_count, apply_content, page);

	for (size_t i = 0; i < page->content_count; i++)
		TRY(blob_put_copy(page->store, op, (struct blob_id){page->contents[i].id},
			page->contents[i].bytes, &page->plain));
	return NULL;
}

struct error *copy_target_apply(struct op *op, const struct copy_end *target, struct slice page,
	unsigned mode, struct copy_counts *inout_counts)
{
	struct page taken = {.engine = target->engine, .store = target->content, .mode = mode};
	struct backup_records records = backup_records_of(op, page);
	uint64_t rows = 0;
	taken.plain = (struct mutations){.arena = &op->arena};
	for (struct backup_record record; backup_record_next(&records, &record);) {
		rows += record.kind == RECORD_ROW;
		if (record.kind == RECORD_ROW)
			TRY(take_row(op, &taken, &record.row));
		else if (record.kind == RECORD_CONTENT)
			*ARENA_PUSH(&op->arena, taken.contents, taken.content_count) =
				record.content;
	}
	TRY(records.err);

	TRY(apply_contents(op, &taken));
	TRY(apply_plain(op, &taken));
	TRY(parallel_each(op, taken.partition_count, apply_partition, &taken));
	inout_counts->rows += rows;
	inout_counts->contents += taken.content_count;
	return NULL;
}
