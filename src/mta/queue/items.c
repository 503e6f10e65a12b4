/* Reads and writes the rows of one queued mail. */

#include "storage/blob/blob_sealed.h"
#include "mail/store/content/held_content.h"
#include "mta/queue/internal.h"

/* Versions count up from the time in the mail's id. The delete's version is above all of them. */
#define DELETE_VERSION_OFFSET (UINT64_C(1) << 32)
/* Each epoch skips this many versions. That is more than the writes of one job, which are all that
 * a stalled owner can still finish. */
#define EPOCH_VERSIONS 256

struct slice recipients_encode(
	struct arena *arena, const struct queue_recipient *recipients, size_t count)
{
	struct buf out = buf_in(arena);
	buf_varint(&out, count);
	for (size_t i = 0; i < count; i++)
		buf_slice(&out, row_encode_in(arena, &queue_recipient_row, &recipients[i]));
	return buf_as_slice(&out);
}

struct error *recipients_decode(struct op *op, struct slice encoded,
	struct queue_recipient **ret_recipients, size_t *ret_count)
{
	struct reader reader = reader_of(encoded);
	uint64_t count = reader_varint(&reader);
	if (!count || count > reader.rest.len)
		return op_fail(op, ERR_CORRUPT, "the list of recipients is damaged");
	struct queue_recipient *recipients = ARENA_ARRAY(&op->arena, struct queue_recipient, count);
	for (size_t i = 0; i < count; i++) {
		TRY(row_decode(op, &queue_recipient_row, reader_slice(&reader), &recipients[i]));
		if (recipients[i].state > QUEUE_DELETED || recipients[i].doubt >= DOUBT_COUNT)
			return op_fail(op, ERR_CORRUPT, "a recipient has an unknown state");
	}
	*ret_recipients = recipients;
	*ret_count = count;
	return NULL;
}

enum { READ_ENVELOPE, READ_GROUP, READ_CONTROL, READ_CONTENT, READ_COUNT };

static struct error *decode_item(
	struct op *op, const struct engine_read *reads, struct queue_item *item)
{
	TRY(row_decode(op, &queue_envelope_row, reads[READ_ENVELOPE].row.value, &item->envelope));
	if (!reads[READ_GROUP].found)
		return NULL;
	TRY(row_decode(op, &queue_group_row, reads[READ_GROUP].row.value, &item->group));
	item->group_version = reads[READ_GROUP].row.version;
	return recipients_decode(
		op, item->group.recipients, &item->recipients, &item->recipient_count);
}

struct error *item_read(struct op *op, struct engine *engine, struct uuid id, uint32_t number,
	bool with_content, struct queue_item *ret_item, enum item_presence *ret_presence)
{
	struct arena *arena = &op->arena;
	struct engine_read reads[READ_COUNT] = {
		[READ_ENVELOPE] = {.key = key_kind_row(arena, QUEUE_ENVELOPE)},
		[READ_GROUP] = {.key = key_queue_group(arena, QUEUE_GROUP, number)},
		[READ_CONTROL] = {.key = key_queue_group(arena, QUEUE_CONTROL, number)},
		[READ_CONTENT] = {.key = key_kind_row(arena, QUEUE_CONTENT)}};
	struct slice partition = key_id(arena, id);
	for (size_t i = 0; i < READ_COUNT; i++) {
		reads[i].table = &queue_mail_table;
		reads[i].partition = partition;
	}
	TRY(engine_get_many(
		engine, op, reads, with_content ? READ_COUNT : READ_CONTENT, READ_NORMAL));
	*ret_item = (struct queue_item){.id = id, .number = number};
	*ret_presence = !reads[READ_ENVELOPE].found ? ITEM_ABSENT
			: reads[READ_GROUP].found   ? ITEM_PRESENT
						    : ITEM_WITHOUT_GROUP;
	if (*ret_presence == ITEM_ABSENT) {
		ret_item->has_leftovers = reads[READ_GROUP].found || reads[READ_CONTENT].found;
		return NULL;
	}
	if (reads[READ_CONTROL].found) {
		ret_item->control_version = reads[READ_CONTROL].row.version;
		/* A damaged order counts as a hold, so the group waits for a new order. */
		if (row_decode(op, &queue_control_row, reads[READ_CONTROL].row.value,
			    &ret_item->control))
			ret_item->control = (struct queue_control){.order = ORDER_HOLD};
	}
	if (reads[READ_CONTENT].found)
		ret_item->stored_content = reads[READ_CONTENT].row.value;
	if (decode_item(op, reads, ret_item)) {
		*ret_item = (struct queue_item){.id = id,
			.number = number,
			.envelope.group_count = ret_item->envelope.group_count,
			.control = ret_item->control,
			.control_version = ret_item->control_version,
			.is_damaged = reads[READ_GROUP].found};
	}
	/* Only an administrator's order removes a single group's row, and the control row with that
	 * order remains. */
	if (reads[READ_GROUP].found || number >= ret_item->envelope.group_count ||
		ret_item->control.order == ORDER_DELETE)
		return NULL;
	/* The rows are not read atomically, so the mail may just have been added or deleted. */
	TRY(engine_get_many(engine, op, reads, READ_CONTROL, READ_NORMAL));
	if (!reads[READ_ENVELOPE].found) {
		*ret_presence = ITEM_ABSENT;
		return NULL;
	}
	*ret_presence = ITEM_PRESENT;
	ret_item->is_damaged = !reads[READ_GROUP].found || decode_item(op, reads, ret_item);
	return NULL;
}

/* A damaged envelope gives no count. The result then includes one more group after each group that
 * exists, so that the caller reads on until a row is missing. */
uint32_t item_count_groups(const struct queue_item *item, enum item_presence presence)
{
	return item->envelope.group_count ? item->envelope.group_count
					  : item->number + 1 + (presence == ITEM_PRESENT);
}

struct error *item_content(struct op *op, struct queue *queue, const struct queue_item *item,
	struct slice *ret_content)
{
	struct blob_store *blobs = mail_store_blobs(queue->store);
	struct queue_content content;
	if (!uuid_is_nil(item->envelope.content_id))
		return held_content_read(op, queue->store,
			(struct blob_id){item->envelope.content_id}, item->envelope.size,
			ret_content);
	TRY(row_decode(op, &queue_content_row, item->stored_content, &content));
	return blob_decrypt_value(
		blobs, op, (struct blob_id){item->id}, content.bytes, ret_content);
}

void item_fence(struct queue_item *item, uint64_t epoch)
{
	uint64_t passed = epoch - MIN_OF(item->group.epoch, epoch);
	uint64_t ceiling = uuid_made_at_us(item->id) + DELETE_VERSION_OFFSET / 4;
	uint64_t fenced = MIN_OF(item->group_version + passed * EPOCH_VERSIONS, ceiling);
	item->group_version = MAX_OF(item->group_version, fenced);
	item->group.epoch = epoch;
}

void item_put_group(struct mutations *out, struct queue_item *item)
{
	struct arena *arena = out->arena;
	item->group.recipients = recipients_encode(arena, item->recipients, item->recipient_count);
	mutations_put(out, &queue_mail_table, key_id(arena, item->id),
		key_queue_group(arena, QUEUE_GROUP, item->number),
		row_encode_in(arena, &queue_group_row, &item->group), ++item->group_version);
}

void item_put_group_taken(struct mutations *out, struct queue_item *item)
{
	for (size_t i = 0; i < item->recipient_count; i++) {
		item->recipients[i].owes_report = false;
		item->recipients[i].debts = 0;
		if (item->recipients[i].state == QUEUE_PENDING)
			item->recipients[i].state = QUEUE_DELETED;
	}
	item->group_version = uuid_made_at_us(item->id) + DELETE_VERSION_OFFSET / 2;
	item_put_group(out, item);
}

void item_put_group_delete(struct mutations *out, const struct queue_item *item)
{
	mutations_delete(out, &queue_mail_table, key_id(out->arena, item->id),
		key_queue_group(out->arena, QUEUE_GROUP, item->number),
		uuid_made_at_us(item->id) + DELETE_VERSION_OFFSET);
}

bool item_has_pending(const struct queue_item *item)
{
	for (size_t i = 0; i < item->recipient_count; i++)
		if (item->recipients[i].state == QUEUE_PENDING)
			return true;
	return false;
}

bool item_owes_report(const struct queue_item *item)
{
	for (size_t i = 0; i < item->recipient_count; i++)
		if (item->recipients[i].owes_report)
			return true;
	return false;
}

bool item_owes(const struct queue_item *item, unsigned debts)
{
	for (size_t i = 0; i < item->recipient_count; i++)
		if (item->recipients[i].debts & debts)
			return true;
	return false;
}

bool item_is_finished(const struct queue_item *item)
{
	return !item->is_damaged && !item_has_pending(item) && !item_owes_report(item) &&
	       !item_owes(item, PENDING_RULES | PENDING_EVENT);
}

void recipient_add_debts(const struct queue *queue, struct queue_recipient *recipient)
{
	const struct queue_carrier *carrier = &queue->carrier;
	if (carrier->debts_for)
		recipient->debts |= (uint8_t)carrier->debts_for(carrier->context, recipient);
}

bool item_needs_sending(const struct queue *queue, const struct queue_item *item)
{
	if (!queue->carrier.is_local_only)
		return false;
	for (size_t i = 0; i < item->recipient_count; i++)
		if (recipient_order(item, &item->recipients[i]) == ORDER_BOUNCE)
			return true;
	return !queue_item_is_local(item) || item_owes_report(item);
}

void mail_put_deletes(
	struct mutations *out, struct engine *engine, struct uuid id, uint32_t group_count)
{
	struct arena *arena = out->arena;
	const struct table *table = &queue_mail_table;
	struct slice partition = key_id(arena, id);
	uint64_t version = uuid_made_at_us(id) + DELETE_VERSION_OFFSET;
	if (engine->drops_partitions) {
		mutations_delete(out, table, partition, SLICE_NONE, version);
		return;
	}
	mutations_delete(out, table, partition, key_kind_row(arena, QUEUE_ENVELOPE), version);
	mutations_delete(out, table, partition, key_kind_row(arena, QUEUE_CONTENT), version);
	for (uint32_t i = 0; i < group_count; i++) {
		mutations_delete(
			out, table, partition, key_queue_group(arena, QUEUE_GROUP, i), version);
		mutations_delete(
			out, table, partition, key_queue_group(arena, QUEUE_CONTROL, i), version);
	}
}
