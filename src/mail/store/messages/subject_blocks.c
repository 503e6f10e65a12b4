#include "mail/store/messages/subject_blocks.h"

#include "base/clock.h"
#include "mail/store/internal.h"
#include "storage/blob/blob_sealed.h"
#include "storage/engine/rows.h"
#include "storage/schema/sort_block.h"

/* The blocks are not stored with several data centres, because garbage collection in one could miss
 * a reference that was written in another. */
bool subject_blocks_are_stored(const struct mail_store *store)
{
	return !store->engine->has_remote_datacenters;
}

/* ---- Storing ---- */

static struct error *put_reference(
	struct op *op, struct engine *engine, const struct subject_block *block, uint64_t version)
{
	struct slice lowest = ID_SLICE(block->messages[0].id), highest = lowest;
	for (size_t i = 1; i < block->count; i++) {
		const struct slice id = ID_SLICE(block->messages[i].id);
		if (slice_compare(id, lowest) < 0)
			lowest = id;
		if (slice_compare(id, highest) > 0)
			highest = id;
	}

	struct buf key = buf_in(&op->arena);
	buf_append(&key, key_id_row(&op->arena, 0, block->id));
	buf_append(&key, lowest);
	buf_append(&key, highest);
	const struct sort_block_ref row = {block->mailbox.uuid};
	return rows_put(engine, op, &sort_block_ref_table, ID_SLICE(block->account),
		buf_as_slice(&key), &sort_block_ref_row, &row, version);
}

static struct error *are_all_present(
	struct op *op, struct mail_store *store, const struct subject_block *block, bool *ret_are)
{
	struct snapshot *now;
	struct snapshot_message message;
	uint32_t position;
	OP_MODE(op, allows_stale_read, false);
	OP_MODE(op, accepts_cached_head, false);
	op_require_fresh_reads(op);
	TRY(mailbox_snapshot(op, store, block->account, block->mailbox, &now));

	*ret_are = true;
	for (size_t i = 0; i < block->count; i++)
		*ret_are &= snapshot_find(now, block->messages[i].uid, &position, &message);
	snapshot_unref(now);
	return NULL;
}

/* If the message still exists after the reference is written, it can only be collected after that
 * write. Garbage collection then sees the reference, and deletes the block at a higher version than
 * this write has. */
struct error *subject_block_put(
	struct op *op, struct mail_store *store, const struct subject_block *block)
{
	const uint64_t version = clock_realtime_us();
	bool are_present;
	TRY(put_reference(op, store->engine, block, version));
	TRY(are_all_present(op, store, block, &are_present));
	if (!are_present)
		return NULL;

	struct sort_block row;
	TRY(blob_encrypt_value(
		store->blobs, op, (struct blob_id){block->id}, block->entries, &row.entries));
	const struct mutation put = {&sort_block_table, key_id(&op->arena, block->id),
		key_kind_row(&op->arena, 0), row_encode_in(&op->arena, &sort_block_row, &row),
		version};
	return engine_write(store->engine, op, &put, 1, RELAXED);
}

struct error *subject_block_decrypt(struct op *op, struct mail_store *store, struct uuid id,
	struct slice stored, struct slice *ret_entries)
{
	return blob_decrypt_value(store->blobs, op, (struct blob_id){id}, stored, ret_entries);
}

/* ---- Erasing ---- */

struct erasure {
	struct engine *engine;
	struct account_id account;
	const struct message_id *messages;
	size_t count;
};

static bool has_id_between(const struct erasure *erasure, struct slice lowest, struct slice highest)
{
	for (size_t i = 0; i < erasure->count; i++) {
		const struct slice id = ID_SLICE(erasure->messages[i]);
		if (slice_compare(lowest, id) <= 0 && slice_compare(id, highest) <= 0)
			return true;
	}
	return false;
}

/* This function reads only the keys, so a reference with a damaged value still works. */
static struct error *erase_page(struct op *op, void *context, struct engine_rows page)
{
	const struct erasure *erasure = context;
	struct mutations blocks = {.arena = &op->arena};
	struct mutations references = {.arena = &op->arena};
	for (size_t i = 0; i < page.count; i++) {
		struct reader key = reader_of(slice_from(page.rows[i].key, 1));
		const struct slice block = reader_bytes(&key, sizeof(struct uuid));
		const struct slice lowest = reader_bytes(&key, sizeof(struct uuid));
		if (!has_id_between(erasure, lowest, key.rest))
			continue;
		const uint64_t version = rows_version_above(page.rows[i].version);
		mutations_delete(
			&blocks, &sort_block_table, block, key_kind_row(&op->arena, 0), version);
		mutations_delete(&references, &sort_block_ref_table, ID_SLICE(erasure->account),
			page.rows[i].key, version);
	}
	if (!blocks.count)
		return NULL;

	/* The blocks are deleted before the references, because a retry needs the references to
	 * find them. */
	TRY(engine_write(erasure->engine, op, blocks.items, blocks.count, DURABLE));
	return engine_write(erasure->engine, op, references.items, references.count, DURABLE);
}

struct error *subject_blocks_erase(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_id *messages, size_t count)
{
	return rows_each_page(store->engine, op, &sort_block_ref_table, ID_SLICE(account),
		erase_page, &(struct erasure){store->engine, account, messages, count});
}
