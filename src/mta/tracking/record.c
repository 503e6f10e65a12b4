/* Encodes a submission's record, and keeps the status of its recipients. */

#include "mta/tracking/record.h"

#include "base/digest.h"

enum { IS_ACCEPTED = 1, IS_CONFIRMED = 2, IS_DESTROYED = 4 };

#define REPLY_BYTES_MAX 512

static void encode_recipient(struct buf *out, const struct submission_recipient *recipient)
{
	buf_slice(out, recipient->given.address);
	buf_slice(out, recipient->given.parameters);
	buf_slice(out, recipient->reply);
	buf_varint(out, recipient->target_count);
	for (size_t i = 0; i < recipient->target_count; i++) {
		buf_u64(out, recipient->targets[i].address_hash);
		buf_u8(out, recipient->targets[i].outcome);
	}
}

struct collection_item submission_record_encode(
	struct arena *arena, const struct submission_record *record)
{
	struct buf out = buf_in(arena);
	buf_u8(&out, (record->is_accepted ? IS_ACCEPTED : 0) |
			     (record->is_confirmed ? IS_CONFIRMED : 0) |
			     (record->is_destroyed ? IS_DESTROYED : 0));
	buf_u8(&out, record->undo);
	buf_varint(&out, record->send_at_us);
	buf_varint(&out, record->changed_us);
	buf_append(&out, uuid_as_slice(&record->identity));
	buf_append(&out, uuid_as_slice(&record->email));
	buf_append(&out, uuid_as_slice(&record->thread));
	buf_slice(&out, record->message_id);
	buf_slice(&out, record->sender.address);
	buf_slice(&out, record->sender.parameters);
	buf_varint(&out, record->recipient_count);
	for (size_t i = 0; i < record->recipient_count; i++)
		encode_recipient(&out, &record->recipients[i]);
	return (struct collection_item){
		record->id, buf_as_slice(&out), !record->is_accepted || record->is_destroyed};
}

/* Reads the length of a list. Every element takes at least one octet, so a count above the
 * remaining octets is damage. */
static size_t read_count(struct reader *reader)
{
	uint64_t count = reader_varint(reader);
	reader->failed |= count > reader->rest.len;
	return reader->failed ? 0 : count;
}

static void decode_recipient(
	struct arena *arena, struct reader *reader, struct submission_recipient *recipient)
{
	recipient->given.address = reader_slice(reader);
	recipient->given.parameters = reader_slice(reader);
	recipient->reply = reader_slice(reader);
	recipient->target_count = read_count(reader);
	recipient->targets =
		ARENA_ARRAY(arena, struct submission_target, recipient->target_count + 1);
	for (size_t i = 0; i < recipient->target_count; i++) {
		recipient->targets[i].address_hash = reader_u64(reader);
		recipient->targets[i].outcome = reader_u8(reader);
		reader->failed |= recipient->targets[i].outcome > SUBMISSION_FAILED;
	}
}

struct error *submission_record_decode(
	struct op *op, const struct collection_item *item, struct submission_record *ret_record)
{
	struct reader reader = reader_of(item->value);
	uint8_t flags = reader_u8(&reader);
	struct submission_record record = {.id = item->id,
		.is_accepted = flags & IS_ACCEPTED,
		.is_confirmed = flags & IS_CONFIRMED,
		.is_destroyed = flags & IS_DESTROYED};
	record.undo = reader_u8(&reader);
	record.send_at_us = reader_varint(&reader);
	record.changed_us = reader_varint(&reader);
	record.identity = document_read_uuid(&reader);
	record.email = document_read_uuid(&reader);
	record.thread = document_read_uuid(&reader);
	record.message_id = reader_slice(&reader);
	record.sender.address = reader_slice(&reader);
	record.sender.parameters = reader_slice(&reader);
	record.recipient_count = read_count(&reader);
	record.recipients =
		ARENA_ARRAY(&op->arena, struct submission_recipient, record.recipient_count + 1);
	for (size_t i = 0; i < record.recipient_count; i++)
		decode_recipient(&op->arena, &reader, &record.recipients[i]);
	if (record.undo > UNDO_CANCELLED || !reader_is_complete(&reader))
		return op_fail(op, ERR_CORRUPT, "a stored submission is damaged");
	*ret_record = record;
	return NULL;
}

/* ---- Status ---- */

void submission_set_target(struct arena *arena, struct submission_recipient *recipient,
	struct submission_target target, struct slice reply)
{
	size_t count = recipient->target_count, index = count;
	bool has_failure = false;
	for (size_t i = 0; i < count; i++) {
		has_failure |= recipient->targets[i].outcome == SUBMISSION_FAILED;
		if (recipient->targets[i].address_hash == target.address_hash)
			index = i;
	}
	if (index < count && (!reply.len || recipient->targets[index].outcome != SUBMISSION_QUEUED))
		return;
	if (index == count) {
		if (count >= recipient->target_capacity) {
			recipient->target_capacity = 2 * count + 1;
			recipient->targets =
				arena_grow(arena, recipient->targets, count * sizeof(target),
					recipient->target_capacity * sizeof(target));
		}
		recipient->target_count++;
	}
	recipient->targets[index] = target;
	if (reply.len && !has_failure)
		recipient->reply = arena_dup(arena, slice_range(reply, 0, REPLY_BYTES_MAX));
}

static enum submission_outcome outcome_of(const struct queue_recipient *state)
{
	if (state->state == QUEUE_DELIVERED)
		return uuid_is_nil(state->account) ? SUBMISSION_UNKNOWN : SUBMISSION_IN_MAILBOX;
	return state->state == QUEUE_PENDING ? SUBMISSION_QUEUED : SUBMISSION_FAILED;
}

/* Returns the recipient's reply. A code is added to the queue's own texts, which have none. */
static struct slice reply_of(struct arena *arena, const struct queue_recipient *state)
{
	struct slice reply = state->reply;
	uint32_t code;
	if (!reply.len || (slice_parse_u32(slice_range(reply, 0, 3), &code) && code >= 200))
		return reply;
	code = state->state == QUEUE_DELIVERED ? 250 : state->state == QUEUE_PENDING ? 451 : 550;
	return slice_printf(arena, "%u %u" SLICE_FMT " " SLICE_FMT, code, code / 100,
		SLICE_ARG(state->status.len ? slice_from(state->status, 1) : SLICE(".0.0")),
		SLICE_ARG(reply));
}

void submission_take_state(
	struct arena *arena, struct submission_record *record, const struct queue_recipient *state)
{
	/* Another data centre has taken the mail over, and continues with its copy. */
	if (state->state == QUEUE_DELETED && !slice_starts_with(state->status, SLICE("5")))
		return;
	uint8_t digest[SHA256_SIZE];
	sha256_of(state->address, digest);
	struct reader reader = reader_of(slice_of(digest, sizeof(digest)));
	const struct submission_target target = {reader_u64(&reader), outcome_of(state)};
	for (size_t i = 0; i < record->recipient_count; i++)
		if (slice_equal(record->recipients[i].given.address, state->original))
			submission_set_target(
				arena, &record->recipients[i], target, reply_of(arena, state));
}

struct submission_status submission_status_of(
	const struct submission_record *record, const struct submission_recipient *recipient)
{
	size_t counts[SUBMISSION_FAILED + 1] = {0}, total = recipient->target_count;
	struct slice reply = recipient->reply;
	if (record->undo == UNDO_CANCELLED)
		return (struct submission_status){
			SUBMISSION_FAILED, SLICE("550 5.0.0 Cancelled by the sender")};
	if (!total && record->is_confirmed)
		return (struct submission_status){SUBMISSION_UNKNOWN, SLICE("250 2.0.0 Accepted")};
	for (size_t i = 0; i < total; i++)
		counts[recipient->targets[i].outcome]++;
	if (!total || counts[SUBMISSION_QUEUED])
		return (struct submission_status){
			SUBMISSION_QUEUED, reply.len ? reply : SLICE("250 2.0.0 Queued")};
	if (counts[SUBMISSION_FAILED] == total)
		return (struct submission_status){SUBMISSION_FAILED, reply};
	return (struct submission_status){
		counts[SUBMISSION_IN_MAILBOX] == total ? SUBMISSION_IN_MAILBOX : SUBMISSION_UNKNOWN,
		reply};
}
