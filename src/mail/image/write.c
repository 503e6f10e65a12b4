/* Creates an account from an image. Its projections are derived here, so it starts with nothing to
 * apply. */

#include <stdlib.h>

#include "base/clock.h"
#include "storage/commit/homes.h"
#include "storage/engine/sites.h"
#include "mail/image/image.h"
#include "mail/model/acl.h"
#include "mail/model/projections.h"
#include "mail/snapshot/internal.h"
#include "mail/snapshot/map.h"
#include "mail/store/internal.h"
#include "storage/schema/content.h"
#include "storage/schema/dirty.h"
#include "storage/schema/homes.h"
#include "storage/schema/listing.h"

/* The rows per write, for an engine that spreads them over its hosts. */
#define WRITE_BATCH 100
/* A row version below that of any row that is derived from the log. */
#define LOWEST_VERSION 1

struct folder {
	struct snapshot_builder map;
	struct account_mailbox counts;
	struct uid_set chunks; /* the numbers of the map's chunks, each plus 1 */
};

struct image_writer {
	struct mail_store *store;
	struct account_id account;
	struct arena arena;
	struct hash_map folders; /* the folders that have messages */
	struct mutations head;
};

struct image_writer *image_writer_new(struct mail_store *store, struct account_id account)
{
	struct image_writer *writer = HEAP_NEW(struct image_writer);
	*writer = (struct image_writer){.store = store, .account = account};
	writer->head = (struct mutations){.arena = &writer->arena};
	return writer;
}

void image_writer_free(struct image_writer *writer)
{
	struct hash_cursor cursor = {0};
	for (void *folder; hash_map_next(&writer->folders, &cursor, NULL, &folder);)
		builder_drop(&((struct folder *)folder)->map);
	hash_map_done(&writer->folders);
	arena_done(&writer->arena);
	free(writer);
}

struct error *image_write_rows(struct op *op, struct engine *engine, const struct mutations *rows)
{
	if (rows->count && engine_is_atomic(engine))
		return engine_write(engine, op, rows->items, rows->count, RELAXED);
	for (size_t at = 0; at < rows->count; at += WRITE_BATCH)
		TRY(engine_write(engine, op, rows->items + at,
			MIN_OF(rows->count - at, (size_t)WRITE_BATCH), DURABLE_EVERYWHERE));
	return NULL;
}

static struct error *bad_key(struct op *op, const struct mutation *row)
{
	return op_fail(op, ERR_CORRUPT, "a row of %s has an invalid key", row->table->name);
}

static void count_in_folder(
	struct image_writer *writer, struct mailbox_id mailbox, const struct message *message)
{
	struct folder *folder = hash_map_find(&writer->folders, ID_SLICE(mailbox));
	if (!folder) {
		folder = ARENA_NEW(&writer->arena, struct folder);
		builder_begin(&folder->map, NULL);
		uid_set_init(&folder->chunks, &writer->arena);
		hash_map_put(&writer->folders, ID_SLICE(mailbox), folder);
	}
	builder_put(
		&folder->map, message->uid, message->flags, &message->keywords, message->modseq);
	count_message(&folder->counts, message->flags, message->size, +1);
	uid_set_add(&folder->chunks, (message->uid >> MAILBOX_MAP_CHUNK_BITS) + 1);
}

static struct error *derive_from_message(struct op *op, struct image_writer *writer,
	const struct mutation *row, struct mutations *out)
{
	struct arena *arena = &op->arena;
	struct reader key = reader_of(slice_from(row->key, 1));
	struct mailbox_id mailbox;
	struct message message;
	uint32_t uid = reader_u32(&key);
	if (!uid ||
		!uuid_from_slice(slice_range(row->partition, 0, sizeof(mailbox)), &mailbox.uuid))
		return bad_key(op, row);
	TRY(message_row_decode(op, uid, row->value, &message));
	count_in_folder(writer, mailbox, &message);
	mutations_put(out, &message_table, key_id(arena, message.id.uuid),
		key_location(arena, mailbox, uid),
		row_encode_in(
			arena, &message_location_row, &(struct message_location){message.modseq}),
		LOWEST_VERSION);
	if (!ID_EQUAL(message.id, message.blob_id))
		put_blob_references(
			out, writer->account, message.id, message.blob_id, row->version);
	if (uuid_is_nil(message.thread_id))
		return NULL;
	const struct date_key date = {message.internal_date_us, message.id, mailbox, uid};
	mutations_put(out, &message_date_table,
		key_date_period(arena, writer->account, date_period(date.date_us)),
		key_date(arena, &date),
		row_encode_in(
			arena, &thread_pointer_row, &(struct thread_pointer){message.thread_id}),
		row->version);
	return NULL;
}

static struct error *derive_from_deletion(struct op *op, const struct image_writer *writer,
	struct message_id id, const struct mutation *row, struct mutations *out)
{
	struct arena *arena = &op->arena;
	struct message_deletion gone;
	TRY(row_decode(op, &message_deletion_row, row->value, &gone));
	const struct blob_candidate candidate = {
		gone.blob_id, writer->account.uuid, gone.deleted_us};
	mutations_put(out, &vault_table, key_vault(arena, writer->account, gone.modseq),
		key_id_row(arena, 0, id.uuid),
		row_encode_in(arena, &vault_row, &(struct vault){gone.modseq, gone.deleted_us}),
		gone.modseq);
	mutations_put(out, &blob_candidate_table, key_candidates(arena, id, deleted_at(&gone)),
		key_id_row(arena, 0, id.uuid),
		row_encode_in(arena, &blob_candidate_row, &candidate), gone.modseq);
	if (!uuid_equal(id.uuid, gone.blob_id))
		put_blob_references(
			out, writer->account, id, (struct blob_id){gone.blob_id}, gone.modseq);
	return NULL;
}

static struct error *derive_from_message_table(struct op *op, const struct image_writer *writer,
	const struct mutation *row, struct mutations *out)
{
	struct message_summary_columns summary;
	struct message_id id;
	if (!uuid_from_slice(row->partition, &id.uuid) || !row->key.len)
		return bad_key(op, row);
	if (AT(row->key, 0) == MESSAGE_DELETION)
		return derive_from_deletion(op, writer, id, row, out);
	TRY(row_decode(op, &message_summary_row, row->value, &summary));
	put_message_name(
		out, writer->account, id, summary.name_hash, (struct uuid){0}, row->version);
	return NULL;
}

static bool is_live_location(const struct image_writer *writer, struct slice key)
{
	struct reader reader = reader_of(key);
	struct keyword_set keywords;
	uint16_t flags;
	if (reader_u8(&reader) != MESSAGE_LOCATION)
		return false;
	const struct folder *folder =
		hash_map_find(&writer->folders, reader_bytes(&reader, sizeof(struct mailbox_id)));
	return folder && builder_get(&folder->map, reader_u32(&reader), &flags, &keywords);
}

/* Derives the rows that only the log can supply: the idempotency keys, and the MODSEQ at which each
 * message arrived in its folder. */
static struct error *derive_from_log(struct op *op, const struct image_writer *writer,
	const struct mutation *row, struct mutations *out)
{
	struct reader key = reader_of(slice_from(row->key, 1));
	struct log_row log = {.modseq = reader_u64(&key)};
	struct row_changes changes;
	row_changes_init(&changes, &op->arena);
	TRY(row_decode(op, &account_log_row, row->value, &log.row));
	TRY(derive_projections(op, writer->account, &log, &changes));
	bool is_recent = log.modseq + idempotency_table.ttl_s * US_PER_S > clock_realtime_us();
	for (size_t i = 0; i < changes.count; i++) {
		const struct row_change *change = &changes.items[i];
		if (change->kind == ROW_PUT &&
			((change->table == &idempotency_table && is_recent) ||
				change->table == &taken_table ||
				(change->table == &message_table &&
					is_live_location(writer, change->key))))
			mutations_put(out, change->table, change->partition, change->key,
				change->value, change->modseq);
	}
	return NULL;
}

struct error *image_writer_add(struct op *op, struct image_writer *writer,
	const struct mutation *row, struct mutations *out)
{
	if (row->table == &account_table) {
		mutations_put(&writer->head, row->table,
			key_account(&writer->arena, writer->account, 0),
			arena_dup(&writer->arena, row->key), arena_dup(&writer->arena, row->value),
			0);
		bool is_log = row->key.len && AT(row->key, 0) == ACCOUNT_LOG;
		return is_log ? derive_from_log(op, writer, row, out) : NULL;
	}
	mutations_put(out, row->table, row->partition, row->key, row->value, row->version);
	if (row->table == &mailbox_message_table)
		return derive_from_message(op, writer, row, out);
	if (row->table == &message_table)
		return derive_from_message_table(op, writer, row, out);
	return row->table == &account_log_table ? derive_from_log(op, writer, row, out) : NULL;
}

/* ---- The head ---- */

static void put_map(struct op *op, const struct folder *folder, struct mailbox_id id,
	uint64_t modseq, struct mutations *out)
{
	for (uint32_t next = uid_set_from(&folder->chunks, 1); next;
		next = uid_set_from(&folder->chunks, next + 1)) {
		const struct mailbox_map map = {
			modseq, map_encode_chunk(op, &folder->map, next - 1)};
		mutations_put(out, &mailbox_map_table, key_id(&op->arena, id.uuid),
			key_u32_row(&op->arena, next - 1),
			row_encode_in(&op->arena, &mailbox_map_row, &map), modseq);
	}
}

static struct error *put_grants(struct op *op, struct account_id owner, struct mailbox_id id,
	struct slice encoded, uint64_t modseq, struct mutations *out)
{
	struct acl acl;
	TRY(acl_read(op, encoded, &acl));
	for (size_t i = 0; i < acl.count; i++)
		if (!acl.entries[i].is_negative)
			mutations_put(out, &shared_to_table,
				key_id(&op->arena, acl.entries[i].account.uuid),
				key_shared_to(&op->arena, owner, id),
				row_encode_in(
					&op->arena, &shared_to_row, &(struct shared_to){modseq}),
				modseq);
	return NULL;
}

/* Recomputes a folder's counters from the message rows that were written, so that an incomplete
 * image still gives a consistent account. */
static struct error *finish_folder(struct op *op, const struct image_writer *writer,
	struct mutation *stored, struct account_static *state, struct mutations *out)
{
	struct account_mailbox row;
	struct mailbox_id id;
	if (!uuid_from_slice(slice_from(stored->key, 1), &id.uuid))
		return bad_key(op, stored);
	TRY(row_decode(op, &account_mailbox_row, stored->value, &row));
	const struct folder *folder = hash_map_find(&writer->folders, ID_SLICE(id));
	const struct account_mailbox counts =
		folder && !row.deleted_modseq ? folder->counts : (struct account_mailbox){0};
	if (folder)
		put_map(op, folder, id, state->modseq, out);
	row.messages = counts.messages;
	row.unseen = counts.unseen;
	row.deleted = counts.deleted;
	row.bytes = counts.bytes;
	row.deleted_bytes = counts.deleted_bytes;
	state->used_bytes += row.bytes;
	state->used_count += row.messages;
	stored->value = row_encode_in(&op->arena, &account_mailbox_row, &row);
	return put_grants(op, writer->account, id, row.acl, state->modseq, out);
}

void image_put_dirty_marker(struct op *op, struct account_id account, struct mutations *out)
{
	uint64_t now_us = clock_realtime_us();
	mutations_put(out, &dirty_table,
		key_shard(&op->arena, dirty_shard(account), (uint32_t)(now_us / DIRTY_BUCKET_US)),
		key_id_row(&op->arena, 0, account.uuid),
		row_encode_in(&op->arena, &dirty_row, &(struct dirty){0}), now_us);
}

/* Resets the state, so that the account begins its first epoch here. `is_given_nothing` is cleared,
 * because another account's image may be newer and share a folder with this one. */
static void reset_state(struct sites *sites, struct account_static *state)
{
	state->applied = state->mapped = state->modseq;
	state->used_bytes = state->checkpoint = state->orders = 0;
	state->used_count = state->epoch = 0;
	state->moved_to = state->is_closed = state->is_given_nothing = 0;
	state->home = state->merge = SLICE_NONE;
	if (sites)
		state->home = slice_from_cstr(
			sites_get(sites, sites_heir(sites, sites_local(sites))).name);
}

struct error *image_writer_finish(struct op *op, struct image_writer *writer)
{
	struct engine *engine = writer->store->engine;
	struct mutation *head = writer->head.items;
	struct account_static state;
	struct slice current;
	if (!writer->head.count || head->key.len)
		return op_fail(op, ERR_CORRUPT, "the account's head is missing");
	TRY(row_decode(op, &account_static_row, head->value, &state));
	reset_state(engine->sites, &state);
	struct mutations rows = {.arena = &op->arena};
	for (size_t i = 1; i < writer->head.count; i++) {
		int kind = head[i].key.len ? AT(head[i].key, 0) : 0;
		if (kind == ACCOUNT_MAILBOX)
			TRY(finish_folder(op, writer, &head[i], &state, &rows));
		if (kind == ACCOUNT_INTENT)
			image_put_dirty_marker(op, writer->account, &rows);
	}
	head->value = row_encode_in(&op->arena, &account_static_row, &state);
	TRY(image_write_rows(op, engine, &rows));
	if (sites_are_several(engine->sites))
		TRY(homes_choose_first(op, engine, writer->account));
	const struct cas cas = {.table = &account_table,
		.partition = head->partition,
		.mutations = head,
		.mutation_count = writer->head.count};
	struct error *err = engine_cas(engine, op, &cas, &current);
	return err && err->kind == ERR_CONFLICT ? NULL : err;
}
