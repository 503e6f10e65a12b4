/* Looks up the origins of restored messages. */

#include "mail/store/messages/origin.h"

#include "base/world.h"
#include "mail/store/internal.h"

#define READ_BATCH 100
/* The limit on messages with the same INTERNALDATE that are compared, newest first. */
#define COMPARED_MAX 100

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

struct error *message_find_by_origin(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id origin, uint64_t date_us, bool *ret_found,
	struct date_key *ret_copy)
{
	const struct date_key later = {.date_us = date_us + 1};
	const struct date_query query = {.after = &later, .limit = COMPARED_MAX};
	struct message_id ids[COMPARED_MAX], origins[COMPARED_MAX];
	struct date_page page;
	size_t count = 0;
	TRY(messages_by_date(op, store, account, &query, &page));
	for (; count < page.count && page.items[count].key.date_us == date_us; count++)
		ids[count] = page.items[count].key.message;
	TRY(message_origins(op, store, ids, count, origins));
	*ret_found = false;
	for (size_t i = 0; i < count && !*ret_found; i++) {
		*ret_found = ID_EQUAL(origins[i], origin);
		*ret_copy = page.items[i].key;
	}
	return NULL;
}
