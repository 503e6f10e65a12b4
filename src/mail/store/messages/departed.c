#include "mail/store/messages/departed.h"

#include "mail/store/messages/message_rows.h"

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
	return NULL;
}
