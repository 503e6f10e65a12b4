/* Deletes messages, and releases their content once the delete has reached every data centre. */

#include "mail/maildrop/internal.h"

#include "base/metric.h"
#include "storage/engine/buckets.h"
#include "storage/engine/sites.h"
#include "mail/store/content/held_content.h"

METRIC_COUNTER(released, "maildrop_deletes_replicated_total",
	"Deleted maildrop messages whose delete has reached every data centre");

#define HOUR_US (3600 * US_PER_S)
/* A bucket stays open this long after its hour, for slow writes and clocks that differ. */
#define OPEN_HOURS 3
#define ROWS_AT_ONCE 100
#define ALL_SHARDS ((UINT64_C(1) << MAILDROP_DELETED_SHARDS) - 1)

static const struct bucket_list deleted_list = {
	&maildrop_deleted_table, MAILDROP_DELETED_SHARDS, 0};

/* The delete's version is above the insert's, whatever this node's clock says. */
static void delete_row(struct mutations *out, struct account_id account, struct message_id id)
{
	mutations_delete(out, &maildrop_message_table,
		key_maildrop_messages(out->arena, account, week_of(id)),
		key_id_row(out->arena, 0, id.uuid),
		MAX_OF(clock_realtime_us(), uuid_made_at_us(id.uuid) + 1));
}

/* The entries in maildrop_deleted are written before the message rows are deleted. The content of a
 * row that was deleted without an entry would never be collected. */
static struct error *delete_some(struct op *op, struct maildrops *drops, struct account_id account,
	const struct maildrop_item *items, size_t count)
{
	struct arena *arena = &op->arena;
	uint64_t now_us = clock_realtime_us();
	struct slice bucket = key_shard(arena, account.uuid.bytes[15] % MAILDROP_DELETED_SHARDS,
		(uint32_t)(now_us / HOUR_US));
	struct slice entry = row_encode_in(
		arena, &maildrop_deleted_row, &(struct maildrop_deleted){account.uuid});
	struct mutations entries = {.arena = arena};
	struct mutations rows = {.arena = arena};
	for (size_t i = 0; i < count; i++) {
		mutations_put(&entries, &maildrop_deleted_table, bucket,
			key_id_row(arena, BUCKET_ENTRY, items[i].id.uuid), entry, now_us);
		delete_row(&rows, account, items[i].id);
	}
	TRY(engine_write(drops->engine, op, entries.items, entries.count, DURABLE));
	return engine_write(drops->engine, op, rows.items, rows.count, DURABLE);
}

struct error *maildrop_delete(struct op *op, struct maildrops *drops, struct account_id account,
	const struct maildrop_item *items, size_t count)
{
	struct error *err = NULL;
	for (size_t at = 0; at < count && !err; at += ROWS_AT_ONCE) {
		struct arena_mark mark = arena_mark(&op->arena);
		err = op_release(op, mark,
			delete_some(op, drops, account, items + at,
				MIN_OF(count - at, (size_t)ROWS_AT_ONCE)));
	}
	if (count)
		usage_invalidate(drops, account);
	return err;
}

struct round {
	struct maildrops *drops;
	bool (*goes_on)(void *context);
	void *context;
};

/* A damaged entry does not name the account whose message row must be deleted, so that message's
 * content is kept. */
static struct error *collect_some(struct op *op, struct maildrops *drops, struct slice bucket,
	const struct engine_row *entries, size_t count)
{
	struct blob_id contents[ROWS_AT_ONCE];
	size_t found = 0;
	struct mutations rows = {.arena = &op->arena};
	struct mutations receipts = {.arena = &op->arena};
	for (const struct engine_row *row = entries; row < entries + count; row++) {
		struct maildrop_deleted entry;
		struct message_id id;
		bucket_put_receipt(
			&receipts, &maildrop_deleted_table, bucket, row->key, row->version);
		struct error *err = row_decode(op, &maildrop_deleted_row, row->value, &entry);
		if (!err && !uuid_from_slice(slice_from(row->key, 1), &id.uuid))
			err = op_fail(op, ERR_CORRUPT, "a key has %zu bytes", row->key.len);
		if (engine_skip_damaged(op, &maildrop_deleted_table, err))
			continue;
		TRY(err);
		delete_row(&rows, (struct account_id){entry.account_id}, id);
		contents[found++].uuid = id.uuid;
	}
	TRY(engine_write(drops->engine, op, rows.items, rows.count, DURABLE_EVERYWHERE));
	TRY(held_contents_release(op, drops->store, contents, found));
	metric_add(&released, (int64_t)found);
	return engine_write(drops->engine, op, receipts.items, receipts.count, DURABLE);
}

static struct error *check_cancelled(struct op *op, const struct round *round)
{
	if (round->goes_on && !round->goes_on(round->context))
		return op_fail(op, ERR_CANCELLED, "the rest is deferred to the next round");
	return NULL;
}

static struct error *collect_bucket(struct op *op, const struct round *round, struct bucket_id id)
{
	struct bucket bucket;
	TRY(check_cancelled(op, round));
	TRY(bucket_read(op, round->drops->engine, &maildrop_deleted_table, id, &bucket));
	for (size_t at = 0; at < bucket.count; at += ROWS_AT_ONCE) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(check_cancelled(op, round));
		TRY(op_release(op, mark,
			collect_some(op, round->drops, bucket.partition, bucket.pending + at,
				MIN_OF(bucket.count - at, (size_t)ROWS_AT_ONCE))));
	}
	return NULL;
}

struct error *maildrops_collect(
	struct op *op, struct maildrops *drops, bool (*goes_on)(void *context), void *context)
{
	const struct round round = {drops, goes_on, context};
	uint32_t hour = (uint32_t)(clock_realtime_us() / HOUR_US);
	struct bucket_range range = {ALL_SHARDS, hour - MIN_OF(hour, OPEN_HOURS), hour + 1};
	struct bucket_id *ids;
	size_t count;
	if (!sites_are_settled(drops->engine->sites) || sites_are_cut(drops->engine->sites))
		return NULL;
	TRY(buckets_list(op, drops->engine, &deleted_list, &range, &ids, &count));
	for (size_t i = 0; i < count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, collect_bucket(op, &round, ids[i])));
	}
	range.end = range.open_from;
	return buckets_retire(op, drops->engine, &deleted_list, &range);
}
