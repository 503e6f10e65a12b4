/* Encodes outgoing mail, and stores it for the outbox. */

#include "mta/local/outgoing.h"

#include "base/clock.h"
#include "mail/store/content/held_content.h"
#include "storage/schema/feature_level.h"

#define FORMAT 1
#define RECIPIENTS_MAX 1000
/* The duration of the content hold. It matters only if the outbox entry is never committed. */
#define HOLD_US (365 * UINT64_C(86400) * US_PER_S)

static struct slice encode(struct arena *arena, const struct outgoing *outgoing)
{
	struct buf out = buf_in(arena);
	buf_u8(&out, FORMAT);
	buf_u8(&out, outgoing->flags);
	buf_u8(&out, outgoing->spam_level);
	buf_u8(&out, outgoing->virus_level);
	buf_append(&out, uuid_as_slice(&outgoing->cause));
	buf_slice(&out, outgoing->sender);
	buf_slice(&out, outgoing->forwarder);
	buf_slice(&out, outgoing->memory_key);
	buf_varint(&out, outgoing->memory_seconds);
	buf_varint(&out, outgoing->recipient_count);
	for (size_t i = 0; i < outgoing->recipient_count; i++)
		buf_slice(&out, outgoing->recipients[i]);
	buf_slice(&out, outgoing->content);
	const bool has_arrival = outgoing->arrived_us && features_allow(FEATURE_LEVEL_9);
	if (!uuid_is_nil(outgoing->sender_tenant) || has_arrival)
		buf_append(&out, uuid_as_slice(&outgoing->sender_tenant));
	if (has_arrival)
		buf_varint(&out, outgoing->arrived_us);
	return buf_as_slice(&out);
}

struct error *outgoing_decode(struct op *op, struct slice bytes, struct outgoing *ret_outgoing)
{
	struct reader reader = reader_of(bytes);
	struct outgoing outgoing = {0};
	bool is_sound = reader_u8(&reader) == FORMAT;
	outgoing.flags = reader_u8(&reader);
	outgoing.spam_level = reader_u8(&reader);
	outgoing.virus_level = reader_u8(&reader);
	is_sound &= uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)), &outgoing.cause);
	outgoing.sender = reader_slice(&reader);
	outgoing.forwarder = reader_slice(&reader);
	outgoing.memory_key = reader_slice(&reader);
	outgoing.memory_seconds = reader_varint(&reader);
	uint64_t count = reader_varint(&reader);
	struct slice *recipients =
		ARENA_ARRAY(&op->arena, struct slice, MIN_OF(count, RECIPIENTS_MAX) + 1);
	for (; outgoing.recipient_count < MIN_OF(count, RECIPIENTS_MAX); outgoing.recipient_count++)
		recipients[outgoing.recipient_count] = reader_slice(&reader);
	outgoing.recipients = recipients;
	outgoing.content = reader_slice(&reader);
	if (!reader_is_complete(&reader))
		is_sound &= uuid_from_slice(
			reader_bytes(&reader, sizeof(struct uuid)), &outgoing.sender_tenant);
	if (!reader_is_complete(&reader))
		outgoing.arrived_us = reader_varint(&reader);
	if (!is_sound || !count || count > RECIPIENTS_MAX || !reader_is_complete(&reader))
		return op_fail(op, ERR_CORRUPT, "a mail in the outbox is damaged");
	*ret_outgoing = outgoing;
	return NULL;
}

/* Mails with one key share the entry's id, so the outbox holds one of them at a time. */
struct error *outgoing_store(struct op *op, const struct delivery_service *service,
	const struct outgoing *outgoing, struct outbox_entry *ret_entry)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct mutations hold = {.arena = &op->arena};
	struct error *err = held_content_put(op, service->store, encode(&op->arena, outgoing),
		clock_realtime_us() + HOLD_US, &hold, &ret_entry->content);
	if (!err)
		err = engine_write(
			mail_store_engine(service->store), op, hold.items, hold.count, DURABLE);
	TRY(op_release(op, mark, err));
	ret_entry->queue_id = uuid_v7();
	if (!uuid_from_slice(
		    slice_range(outgoing->memory_key, 0, sizeof(struct uuid)), &ret_entry->id))
		ret_entry->id = ret_entry->queue_id;
	return NULL;
}
