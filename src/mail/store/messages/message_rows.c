#include "mail/store/messages/message_rows.h"
#include "storage/engine/scans.h"
#include "storage/engine/sites.h"
#include "mail/model/projections.h"

/* ---- Unapplied changes ---- */

struct error *pending_changes_find(struct op *op, struct mail_store *store,
	struct account_id account, const struct account_static *state,
	struct pending_changes *pending)
{
	struct log_row *rows;
	size_t count;
	bool complete;
	pending->account = account;
	row_changes_init(&pending->changes, &op->arena);
	TRY(commit_log_since(op, store->commit, account, state->applied, &rows, &count, &complete));
	if (!complete)
		return op_fail(op, ERR_CORRUPT, "the log has a gap after the last applied entry");
	pending->modseq = count ? MAX_OF(state->modseq, rows[count - 1].modseq) : state->modseq;
	for (size_t i = 0; i < count; i++)
		TRY(derive_projections(op, account, &rows[i], &pending->changes));
	pending->next = ARENA_ARRAY(&op->arena, size_t, pending->changes.count + 1);
	for (size_t i = 0; i < pending->changes.count; i++) {
		const struct row_change *change = &pending->changes.items[i];
		if (change->table != &message_table)
			continue;
		pending->next[i] = (size_t)hash_map_find(&pending->last, change->partition);
		hash_map_put(&pending->last, change->partition, (void *)(i + 1));
	}
	return NULL;
}

/* Returns the pending changes to one message's rows, oldest first. */
static struct row_changes pending_changes_of(
	struct op *op, const struct pending_changes *pending, struct message_id id)
{
	struct row_changes changes;
	size_t count = 0;
	row_changes_init(&changes, &op->arena);
	size_t last = (size_t)hash_map_find(&pending->last, ID_SLICE(id));
	for (size_t at = last; at; at = pending->next[at - 1])
		count++;
	if (!count)
		return changes;
	changes.items = ARENA_ARRAY(&op->arena, struct row_change, count);
	changes.count = changes.capacity = count;
	for (size_t at = last; at; at = pending->next[at - 1])
		changes.items[--count] = pending->changes.items[at - 1];
	return changes;
}

/* ---- One message ---- */

/* A damaged row counts as missing, and does not prevent the other rows from being read. */
static struct error *take_if_whole(struct error *err, bool *ret_has)
{
	*ret_has = !err;
	return err && err->kind == ERR_CORRUPT ? NULL : err;
}

static struct error *take_row(
	struct op *op, const struct engine_row *row, struct message_rows *rows)
{
	switch (AT(row->key, 0)) {
	case MESSAGE_SUMMARY:
		rows->has_summary = true;
		return take_if_whole(
			row_decode(op, &message_summary_row, row->value, &rows->summary),
			&rows->has_summary);
	case MESSAGE_LOCATION:
		buf_append(&rows->places, slice_from(row->key, 1));
		*ARENA_PUSH(&op->arena, rows->locations, rows->location_count) = *row;
		return NULL;
	case MESSAGE_DELETION:
		rows->has_gone = true;
		rows->deletion_version = row->version;
		return take_if_whole(row_decode(op, &message_deletion_row, row->value, &rows->gone),
			&rows->has_gone);
	default:
		return NULL;
	}
}

static bool is_stored(const struct engine_rows *rows, struct slice key)
{
	for (size_t i = 0; i < rows->count; i++)
		if (slice_equal(rows->rows[i].key, key))
			return true;
	return false;
}

/* Omits the message locations whose mailbox is not in the head. Those belong to the account's
 * generation before a failover, and stay stored until it is merged and deleted. */
static struct error *drop_old_locations(struct op *op, const struct head *head, void *context)
{
	struct buf *places = context, kept = buf_in(&op->arena);
	if (!head->epoch.generation)
		return NULL;
	for (struct reader all = reader_of(buf_as_slice(places)); all.rest.len && !all.failed;) {
		struct slice place = reader_bytes(&all, sizeof(struct uuid) + sizeof(uint32_t));
		if (hash_map_find(&head->mailboxes, slice_range(place, 0, sizeof(struct uuid))))
			buf_append(&kept, place);
	}
	*places = kept;
	return NULL;
}

static struct error *overlay_rows(struct op *op, struct mail_store *store,
	const struct pending_changes *pending, struct message_id id, struct engine_rows rows,
	struct message_rows *ret_rows)
{
	const struct slice partition = ID_SLICE(id);
	*ret_rows = (struct message_rows){.places = buf_in(&op->arena)};
	struct row_changes changes = pending_changes_of(op, pending, id);
	for (size_t i = 0; i < rows.count; i++) {
		bool found = true;
		TRY(projection_overlay(op, &changes, &message_table, partition, rows.rows[i].key,
			&found, &rows.rows[i]));
		if (found)
			TRY(take_row(op, &rows.rows[i], ret_rows));
	}
	for (size_t i = 0; i < changes.count; i++) {
		struct engine_row row;
		bool found = false;
		if (is_stored(&rows, changes.items[i].key))
			continue;
		TRY(projection_overlay(op, &changes, &message_table, partition,
			changes.items[i].key, &found, &row));
		if (found)
			TRY(take_row(op, &row, ret_rows));
	}
	if (!ret_rows->places.len || !sites_digest(store->engine->sites))
		return NULL;
	return commit_read_cached(
		op, store->commit, pending->account, drop_old_locations, &ret_rows->places);
}

struct error *message_rows_read_many(struct op *op, struct mail_store *store,
	const struct pending_changes *pending, const struct message_id *ids, size_t count,
	struct message_rows *ret_rows)
{
	struct arena *arena = &op->arena;
	struct engine_range *ranges = ARENA_ARRAY(arena, struct engine_range, count + 1);
	for (size_t i = 0; i < count; i++)
		ranges[i] = (struct engine_range){&message_table, key_id(arena, ids[i].uuid),
			key_kind_row(arena, MESSAGE_SUMMARY),
			key_kind_row(arena, MESSAGE_DELETION + 1), SIZE_MAX};
	TRY(engine_scan_many(store->engine, op, ranges, count));
	for (size_t i = 0; i < count; i++)
		TRY(overlay_rows(op, store, pending, ids[i], ranges[i].rows, &ret_rows[i]));
	return NULL;
}

struct error *message_rows_read(struct op *op, struct mail_store *store,
	const struct pending_changes *pending, struct message_id id, struct message_rows *ret_rows)
{
	return message_rows_read_many(op, store, pending, &id, 1, ret_rows);
}

struct error *message_rows_now_many(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *ids, size_t count,
	struct message_rows *ret_rows)
{
	struct account_static state;
	struct pending_changes pending = {0};
	TRY(commit_read_state(op, store->commit, account, &state));
	struct error *err = pending_changes_find(op, store, account, &state, &pending);
	if (!err)
		err = message_rows_read_many(op, store, &pending, ids, count, ret_rows);
	for (size_t i = 0; i < count; i++)
		ret_rows[i].modseq = pending.modseq;
	hash_map_done(&pending.last);
	return err;
}

struct error *message_rows_now(struct op *op, struct mail_store *store, struct account_id account,
	struct message_id id, struct message_rows *ret_rows)
{
	return message_rows_now_many(op, store, account, &id, 1, ret_rows);
}
