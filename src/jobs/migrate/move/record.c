/* Reads and writes the account's document "move", and the input of tasks. */

#include "mail/store/documents/documents.h"
#include "jobs/migrate/move/private.h"

#define DOCUMENT SLICE("move")

static struct error *damaged(struct op *op)
{
	return op_fail(op, ERR_CORRUPT, "the record of the move cannot be decoded");
}

struct error *move_record_read(struct op *op, struct mail_store *store, struct account_id account,
	struct move_record *ret_record)
{
	struct slice bytes;
	*ret_record = (struct move_record){0};
	op_require_fresh_reads(op);
	TRY(document_find(op, store, account, DOCUMENT, DOCUMENT_CURRENT, &ret_record->version));
	if (ID_IS_NIL(ret_record->version))
		return NULL;
	TRY(document_read(op, store, ret_record->version, &bytes));
	struct reader reader = reader_of(bytes);
	ret_record->is_running = reader_u8(&reader);
	ret_record->total = reader_u64(&reader);
	ret_record->switched_us = reader_u64(&reader);
	ret_record->locked_out_ms = reader_u64(&reader);
	ret_record->error = reader_slice(&reader);
	ret_record->differences = reader_slice(&reader);
	ret_record->positions = reader_slice(&reader);
	if (reader.rest.len) {
		ret_record->excluded = reader_slice(&reader);
		ret_record->notes = reader_slice(&reader);
		ret_record->was_cut_short = reader_u8(&reader);
	}
	return reader.failed ? damaged(op) : NULL;
}

static struct error *replace(struct op *op, struct mover *mover, struct slice content)
{
	const struct import_config *config = &mover->config;
	struct document_guard guard = {.name = DOCUMENT};
	op_require_fresh_reads(op);
	TRY(document_find(
		op, config->store, config->account, DOCUMENT, DOCUMENT_CERTAIN, &guard.version));
	if (!content.len && ID_IS_NIL(guard.version))
		return NULL;
	return document_replace(op, config->store, config->account, &guard, content);
}

struct error *record_store(struct op *op, struct mover *mover)
{
	const struct move_record *record = &mover->record;
	struct buf bytes = buf_in(&op->arena);
	buf_u8(&bytes, record->is_running);
	buf_u64(&bytes, record->total);
	buf_u64(&bytes, record->switched_us);
	buf_u64(&bytes, record->locked_out_ms);
	buf_slice(&bytes, record->error);
	buf_slice(&bytes, record->differences);
	buf_slice(&bytes, record->positions);
	buf_slice(&bytes, record->excluded);
	buf_slice(&bytes, record->notes);
	buf_u8(&bytes, record->was_cut_short);
	return replace(op, mover, buf_as_slice(&bytes));
}

struct error *record_erase(struct op *op, struct mover *mover)
{
	return replace(op, mover, SLICE_NONE);
}

void position_append(struct buf *positions, const struct position *position)
{
	buf_slice(positions, position->raw);
	buf_u32(positions, position->uidvalidity);
	buf_u32(positions, position->next_uid);
	uid_set_encode(&position->missed, positions);
	buf_slice(positions, ID_SLICE(position->mailbox));
}

struct error *positions_decode(
	struct op *op, struct slice bytes, struct position **ret_positions, size_t *ret_count)
{
	struct reader reader = reader_of(bytes);
	*ret_positions = NULL;
	*ret_count = 0;
	while (reader.rest.len) {
		struct position one = {.raw = reader_slice(&reader)};
		one.uidvalidity = reader_u32(&reader);
		one.next_uid = reader_u32(&reader);
		bool has_set = uid_set_decode(&op->arena, &reader, &one.missed);
		struct slice id = reader_slice(&reader);
		if (!has_set || reader.failed || id.len != sizeof(one.mailbox.uuid.bytes))
			return damaged(op);
		COPY_BYTES(one.mailbox.uuid.bytes, sizeof(one.mailbox.uuid.bytes), id);
		*ARENA_PUSH(&op->arena, *ret_positions, *ret_count) = one;
	}
	return NULL;
}

struct slice move_order_encode(struct arena *arena, const struct move_order *order)
{
	struct buf bytes = buf_in(arena);
	buf_u8(&bytes, (uint8_t)order->action);
	buf_u8(&bytes, order->forces);
	buf_u8(&bytes, order->relays_by_smtp);
	buf_append(&bytes, order->excluded);
	return buf_as_slice(&bytes);
}

struct move_order move_order_decode(struct slice input)
{
	return (struct move_order){
		.action = input.len ? (enum move_action)AT(input, 0) : MOVE_FOLLOW,
		.forces = input.len > 1 && AT(input, 1),
		.relays_by_smtp = input.len > 2 && AT(input, 2),
		.excluded = slice_from(input, 3)};
}
