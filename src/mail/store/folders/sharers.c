#include "mail/store/internal.h"

#include "base/clock.h"
#include "storage/schema/content.h"

/* Blob references record which messages share a blob. Each is stored twice under the blob's id, in
 * two tables, and either row protects the blob from garbage collection. See
 * docs/decisions/0051-share-content-within-one-delivery.md. */

static const struct {
	const struct table *table;
	uint8_t kind;
} reference_tables[] = {{&blob_ref_table, 0}, {&message_table, MESSAGE_SHARER}};

static void put_references(struct mutations *out, size_t count, struct account_id account,
	struct message_id message, struct blob_id blob, uint64_t version)
{
	struct arena *arena = out->arena;
	struct blob_ref ref = {.account_id = account.uuid};
	for (size_t i = 0; i < count; i++)
		mutations_put(out, reference_tables[i].table, key_id(arena, blob.uuid),
			key_id_row(arena, reference_tables[i].kind, message.uuid),
			row_encode_in(arena, &blob_ref_row, &ref), version);
}

void put_blob_references(struct mutations *out, struct account_id account,
	struct message_id message, struct blob_id blob, uint64_t version)
{
	put_references(out, ARRAY_SIZE(reference_tables), account, message, blob, version);
}

void put_blob_ref(struct mutations *out, struct account_id account, struct message_id message,
	struct blob_id blob, uint64_t version)
{
	put_references(out, 1, account, message, blob, version);
}

void delete_sharer(
	struct mutations *out, struct message_id message, struct blob_id blob, uint64_t version)
{
	for (size_t i = 0; i < ARRAY_SIZE(reference_tables); i++)
		mutations_delete(out, reference_tables[i].table, key_id(out->arena, blob.uuid),
			key_id_row(out->arena, reference_tables[i].kind, message.uuid), version);
}

struct error *sharer_is_recorded(struct op *op, struct engine *engine, struct blob_id blob,
	struct message_id message, bool *ret_is)
{
	struct engine_row row;
	*ret_is = true;
	for (size_t i = 0; i < ARRAY_SIZE(reference_tables) && *ret_is; i++)
		TRY(engine_get(engine, op, reference_tables[i].table, key_id(&op->arena, blob.uuid),
			key_id_row(&op->arena, reference_tables[i].kind, message.uuid), READ_NORMAL,
			ret_is, &row));
	return NULL;
}

struct error *sharer_record(struct op *op, struct engine *engine, struct blob_id blob,
	struct message_id message, struct account_id account)
{
	struct mutations rows = {.arena = &op->arena};
	put_blob_references(&rows, account, message, blob, clock_realtime_us());
	return engine_write(engine, op, rows.items, rows.count, DURABLE);
}

struct error *sharers_protect_blob(
	struct op *op, struct engine *engine, struct blob_id blob, struct account_id account)
{
	return sharer_record(op, engine, blob, (struct message_id){blob.uuid}, account);
}

static struct error *add_sharer(struct op *op, struct slice key, struct sharers *sharers)
{
	struct message_id message;
	if (!uuid_from_slice(slice_from(key, 1), &message.uuid))
		return op_fail(op, ERR_CORRUPT, "a reference has a key of %zu bytes", key.len);
	for (size_t i = 0; i < sharers->count; i++)
		if (ID_EQUAL(sharers->messages[i], message))
			return NULL;
	sharers->messages[sharers->count++] = message;
	return NULL;
}

struct error *sharers_list(struct op *op, struct engine *engine, struct blob_id blob, size_t most,
	struct sharers *ret_sharers)
{
	struct arena *arena = &op->arena;
	struct sharers sharers = {0};
	for (size_t i = 0; i < ARRAY_SIZE(reference_tables) && sharers.count < most; i++) {
		struct engine_rows rows;
		TRY(engine_scan(engine, op, reference_tables[i].table, key_id(arena, blob.uuid),
			key_kind_row(arena, reference_tables[i].kind),
			key_kind_row(arena, reference_tables[i].kind + 1), most, false, READ_NORMAL,
			&rows));
		sharers.messages = arena_grow(arena, sharers.messages,
			sharers.count * sizeof(struct message_id),
			(sharers.count + rows.count + 1) * sizeof(struct message_id));
		for (size_t j = 0; j < rows.count && sharers.count < most; j++)
			TRY(add_sharer(op, rows.rows[j].key, &sharers));
	}
	*ret_sharers = sharers;
	return NULL;
}
