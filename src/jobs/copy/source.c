/* Reads the pages of a copy. */

#include "jobs/copy/copy.h"

#include "base/hash_map.h"
#include "jobs/backup/record.h"
#include "storage/copies/content_proof.h"
#include "storage/copies/installation.h"
#include "storage/copies/store_record.h"
#include "storage/engine/change_log.h"
#include "storage/schema/cluster.h"
#include "storage/schema/content.h"
#include "storage/schema/sites.h"

#define PAGE_RECORDS 2000
#define PAGE_BYTES MIB(16)
#define PAGE_COUNTED 20000
#define READ_AT_ONCE 256

/* clang-format off */
ROW(copy_message_row, copy_message,
	COLUMN(copy_message, step, COLUMN_U8),
	COLUMN(copy_message, id, COLUMN_UUID),
	COLUMN(copy_message, round, COLUMN_U64),
	COLUMN(copy_message, position, COLUMN_BYTES),
	COLUMN(copy_message, page, COLUMN_BYTES),
	COLUMN(copy_message, is_full, COLUMN_U8),
	COLUMN(copy_message, partitions, COLUMN_U64));
/* clang-format on */

struct scan_position {
	uint8_t table_id;
	struct slice partition; /* the last partition that was begun */
	struct slice next_key;  /* within that partition; empty if the partition is finished */
};

/* clang-format off */
ROW(scan_position_row, scan_position,
	COLUMN(scan_position, table_id, COLUMN_U8),
	COLUMN(scan_position, partition, COLUMN_BYTES),
	COLUMN(scan_position, next_key, COLUMN_BYTES));
/* clang-format on */

struct page {
	struct engine *engine;
	struct blob_store *content; /* NULL: the content stays in its bucket */
	struct buf out;
	size_t count, partitions;
	bool only_counts, is_for_proof;
};

bool copy_leaves_table(const struct table *table)
{
	return table == &node_table || table == &probe_table || table == &restore_mark_table ||
	       table == &site_table || table == &site_order_table;
}

static bool is_copied(const struct page *page, const struct table *table)
{
	if (table == &restore_mark_table)
		return true; /* add_row() copies only a part of this table */
	return table && !copy_leaves_table(table) && (table != &blob_table || page->content);
}

static bool is_full(const struct page *page)
{
	if (page->only_counts)
		return page->partitions >= PAGE_COUNTED;
	return page->count >= PAGE_RECORDS || page->out.len >= PAGE_BYTES;
}

static struct error *add_row(struct op *op, struct page *page, const struct table *table,
	struct slice partition, const struct engine_row *row)
{
	if (table == &restore_mark_table &&
		!slice_equal(partition, store_released_partition(op, page->engine)))
		return NULL;
	if (row->is_damaged)
		return op_fail(op, ERR_INVALID,
			"a row of %s is damaged; run `holdfastctl repair` on the old server, or "
			"use a backup and a restore",
			table->name);
	backup_record_put_row(&page->out,
		&(struct mutation){table, partition, row->key, row->value, row->version, false});
	page->count++;
	return NULL;
}

/* The bytes are copied as they are stored, so encrypted content stays encrypted. */
static struct error *add_content(struct op *op, struct page *page, struct slice id)
{
	struct backup_content content = {0};
	if (!uuid_from_slice(id, &content.id))
		return op_fail(op, ERR_CORRUPT, "content has an id of %zu bytes", id.len);
	struct error *err = blob_read(
		page->content, op, (struct blob_id){content.id}, 0, UINT64_MAX, &content.bytes);
	if (err && err->kind == ERR_NOT_FOUND && page->is_for_proof)
		TRY(content_confirm_missing(
			op, page->engine, page->content, (struct blob_id){content.id}));
	if (err && err->kind == ERR_NOT_FOUND)
		return add_row(op, page, &blob_table, id, &(struct engine_row){.key = id});
	if (err && err->kind != ERR_CORRUPT)
		return err;

	/* The source cannot serve damaged content either, so damage does not stop the copy. The
	 * proof reports the damage. */
	if (err)
		backup_record_put(&page->out, RECORD_PROBLEM,
			&(struct backup_problem){slice_from_cstr(error_chain(&op->arena, err))});
	else
		backup_record_put(&page->out, RECORD_CONTENT, &content);
	page->count++;
	return NULL;
}

/* Adds some rows from at->next_key on. A CAS partition is read in one scan, so that its rows are
 * consistent. */
static struct error *add_partition(
	struct op *op, struct page *page, const struct table *table, struct scan_position *at)
{
	const size_t limit = table->kind == TABLE_CAS ? SIZE_MAX : READ_AT_ONCE;
	struct buf next = buf_in(&op->arena);
	struct engine_rows rows = {0};
	if (table == &blob_table)
		TRY(add_content(op, page, at->partition));
	else
		TRY(engine_scan(page->engine, op, table, at->partition, at->next_key, SLICE_NONE,
			limit, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++)
		TRY(add_row(op, page, table, at->partition, &rows.rows[i]));

	if (rows.count == limit) {
		buf_append(&next, rows.rows[limit - 1].key);
		buf_u8(&next, 0);
	}
	at->next_key = buf_as_slice(&next);
	return NULL;
}

static struct error *list_partitions(struct op *op, struct page *page, const struct table *table,
	struct slice after, struct slice **ret_partitions, size_t *ret_count)
{
	struct blob_id *ids;
	if (table != &blob_table)
		return engine_partitions(
			page->engine, op, table, after, READ_AT_ONCE, ret_partitions, ret_count);

	TRY(blob_list(page->content, op, after, READ_AT_ONCE, &ids, ret_count));
	*ret_partitions = ARENA_ARRAY(&op->arena, struct slice, *ret_count + 1);
	for (size_t i = 0; i < *ret_count; i++)
		(*ret_partitions)[i] = ID_SLICE(ids[i]);
	return NULL;
}

/* Adds the table's rows until the page is full. If the page is not full on return, the table is
 * finished. */
static struct error *scan_table(
	struct op *op, struct page *page, const struct table *table, struct scan_position *at)
{
	struct slice *partitions = NULL;
	size_t left = 0;
	while (!is_full(page)) {
		if (!at->next_key.len) {
			if (!left)
				TRY(list_partitions(
					op, page, table, at->partition, &partitions, &left));
			if (!left--)
				return NULL;
			at->partition = *partitions++;
			page->partitions++;
		}
		if (page->only_counts)
			at->next_key = SLICE_NONE;
		else
			TRY(add_partition(op, page, table, at));
	}
	return NULL;
}

static struct error *scan(struct op *op, struct page *page, struct slice *inout_position)
{
	struct scan_position at = {0};
	if (inout_position->len)
		TRY(row_decode(op, &scan_position_row, *inout_position, &at));

	for (; at.table_id < UINT8_MAX; at = (struct scan_position){.table_id = at.table_id + 1}) {
		const struct table *table = table_by_id(at.table_id);
		if (is_copied(page, table))
			TRY(scan_table(op, page, table, &at));
		if (is_full(page))
			break;
	}
	*inout_position =
		is_full(page) ? row_encode_in(&op->arena, &scan_position_row, &at) : SLICE_NONE;
	return NULL;
}

/* `whole` has the CAS partitions and the content that are in the page already. */
static struct error *add_change(
	struct op *op, struct page *page, const struct mutation *change, struct hash_map *whole)
{
	const struct table *table = change->table;
	if (table->kind == TABLE_CAS || table == &blob_table) {
		struct scan_position at = {.table_id = table->id, .partition = change->partition};
		return hash_map_put(whole, row_encode_in(&op->arena, &scan_position_row, &at), page)
			       ? NULL
			       : add_partition(op, page, table, &at);
	}

	/* A write may have lost to a tombstone that the target lacks, so the row is read again. */
	struct engine_row row;
	bool found;
	TRY(engine_get(page->engine, op, table, change->partition, change->key, READ_NORMAL, &found,
		&row));
	if (!found)
		row = (struct engine_row){.key = change->key, .version = change->version};
	return found || change->is_delete ? add_row(op, page, table, change->partition, &row)
					  : NULL;
}

static struct error *follow(
	struct op *op, struct page *page, struct change_log *log, struct slice *inout_names)
{
	struct logged_change *changes;
	size_t count;
	TRY(change_log_remove(op, log, *inout_names));
	TRY(change_log_read(op, log, PAGE_RECORDS, &changes, &count));

	struct buf names = buf_in(&op->arena);
	struct error *err = NULL;
	struct hash_map whole = {0};
	for (size_t i = 0; i < count && !err && !is_full(page); i++) {
		buf_append(&names, changes[i].name);
		if (is_copied(page, changes[i].row.table))
			err = add_change(op, page, &changes[i].row, &whole);
	}
	hash_map_done(&whole);
	*inout_names = buf_as_slice(&names);
	return err;
}

static void describe(struct op *op, struct change_log *log, struct store_needs needs,
	struct copy_message *ret_message)
{
	const struct change_log_state state =
		log ? change_log_state(log) : (struct change_log_state){0};
	struct buf lines = buf_in(&op->arena);
	for (size_t i = 0; i < needs.count; i++)
		buf_printf(&lines, SLICE_FMT "\n", SLICE_ARG(needs.items[i]));
	*ret_message = (struct copy_message){
		.id = state.id, .round = state.round, .page = buf_as_slice(&lines)};
}

static struct error *identify(
	struct op *op, struct engine *engine, struct copy_message *ret_message)
{
	struct installation_ids ids;
	TRY(installation_ids_get(op, engine, &ids));
	*ret_message = (struct copy_message){.id = ids.items[0]};
	return NULL;
}

struct error *copy_source_answer(
	struct op *op, const struct copy_end *source, struct copy_message *inout_message)
{
	struct copy_message *message = inout_message;
	struct change_log *log = change_log_of(source->engine);
	struct store_needs needs;
	TRY(store_needs_get(op, source->engine, &needs));
	if (message->step == COPY_DESCRIBE) {
		describe(op, log, needs, message);
		return NULL;
	}

	if (message->step == COPY_IDENTIFY)
		return identify(op, source->engine, message);

	struct page page = {source->engine, source->content, buf_in(&op->arena),
		.only_counts = message->step == COPY_COUNT,
		.is_for_proof = message->step == COPY_CONTENT};
	if (page.is_for_proof) {
		TRY(add_content(op, &page, message->position));
		message->page = buf_as_slice(&page.out);
		return NULL;
	}

	const bool scans = message->step == COPY_SCAN || page.only_counts;
	const bool is_logged = !scans || !uuid_is_nil(message->id);
	if (is_logged && !log)
		return op_fail(
			op, ERR_INVALID, "a copy while serving requires the embedded engine");
	if (message->step == COPY_BEGIN)
		return change_log_reset(op, log, message->id);

	for (size_t i = 0; i < needs.count; i++)
		if (slice_starts_with(needs.items[i], SLICE(NEED_BUCKET)))
			page.content = NULL;
	TRY(scans ? scan(op, &page, &message->position)
		  : follow(op, &page, log, &message->position));
	message->page = buf_as_slice(&page.out);
	message->partitions = page.partitions;
	message->is_full =
		is_full(&page) || message->position.len / CHANGE_NAME_SIZE == PAGE_RECORDS;

	/* The target must not get a row that a power failure could still take from the source. */
	return is_logged ? change_log_sync(op, log, message->id, &message->round) : NULL;
}
