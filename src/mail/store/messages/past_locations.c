#include "mail/store/messages/past_locations.h"

#include "mail/store/messages/message_rows.h"

struct past_locations {
	struct mail_store *store;
	struct pending_changes pending;
};

struct error *past_locations_open(struct op *op, struct mail_store *store,
	struct account_id account, struct past_locations **ret_past)
{
	struct account_static state;
	TRY(commit_read_state(op, store->commit, account, &state));

	struct past_locations *past = ARENA_NEW(&op->arena, struct past_locations);
	past->store = store;
	struct error *err = pending_changes_find(op, store, account, &state, &past->pending);
	if (err)
		past_locations_close(past);
	else
		*ret_past = past;
	return err;
}

void past_locations_close(struct past_locations *past)
{
	if (past)
		hash_map_done(&past->pending.last);
}

struct error *past_locations_find(struct op *op, const struct past_locations *past,
	struct message_id id, uint64_t modseq, struct uuid **ret_mailboxes, size_t *ret_count)
{
	struct message_rows rows;
	TRY(message_rows_read(op, past->store, &past->pending, id, &rows));

	struct uuid *mailboxes = ARENA_ARRAY(&op->arena, struct uuid, rows.location_count + 1);
	size_t count = 0;
	for (size_t i = 0; i < rows.location_count; i++) {
		const struct engine_row *row = &rows.locations[i];
		struct message_location location;
		TRY(row_decode(op, &message_location_row, row->value, &location));
		if (location.modseq < modseq)
			count += uuid_from_slice(slice_range(row->key, 1, 1 + sizeof(struct uuid)),
				&mailboxes[count]);
	}
	if (rows.has_gone && rows.gone.modseq > modseq)
		mailboxes[count++] = rows.gone.mailbox_id;

	*ret_mailboxes = mailboxes;
	*ret_count = count;
	return NULL;
}
