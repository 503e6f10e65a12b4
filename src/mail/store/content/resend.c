/* Reads the rows of new messages in every data centre, and writes them strictly with the versions
 * that they have. So a row that has been deleted since stays deleted. */

#include "mail/store/content/resend.h"

#include "engine/sites.h"
#include "mail/model/log_entry.h"
#include "schema/content.h"

/* Rows of content are up to 1 MiB each. */
#define ROWS_AT_ONCE 4

struct range {
	const struct table *table;
	struct slice partition, from, to;
};

static bool has_row(const struct mutations *rows, const struct engine_row *row)
{
	for (size_t i = 0; i < rows->count; i++)
		if (rows->items[i].version >= row->version &&
			slice_equal(rows->items[i].key, row->key))
			return true;
	return false;
}

/* Any data centre may be the only one that has a row. *ret_rows: what was found. */
static struct error *resend_range(
	struct op *op, struct engine *engine, const struct range *range, struct mutations *ret_rows)
{
	const char *names[SITES_MAX];
	size_t count = sites_required(engine->sites, names);
	mutations_init(ret_rows, &op->arena);
	for (size_t i = 0; i < count; i++) {
		struct engine_rows found;
		ROUTE_VIA(op, names[i]);
		TRY(engine_scan(engine, op, range->table, range->partition, range->from, range->to,
			SIZE_MAX, false, READ_NORMAL, &found));
		for (const struct engine_row *row = found.rows; row != found.rows + found.count;
			row++)
			if (!row->is_damaged && !has_row(ret_rows, row))
				mutations_put(ret_rows, range->table, range->partition, row->key,
					row->value, row->version);
	}
	for (size_t at = 0; at < ret_rows->count; at += ROWS_AT_ONCE)
		TRY(engine_write(engine, op, ret_rows->items + at,
			MIN_OF(ret_rows->count - at, (size_t)ROWS_AT_ONCE), DURABLE_EVERYWHERE));
	return NULL;
}

static struct range one_row(
	struct arena *arena, const struct table *table, struct slice partition, struct slice key)
{
	struct buf next = buf_in(arena);
	buf_append(&next, key);
	buf_u8(&next, 0);
	return (struct range){table, partition, key, buf_as_slice(&next)};
}

static struct error *resend_name(struct op *op, struct engine *engine, struct account_id account,
	struct message_id message, const struct mutations *summaries)
{
	struct message_summary_columns summary;
	struct mutations rows;
	if (!summaries->count)
		return NULL;
	TRY(row_decode(op, &message_summary_row, summaries->items[0].value, &summary));
	const struct range name = one_row(&op->arena, &message_name_table,
		key_message_names(&op->arena, summary.name_hash),
		key_message_name(&op->arena, account, message));
	return summary.name_hash ? resend_range(op, engine, &name, &rows) : NULL;
}

static struct error *resend_message(struct op *op, struct engine *engine, struct account_id account,
	const struct mailbox_message *message)
{
	struct arena *arena = &op->arena;
	struct slice own = key_id(arena, message->message_id),
		     blob = key_id(arena, message->blob_id);
	struct slice content = key_kind_row(arena, MESSAGE_CONTENT);
	const struct range ranges[] = {
		{.table = &blob_table, .partition = blob},
		one_row(arena, &message_table, own, content),
		one_row(arena, &message_table, blob, key_kind_row(arena, MESSAGE_BLOCKS)),
		/* The rest exist only for shared content. */
		{.table = &blob_table, .partition = own},
		one_row(arena, &blob_ref_table, blob, key_id_row(arena, 0, message->message_id)),
		one_row(arena, &message_table, blob,
			key_id_row(arena, MESSAGE_SHARER, message->message_id)),
	};
	const struct range summary =
		one_row(arena, &message_table, own, key_kind_row(arena, MESSAGE_SUMMARY));
	size_t count = slice_equal(own, blob) ? 3 : ARRAY_SIZE(ranges);
	struct mutations rows;
	for (size_t i = 0; i < count; i++)
		TRY(resend_range(op, engine, &ranges[i], &rows));
	TRY(resend_range(op, engine, &summary, &rows));
	return resend_name(op, engine, account, (struct message_id){message->message_id}, &rows);
}

static bool is_arrival(const struct log_item *item)
{
	return item->kind == LOG_APPEND && !item->row.first_uid;
}

static struct error *resend_row(
	struct op *op, struct engine *engine, struct account_id account, const struct log_row *log)
{
	struct log_reader reader = log_entry_read(op, log->row.entry);
	struct log_item item;
	while (log_reader_next(&reader, &item)) {
		struct arena_mark mark = arena_mark(&op->arena);
		if (is_arrival(&item))
			TRY(op_release(op, mark, resend_message(op, engine, account, &item.row)));
	}
	return reader.err;
}

struct error *resend_content(struct op *op, struct engine *engine, struct account_id account,
	const struct log_row *log, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (log[i].row.has_local_content && log[i].row.entry.len)
			TRY(resend_row(op, engine, account, &log[i]));
	return NULL;
}

size_t count_arrivals(struct op *op, const struct log_row *log)
{
	struct log_reader reader = log_entry_read(op, log->row.entry);
	struct log_item item;
	size_t count = 0;
	while (log->row.entry.len && log_reader_next(&reader, &item))
		count += is_arrival(&item);
	return count;
}
