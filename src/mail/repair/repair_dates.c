/* Repairs the date listing. The folders are authoritative, so the age of a message does not
 * matter. */

#include "mail/repair/repair_dates.h"

#include "base/world.h"
#include "mail/repair/internal.h"
#include "mail/store/messages/by_date.h"

#define PAGE BATCH_LIMIT(500)

struct date_repair {
	struct mail_store *store;
	struct account_id account;
	const struct repair_scope *scope;
	struct repair_report *report;
	struct mailbox_id mailbox;
	uint64_t applied; /* the account's `applied` mark, read before the folder's rows */
};

/* Keeps only the rows that the log after `applied` does not write or delete. */
static struct error *drop_pending(
	struct op *op, const struct date_repair *s, struct mutations *rows)
{
	struct row_changes later;
	struct hash_map pending = {0};
	size_t kept = 0;
	row_changes_init(&later, &op->arena);
	op_require_fresh_reads(op);
	TRY(derive_since(op, s->store, s->account, s->applied, &later));
	for (size_t i = 0; i < later.count; i++)
		if (later.items[i].table == &message_date_table)
			hash_map_put(&pending, later.items[i].key, rows);
	for (size_t i = 0; i < rows->count; i++)
		if (!hash_map_find(&pending, rows->items[i].key))
			rows->items[kept++] = rows->items[i];
	rows->count = kept;
	hash_map_done(&pending);
	return NULL;
}

/* Writes the repairs with the MODSEQ of a new commit as their version, which wins over the damaged
 * rows and loses to later changes. */
static struct error *write_repairs(
	struct op *op, const struct date_repair *s, struct mutations *rows, uint64_t *inout_found)
{
	uint64_t version;
	if (rows->count)
		TRY(drop_pending(op, s, rows));
	if (!rows->count)
		return NULL;
	TRY(step_modseq(op, s->store, s->account, &version));
	TRY(drop_pending(op, s, rows));
	for (size_t i = 0; i < rows->count; i++)
		rows->items[i].version = version;
	*inout_found += rows->count;
	return projection_write_repairs(op, s->store->engine, rows, s->report);
}

static struct error *put_missing(
	struct op *op, const struct date_repair *s, const struct message *messages, size_t count)
{
	struct arena *arena = &op->arena;
	struct engine_read *reads = ARENA_ARRAY(arena, struct engine_read, count);
	struct snapshot *snapshot;
	struct mutations missing = {.arena = arena};
	for (size_t i = 0; i < count; i++) {
		const struct date_key key = {
			messages[i].internal_date_us, messages[i].id, s->mailbox, messages[i].uid};
		reads[i] = (struct engine_read){.table = &message_date_table,
			.partition = key_date_period(arena, s->account, date_period(key.date_us)),
			.key = key_date(arena, &key)};
	}
	TRY(engine_get_many(s->store->engine, op, reads, count, READ_NORMAL));
	TRY(mailbox_snapshot(op, s->store, s->account, s->mailbox, &snapshot));
	for (size_t i = 0; i < count; i++) {
		const struct thread_pointer row = {messages[i].thread_id};
		struct slice value = row_encode_in(arena, &thread_pointer_row, &row);
		struct snapshot_message known;
		uint32_t position;
		if (!uuid_is_nil(row.thread_id) &&
			!(reads[i].found && slice_equal(reads[i].row.value, value)) &&
			snapshot_find(snapshot, messages[i].uid, &position, &known))
			mutations_put(&missing, &message_date_table, reads[i].partition,
				reads[i].key, value, 0);
	}
	snapshot_unref(snapshot);
	TRY(write_repairs(op, s, &missing, &s->report->missing));
	return repair_keep_pace(op, s->scope, count);
}

static struct error *take_rows(
	struct op *op, void *context, const struct message *messages, size_t count)
{
	for (size_t at = 0; at < count; at += PAGE)
		TRY(put_missing(op, context, messages + at, MIN_OF(count - at, PAGE)));
	return NULL;
}

static struct error *remove_orphans(
	struct op *op, struct date_repair *s, struct date_query *query, struct date_key *last)
{
	struct date_page page;
	struct mutations orphans = {.arena = &op->arena};
	TRY(read_applied(op, s->store, s->account, &s->applied));
	TRY(messages_by_date(op, s->store, s->account, query, &page));
	for (size_t i = 0; i < page.count; i++) {
		bool is;
		*last = page.items[i].key;
		struct error *err = repair_is_expunged_uid(
			op, s->store, s->account, last->mailbox, last->uid, &is);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (is)
			mutations_delete(&orphans, &message_date_table,
				key_date_period(&op->arena, s->account, date_period(last->date_us)),
				key_date(&op->arena, last), 0);
	}
	query->after = page.count == query->limit ? last : NULL;
	TRY(write_repairs(op, s, &orphans, &s->report->orphaned));
	return repair_keep_pace(op, s->scope, page.count);
}

struct error *repair_dates(struct op *op, struct mail_store *store, struct account_id account,
	const struct repair_scope *scope, struct repair_report *inout_report)
{
	struct date_repair s = {
		.store = store, .account = account, .scope = scope, .report = inout_report};
	struct date_query query = {.limit = PAGE};
	struct date_key last;
	struct mailbox_list list;
	TRY(mailbox_list(op, store, account, &list));
	for (size_t i = 0; i < list.count; i++) {
		s.mailbox = list.items[i].id;
		TRY(read_applied(op, store, account, &s.applied));
		struct error *err =
			walk_messages(op, store, account, &list.items[i], take_rows, &s);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	struct arena_mark mark = arena_mark(&op->arena);
	do
		TRY(op_release(op, mark, remove_orphans(op, &s, &query, &last)));
	while (query.after);
	return NULL;
}
