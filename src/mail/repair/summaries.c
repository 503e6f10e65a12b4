#include "mail/store/internal.h"

#include "base/clock.h"
#include "base/world.h"
#include "mail/store/messages/message_rows.h"
#include "mail/repair/internal.h"

/* Rebuilds missing and outdated summaries. Without a summary, a message has to be parsed from its
 * whole content; one of an older format is served as it is until it is rebuilt. This also restores
 * the rows that are written with a summary: the Message-ID index row and the blob_ref row. */

#define PAGE BATCH_LIMIT(100)

struct filling {
	struct mail_store *store;
	struct account_id account;
	struct mailbox_id mailbox;
	const struct repair_scope *scope;
	struct fill_report *report;
};

static bool is_outdated(const struct filling *f, const struct message_summary_columns *stored)
{
	return stored->format < SUMMARY_FORMAT && !f->scope->keeps_old;
}

/* *ret_name_hash is 0 if the message has no Message-ID, or if neither its summary nor its content
 * can be read. */
static struct error *fill(struct op *op, const struct filling *f, const struct message *message,
	uint64_t *ret_name_hash)
{
	bool found;
	struct message_summary_columns stored;
	struct message_summary summary;
	struct slice content;
	TRY(summary_find(op, f->store, message, &found, &stored));
	bool is_old = found && is_outdated(f, &stored);
	f->report->missing += !found;
	f->report->old += is_old;
	*ret_name_hash = found ? stored.name_hash : 0;
	if (found && !is_old)
		return NULL;
	struct error *err = message_content(op, f->store, message, 0, UINT64_MAX, &content);
	if (err && err->kind == ERR_CORRUPT) {
		f->report->unreadable++;
		return NULL;
	}
	TRY(err);
	TRY(mime_summarise(op, content, &summary));
	TRY(write_summary(
		op, f->store, f->account, message, stored.smtp_envelope, &summary, content));
	*ret_name_hash = summary.message_id_hash;
	f->report->fixed++;
	return NULL;
}

static struct error *restore_index_rows(
	struct op *op, const struct filling *f, const struct mutations *notes)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, notes->count + 1);
	for (size_t i = 0; i < notes->count; i++)
		reads[i] = (struct engine_read){.table = notes->items[i].table,
			.partition = notes->items[i].partition,
			.key = notes->items[i].key};
	TRY(engine_get_many(f->store->engine, op, reads, notes->count, READ_NORMAL));
	for (size_t i = 0; i < notes->count; i++) {
		if (reads[i].found && !reads[i].row.is_damaged)
			continue;
		f->report->missing++;
		TRY(engine_write(f->store->engine, op, &notes->items[i], 1, DURABLE));
		f->report->fixed++;
	}
	return NULL;
}

/* `version` is a time from before the messages were read from their mailbox, so that a later
 * removal by garbage collection wins. */
static struct error *fill_messages(struct op *op, const struct filling *f,
	const struct message *messages, size_t count, uint64_t version, size_t *ret_rows)
{
	struct message_summary_columns *stored;
	struct mutations notes = {.arena = &op->arena};
	TRY(summaries_find(op, f->store, messages, count, READ_NORMAL, &stored));
	f->report->checked += count;
	for (size_t i = 0; i < count; i++) {
		const struct message *message = &messages[i];
		uint64_t name_hash = stored[i].name_hash;
		struct arena_mark mark = arena_mark(&op->arena);
		if (!stored[i].envelope.len || is_outdated(f, &stored[i]))
			TRY(fill(op, f, message, &name_hash));
		arena_release(&op->arena, mark);
		put_message_name(
			&notes, f->account, message->id, name_hash, (struct uuid){0}, version);
		if (!ID_EQUAL(message->id, message->blob_id))
			put_blob_ref(&notes, f->account, message->id, message->blob_id, version);
	}
	*ret_rows = count + notes.count;
	return restore_index_rows(op, f, &notes);
}

static struct error *fill_page(
	struct op *op, const struct filling *f, const struct snapshot *snapshot, uint32_t position)
{
	struct uid_set uids;
	struct message *messages;
	size_t count, rows = 0;
	uint64_t version = clock_realtime_us();
	uint32_t end = MIN_OF(position + PAGE, snapshot_count(snapshot));
	uid_set_init(&uids, &op->arena);
	while (position < end)
		uid_set_add(&uids, snapshot_at(snapshot, position++).uid);
	TRY(mailbox_messages(op, f->store, f->account, f->mailbox, &uids, &messages, &count));
	TRY(fill_messages(op, f, messages, count, version, &rows));
	if (f->scope->pace && !f->scope->pace(f->scope->pace_context, rows))
		return op_fail(op, ERR_CANCELLED, "stopped on request");
	return NULL;
}

static struct error *fill_mailbox(struct op *op, const struct filling *f)
{
	struct snapshot *snapshot;
	struct error *err = NULL;
	TRY(mailbox_snapshot(op, f->store, f->account, f->mailbox, &snapshot));
	for (uint32_t at = 0; at < snapshot_count(snapshot) && !err; at += PAGE) {
		struct arena_mark mark = arena_mark(&op->arena);
		err = fill_page(op, f, snapshot, at);
		if (!err)
			arena_release(&op->arena, mark);
	}
	snapshot_unref(snapshot);
	return err;
}

static struct error *fill_deleted(struct op *op, const struct filling *f, struct message_id id)
{
	struct message_rows rows;
	uint64_t name_hash;
	TRY(message_rows_now(op, f->store, f->account, id, &rows));
	if (!rows.has_gone || rows.gone.state == GONE_PURGED)
		return NULL;
	const struct message message = {.id = id, .blob_id.uuid = rows.gone.blob_id};
	return fill(op, f, &message, &name_hash);
}

static struct error *fill_vault_page(
	struct op *op, const struct filling *f, const struct message_id *ids, size_t count)
{
	struct message *messages = ARENA_ARRAY(&op->arena, struct message, count);
	struct message_summary_columns *stored;
	for (size_t i = 0; i < count; i++)
		messages[i] = (struct message){.id = ids[i]};
	TRY(summaries_find(op, f->store, messages, count, READ_NORMAL, &stored));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i++)
		if (!stored[i].envelope.len)
			TRY(op_release(op, mark, fill_deleted(op, f, ids[i])));
	f->report->checked += count;
	return repair_keep_pace(op, f->scope, count);
}

static struct error *fill_vault(struct op *op, const struct filling *f)
{
	struct message_id *ids;
	size_t count;
	TRY(vault_list_unexpired(op, f->store, f->account, &ids, &count));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t at = 0; at < count; at += PAGE)
		TRY(op_release(
			op, mark, fill_vault_page(op, f, ids + at, MIN_OF(count - at, PAGE))));
	return NULL;
}

struct error *mail_store_fill_summaries(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *scope,
	struct fill_report *inout_report)
{
	struct filling f = {
		.store = store, .account = account, .scope = scope, .report = inout_report};
	struct mailbox_list list;
	TRY(mailbox_list(op, store, account, &list));
	for (size_t i = 0; i < list.count; i++) {
		f.mailbox = list.items[i].id;
		struct error *err = fill_mailbox(op, &f);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		inout_report->mailboxes += !err;
	}
	return fill_vault(op, &f);
}
