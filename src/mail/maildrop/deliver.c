/* Stores one message in a maildrop. Each step is durable before the next one starts: the content,
 * its hold and the week row, the message row, and the idempotency key. So a listed message always
 * has held content, and a key always names a message that was stored. */

#include "mail/maildrop/internal.h"

#include "base/log.h"
#include "storage/engine/rows.h"
#include "storage/engine/sites.h"
#include "storage/engine/unsent.h"
#include "mail/store/content/held_content.h"
#include "storage/schema/account.h"
#include "storage/schema/content.h"

/* A damaged key counts as missing, because a duplicate is better than a loss. */
static struct error *find_earlier(struct op *op, struct maildrops *drops,
	const struct append_request *request, struct append_result *result)
{
	struct once once;
	bool found;
	TRY(rows_get_unless_damaged(drops->engine, op, &idempotency_table,
		key_idempotency(&op->arena, request->account, request->once_key),
		key_kind_row(&op->arena, 0), &idempotency_row, &found, &once));
	if (!found)
		return NULL;
	result->was_done_before = true;
	result->message.uuid = result->blob.uuid = once.message_id;
	return NULL;
}

static struct error *store_content(struct op *op, struct maildrops *drops,
	const struct append_request *request, struct mutations *rows, struct message_id *ret_id)
{
	struct blob_id blob;
	uint64_t begun_ns = clock_boottime_ns();
	TRY(held_content_put(op, drops->store, request->content, 0, rows, &blob));
	/* Until the hold is written, only the grace period protects the content. */
	if (clock_boottime_ns() - begun_ns > commit_settings.content_age_ms * NS_PER_MS)
		return op_fail(op, ERR_TIMEOUT, "storing the content took too long");
	ret_id->uuid = blob.uuid;
	mutations_put(rows, &maildrop_table, key_id(&op->arena, request->account.uuid),
		key_maildrop_week(&op->arena, week_of(*ret_id), drops->writer),
		row_encode_in(&op->arena, &maildrop_week_row, &(struct maildrop_week){0}),
		uuid_made_at_us(blob.uuid));
	return NULL;
}

/* Releases the content of a message whose row was certainly not written. */
static void abandon(struct op *op, struct maildrops *drops, struct message_id id)
{
	struct error *err = held_content_release(op, drops->store, (struct blob_id){id.uuid});
	if (err)
		log_warn(op, "maildrop-content-left", FIELD_ID("blob", op, id.uuid),
			FIELD_ERROR(op, err));
}

/* Until the message row is sent, no failure can make the message appear, so the error is reported
 * as certain. */
static struct error *as_refusal(struct error *err)
{
	if (err->kind == ERR_UNCERTAIN)
		error_reclassify(err, ERR_UNAVAILABLE);
	return err;
}

/* Adds the content and the rows of a message that was written at the fallback level to the list of
 * unsent rows, so that the other data centres get them later. */
static struct error *send_later(struct op *op, struct maildrops *drops, struct message_id id,
	struct mutations *rows, const struct mutation *message)
{
	struct slice partition = key_id(&op->arena, id.uuid);
	mutations_put(rows, &blob_table, partition, SLICE_NONE, SLICE_NONE, 0);
	mutations_put(rows, &message_table, partition, key_kind_row(&op->arena, MESSAGE_BLOCKS),
		SLICE_NONE, 0);
	mutations_put(rows, message->table, message->partition, message->key, SLICE_NONE, 0);
	sites_count_unsent_message(drops->engine->sites);
	struct error *err =
		unsent_add(op, drops->engine, UNSENT_MAILDROP, rows->items, rows->count);
	/* The message row is already written, so a failure here leaves the outcome uncertain. */
	return error_reclassify(err, ERR_UNCERTAIN);
}

static struct error *store_message(struct op *op, struct maildrops *drops,
	const struct append_request *request, struct message_id *ret_id)
{
	uint64_t begun_ns = clock_boottime_ns();
	struct mutations rows = {.arena = &op->arena};
	struct error *err = store_content(op, drops, request, &rows, ret_id);
	if (err)
		return as_refusal(err);
	err = engine_write(drops->engine, op, rows.items, rows.count, DURABLE);
	if (err) {
		abandon(op, drops, *ret_id);
		return as_refusal(err);
	}
	const struct maildrop_message message = {.size = request->content.len};
	const struct mutation row = {.table = &maildrop_message_table,
		.partition = key_maildrop_messages(&op->arena, request->account, week_of(*ret_id)),
		.key = key_id_row(&op->arena, 0, ret_id->uuid),
		.value = row_encode_in(&op->arena, &maildrop_message_row, &message),
		.version = uuid_made_at_us(ret_id->uuid)};
	err = engine_write(drops->engine, op, &row, 1, DURABLE);
	if (err && error_nothing_written(err))
		abandon(op, drops, *ret_id);
	if (err || !sites_wrote_locally_since(drops->engine->sites, begun_ns))
		return err;
	return send_later(op, drops, *ret_id, &rows, &row);
}

static struct error *write_key(struct op *op, struct maildrops *drops,
	const struct append_request *request, struct message_id id)
{
	const struct once once = {.operation_id = op->id, .message_id = id.uuid};
	return rows_put(drops->engine, op, &idempotency_table,
		key_idempotency(&op->arena, request->account, request->once_key),
		key_kind_row(&op->arena, 0), &idempotency_row, &once, uuid_made_at_us(id.uuid));
}

struct error *maildrop_deliver(struct op *op, struct maildrops *drops,
	const struct append_request *request, struct append_result *ret_result)
{
	struct maildrop_item item = {.size = request->content.len};
	struct slice address;
	bool has_room;
	*ret_result = (struct append_result){0};
	if (request->once_key.len)
		TRY(find_earlier(op, drops, request, ret_result));
	if (ret_result->was_done_before)
		return NULL;
	TRY(mailbox_has_room(op, drops->store, request->account, item.size, &has_room));
	if (!has_room && !request->ignores_quota)
		return op_fail(op, ERR_LIMIT, "over quota: the message does not fit");
	TRY(store_message(op, drops, request, &item.id));
	usage_add(drops, request->account, item.size);
	ret_result->message = item.id;
	ret_result->blob.uuid = item.id.uuid;

	/* The account may have been removed meanwhile: see maildrop_remove(). */
	struct error *err = maildrop_address(op, drops, request->account, &address);
	if (err && err->kind == ERR_NOT_FOUND) {
		TRY(maildrop_delete(op, drops, request->account, &item, 1));
		return err;
	}
	if (!err && request->once_key.len)
		err = write_key(op, drops, request, item.id);
	/* The message is durable. Reporting a failure would only make the sender duplicate it. */
	if (err)
		log_warn(op, "maildrop-key-not-written", FIELD_ID("message", op, item.id.uuid),
			FIELD_ERROR(op, err));
	return NULL;
}

struct error *maildrop_lacks(struct op *op, struct maildrops *drops, struct account_id account,
	struct message_id id, bool *ret_lacks)
{
	bool found;
	TRY(rows_get(drops->engine, op, &maildrop_message_table,
		key_maildrop_messages(&op->arena, account, week_of(id)),
		key_id_row(&op->arena, 0, id.uuid), &maildrop_message_row, &found,
		&(struct maildrop_message){0}));
	*ret_lacks = !found;
	return NULL;
}
