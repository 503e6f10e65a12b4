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

struct slice held_content_checksum(struct arena *arena, struct slice bytes)
{
	uint8_t *digest = arena_alloc(arena, SHA256_SIZE);
	sha256_of(bytes, digest);
	return slice_of(digest, SHA256_SIZE);
}

struct error *held_content_put(struct op *op, struct mail_store *store, struct slice content,
	uint64_t until_us, struct mutations *rows, struct blob_id *ret_id)
{
	const struct slice sha256 = held_content_checksum(&op->arena, content);
	const struct content_hold hold = {until_us, sha256};
	const struct blob_id id = {uuid_v7()};
	TRY(blob_put(store->blobs, op, id, content, sha256, NULL));
	mutations_put(rows, &message_table, key_id(rows->arena, id.uuid),
		key_kind_row(rows->arena, MESSAGE_HOLD),
		row_encode_in(rows->arena, &content_hold_row, &hold), blob_put_us(id));
	*ret_id = id;
	return NULL;
}

/* A hold that is missing or damaged has neither an expiry time nor a checksum. */
static struct error *get_hold(struct op *op, struct engine *engine, struct blob_id id,
	enum read_level level, bool *ret_found, struct content_hold *ret_hold)
{
	struct engine_row row;
	TRY(engine_get(engine, op, &message_table, key_id(&op->arena, id.uuid),
		key_kind_row(&op->arena, MESSAGE_HOLD), level, ret_found, &row));
	if (!*ret_found || row.is_damaged || row_decode(op, &content_hold_row, row.value, ret_hold))
		*ret_hold = (struct content_hold){0};
	return NULL;
}

struct error *held_content_keep(
	struct op *op, struct mail_store *store, struct blob_id id, uint64_t released_us)
{
	struct content_hold hold;
	bool found;
	TRY(get_hold(op, store->engine, id, READ_NORMAL, &found, &hold));
	hold.until_us = 0;
	/* The release has deleted the hold's row with its checksum, so the checksum is computed
	 * again. Damaged content gets its hold too, without a checksum. */
	if (!found) {
		struct slice content;
		struct error *err = blob_read(store->blobs, op, id, 0, UINT64_MAX, &content);
		if (err && err->kind != ERR_CORRUPT && err->kind != ERR_NOT_FOUND)
			return err;
		if (!err)
			hold.sha256 = held_content_checksum(&op->arena, content);
	}

	const struct mutation row = {.table = &message_table,
		.partition = key_id(&op->arena, id.uuid),
		.key = key_kind_row(&op->arena, MESSAGE_HOLD),
		.value = row_encode_in(&op->arena, &content_hold_row, &hold),
		.version = MAX_OF(released_us, blob_put_us(id)) + 1};
	return engine_write(store->engine, op, &row, 1, DURABLE_EVERYWHERE);
}

struct error *held_contents_release_for(struct op *op, struct mail_store *store,
	struct account_id account, const struct blob_id *ids, size_t count)
{
	USE_DISK_RESERVE(op);
	uint64_t now_us = clock_realtime_us();
	struct mutations rows = {.arena = &op->arena};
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
	struct content_hold hold;
	TRY(get_hold(op, engine, id, level, ret_is_held, &hold));
	*ret_is_held &= !hold.until_us || clock_realtime_us() < hold.until_us;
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
	OP_MODE(op, accepts_no_checksum, size != UINT64_MAX);
	TRY(blob_read(store->blobs, op, id, 0, UINT64_MAX, ret_bytes));
	if (size == UINT64_MAX || ret_bytes->len == size)
		return NULL;

	blob_cache_forget(store->blobs, id);
	return op_fail(op, ERR_CORRUPT, "the content does not have its recorded size");
}

struct error *held_content_read_start(
	struct op *op, struct mail_store *store, struct blob_id id, struct slice *ret_bytes)
{
	OP_MODE(op, accepts_no_checksum, true);
	return blob_read(store->blobs, op, id, 0, KIB(64), ret_bytes);
}

struct error *held_content_verify(struct op *op, struct mail_store *store, struct blob_id id,
	struct slice bytes, struct slice sha256)
{
	if (!sha256.len || slice_equal(held_content_checksum(&op->arena, bytes), sha256))
		return NULL;

	blob_cache_forget(store->blobs, id);
	return op_fail(op, ERR_CORRUPT, "the content does not have its recorded checksum");
}
