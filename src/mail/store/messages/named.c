#include "mail/store/messages/named.h"

#include "mail/store/messages/message_rows.h"

void put_message_name(struct mutations *out, struct account_id account, struct message_id message,
	uint64_t name_hash, struct uuid operation, uint64_t version)
{
	struct arena *arena = out->arena;
	struct message_name row = {.operation_id = operation};
	if (name_hash)
		mutations_put(out, &message_name_table, key_message_names(arena, name_hash),
			key_message_name(arena, account, message),
			row_encode_in(arena, &message_name_row, &row), version);
}

static struct error *take_name(
	struct op *op, const struct engine_row *row, struct named_message *ret_message)
{
	struct message_name name;
	struct reader key = reader_of(slice_from(row->key, 1));
	TRY(row_decode(op, &message_name_row, row->value, &name));
	ret_message->operation = name.operation_id;
	if (uuid_from_slice(reader_bytes(&key, sizeof(struct uuid)), &ret_message->account.uuid) &&
		uuid_from_slice(key.rest, &ret_message->id.uuid))
		return NULL;
	return op_fail(
		op, ERR_CORRUPT, "a row of message_name has a key of %zu bytes", row->key.len);
}

static bool is_listed(const struct named_message *messages, size_t count, struct message_id id)
{
	for (size_t i = 0; i < count; i++)
		if (ID_EQUAL(messages[i].id, id))
			return true;
	return false;
}

struct error *messages_named(struct op *op, struct mail_store *store, uint64_t name_hash,
	const struct account_id *account, size_t most, struct named_message **ret_messages,
	size_t *ret_count)
{
	struct message_id highest;
	struct slice from = SLICE_NONE, to = SLICE_NONE, partitions[2];
	memset(&highest, 0xff, sizeof(highest)); /* above every UUID */
	if (account) {
		from = key_message_name(&op->arena, *account, (struct message_id){0});
		to = key_message_name(&op->arena, *account, highest);
	}
	const size_t count = keys_message_names(&op->arena, name_hash, partitions);
	*ret_messages = NULL;
	*ret_count = 0;
	for (size_t i = 0; i < count && *ret_count < most; i++) {
		struct engine_rows rows;
		TRY(engine_scan(store->engine, op, &message_name_table, partitions[i], from, to,
			most - *ret_count, true, READ_NORMAL, &rows));
		for (const struct engine_row *row = rows.rows; row != rows.rows + rows.count;
			row++) {
			struct named_message named;
			struct error *err = take_name(op, row, &named);
			if (err && !engine_skip_damaged(op, &message_name_table, err))
				return err;
			if (!err && !is_listed(*ret_messages, *ret_count, named.id))
				*ARENA_PUSH(&op->arena, *ret_messages, *ret_count) = named;
		}
	}
	return NULL;
}

static struct error *read_location(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct reader *places,
	struct located_message *ret_place, bool *ret_found)
{
	struct message *messages;
	size_t count = 0;
	struct uid_set uid = {.arena = &op->arena};
	uuid_from_slice(reader_bytes(places, sizeof(struct uuid)), &ret_place->mailbox.uuid);
	uid_set_add(&uid, reader_u32(places));
	struct error *err = read_messages(
		op, store, account, NULL, ret_place->mailbox, &uid, &messages, &count);
	*ret_found = !err && count && ID_EQUAL(messages[0].id, id);
	if (*ret_found)
		ret_place->message = messages[0];
	/* The mailbox was deleted. */
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

struct error *message_locations(struct op *op, struct mail_store *store, struct account_id account,
	struct message_id id, size_t most, struct located_message **ret_places, size_t *ret_count)
{
	struct message_rows rows = {0};
	*ret_places = ARENA_ARRAY(&op->arena, struct located_message, most + 1);
	*ret_count = 0;
	struct error *err = message_rows_now(op, store, account, id, &rows);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	struct reader places = reader_of(buf_as_slice(&rows.places));
	while (places.rest.len && !places.failed && *ret_count < most) {
		bool found;
		TRY(read_location(
			op, store, account, id, &places, &(*ret_places)[*ret_count], &found));
		*ret_count += found;
	}
	return NULL;
}
