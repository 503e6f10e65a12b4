#include "mail/store/messages/message_rows.h"
#include "base/world.h"
#include "mail/repair/internal.h"

/* Repairs the locations of messages that are older than the log, using the mailboxes as the source.
 * A location is written if both the message row and the map have the message, and removed if
 * neither has. */

#define PAGE BATCH_LIMIT(500)

struct location_repair {
	struct mail_store *store;
	struct account_id account;
	struct mailbox_id mailbox;
	uint64_t applied;
	uint64_t before_us;
	const struct repair_scope *scope;
	struct repair_report *report;
};

static struct error *find_missing_locations(struct op *op, struct engine *engine,
	struct mailbox_id mailbox, uint64_t applied, const struct message *messages, size_t count,
	struct uid_set *out)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count + 1);
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){.table = &message_table,
			.partition = key_id(&op->arena, messages[i].id.uuid),
			.key = key_location(&op->arena, mailbox, messages[i].uid)};
	TRY(engine_get_many(engine, op, reads, count, READ_NORMAL));
	for (size_t i = 0; i < count; i++)
		if (messages[i].modseq <= applied && (!reads[i].found || reads[i].row.is_damaged))
			uid_set_add(out, messages[i].uid);
	return NULL;
}

/* The snapshot is taken after the commit that supplies the version. So an expunge is either in the
 * snapshot, or has a higher version than the rows that we write. */
static struct error *put_missing(struct op *op, const struct location_repair *p,
	const struct message *messages, size_t count)
{
	struct arena *arena = &op->arena;
	struct uid_set unplaced = {.arena = arena};
	struct snapshot *snapshot;
	uint64_t version;
	TRY(find_missing_locations(
		op, p->store->engine, p->mailbox, p->applied, messages, count, &unplaced));
	if (uid_set_is_empty(&unplaced))
		return NULL;
	TRY(step_modseq(op, p->store, p->account, &version));
	TRY(mailbox_snapshot(op, p->store, p->account, p->mailbox, &snapshot));
	struct mutations out = {.arena = arena};
	for (size_t i = 0; i < count; i++) {
		const struct message_location place = {.modseq = messages[i].modseq};
		struct snapshot_message known;
		uint32_t position;
		if (uid_set_contains(&unplaced, messages[i].uid) &&
			snapshot_find(snapshot, messages[i].uid, &position, &known))
			mutations_put(&out, &message_table, key_id(arena, messages[i].id.uuid),
				key_location(arena, p->mailbox, messages[i].uid),
				row_encode_in(arena, &message_location_row, &place), version);
	}
	snapshot_unref(snapshot);
	p->report->missing += out.count;
	return projection_write_repairs(op, p->store->engine, &out, p->report);
}

struct error *repair_is_expunged_uid(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, uint32_t uid, bool *ret_is)
{
	struct uid_set one = {.arena = &op->arena};
	struct snapshot *snapshot;
	struct snapshot_message known;
	struct message *rows;
	uint32_t position;
	size_t count;
	*ret_is = false;
	TRY(mailbox_snapshot(op, store, account, mailbox, &snapshot));
	bool may_be_there = uid >= snapshot_uidnext(snapshot) ||
			    snapshot_find(snapshot, uid, &position, &known);
	snapshot_unref(snapshot);
	if (may_be_there)
		return NULL;
	uid_set_add(&one, uid);
	TRY(read_messages(op, store, account, NULL, mailbox, &one, &rows, &count));
	*ret_is = !count;
	return NULL;
}

static struct error *is_stray(struct op *op, const struct location_repair *p,
	const struct message *message, struct slice place, bool *ret_is)
{
	struct reader key = reader_of(place);
	struct mailbox_id mailbox;
	struct message_rows now;
	bool is_empty;
	*ret_is = false;
	if (!uuid_from_slice(reader_bytes(&key, sizeof(mailbox)), &mailbox.uuid))
		return NULL;
	uint32_t uid = reader_u32(&key);
	if (ID_EQUAL(mailbox, p->mailbox) && uid == message->uid)
		return NULL;
	struct error *err =
		repair_is_expunged_uid(op, p->store, p->account, mailbox, uid, &is_empty);
	/* Orphan collection removes the locations in deleted mailboxes. */
	if (err || !is_empty)
		return err && err->kind == ERR_NOT_FOUND ? NULL : err;
	/* The location's removal may be pending in the log, or may have been applied meanwhile. */
	TRY(message_rows_now(op, p->store, p->account, message->id, &now));
	*ret_is = slice_find(buf_as_slice(&now.places), place) < now.places.len;
	return NULL;
}

static struct error *remove_strays(
	struct op *op, const struct location_repair *p, const struct message *message)
{
	struct arena *arena = &op->arena;
	struct slice partition = key_id(arena, message->id.uuid);
	struct engine_rows rows;
	struct mutations out = {.arena = arena};
	TRY(engine_scan(p->store->engine, op, &message_table, partition,
		key_kind_row(arena, MESSAGE_LOCATION), key_kind_row(arena, MESSAGE_LOCATION + 1),
		SIZE_MAX, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		bool is;
		TRY(is_stray(op, p, message, slice_from(rows.rows[i].key, 1), &is));
		if (is)
			mutations_delete(&out, &message_table, partition, rows.rows[i].key,
				rows.rows[i].version);
	}
	p->report->orphaned += out.count;
	return projection_write_repairs(op, p->store->engine, &out, p->report);
}

static struct error *repair_page(struct op *op, const struct location_repair *p,
	const struct message *messages, size_t count)
{
	TRY(put_missing(op, p, messages, count));
	for (size_t i = 0; i < count && p->scope->parts & REPAIR_STRAYS; i++)
		TRY(remove_strays(op, p, &messages[i]));
	p->report->checked += count;
	return repair_keep_pace(op, p->scope, count);
}

static struct error *take_rows(
	struct op *op, void *context, const struct message *messages, size_t count)
{
	const struct location_repair *p = context;
	struct message *old = ARENA_ARRAY(&op->arena, struct message, count + 1);
	size_t old_count = 0;
	for (size_t i = 0; i < count; i++)
		if (uuid_made_at_us(messages[i].id.uuid) < p->before_us)
			old[old_count++] = messages[i];
	for (size_t at = 0; at < old_count; at += PAGE)
		TRY(repair_page(op, p, old + at, MIN_OF(old_count - at, PAGE)));
	return repair_keep_pace(op, p->scope, count);
}

struct error *repair_locations(struct op *op, struct mail_store *store, struct account_id account,
	const struct mailbox_status *mailbox, uint64_t before_us, const struct repair_scope *scope,
	struct repair_report *inout_report)
{
	struct location_repair p = {.store = store,
		.account = account,
		.mailbox = mailbox->id,
		.before_us = before_us,
		.scope = scope,
		.report = inout_report};
	TRY(read_applied(op, store, account, &p.applied));
	return walk_messages(op, store, account, mailbox, take_rows, &p);
}
