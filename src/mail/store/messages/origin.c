/* Looks up the origins of restored messages. */

#include "mail/store/messages/origin.h"

#include "base/world.h"
#include "mail/store/internal.h"

#define READ_BATCH 100
/* The limit on stored rows with the same INTERNALDATE that are compared, newest first. Each batch
 * of a restore compares them again, so the time grows with their square. */
#define COMPARED_MAX 10000

static struct error *read_batch(struct op *op, struct engine *engine, const struct message_id *ids,
	size_t count, struct message_id *ret_origins)
{
	struct engine_read reads[READ_BATCH];
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){&message_table, ID_SLICE(ids[i]),
			key_kind_row(&op->arena, MESSAGE_SUMMARY)};
	TRY(engine_get_many(engine, op, reads, count, READ_NORMAL));
	for (size_t i = 0; i < count; i++) {
		struct message_summary_columns summary;
		bool is_restored =
			reads[i].found &&
			!row_decode(op, &message_summary_row, reads[i].row.value, &summary) &&
			!uuid_is_nil(summary.origin_id);
		ret_origins[i].uuid = is_restored ? summary.origin_id : ids[i].uuid;
	}
	return NULL;
}

struct error *message_origins(struct op *op, struct mail_store *store, const struct message_id *ids,
	size_t count, struct message_id *ret_origins)
{
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t at = 0; at < count; at += BATCH_LIMIT(READ_BATCH))
		TRY(op_release(op, mark,
			read_batch(op, store->engine, ids + at,
				MIN_OF(count - at, BATCH_LIMIT(READ_BATCH)), ret_origins + at)));
	return NULL;
}

struct error *messages_find_by_origin(struct op *op, struct mail_store *store,
	struct account_id account, struct origin_query *queries, size_t count)
{
	const struct arena_mark mark = arena_mark(&op->arena);
	uint64_t *dates_us = ARENA_ARRAY(&op->arena, uint64_t, count + 1);
	struct date_page page;
	for (size_t i = 0; i < count; i++)
		dates_us[i] = queries[i].date_us;
	TRY(messages_at_dates(op, store, account, dates_us, count, COMPARED_MAX, &page));

	struct message_id *ids = ARENA_ARRAY(&op->arena, struct message_id, page.count + 1);
	struct message_id *origins = ARENA_ARRAY(&op->arena, struct message_id, page.count + 1);
	for (size_t i = 0; i < page.count; i++)
		ids[i] = page.items[i].key.message;
	TRY(message_origins(op, store, ids, page.count, origins));

	for (struct origin_query *query = queries; query < queries + count; query++) {
		query->found = false;
		for (size_t i = 0; i < page.count && !query->found; i++) {
			query->copy = page.items[i].key;
			query->found = query->copy.date_us == query->date_us &&
				       ID_EQUAL(origins[i], query->origin);
		}
	}
	arena_release(&op->arena, mark);
	return NULL;
}
