/* Reads an image while the account changes. The rows are spooled first, then the head, and then the
 * log from before the first row up to that head is applied to them, a page at a time. */

#include <stdlib.h>

#include "base/clock.h"
#include "base/sort.h"
#include "mail/image/spool.h"
#include "mail/model/uid_gaps.h"
#include "storage/commit/homes.h"
#include "storage/commit/sweep.h"
#include "storage/engine/rows.h"
#include "storage/engine/sites.h"
#include "mail/image/image.h"
#include "mail/model/projections.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/documents/document_annotations.h"
#include "mail/store/follow.h"
#include "mail/store/internal.h"
#include "mail/vault/internal.h"
#include "storage/schema/listing.h"
#include "storage/schema/recent.h"

#define READ_BATCH 100
#define LOG_PAGE 64
#define OUTBOX_WAIT_NS (10 * NS_PER_S)

struct folder {
	struct mailbox_id id;
	struct account_mailbox row;
	uint64_t found;
};

struct head_copy {
	struct epoch epoch;
	struct account_static state; /* only its numeric members are valid */
	struct engine_rows rows;
	struct folder *folders;
	size_t folder_count;
};

/* The log's changes to one row, the oldest first. */
struct changed_row {
	const struct row_change **changes;
	size_t count;
	bool is_applied;
};

struct reading {
	struct op *op;
	struct mail_store *store;
	struct account_id account;
	struct account_image *image;
	struct head_copy head;
	bool is_on_hold;
	bool has_earlier_rows; /* the sink has supplied older rows in place of unreadable ones */
	const char *home;      /* the account's home data centre, for op->via */
	const struct image_sink *sink;
	struct row_spool projections, vault;
	struct row_changes changes;
	struct hash_map changed; /* row_name -> struct changed_row */
	struct arena problems;
	/* The page of rows that is being collected for the sink. */
	struct mutations rows;
	struct image_content *contents;
	size_t content_count;
};

#define ADD_PROBLEM(r, ...)                                                             \
	(*ARENA_PUSH(&(r)->problems, (r)->image->problems, (r)->image->problem_count) = \
			arena_printf(&(r)->problems, __VA_ARGS__))

static struct error *copy_head(struct op *op, const struct head *head, void *context)
{
	struct head_copy *copy = context;
	if (head->is_copy)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	*copy = (struct head_copy){
		head->epoch, head->state, head_rows(&op->arena, head, &head->state)};
	for (struct engine_row *row = copy->rows.rows; row < copy->rows.rows + copy->rows.count;
		row++) {
		if (!row->key.len || AT(row->key, 0) != ACCOUNT_MAILBOX)
			continue;
		struct folder *folder = ARENA_PUSH(&op->arena, copy->folders, copy->folder_count);
		*folder = (struct folder){0};
		uuid_from_slice(slice_from(row->key, 1), &folder->id.uuid);
		TRY(row_decode(op, &account_mailbox_row, row->value, &folder->row));
	}
	if (copy->folder_count)
		qsort(copy->folders, copy->folder_count, sizeof(struct folder), sort_by_uuid);
	return row_decode(op, &account_static_row, copy->rows.rows[0].value, &copy->state);
}

/* ---- Projections ---- */

struct scanning {
	struct row_spool *spool;
	const struct table *table;
	struct slice partition;
	uint32_t last_uid; /* the last UID that a scan of message rows has reached */
};

static bool is_damage(const struct error *err)
{
	return err && err->kind == ERR_CORRUPT;
}

static uint32_t uid_of(struct slice key)
{
	struct reader reader = reader_of(slice_from(key, 1));
	return reader_u32(&reader);
}

/* Damaged rows are left out, except in the vault. The head's counters reveal a missing message row,
 * and the other rows can be rebuilt. */
static struct error *spool_page(struct op *op, void *context, struct engine_rows found)
{
	struct scanning *s = context;
	s->last_uid = uid_of(found.rows[found.count - 1].key);
	struct mutations page = {.arena = &op->arena};
	for (const struct engine_row *row = found.rows; row != found.rows + found.count; row++)
		if (!row->is_damaged || s->table == &vault_table)
			mutations_put(
				&page, s->table, s->partition, row->key, row->value, row->version);
	row_spool_add(op, s->spool, &page);
	return NULL;
}

static struct error *spool_earlier_rows(struct reading *r, const struct scanning *s)
{
	size_t kept = 0;
	struct mutations rows = {.arena = &r->op->arena};
	struct error *err = r->sink->get_earlier_rows(r->op, r->sink->context, s->partition, &rows);
	if (err)
		return error_is_outage(err) ? err : error_reclassify(err, ERR_CORRUPT);

	for (size_t i = 0; i < rows.count; i++)
		if (uid_of(rows.items[i].key) > s->last_uid)
			rows.items[kept++] = rows.items[i];
	rows.count = kept;
	if (kept)
		row_spool_add(r->op, s->spool, &rows);
	r->has_earlier_rows = true;
	return NULL;
}

/* An unreadable block must not keep the account's new mail out of the image. No mail depends on
 * thread keys or \Recent markers, so those are just left out. */
static struct error *scan(struct reading *r, const struct table *table, struct slice partition)
{
	struct scanning s = {table == &vault_table ? &r->vault : &r->projections, table, partition};
	struct error *err =
		rows_each_page(r->store->engine, r->op, table, partition, spool_page, &s);
	if (!is_damage(err))
		return err;

	if (table == &vault_table)
		ADD_PROBLEM(r, "some deleted mail cannot be listed: %s", err->message);
	return table == &mailbox_message_table ? spool_earlier_rows(r, &s) : NULL;
}

static struct error *scan_every_bucket(struct reading *r, const struct folder *folder)
{
	const uint64_t mask = (1 << MAILBOX_MESSAGE_BUCKET_BITS) - 1;
	for (uint64_t uid = 0; uid < folder->row.uidnext;
		uid = uid_after_gaps(folder->row.uid_gaps, (uid | mask) + 1))
		TRY(scan(r, &mailbox_message_table,
			key_message_bucket(&r->op->arena, folder->id, (uint32_t)uid)));
	return NULL;
}

/* UIDs may be sparse, so the snapshot tells which buckets are in use. */
static struct error *scan_folder(struct reading *r, const struct folder *folder)
{
	struct arena *arena = &r->op->arena;
	struct snapshot *snapshot;
	if (!folder->row.messages && !folder->row.deleted_modseq)
		return NULL;
	struct error *err = mailbox_snapshot(r->op, r->store, r->account, folder->id, &snapshot);
	if (is_damage(err))
		return scan_every_bucket(r, folder);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	for (uint32_t at = 0; !err && at < snapshot_count(snapshot);) {
		uint32_t last =
			snapshot_at(snapshot, at).uid | ((1 << MAILBOX_MESSAGE_BUCKET_BITS) - 1);
		err = scan(r, &mailbox_message_table, key_message_bucket(arena, folder->id, last));
		at = last == UINT32_MAX ? UINT32_MAX : snapshot_lower_bound(snapshot, last + 1);
	}
	snapshot_unref(snapshot);
	return err ? err : scan(r, &recent_table, key_id(arena, folder->id.uuid));
}

static struct error *scan_projections(struct reading *r)
{
	struct arena *arena = &r->op->arena;
	struct arena_mark mark = arena_mark(arena);
	for (size_t i = 0; i < r->head.folder_count; i++)
		TRY(op_release(r->op, mark, scan_folder(r, &r->head.folders[i])));
	for (unsigned shard = 0; shard < THREAD_SHARDS && r->head.state.date_periods.len; shard++)
		TRY(scan(r, &thread_key_table, key_thread_shard(arena, r->account, shard)));
	uint64_t until_us = MAX_OF(r->head.state.modseq, clock_realtime_us());
	for (uint64_t period = vault_scan_start_us(r->account, r->is_on_hold) / VAULT_PERIOD_US;
		period <= until_us / VAULT_PERIOD_US; period++)
		TRY(scan(r, &vault_table, key_vault(arena, r->account, period * VAULT_PERIOD_US)));
	return NULL;
}

/* ---- The log ---- */

static struct mutation absent_row(
	const struct table *table, struct slice partition, struct slice key)
{
	return (struct mutation){table, partition, key, .is_delete = true};
}

static struct slice row_name(struct arena *arena, struct mutation row)
{
	struct buf name = buf_in(arena);
	buf_u8(&name, row.table->id);
	buf_append(&name, row.partition);
	buf_append(&name, row.key);
	return buf_as_slice(&name);
}

static void note_change(struct reading *r, const struct row_change *change)
{
	struct arena *arena = &r->op->arena;
	bool is_gone = change->table == &message_table && AT(change->key, 0) == MESSAGE_DELETION;
	if (!is_gone && change->table != &mailbox_message_table &&
		change->table != &thread_key_table && change->table != &vault_table)
		return;
	const struct slice name =
		row_name(arena, absent_row(change->table, change->partition, change->key));
	struct changed_row *changed = hash_map_find(&r->changed, name);
	if (!changed) {
		changed = ARENA_NEW(arena, struct changed_row);
		hash_map_put(&r->changed, name, changed);
	}
	*ARENA_PUSH(arena, changed->changes, changed->count) = change;
}

static struct changed_row *changes_of(struct reading *r, struct mutation row)
{
	return r->changed.count ? hash_map_find(&r->changed, row_name(&r->op->arena, row)) : NULL;
}

/* Applies the log's changes to the row, so that it is as new as the head. */
static struct error *overlay(struct reading *r, struct mutation *row)
{
	struct changed_row *changed = changes_of(r, *row);
	for (size_t i = 0; changed && i < changed->count; i++) {
		const struct row_change *change = changed->changes[i];
		changed->is_applied = true;
		if (row->version >= change->modseq || (change->kind == ROW_EDIT && row->is_delete))
			continue;
		row->version = change->modseq;
		row->is_delete = change->kind == ROW_DELETE;
		if (change->kind == ROW_EDIT)
			TRY(change->edit(r->op, change, row->value, &row->value));
		else
			row->value = change->value;
	}
	return NULL;
}

static struct error *read_log(struct reading *r, uint64_t applied)
{
	struct log_row *rows;
	size_t count;
	bool is_complete;
	const uint64_t from =
		r->has_earlier_rows ? MIN_OF(applied, r->sink->earlier_modseq) : applied;
	TRY(commit_log_since(
		r->op, r->store->commit, r->account, from, &rows, &count, &is_complete));
	if (!is_complete)
		return op_fail(r->op, ERR_CORRUPT, "the log has a gap after the readable rows");
	row_changes_init(&r->changes, &r->op->arena);
	for (size_t i = 0; i < count && rows[i].modseq <= r->head.state.modseq; i++)
		TRY(derive_projections(r->op, r->account, &rows[i], &r->changes));
	for (size_t i = 0; i < r->changes.count; i++)
		if (r->changes.items[i].modseq > applied ||
			r->changes.items[i].table == &mailbox_message_table)
			note_change(r, &r->changes.items[i]);
	return NULL;
}

/* ---- The image ---- */

static void add_content(struct reading *r, struct uuid id, enum image_content_kind kind)
{
	*ARENA_PUSH(&r->op->arena, r->contents, r->content_count) =
		(struct image_content){{id}, kind};
}

static void add_message_content(struct reading *r, struct uuid message, struct uuid blob)
{
	add_content(r, message, IMAGE_MESSAGE);
	add_content(r, blob, IMAGE_SHARED);
}

static void add_row(struct reading *r, const struct mutation *row)
{
	mutations_put(&r->rows, row->table, row->partition, row->key, row->value, row->version);
}

/* Hands the page to the sink, and frees everything allocated since the arena mark. */
static struct error *end_page(struct reading *r, struct arena_mark mark)
{
	TRY(r->sink->add_contents(r->op, r->sink->context, r->contents, r->content_count));
	for (size_t i = 0; i < r->rows.count; i++)
		TRY(r->sink->add_row(r->op, r->sink->context, &r->rows.items[i]));
	arena_release(&r->op->arena, mark);
	r->rows = (struct mutations){.arena = &r->op->arena};
	r->contents = NULL;
	r->content_count = 0;
	return NULL;
}

static struct folder *folder_of(const struct reading *r, const struct mutation *row)
{
	return r->head.folder_count
		       ? bsearch(row->partition.ptr, r->head.folders, r->head.folder_count,
				 sizeof(struct folder), sort_by_uuid)
		       : NULL;
}

static void add_message(struct reading *r, const struct mutation *row)
{
	struct folder *folder = folder_of(r, row);
	struct mailbox_message message;
	if (!folder || row_decode(r->op, &mailbox_message_row, row->value, &message))
		return;
	folder->found++;
	add_row(r, row);
	add_message_content(r, message.message_id, message.blob_id);
}

static struct error *add_projections(struct reading *r, struct mutations page)
{
	for (size_t i = 0; i < page.count; i++) {
		struct mutation *row = &page.items[i];
		TRY(overlay(r, row));
		if (row->is_delete)
			continue;
		if (row->table == &mailbox_message_table)
			add_message(r, row);
		else if (row->table == &thread_key_table || folder_of(r, row))
			add_row(r, row);
	}
	return NULL;
}

static void check_folders(struct reading *r)
{
	r->image->is_removed = true;
	for (size_t i = 0; i < r->head.folder_count; i++) {
		const struct folder *folder = &r->head.folders[i];
		if (folder->row.deleted_modseq)
			continue;
		r->image->is_removed = false;
		r->image->messages += folder->found;
		if (folder->found != folder->row.messages)
			ADD_PROBLEM(r,
				SLICE_FMT " counts %u messages, and has the rows of %llu; run "
					  "holdfastctl repair",
				SLICE_ARG(folder->row.path), folder->row.messages,
				(unsigned long long)folder->found);
	}
}

static void add_deletion(struct reading *r, const struct engine_read *read, struct mutation row)
{
	struct message_deletion gone;
	struct uuid id;
	if (read->found && read->row.version >= row.version) {
		row.value = read->row.value;
		row.version = read->row.version;
		row.is_delete = false;
	}
	if (row.is_delete || !uuid_from_slice(row.partition, &id))
		return;
	if (row_decode(r->op, &message_deletion_row, row.value, &gone)) {
		ADD_PROBLEM(r, "the vault's row of message %s is damaged; run holdfastctl repair",
			uuid_text(&r->op->arena, id));
		return;
	}
	/* A message that was restored after the head was read counts as still deleted, because the
	 * image may lack the restored copy. */
	if (gone.state == GONE_RESTORED && row.version > r->head.state.modseq) {
		gone.state = GONE_KEPT;
		row.value = row_encode_in(&r->op->arena, &message_deletion_row, &gone);
	}
	uint64_t expires_us = deleted_at(&gone) + deleted_mail_kept_ms() * 1000;
	if (!vault_keeps(&gone, r->is_on_hold) ||
		(!r->is_on_hold && expires_us < clock_realtime_us()))
		return;
	if (!r->image->expires_us || expires_us < r->image->expires_us)
		r->image->expires_us = expires_us;
	add_row(r, &row);
	add_message_content(r, id, gone.blob_id);
}

static struct error *read_deletions(struct reading *r, struct engine_read *reads, size_t count)
{
	struct error *err = engine_get_many(r->store->engine, r->op, reads, count, READ_NORMAL);
	if (!is_damage(err))
		return err;

	for (size_t i = 0; i < count; i++) {
		err = engine_get_many(r->store->engine, r->op, &reads[i], 1, READ_NORMAL);
		if (err && !is_damage(err))
			return err;
		if (err) {
			reads[i].found = false;
			ADD_PROBLEM(r, "a deleted message cannot be read: %s", err->message);
		}
	}
	return NULL;
}

/* A message that is still in some folder is not in the vault. */
static struct error *add_vault(struct reading *r, struct mutations page)
{
	struct engine_read *reads = NULL;
	size_t count = 0;
	for (size_t i = 0; i < page.count; i++) {
		const struct slice key = slice_from(page.items[i].key, 1);
		struct uuid id;
		if (uuid_from_slice(key, &id) && !r->sink->has_content(r->sink->context, id))
			*ARENA_PUSH(&r->op->arena, reads, count) = (struct engine_read){
				&message_table, key, key_kind_row(&r->op->arena, MESSAGE_DELETION)};
	}
	for (size_t at = 0; at < count; at += READ_BATCH)
		TRY(read_deletions(r, reads + at, MIN_OF(count - at, (size_t)READ_BATCH)));
	for (size_t i = 0; i < count; i++) {
		struct mutation logged =
			absent_row(&message_table, reads[i].partition, reads[i].key);
		TRY(overlay(r, &logged));
		add_deletion(r, &reads[i], logged);
	}
	return NULL;
}

/* Adds the rows of the spool, and then the rows of the same tables that exist only in the log. */
static struct error *add_spooled(struct reading *r, struct row_spool *spool,
	struct error *(*add)(struct reading *r, struct mutations page))
{
	struct arena_mark mark = arena_mark(&r->op->arena);
	struct mutations page;
	do {
		TRY(row_spool_next(r->op, spool, &page));
		TRY(add(r, page));
		TRY(end_page(r, mark));
	} while (page.count);
	for (size_t i = 0; i < r->changes.count; i++) {
		const struct row_change *change = &r->changes.items[i];
		if (change->table == &message_table ||
			(change->table == &vault_table) != (spool == &r->vault))
			continue;
		struct changed_row *changed =
			changes_of(r, absent_row(change->table, change->partition, change->key));
		if (!changed || changed->is_applied)
			continue;
		changed->is_applied = true;
		mutations_delete(&page, change->table, change->partition, change->key, 0);
	}
	TRY(add(r, page));
	return end_page(r, mark);
}

static struct error *add_log_segment(struct reading *r, uint32_t segment, bool *ret_is_empty)
{
	struct arena *arena = &r->op->arena;
	const struct account_id generation = generation_id(r->account, r->head.epoch.generation);
	const struct slice partition = key_log_segment(arena, r->account, segment);
	const uint64_t end = r->head.state.trimmed + 1;
	struct arena_mark mark = arena_mark(arena);
	struct engine_rows found;
	uint64_t from = 0;
	do {
		TRY(engine_scan(r->store->engine, r->op, &account_log_table,
			key_log_segment(arena, generation, segment), key_u64_row(arena, from),
			key_u64_row(arena, end), LOG_PAGE, false, READ_NORMAL, &found));
		for (size_t i = 0; i < found.count; i++) {
			const struct engine_row *row = &found.rows[i];
			struct reader key = reader_of(slice_from(row->key, 1));
			const uint64_t modseq = reader_u64(&key);
			from = MAX_OF(from, modseq) + 1;
			if (!row->is_damaged)
				mutations_put(&r->rows, &account_log_table, partition, row->key,
					row->value, row->version);
		}
		TRY(end_page(r, mark));
	} while (found.count == LOG_PAGE && from < end);
	*ret_is_empty = !from;
	return NULL;
}

/* Adds the trimmed log, from the current segment backwards. An older segment is empty only if it
 * has expired, so the walk stops there. */
static struct error *add_trimmed_log(struct reading *r)
{
	const struct account_static *state = &r->head.state;
	for (uint32_t segment = state->segment; state->trimmed; segment--) {
		bool is_empty = false;
		struct error *err = add_log_segment(r, segment, &is_empty);
		/* These log entries are already applied, so a gap among them loses no mail. */
		if (!is_damage(err))
			TRY(err);
		if (!segment || (is_empty && segment != state->segment))
			break;
	}
	return NULL;
}

/* Returns the id of the content that a row of the head refers to, or nil. */
static struct uuid held_content_of(struct op *op, const struct engine_row *row)
{
	struct account_annotation annotation;
	struct account_intent intent;
	struct uuid id = {0};
	int kind = row->key.len ? AT(row->key, 0) : 0;
	if (kind == ACCOUNT_ANNOTATION &&
		slice_starts_with(slice_from(row->key, 1), ID_SLICE(document_namespace)) &&
		!row_decode(op, &account_annotation_row, row->value, &annotation))
		return document_annotation_version(annotation.value).uuid;
	if (kind == ACCOUNT_INTENT && !row_decode(op, &account_intent_row, row->value, &intent) &&
		intent.kind == INTENT_SEND)
		uuid_from_slice(slice_range(intent.detail, 0, sizeof(id)), &id);
	return id;
}

static void add_head(struct reading *r)
{
	struct slice partition = key_account(&r->op->arena, r->account, 0);
	for (size_t i = 0; i < r->head.rows.count; i++) {
		const struct engine_row *row = &r->head.rows.rows[i];
		struct uuid held = held_content_of(r->op, row);
		mutations_put(&r->rows, &account_table, partition, row->key, row->value, 0);
		if (!uuid_is_nil(held))
			add_content(r, held,
				AT(row->key, 0) == ACCOUNT_INTENT ? IMAGE_HELD : IMAGE_DOCUMENT);
	}
}

static struct error *check_homes(struct reading *r)
{
	struct sites *sites = r->store->engine->sites;
	struct account_homes homes;
	if (!sites_are_several(sites))
		return NULL;
	TRY(homes_read(r->op, r->store->engine, r->account, READ_NORMAL, &homes));
	if (homes.live && !homes_are_settled(sites, &homes))
		ADD_PROBLEM(r, "its mail from before a failover is not merged yet");
	r->home = sites_get(sites, r->head.epoch.site).name;
	return NULL;
}

static struct error *read_image(struct reading *r)
{
	struct op *op = r->op;
	op_require_fresh_reads(op);
	TRY(commit_read(op, r->store->commit, r->account, copy_head, &r->head));
	const struct head_copy first = r->head;
	TRY(check_homes(r));
	struct error *err = account_is_on_hold(op, r->store, r->account, &r->is_on_hold);
	if (is_damage(err))
		r->is_on_hold = true; /* the safe assumption, which keeps more mail */
	else
		TRY(err);

	ROUTE_VIA(op, r->home);
	TRY(scan_projections(r));
	op_require_fresh_reads(op);
	TRY(commit_read(op, r->store->commit, r->account, copy_head, &r->head));
	if (!epoch_equal(first.epoch, r->head.epoch))
		return op_fail(op, ERR_UNAVAILABLE, "the account has changed its home");
	TRY(read_log(r, first.state.applied));
	r->image->address = r->head.state.address;
	r->image->modseq = r->head.state.modseq;
	TRY(add_spooled(r, &r->projections, add_projections));
	check_folders(r);
	TRY(add_spooled(r, &r->vault, add_vault));
	TRY(add_trimmed_log(r));
	add_head(r);
	return end_page(r, arena_mark(&op->arena));
}

struct error *account_image_read(struct op *op, struct mail_store *store, struct account_id account,
	const struct image_sink *sink, struct account_image *ret_image)
{
	struct reading r = {.op = op,
		.store = store,
		.account = account,
		.image = ret_image,
		.sink = sink,
		.projections = ROW_SPOOL_INIT,
		.vault = ROW_SPOOL_INIT};
	*ret_image = (struct account_image){0};
	r.rows = (struct mutations){.arena = &op->arena};
	struct error *err = read_image(&r);
	const char **problems = ARENA_ARRAY(&op->arena, const char *, ret_image->problem_count + 1);
	for (size_t i = 0; i < ret_image->problem_count; i++)
		problems[i] = arena_printf(&op->arena, "%s", ret_image->problems[i]);
	ret_image->problems = problems;
	arena_done(&r.problems);
	hash_map_done(&r.changed);
	row_spool_done(&r.projections);
	row_spool_done(&r.vault);
	return err;
}

/* An account that cannot be read is skipped here, and reported when its image is read. */
static bool has_outbox(struct op *op, struct mail_store *store, struct account_id account)
{
	struct arena_mark mark = arena_mark(&op->arena);
	bool is_empty;
	op_require_fresh_reads(op);
	bool has = !outbox_is_empty(op, store, account, &is_empty) && !is_empty;
	arena_release(&op->arena, mark);
	return has;
}

struct error *image_await_outboxes(struct op *op, struct mail_store *store)
{
	struct account_id *accounts;
	size_t count;
	uint64_t waited_ns = 0;
	TRY(commit_list_dirty(op, store->commit, &accounts, &count));
	for (size_t i = 0; i < count; i++)
		for (; waited_ns < OUTBOX_WAIT_NS && has_outbox(op, store, accounts[i]);
			waited_ns += 50 * NS_PER_MS)
			clock_sleep_ns(50 * NS_PER_MS);
	return NULL;
}
