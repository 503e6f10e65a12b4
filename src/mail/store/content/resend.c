/* Reads the rows of new messages and documents in every data centre, and writes them to a quorum of
 * each, with the versions that they have. So a row that has been deleted since stays deleted. The
 * rows of a batch are read and written in parallel. */

#include "mail/store/content/resend.h"

#include <stdlib.h>

#include "base/world.h"
#include "storage/engine/sites.h"
#include "mail/model/log_entry.h"
#include "mail/store/documents/document_annotations.h"
#include "storage/schema/content.h"

#define BATCH_ROWS 256
#define BATCH_BYTES MIB(4)

struct batch {
	struct engine *engine;
	struct account_id account;
	struct engine_read reads[BATCH_ROWS];
	size_t count;
	uint64_t bytes; /* the expected size of the rows */
};

static int by_table(const void *left, const void *right)
{
	const struct engine_read *a = left, *b = right;
	return a->table->id - b->table->id;
}

/* Reads the rows from every data centre, because any of them may have the only copy. Each read is
 * left with the newest version. */
static struct error *read_newest(struct op *op, struct batch *batch)
{
	const char *names[SITES_MAX];
	size_t sites = sites_required(batch->engine->sites, names);
	struct engine_read *there = ARENA_ARRAY(&op->arena, struct engine_read, batch->count);
	/* The reads are sorted by table, because the engine combines adjacent reads of one
	 * table. */
	qsort(batch->reads, batch->count, sizeof(*batch->reads), by_table);
	memcpy(there, batch->reads, batch->count * sizeof(*there));
	for (size_t site = 0; site < sites; site++) {
		ROUTE_VIA(op, names[site]);
		TRY(engine_get_many(batch->engine, op, there, batch->count, READ_NORMAL));
		for (size_t i = 0; i < batch->count; i++)
			if (there[i].found && !there[i].row.is_damaged &&
				(!batch->reads[i].found ||
					batch->reads[i].row.version < there[i].row.version))
				batch->reads[i] = there[i];
	}
	return NULL;
}

static struct error *send_rows(struct op *op, struct batch *batch)
{
	if (!batch->count)
		return NULL;
	TRY(read_newest(op, batch));
	struct mutations rows = {.arena = &op->arena};
	for (const struct engine_read *read = batch->reads; read < batch->reads + batch->count;
		read++)
		if (read->found)
			mutations_put(&rows, read->table, read->partition, read->key,
				read->row.value, read->row.version);
	return engine_write(batch->engine, op, rows.items, rows.count, DURABLE_EVERYWHERE);
}

static void add_row(
	struct batch *batch, const struct table *table, struct slice partition, struct slice key)
{
	batch->reads[batch->count++] =
		(struct engine_read){.table = table, .partition = partition, .key = key};
}

/* ---- Rows that are found through other rows ---- */

static struct error *make_room(struct op *op, struct batch *batch, uint64_t bytes)
{
	if (batch->count == BATCH_LIMIT(BATCH_ROWS) || batch->bytes + bytes > BATCH_BYTES) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, send_rows(op, batch)));
		batch->count = batch->bytes = 0;
	}
	batch->bytes += bytes;
	return NULL;
}

static struct error *add_chunks(struct op *op, struct batch *batch, const struct engine_read *read)
{
	struct blob_info info;
	TRY(row_decode(op, &blob_info_row, read->row.value, &info));
	for (uint32_t i = 0; i < info.chunks; i++) {
		TRY(make_room(op, batch, info.size / info.chunks));
		add_row(batch, &blob_table, read->partition, key_blob_chunk(&op->arena, i));
	}
	return NULL;
}

static struct error *add_name(struct op *op, struct batch *batch, const struct engine_read *read)
{
	struct message_summary_columns summary;
	struct message_id message;
	TRY(row_decode(op, &message_summary_row, read->row.value, &summary));
	if (!summary.name_hash || !uuid_from_slice(read->partition, &message.uuid))
		return NULL;
	struct slice names[2];
	for (size_t n = keys_message_names(&op->arena, summary.name_hash, names); n--;) {
		TRY(make_room(op, batch, 0));
		add_row(batch, &message_name_table, names[n],
			key_message_name(&op->arena, batch->account, message));
	}
	return NULL;
}

static struct error *send_with_followers(struct op *op, struct batch *first)
{
	struct batch *second = ARENA_NEW(&op->arena, struct batch);
	second->engine = first->engine;
	second->account = first->account;
	TRY(send_rows(op, first));
	for (const struct engine_read *read = first->reads; read < first->reads + first->count;
		read++) {
		if (read->found && read->table == &blob_table)
			TRY(add_chunks(op, second, read));
		else if (read->found && read->table == &message_table &&
			 AT(read->key, 0) == MESSAGE_SUMMARY)
			TRY(add_name(op, second, read));
	}
	return send_rows(op, second);
}

/* ---- Rows whose keys the log gives ---- */

#define FIRST_ROWS_MAX 7

static struct error *flush(struct op *op, struct batch *batch)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = op_release(op, mark, send_with_followers(op, batch));
	batch->count = 0;
	return err;
}

static void add_content(struct arena *arena, struct batch *batch, struct slice blob)
{
	add_row(batch, &blob_table, blob, key_kind_row(arena, BLOB_INFO));
	add_row(batch, &message_table, blob, key_kind_row(arena, MESSAGE_BLOCKS));
}

static void add_message(
	struct arena *arena, struct batch *batch, const struct mailbox_message *message)
{
	struct slice own = key_id(arena, message->message_id),
		     blob = key_id(arena, message->blob_id);
	add_content(arena, batch, blob);
	add_row(batch, &message_table, own, key_kind_row(arena, MESSAGE_CONTENT));
	add_row(batch, &message_table, own, key_kind_row(arena, MESSAGE_SUMMARY));
	if (slice_equal(own, blob))
		return;
	add_row(batch, &blob_table, own, key_kind_row(arena, BLOB_INFO));
	add_row(batch, &blob_ref_table, blob, key_id_row(arena, 0, message->message_id));
	add_row(batch, &message_table, blob,
		key_id_row(arena, MESSAGE_SHARER, message->message_id));
}

static bool is_arrival(const struct log_item *item)
{
	return item->kind == LOG_APPEND && !item->row.first_uid;
}

static struct error *add_entry(struct op *op, struct batch *batch, struct slice entry)
{
	struct arena *arena = &op->arena;
	struct log_reader reader = log_entry_read(op, entry);
	struct log_item item;
	reader.wants_account_rows = true;
	while (log_reader_next(&reader, &item)) {
		struct document_ref document;
		if (batch->count + FIRST_ROWS_MAX > BATCH_LIMIT(BATCH_ROWS))
			TRY(flush(op, batch));
		if (is_arrival(&item))
			add_message(arena, batch, &item.row);
		TRY(document_in_log(op, &item, &document));
		if (ID_IS_NIL(document.version))
			continue;
		struct slice blob = key_id(arena, document.version.uuid);
		add_content(arena, batch, blob);
		add_row(batch, &message_table, blob, key_kind_row(arena, MESSAGE_HOLD));
	}
	return reader.err;
}

struct error *resend_content(struct op *op, struct engine *engine, struct account_id account,
	const struct log_row *log, size_t count)
{
	struct batch *batch = NULL;
	for (size_t i = 0; i < count; i++) {
		if (!log[i].row.has_local_content || !log[i].row.entry.len)
			continue;
		if (!batch) {
			batch = ARENA_NEW(&op->arena, struct batch);
			batch->engine = engine;
			batch->account = account;
		}
		TRY(add_entry(op, batch, log[i].row.entry));
	}
	return batch ? flush(op, batch) : NULL;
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
