/* Counts what a maildrop holds, for quotas and for `holdfastctl usage`. Every figure comes from a
 * listing, so none can drift. */

#include "mail/maildrop/internal.h"

#include <stdlib.h>

#include "storage/engine/rows.h"
#include "storage/engine/sites.h"
#include "mail/store/internal.h"
#include "storage/schema/consumer.h"

/* A quota check misses the deliveries of other nodes for at most this long. */
#define KNOWN_NS (10 * NS_PER_S)
#define KNOWN_MAX 10000

struct known_usage {
	uint64_t bytes, count;
	uint64_t until_ns;
};

/* The caller must hold the lock, or be the only remaining user of `drops`. */
void usage_forget_all(struct maildrops *drops)
{
	hash_map_free_values(&drops->known, free);
}

static void mark(struct maildrops *drops, struct hash_map *set, struct account_id account)
{
	AUTO_LOCK(&drops->lock);
	if (drops->records_usage)
		hash_map_put(set, ID_SLICE(account), drops);
}

void usage_add(struct maildrops *drops, struct account_id account, uint64_t size)
{
	mark(drops, &drops->changed, account);
	AUTO_LOCK(&drops->lock);
	struct known_usage *known = hash_map_find(&drops->known, ID_SLICE(account));
	if (known) {
		known->bytes += size;
		known->count++;
	}
}

void usage_invalidate(struct maildrops *drops, struct account_id account)
{
	mark(drops, &drops->changed, account);
	AUTO_LOCK(&drops->lock);
	free(hash_map_remove(&drops->known, ID_SLICE(account)));
}

static bool cache_find(struct maildrops *drops, struct account_id account, struct quota *quota)
{
	AUTO_LOCK(&drops->lock);
	const struct known_usage *known = hash_map_find(&drops->known, ID_SLICE(account));
	if (!known || clock_monotonic_ns() >= known->until_ns)
		return false;
	quota->used_bytes = known->bytes;
	quota->used_count = known->count;
	return true;
}

static void cache_put(struct maildrops *drops, struct account_id account, const struct quota *quota)
{
	struct known_usage *known = HEAP_NEW(struct known_usage);
	*known = (struct known_usage){
		quota->used_bytes, quota->used_count, clock_monotonic_ns() + KNOWN_NS};
	AUTO_LOCK(&drops->lock);
	if (drops->known.count >= KNOWN_MAX)
		usage_forget_all(drops);
	free(hash_map_put(&drops->known, ID_SLICE(account), known));
}

static uint64_t total_size(const struct maildrop_listing *listing)
{
	uint64_t bytes = 0;
	for (size_t i = 0; i < listing->count; i++)
		bytes += listing->items[i].size;
	return bytes;
}

struct error *maildrop_quota(struct op *op, struct mail_store *store, struct account_id account,
	bool is_for_limit, bool may_be_cached, struct quota *ret_quota)
{
	struct maildrops *drops = store->maildrops;
	struct maildrop_listing listing;
	struct slice address;
	*ret_quota = (struct quota){0};
	TRY(maildrop_address(op, drops, account, &address));
	if (store->quota)
		TRY(store->quota(op, store->quota_context, account, address,
			&ret_quota->limit_bytes, &ret_quota->limit_count));
	if (is_for_limit && !ret_quota->limit_bytes && !ret_quota->limit_count)
		return NULL;
	if (may_be_cached && cache_find(drops, account, ret_quota))
		return NULL;
	/* Before a delivery is refused, the messages are listed again, so that deletes in other
	 * data centres count. */
	TRY(list_messages(op, drops, account,
		may_be_cached ? LIST_HERE : LIST_EVERYWHERE_IF_POSSIBLE, &listing));
	ret_quota->used_bytes = total_size(&listing);
	ret_quota->used_count = listing.count;
	cache_put(drops, account, ret_quota);
	return NULL;
}

struct slice usage_partition(struct arena *arena, struct account_id account, struct slice address)
{
	return key_usage(arena, account, slice_from(address, slice_find_char(address, '@') + 1));
}

static struct error *record(struct op *op, struct maildrops *drops, struct account_id account)
{
	struct maildrop_listing listing;
	struct slice address;
	uint64_t version = clock_realtime_us(); /* the count that starts last wins */
	struct error *err = maildrop_address(op, drops, account, &address);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	TRY(maildrop_list(op, drops, account, &listing));
	if (listing.is_local)
		mark(drops, &drops->incomplete, account);
	const struct usage usage = {
		.modseq = version, .bytes = total_size(&listing), .messages = listing.count};
	return rows_put(drops->engine, op, &usage_table,
		usage_partition(&op->arena, account, address),
		key_id_row(&op->arena, 0, account.uuid), &usage_row, &usage, version);
}

static struct hash_map take_due(struct maildrops *drops)
{
	bool is_cut = sites_are_cut(drops->engine->sites);
	struct hash_cursor cursor = {0};
	struct slice account;
	AUTO_LOCK(&drops->lock);
	struct hash_map due = drops->changed;
	hash_map_init(&drops->changed);
	if (is_cut)
		return due;
	while (hash_map_next(&drops->incomplete, &cursor, &account, NULL))
		hash_map_put(&due, account, drops);
	hash_map_done(&drops->incomplete);
	hash_map_init(&drops->incomplete);
	return due;
}

struct error *maildrops_record_usage(
	struct op *op, struct maildrops *drops, bool (*goes_on)(void *context), void *context)
{
	struct hash_map due = take_due(drops);
	struct hash_cursor cursor = {0};
	struct error *first = NULL;
	struct slice key;
	while (hash_map_next(&due, &cursor, &key, NULL)) {
		struct account_id account;
		LOAD(&account.uuid, key, 0);
		struct arena_mark before = arena_mark(&op->arena);
		struct error *err =
			op_time_left_ns(op) && (!goes_on || goes_on(context))
				? record(op, drops, account)
				: op_fail(op, ERR_CANCELLED, "deferred to the next round");
		if (err)
			mark(drops, &drops->changed, account);
		if (err && !first)
			first = op_release(op, before, err);
		else
			arena_release(&op->arena, before);
	}
	hash_map_done(&due);
	return first;
}
