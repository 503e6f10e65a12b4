/* Opens the maildrops, and creates, finds and removes their accounts. */

#include "mail/maildrop/internal.h"

#include <stdlib.h>

#include "storage/engine/rows.h"
#include "mail/store/internal.h"
#include "storage/schema/consumer.h"

struct maildrops *maildrops_new(struct mail_store *store, bool records_usage)
{
	struct maildrops *drops = HEAP_NEW(struct maildrops);
	drops->store = store;
	drops->engine = mail_store_engine(store);
	drops->writer = uuid_random();
	drops->records_usage = records_usage;
	mutex_init(&drops->lock);
	store->maildrops = drops;
	store->maildrop_quota = maildrop_quota;
	return drops;
}

void maildrops_free(struct maildrops *drops)
{
	if (!drops)
		return;
	drops->store->maildrops = NULL;
	usage_forget_all(drops);
	hash_map_done(&drops->known);
	hash_map_done(&drops->changed);
	hash_map_done(&drops->incomplete);
	mutex_done(&drops->lock);
	free(drops);
}

struct error *maildrop_create(
	struct op *op, struct maildrops *drops, struct account_id account, struct slice address)
{
	const struct maildrop_owner owner = {.address = address};
	return rows_put(drops->engine, op, &maildrop_table, ID_SLICE(account),
		key_kind_row(&op->arena, MAILDROP_OWNER), &maildrop_owner_row, &owner,
		uuid_made_at_us(account.uuid));
}

struct error *maildrop_address(struct op *op, struct maildrops *drops, struct account_id account,
	struct slice *ret_address)
{
	struct slice key = key_kind_row(&op->arena, MAILDROP_OWNER);
	struct maildrop_owner owner;
	struct engine_row row;
	bool found;
	TRY(engine_get_or_relaxed(
		drops->engine, op, &maildrop_table, ID_SLICE(account), key, &found, &row));
	if (!found && drops->engine->has_remote_datacenters)
		TRY(engine_get(drops->engine, op, &maildrop_table, ID_SLICE(account), key,
			READ_EVERYWHERE, &found, &row));
	if (!found)
		return op_fail(op, ERR_NOT_FOUND, "no such account");
	TRY(row_decode(op, &maildrop_owner_row, row.value, &owner));
	*ret_address = owner.address;
	return NULL;
}

/* The owner row is deleted first. A delivery reads it again after writing its message, so either
 * the listing here finds that message or the delivery deletes it. */
struct error *maildrop_remove(
	struct op *op, struct maildrops *drops, struct account_id account, struct slice address)
{
	struct arena *arena = &op->arena;
	struct maildrop_listing listing;
	uint64_t version = MAX_OF(clock_realtime_us(), uuid_made_at_us(account.uuid) + 1);
	struct mutations rows = {.arena = arena};
	mutations_delete(&rows, &maildrop_table, ID_SLICE(account),
		key_kind_row(arena, MAILDROP_OWNER), version);
	TRY(engine_write(drops->engine, op, rows.items, rows.count, DURABLE_EVERYWHERE));
	TRY(list_messages(op, drops, account, LIST_EVERYWHERE, &listing));
	TRY(maildrop_delete(op, drops, account, listing.items, listing.count));

	/* An account id is never used again, so these deletes may have a version above any clock's
	 * time. */
	struct engine_rows weeks;
	TRY(engine_scan(drops->engine, op, &maildrop_table, ID_SLICE(account), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_EVERYWHERE, &weeks));
	rows = (struct mutations){.arena = arena};
	mutations_delete(&rows, &usage_table, usage_partition(arena, account, address),
		key_id_row(arena, 0, account.uuid), version + WEEK_US);
	for (size_t i = 0; i < weeks.count; i++)
		mutations_delete(&rows, &maildrop_table, ID_SLICE(account), weeks.rows[i].key,
			version + WEEK_US);
	return engine_write(drops->engine, op, rows.items, rows.count, DURABLE_EVERYWHERE);
}
