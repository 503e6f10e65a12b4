/* Stores and releases content that no mailbox message owns. */

#include "mail/store/content/held_content.h"

#include <stdatomic.h>

#include "base/clock.h"
#include "base/metric.h"
#include "storage/blob/blob_cache.h"
#include "storage/engine/reserve.h"
#include "mail/store/internal.h"
#include "storage/schema/content.h"

METRIC_COUNTER(lost_reads, "held_contents_missing_total",
	"Reads that found Sieve scripts, identities, queued mail or other held content missing");

#define LOSS_REPORTED_NS (3600 * NS_PER_S)

static _Atomic uint64_t loss_reported_until_ns;

void held_content_note_lost(void)
{
	metric_add(&lost_reads, 1);
	loss_reported_until_ns = clock_monotonic_ns() + LOSS_REPORTED_NS;
}

bool held_content_was_lost_lately(void)
{
	return clock_monotonic_ns() < loss_reported_until_ns;
}

struct error *held_content_put(struct op *op, struct mail_store *store, struct slice content,
	uint64_t until_us, struct mutations *rows, struct blob_id *ret_id)
{
	const struct content_hold hold = {.until_us = until_us};
	const struct blob_id id = {uuid_v7()};
	uint8_t digest[SHA256_SIZE];
	sha256_of(content, digest);
	TRY(blob_put(store->blobs, op, id, content, slice_of(digest, sizeof(digest)), NULL));
	mutations_put(rows, &message_table, key_id(rows->arena, id.uuid),
		key_kind_row(rows->arena, MESSAGE_HOLD),
		row_encode_in(rows->arena, &content_hold_row, &hold), blob_put_us(id));
	*ret_id = id;
	return NULL;
}

struct error *held_content_keep(
	struct op *op, struct mail_store *store, struct blob_id id, uint64_t released_us)
{
	const struct mutation hold = {.table = &message_table,
		.partition = key_id(&op->arena, id.uuid),
		.key = key_kind_row(&op->arena, MESSAGE_HOLD),
		.value = row_encode_in(&op->arena, &content_hold_row, &(struct content_hold){0}),
		.version = MAX_OF(released_us, blob_put_us(id)) + 1};
	return engine_write(store->engine, op, &hold, 1, DURABLE_EVERYWHERE);
}

struct error *held_contents_release_for(struct op *op, struct mail_store *store,
	struct account_id account, const struct blob_id *ids, size_t count)
{
	USE_DISK_RESERVE(op);
	struct mutations rows;
	uint64_t now_us = clock_realtime_us();
	mutations_init(&rows, &op->arena);
	for (const struct blob_id *id = ids; id < ids + count; id++) {
		const struct blob_candidate candidate = {
			.blob_id = id->uuid, .account_id = account.uuid};
		mutations_put(&rows, &blob_candidate_table,
			key_candidates(&op->arena, (struct message_id){id->uuid}, now_us),
			key_id_row(&op->arena, 0, id->uuid),
			row_encode_in(&op->arena, &blob_candidate_row, &candidate), now_us);
		mutations_delete(&rows, &message_table, key_id(&op->arena, id->uuid),
			key_kind_row(&op->arena, MESSAGE_HOLD), MAX_OF(now_us, blob_put_us(*id)));
	}
	return engine_write(store->engine, op, rows.items, rows.count, DURABLE);
}

struct error *held_contents_release(
	struct op *op, struct mail_store *store, const struct blob_id *ids, size_t count)
{
	return held_contents_release_for(op, store, (struct account_id){0}, ids, count);
}

struct error *held_content_release(struct op *op, struct mail_store *store, struct blob_id id)
{
	return held_contents_release(op, store, &id, 1);
}

static struct error *read_hold(struct op *op, struct engine *engine, struct blob_id id,
	enum read_level level, bool *ret_is_held)
{
	struct engine_row row;
	struct content_hold hold;
	TRY(engine_get(engine, op, &message_table, key_id(&op->arena, id.uuid),
		key_kind_row(&op->arena, MESSAGE_HOLD), level, ret_is_held, &row));
	if (*ret_is_held && !row.is_damaged && !row_decode(op, &content_hold_row, row.value, &hold))
		*ret_is_held = !hold.until_us || clock_realtime_us() < hold.until_us;
	return NULL;
}

struct error *content_is_held(
	struct op *op, struct engine *engine, struct blob_id id, bool *ret_is_held)
{
	return read_hold(op, engine, id, READ_NORMAL, ret_is_held);
}

struct error *content_is_held_anywhere(
	struct op *op, struct engine *engine, struct blob_id id, bool *ret_is_held)
{
	return read_hold(op, engine, id,
		engine->has_remote_datacenters ? READ_EVERYWHERE : READ_NORMAL, ret_is_held);
}

struct error *held_content_read(struct op *op, struct mail_store *store, struct blob_id id,
	uint64_t size, struct slice *ret_bytes)
{
	TRY(blob_read(store->blobs, op, id, 0, UINT64_MAX, ret_bytes));
	if (size == UINT64_MAX || ret_bytes->len == size)
		return NULL;

	blob_cache_forget(store->blobs, id);
	return op_fail(op, ERR_CORRUPT, "the content does not have its recorded size");
}
