/* Logs changed account rows, and replays them: see account_rows.h. */

#include "mail/store/account/account_rows.h"

#include "mail/store/internal.h"

/* Applies the changes that a log item implies to the counters. `row` may be NULL. The writer logs
 * the difference between this and the real rows, so these rules are part of entry format 2 and must
 * never change. */
static void imply(const struct log_item *item, uint64_t modseq, struct account_static *state,
	struct account_mailbox *row)
{
	if (item->kind == LOG_APPEND) {
		state->used_bytes += item->row.size;
		state->used_count++;
	}
	if (!row)
		return;
	row->highest_modseq = modseq;
	if (item->kind == LOG_APPEND) {
		row->uidnext = item->uid + 1;
		count_message(row, item->row.flags, item->row.size, +1);
	} else if (item->kind == LOG_FLAGS && item->mode != FLAGS_REPLACE &&
		   item->flags == FLAG_SEEN) {
		uint32_t count = (uint32_t)uid_set_size(&item->uids);
		row->unseen += item->mode == FLAGS_ADD ? -count : count;
	}
}

static bool implies_counters(const struct log_item *item)
{
	return item->kind == LOG_APPEND || item->kind == LOG_FLAGS || item->kind == LOG_EXPUNGE;
}

static size_t column_size(const struct column *column)
{
	static const size_t sizes[] = {[COLUMN_U8] = 1,
		[COLUMN_U16] = 2,
		[COLUMN_U32] = 4,
		[COLUMN_U64] = 8,
		[COLUMN_UUID] = sizeof(struct uuid),
		[COLUMN_BYTES] = sizeof(struct slice),
		[COLUMN_TEXT] = sizeof(struct slice)};
	return sizes[column->type];
}

static bool column_equal(const struct column *column, const void *left, const void *right)
{
	const void *a = (const char *)left + column->offset;
	const void *b = (const char *)right + column->offset;
	if (!memcmp(a, b, column_size(column)))
		return true;
	return (column->type == COLUMN_BYTES || column->type == COLUMN_TEXT) &&
	       slice_equal(*(const struct slice *)a, *(const struct slice *)b);
}

static void copy_columns(const struct row_type *type, uint64_t columns, const void *from, void *to)
{
	for (size_t i = 0; i < type->column_count; i++) {
		const struct column *column = &type->columns[i];
		if (columns >> i & 1)
			memcpy((char *)to + column->offset, (const char *)from + column->offset,
				column_size(column));
	}
}

/* Large enough for a patch of either row. */
union any_row {
	struct account_static state;
	struct account_mailbox mailbox;
};

/* ---- Writing ---- */

static void log_patch(struct buf *items, struct mailbox_id mailbox, const struct row_type *type,
	const void *implied, const void *real)
{
	struct log_account_row patch = {.action = LOG_ROW_PATCH};
	union any_row changed;
	for (size_t i = 0; i < type->column_count; i++)
		patch.columns |= (uint64_t)!column_equal(&type->columns[i], implied, real) << i;
	if (!patch.columns)
		return;
	memset(&changed, 0, sizeof(changed));
	copy_columns(type, patch.columns, real, &changed);
	patch.value = row_encode_in(items->arena, type, &changed);
	log_entry_account_row(items, mailbox, &patch);
}

static void log_mailbox(
	struct buf *items, const struct mailbox_diff *diff, const struct account_mailbox *implied)
{
	struct log_account_row row = {.action = diff->after ? LOG_ROW_PUT : LOG_ROW_DELETE};
	if (diff->before && diff->after) {
		log_patch(items, diff->id, &account_mailbox_row, implied, diff->after);
		return;
	}
	if (diff->after)
		row.value = row_encode_in(items->arena, &account_mailbox_row, diff->after);
	log_entry_account_row(items, diff->id, &row);
}

static struct error *imply_all(struct op *op, const struct account_diff *diff, struct slice entry,
	struct account_static *state, struct account_mailbox *rows)
{
	struct log_reader log = log_entry_read(op, entry);
	struct log_item item;
	while (entry.len && log_reader_next(&log, &item)) {
		if (!implies_counters(&item))
			continue;
		size_t at = 0;
		while (at < diff->mailbox_count && !ID_EQUAL(diff->mailboxes[at].id, item.mailbox))
			at++;
		imply(&item, diff->modseq, state, at < diff->mailbox_count ? &rows[at] : NULL);
	}
	return log.err;
}

struct error *account_rows_describe(
	struct op *op, const struct account_diff *diff, struct slice *inout_entry)
{
	static const struct mailbox_id none;
	struct account_static state = *diff->state_before;
	struct account_mailbox *rows =
		ARENA_ARRAY(&op->arena, struct account_mailbox, diff->mailbox_count + 1);
	struct buf items = buf_in(&op->arena);
	for (size_t i = 0; i < diff->mailbox_count; i++)
		if (diff->mailboxes[i].before)
			rows[i] = *diff->mailboxes[i].before;
	TRY(imply_all(op, diff, *inout_entry, &state, rows));
	log_patch(&items, none, &account_static_row, &state, diff->state_after);
	for (size_t i = 0; i < diff->mailbox_count; i++)
		log_mailbox(&items, &diff->mailboxes[i], &rows[i]);
	for (size_t i = 0; i < diff->other_count; i++) {
		const struct mutation *other = &diff->others[i];
		const struct log_account_row row = {
			.action = other->is_delete ? LOG_ROW_DELETE : LOG_ROW_PUT,
			.key = other->key,
			.value = other->value};
		log_entry_account_row(&items, none, &row);
	}
	if (!items.len)
		return NULL;
	struct buf entry = log_entry_begin(&op->arena);
	if (inout_entry->len)
		buf_append(&entry, slice_from(*inout_entry, 1));
	buf_append(&entry, buf_as_slice(&items));
	*inout_entry = buf_as_slice(&entry);
	return NULL;
}

/* ---- Replaying ---- */

static void put_row(struct op *op, struct account_rows *copy, struct slice key, struct slice value)
{
	struct slice *kept = ARENA_NEW(&op->arena, struct slice);
	*kept = value;
	hash_map_put(&copy->rows, key, kept);
}

struct error *account_rows_add(
	struct op *op, struct account_rows *copy, const struct engine_row *row)
{
	if (!row->key.len)
		return row_decode(op, &account_static_row, row->value, &copy->state);
	if (AT(row->key, 0) != ACCOUNT_LOG)
		put_row(op, copy, row->key, row->value);
	return NULL;
}

static struct error *apply_patch(
	struct op *op, const struct row_type *type, const struct log_account_row *patch, void *row)
{
	union any_row changed;
	TRY(row_decode(op, type, patch->value, &changed));
	copy_columns(type, patch->columns, &changed, row);
	return NULL;
}

/* Applies a patch of a mailbox row, or a log item that implies changes to its counters. */
static struct error *edit_mailbox(struct op *op, struct account_rows *copy, struct slice key,
	const struct log_item *item, uint64_t modseq)
{
	struct account_mailbox row = {0};
	const struct slice *stored = hash_map_find(&copy->rows, key);
	if (stored)
		TRY(row_decode(op, &account_mailbox_row, *stored, &row));
	if (implies_counters(item))
		imply(item, modseq, &copy->state, &row);
	else if (stored)
		TRY(apply_patch(op, &account_mailbox_row, &item->account_row, &row));
	else
		return op_fail(op, ERR_CORRUPT, "the log changes a mailbox that the copy lacks");
	/* If the mailbox is not stored, this entry creates it, and a later item has its whole
	 * row. */
	if (stored)
		put_row(op, copy, key, row_encode_in(&op->arena, &account_mailbox_row, &row));
	return NULL;
}

static struct error *replay_item(
	struct op *op, struct account_rows *copy, const struct log_item *item, uint64_t modseq)
{
	const struct log_account_row *change = &item->account_row;
	struct slice key = change->key;
	if (!key.len && ID_IS_NIL(item->mailbox))
		return apply_patch(op, &account_static_row, change, &copy->state);
	if (!key.len)
		key = key_account_row(&op->arena, ACCOUNT_MAILBOX, ID_SLICE(item->mailbox));
	if (implies_counters(item) || change->action == LOG_ROW_PATCH)
		return edit_mailbox(op, copy, key, item, modseq);
	if (change->action == LOG_ROW_PUT)
		put_row(op, copy, key, change->value);
	else
		hash_map_remove(&copy->rows, key);
	return NULL;
}

struct error *account_rows_replay(
	struct op *op, struct account_rows *copy, const struct log_row *row)
{
	struct log_reader log = log_entry_read(op, row->row.entry);
	struct log_item item;
	if (row->row.previous != copy->state.modseq)
		return op_fail(op, ERR_INVALID, "the log does not continue at MODSEQ %llu",
			(unsigned long long)copy->state.modseq);
	if (log.format == 1)
		return op_fail(op, ERR_INVALID,
			"a log entry of format 1 has no account rows: use a copy from after the "
			"upgrade");
	log.wants_account_rows = true;
	while (row->row.entry.len && log_reader_next(&log, &item))
		if (item.kind == LOG_ACCOUNT_ROW || implies_counters(&item))
			TRY(replay_item(op, copy, &item, row->modseq));
	TRY(log.err);
	copy->state.modseq = row->modseq;
	return NULL;
}

static struct engine_rows list_rows(struct arena *arena, const struct account_rows *copy)
{
	struct engine_rows out = {ARENA_ARRAY(arena, struct engine_row, copy->rows.count + 1), 1};
	struct hash_cursor cursor = {0};
	struct slice key;
	void *value;
	out.rows[0].value = row_encode_in(arena, &account_static_row, &copy->state);
	while (hash_map_next(&copy->rows, &cursor, &key, &value))
		out.rows[out.count++] = (struct engine_row){
			.key = arena_dup(arena, key), .value = *(const struct slice *)value};
	return out;
}

struct error *account_rows_advance(
	struct op *op, struct engine_rows *inout_rows, const struct log_row *log, size_t count)
{
	struct account_rows copy = {0};
	struct error *err = NULL;
	for (size_t i = 0; i < inout_rows->count && !err; i++)
		err = account_rows_add(op, &copy, &inout_rows->rows[i]);
	for (size_t i = 0; i < count && !err; i++)
		err = account_rows_replay(op, &copy, &log[i]);
	/* The commit of a planned move sets `moved_to`. It is cleared, because the log continues
	 * across the move. */
	copy.state.moved_to = 0;
	if (!err)
		*inout_rows = list_rows(&op->arena, &copy);
	hash_map_done(&copy.rows);
	return err;
}
