/* Reads a generation from this data centre's replicas alone.
 *
 * The head's copy and the unbroken log after it are a state that the account has had. When the home
 * is gone for good, or there is no copy, everything else is used as well: the local replica of
 * `account`, and log rows beyond a gap. The result is not a state that the account ever had, but it
 * names every message that is known here. */

#include "mail/merge/internal.h"

struct salvage {
	struct op *op;
	struct mail_store *store;
	struct account_static state;
	struct hash_map folders; /* id -> struct account_mailbox */
	struct mutations rows;   /* the result, without the static row and the folders */
};

static struct error *read_replica(struct op *op, struct engine *engine, struct account_id account,
	struct epoch epoch, struct engine_rows *ret_rows)
{
	for (;; epoch.move--) {
		TRY(engine_scan(engine, op, &account_table, key_epoch(&op->arena, account, epoch),
			SLICE_NONE, SLICE_NONE, SIZE_MAX, false, READ_NORMAL, ret_rows));
		if (ret_rows->count && !ret_rows->rows[0].key.len)
			return NULL;
		ret_rows->count = 0;
		if (!epoch.move)
			return NULL;
	}
}

static struct error *state_of(
	struct op *op, const struct engine_rows *rows, struct account_static *ret_state)
{
	*ret_state = (struct account_static){0};
	return rows->count ? row_decode(op, &account_static_row, rows->rows[0].value, ret_state)
			   : NULL;
}

/* Adds the folder rows that are new, or newer than those added before. */
static struct error *merge_folder_rows(struct salvage *s, const struct engine_rows *rows)
{
	for (size_t i = 1; i < rows->count; i++) {
		const struct engine_row *row = &rows->rows[i];
		if (AT(row->key, 0) != ACCOUNT_MAILBOX || row->is_damaged)
			continue;
		struct account_mailbox *folder = ARENA_NEW(&s->op->arena, struct account_mailbox);
		struct account_mailbox *known = hash_map_find(&s->folders, slice_from(row->key, 1));
		TRY(row_decode(s->op, &account_mailbox_row, row->value, folder));
		if (!known || known->highest_modseq < folder->highest_modseq)
			hash_map_put(&s->folders, slice_from(row->key, 1), folder);
	}
	return NULL;
}

static void take_settings(struct salvage *s, const struct engine_rows *rows)
{
	for (size_t i = 1; i < rows->count; i++) {
		const struct engine_row *row = &rows->rows[i];
		if (!row->is_damaged && (AT(row->key, 0) == ACCOUNT_SUBSCRIPTION ||
						AT(row->key, 0) == ACCOUNT_ANNOTATION))
			mutations_put(
				&s->rows, &account_table, SLICE_NONE, row->key, row->value, 0);
	}
}

/* Updates the folders from the appends in one log row, because a folder's own row may be older than
 * the log, or missing. */
static struct error *update_folders_from_log(struct salvage *s, const struct log_row *row)
{
	struct arena *arena = &s->op->arena;
	struct log_reader reader = log_entry_read(s->op, row->row.entry);
	struct log_item item;
	while (row->row.entry.len && log_reader_next(&reader, &item)) {
		if (item.kind != LOG_APPEND)
			continue;
		struct account_mailbox *folder = hash_map_find(&s->folders, ID_SLICE(item.mailbox));
		if (!folder) {
			folder = ARENA_NEW(arena, struct account_mailbox);
			folder->uidvalidity = item.uidvalidity;
			folder->path = slice_printf(
				arena, "Recovered %s", uuid_text(arena, item.mailbox.uuid));
			hash_map_put(&s->folders, ID_SLICE(item.mailbox), folder);
		}
		folder->uidnext = MAX_OF(folder->uidnext, item.uid + 1);
	}
	return reader.err;
}

/* Adds a log row, and links it to the previous one across any gap. The rows must come in ascending
 * order. */
static struct error *take_log_row(struct salvage *s, struct log_row row)
{
	struct arena *arena = &s->op->arena;
	if (row.modseq <= s->state.modseq)
		return NULL;
	TRY(update_folders_from_log(s, &row));
	row.row.previous = s->state.modseq;
	s->state.modseq = row.modseq;
	mutations_put(&s->rows, &account_table, SLICE_NONE, key_account_log(arena, row.modseq),
		row_encode_in(arena, &account_log_row, &row.row), 0);
	return NULL;
}

static struct error *take_log(
	struct salvage *s, const struct log_walk *log, const struct engine_rows *replica)
{
	size_t next = 0;
	for (size_t i = 1; i < replica->count; i++) {
		const struct engine_row *stored = &replica->rows[i];
		struct reader key = reader_of(stored->key);
		if (reader_u8(&key) != ACCOUNT_LOG || stored->is_damaged)
			continue;
		struct log_row row = {.modseq = reader_u64(&key)};
		TRY(row_decode(s->op, &account_log_row, stored->value, &row.row));
		for (; next < log->count && log->rows[next].modseq < row.modseq; next++)
			TRY(take_log_row(s, log->rows[next]));
		TRY(take_log_row(s, row));
	}
	for (; next < log->count; next++)
		TRY(take_log_row(s, log->rows[next]));
	/* An empty row is added, because a head must end with a log row. */
	return take_log_row(s, (struct log_row){.modseq = s->state.modseq + 1});
}

/* Raises the folder's UIDNEXT above its stored message rows. An earlier release wrote message rows
 * whose log row may never have arrived here. */
static struct error *raise_uidnext_from_rows(
	struct salvage *s, struct slice id, struct account_mailbox *folder)
{
	struct mailbox_id mailbox;
	if (!uuid_from_slice(id, &mailbox.uuid))
		return op_fail(s->op, ERR_CORRUPT, "a mailbox row has a key of %zu bytes", id.len);
	for (uint64_t uid = folder->uidnext, first = uid; uid <= UINT32_MAX;
		uid += 1 << MAILBOX_MESSAGE_BUCKET_BITS) {
		struct engine_rows last;
		TRY(engine_scan(s->store->engine, s->op, &mailbox_message_table,
			key_message_bucket(&s->op->arena, mailbox, (uint32_t)uid), SLICE_NONE,
			SLICE_NONE, 1, true, READ_NORMAL, &last));
		if (!last.count && uid != first)
			break;
		struct reader key =
			reader_of(last.count ? slice_from(last.rows[0].key, 1) : SLICE_NONE);
		uint32_t highest = reader_u32(&key);
		folder->uidnext = MAX_OF(folder->uidnext, highest + 1);
	}
	return NULL;
}

static struct error *finish(struct salvage *s, struct engine_rows *ret_rows)
{
	struct arena *arena = &s->op->arena;
	struct hash_cursor cursor = {0};
	struct slice id;
	void *folder;
	while (hash_map_next(&s->folders, &cursor, &id, &folder)) {
		TRY(raise_uidnext_from_rows(s, id, folder));
		mutations_put(&s->rows, &account_table, SLICE_NONE,
			key_account_row(arena, ACCOUNT_MAILBOX, id),
			row_encode_in(arena, &account_mailbox_row, folder), 0);
	}
	*ret_rows =
		(struct engine_rows){ARENA_ARRAY(arena, struct engine_row, s->rows.count + 1), 1};
	ret_rows->rows[0].value = row_encode_in(arena, &account_static_row, &s->state);
	for (size_t i = 0; i < s->rows.count; i++)
		ret_rows->rows[ret_rows->count++] = (struct engine_row){
			.key = s->rows.items[i].key, .value = s->rows.items[i].value};
	return NULL;
}

/* Adds an INBOX if the salvaged rows have none. Its row may just be missing here, and an account
 * without an INBOX counts as removed and would get no mail back from a merge. */
static void ensure_inbox(struct salvage *s, struct account_id generation)
{
	struct hash_cursor cursor = {0};
	void *value;
	while (hash_map_next(&s->folders, &cursor, NULL, &value)) {
		const struct account_mailbox *folder = value;
		if (!folder->deleted_modseq && slice_equal(folder->path, SLICE("INBOX")))
			return;
	}
	struct mailbox_id id = successor_folder(generation, (struct mailbox_id){0});
	struct account_mailbox *inbox = ARENA_NEW(&s->op->arena, struct account_mailbox);
	*inbox = (struct account_mailbox){.path = SLICE("INBOX"), .uidvalidity = 1, .uidnext = 1};
	hash_map_put(&s->folders, ID_SLICE(id), inbox);
}

/* On entry, `inout_rows` has the rows of the account's head copy, or is empty if there is none. */
static struct error *salvage_rows(struct salvage *s, struct account_id account, struct epoch epoch,
	struct engine_rows *inout_rows)
{
	struct account_static copied, replicated;
	struct engine_rows replica;
	struct log_walk log;
	TRY(read_replica(s->op, s->store->engine, account, epoch, &replica));
	if (!replica.count && !inout_rows->count)
		return NULL;
	TRY(state_of(s->op, inout_rows, &copied));
	TRY(state_of(s->op, &replica, &replicated));
	bool is_replica_newer = replicated.modseq > copied.modseq;
	s->state = is_replica_newer ? replicated : copied;
	/* Any projection may be missing here, so the whole log is treated as unapplied. */
	s->state.modseq = s->state.applied = s->state.trimmed = 0;
	s->state.moved_to = 0;
	TRY(merge_folder_rows(s, inout_rows));
	TRY(merge_folder_rows(s, &replica));
	take_settings(s, is_replica_newer ? &replica : inout_rows);
	TRY(commit_read_local_log(s->op, s->store->commit, generation_id(account, epoch.generation),
		0, MAX_OF(copied.segment, replicated.segment) + 1, 0, &log));
	TRY(take_log(s, &log, &replica));
	ensure_inbox(s, generation_id(account, epoch.generation));
	return finish(s, inout_rows);
}

struct error *source_pin_local(struct op *op, struct mail_store *store, struct account_id account,
	const struct generation *generation, bool takes_all, struct source *ret_source)
{
	const struct epoch epoch = generation->last;
	struct engine_rows rows = {0};
	bool has_copy = false;
	struct error *err =
		commit_read_copy(op, store->commit, account, epoch.generation, &rows, &has_copy);
	if (err && !engine_skip_damaged(op, &account_copy_table, err))
		return err;
	if (takes_all || err || !has_copy) {
		struct salvage s = {.op = op, .store = store};
		s.rows = (struct mutations){.arena = &op->arena};
		err = salvage_rows(&s, account, epoch, &rows);
		hash_map_done(&s.folders);
		TRY(err);
	}
	if (!rows.count)
		return op_fail(op, ERR_NOT_FOUND, "this data centre has nothing of the account");
	*ret_source = (struct source){.generation = epoch.generation};
	TRY(commit_pin_rows(op, store->commit, account, epoch, &rows, &ret_source->pin));
	err = source_read(op, store, ret_source);
	if (err)
		commit_unpin(store->commit, ret_source->pin);
	return err;
}
