/* Stores outgoing mail for the outbox, and moves it into the queue. */

#include "mta/local/outgoing.h"

#include "base/log.h"
#include "mta/intake/accept.h"
#include "sieve/scripts/memory.h"
#include "mail/store/documents/documents.h"
#include "mail/store/content/held_content.h"
#include "mta/queue/manage.h"

#define FORMAT 1
#define RECIPIENTS_MAX 1000
/* It matters only for content whose commit never happened. */
#define HOLD_US (365 * UINT64_C(86400) * US_PER_S)
#define QUEUE_WAIT_US (3600 * US_PER_S)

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
	if (!is_sound || !count || count > RECIPIENTS_MAX || !reader_is_complete(&reader))
		return op_fail(op, ERR_CORRUPT, "a mail in the outbox is damaged");
	*ret_outgoing = outgoing;
	return NULL;
}

/* Replies with one key share the entry's id, so the outbox holds one of them at a time. */
struct error *outgoing_store(struct op *op, const struct delivery_service *service,
	const struct outgoing *outgoing, struct outbox_entry *ret_entry)
{
	struct mutations hold;
	mutations_init(&hold, &op->arena);
	TRY(held_content_put(op, service->store, encode(&op->arena, outgoing),
		clock_realtime_us() + HOLD_US, &hold, &ret_entry->content));
	TRY(engine_write(mail_store_engine(service->store), op, hold.items, hold.count, DURABLE));
	ret_entry->queue_id = uuid_v7();
	if (!uuid_from_slice(
		    slice_range(outgoing->memory_key, 0, sizeof(struct uuid)), &ret_entry->id))
		ret_entry->id = ret_entry->queue_id;
	return NULL;
}

/* A recipient that has gone since the script ran gets the sender a bounce. */
static struct error *resolve(
	struct op *op, const struct delivery_service *service, struct delivery_recipient *recipient)
{
	struct error *err = delivery_resolve_any(op, service, recipient);
	if (!err || delivery_retry_rank(err) > 1)
		return err;
	recipient->targets = ARENA_NEW(&op->arena, struct delivery_target);
	*recipient->targets = (struct delivery_target){.address = recipient->address,
		.kind = TARGET_ERROR,
		.reply = SLICE("550 5.1.1 Unknown recipient")};
	recipient->target_count = 1;
	return NULL;
}

static struct error *add_to_queue(struct op *op, const struct delivery_service *service,
	const struct outbox_entry *entry, const struct outgoing *outgoing)
{
	struct delivery_recipient *recipients =
		ARENA_ARRAY(&op->arena, struct delivery_recipient, outgoing->recipient_count);
	struct delivery_mail mail = {.sender = outgoing->sender,
		.content = outgoing->content,
		.protocol = "sieve",
		.peer = "",
		.flags = outgoing->flags,
		.spam_level = outgoing->spam_level,
		.virus_level = outgoing->virus_level,
		.name = ID_SLICE(entry->content),
		.cause = outgoing->cause,
		.queue_id = entry->queue_id,
		.forwarder = outgoing->forwarder};
	struct delivery_outcome outcome;
	for (size_t i = 0; i < outgoing->recipient_count; i++) {
		recipients[i] = (struct delivery_recipient){.address = outgoing->recipients[i]};
		TRY(resolve(op, service, &recipients[i]));
	}
	/* The second half of the claim is for the write, and for clocks that differ. */
	if (clock_realtime_us() > uuid_made_at_us(entry->queue_id) + OUTBOX_CLAIM_US / 2)
		return op_fail(op, ERR_TIMEOUT, "the claim on the outbox entry is about to end");
	return delivery_accept(op, service, &mail, recipients, outgoing->recipient_count, &outcome);
}

static struct error *remember(struct op *op, const struct delivery_service *service,
	struct account_id account, const struct outgoing *outgoing)
{
	return outgoing->memory_key.len ? sieve_memory_add(op, service->store, account,
						  outgoing->memory_key, outgoing->memory_seconds)
					: NULL;
}

struct error *outgoing_queue(struct op *op, const struct delivery_service *service,
	struct account_id account, const struct outbox_entry *entry,
	const struct outgoing *outgoing)
{
	bool has_replied = false;
	if (outgoing->memory_key.len)
		TRY(sieve_memory_has(
			op, service->store, account, outgoing->memory_key, &has_replied));
	if (has_replied)
		return NULL;
	TRY(add_to_queue(op, service, entry, outgoing));
	return remember(op, service, account, outgoing);
}

enum earlier_attempt { EARLIER_FAILED, EARLIER_UNKNOWN, EARLIER_QUEUED };

/* Rows in the queue prove nothing, because the queue discards a mail whose addition failed. Only
 * its history does. That is written before the rows are deleted, so it is read after them. */
static struct error *find_earlier(struct op *op, struct queue *queue,
	const struct outbox_entry *entry, enum earlier_attempt *ret_earlier)
{
	struct queue_item *items;
	struct queue_history history;
	size_t count;
	struct error *err = queue_show(op, queue, entry->queue_id, &items, &count);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	bool may_wait = clock_realtime_us() < uuid_made_at_us(entry->queue_id) + QUEUE_WAIT_US;
	TRY(queue_history(op, queue, entry->queue_id, &history));
	*ret_earlier = history.step_count ? EARLIER_QUEUED
		       : !err && may_wait ? EARLIER_UNKNOWN
					  : EARLIER_FAILED;
	return NULL;
}

struct error *outgoing_finish(
	struct op *op, void *context, struct account_id account, const struct outbox_entry *entry)
{
	const struct delivery_service *service = context;
	struct outbox_entry claimed = *entry;
	enum earlier_attempt earlier;
	struct outgoing outgoing;
	struct slice stored;
	TRY(find_earlier(op, service->queue, entry, &earlier));
	if (earlier == EARLIER_UNKNOWN)
		return NULL;
	struct error *err = document_read(op, service->store, entry->content, &stored);
	if (!err)
		err = outgoing_decode(op, stored, &outgoing);
	/* The content of an entry that was being removed may have been collected. */
	if (err && (earlier != EARLIER_QUEUED || err->kind != ERR_CORRUPT))
		return err;
	if (earlier == EARLIER_FAILED) {
		TRY(outbox_claim(op, service->store, account, &claimed));
		TRY(outgoing_queue(op, service, account, &claimed, &outgoing));
		log_info(op, "outbox-resumed", FIELD_ID("account", op, account.uuid),
			FIELD_ID("mail", op, claimed.queue_id));
	} else if (!err) {
		TRY(remember(op, service, account, &outgoing));
	}
	return outbox_remove(op, service->store, account, &claimed, 1);
}
