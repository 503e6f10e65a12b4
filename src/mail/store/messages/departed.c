#include "mail/store/messages/departed.h"

#include "mail/store/messages/message_rows.h"
#include "storage/schema/mail_search.h"

struct error *messages_drop_recalled(struct op *op, struct mail_store *store,
	struct account_id account, struct message *messages, size_t *inout_count)
{
	const size_t count = *inout_count;
	if (!count)
		return NULL;
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count);
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){&recalled_table, ID_SLICE(account),
			key_id_row(&op->arena, 0, messages[i].id.uuid)};
	TRY(engine_get_many(store->engine, op, reads, count, READ_NORMAL));

	*inout_count = 0;
	for (size_t i = 0; i < count; i++)
		if (!reads[i].found)
			messages[(*inout_count)++] = messages[i];
	return NULL;
}

struct error *message_find_departed(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, uint64_t since_us,
	struct message *ret_message)
{
	struct message_rows rows;
	TRY(message_rows_now(op, store, account, id, &rows));
	if (!rows.has_gone || !uuid_equal(rows.gone.account_id, account.uuid) ||
		deleted_at(&rows.gone) < since_us || rows.gone.state == GONE_PURGED)
		return op_fail(op, ERR_NOT_FOUND, "no such message");
	*ret_message =
		(struct message){.id = id, .blob_id.uuid = rows.gone.blob_id, .is_expunged = true};
	size_t count = 1;
	TRY(messages_drop_recalled(op, store, account, ret_message, &count));
	return count ? NULL : op_fail(op, ERR_NOT_FOUND, "no such message");
}
