/* Caches, claims and stores the \Recent markers: see recent.h. */

#include "mail/store/messages/recent.h"

#include <stdlib.h>

#include "base/world.h"
#include "mail/store/internal.h"
#include "storage/schema/recent.h"

/* Beyond this many cached markers, those that are already stored are evicted. */
#define CACHED_MAX BATCH_LIMIT(100000)
#define FLUSH_BATCH BATCH_LIMIT(256)

struct marker {
	struct mailbox_id mailbox;
	uint32_t first_uid;
	uint64_t version;
};

struct recent_markers {
	struct mutex lock;
	struct hash_map cached;  /* mailbox_id -> struct marker, owned */
	struct hash_map pending; /* like `cached`, for markers not stored yet; borrowed */
};

struct recent_markers *recent_markers_new(void)
{
	struct recent_markers *markers = HEAP_NEW(struct recent_markers);
	mutex_init(&markers->lock);
	return markers;
}

static void drop_stored(struct recent_markers *markers)
{
	struct hash_map kept = {0};
	struct hash_cursor cursor = {0};
	struct slice key;
	void *marker;
	while (hash_map_next(&markers->cached, &cursor, &key, &marker))
		if (hash_map_find(&markers->pending, key))
			hash_map_put(&kept, key, marker);
		else
			free(marker);
	hash_map_done(&markers->cached);
	markers->cached = kept;
}

void recent_markers_free(struct recent_markers *markers)
{
	hash_map_free_values(&markers->cached, free);
	hash_map_done(&markers->pending);
	mutex_done(&markers->lock);
	free(markers);
}

/* The caller holds the lock. */
static struct marker *marker_of(struct recent_markers *markers, struct mailbox_id mailbox)
{
	struct marker *marker = hash_map_find(&markers->cached, ID_SLICE(mailbox));
	if (marker)
		return marker;
	if (markers->cached.count >= CACHED_MAX + markers->pending.count)
		drop_stored(markers);
	marker = HEAP_NEW(struct marker);
	*marker = (struct marker){.mailbox = mailbox, .first_uid = 1};
	hash_map_put(&markers->cached, ID_SLICE(mailbox), marker);
	return marker;
}

/* Returns the cached marker's UID, or 0 if it is not cached. */
static uint32_t cached_uid(struct recent_markers *markers, struct mailbox_id mailbox)
{
	AUTO_LOCK(&markers->lock);
	const struct marker *marker = hash_map_find(&markers->cached, ID_SLICE(mailbox));
	return marker ? marker->first_uid : 0;
}

bool recent_marker_is_loaded(struct mail_store *store, struct mailbox_id mailbox)
{
	return cached_uid(store->recent, mailbox) != 0;
}

static struct error *current_uid(struct op *op, struct mail_store *store, struct mailbox_id mailbox,
	uint32_t uidnext, uint32_t *ret_uid)
{
	struct recent_marker stored = {0};
	struct engine_row row;
	bool found = false;
	*ret_uid = cached_uid(store->recent, mailbox);
	if (*ret_uid >= uidnext || (*ret_uid && !store->engine->is_shared))
		return NULL;
	if (uidnext > 1)
		TRY(engine_get(store->engine, op, &recent_table, key_id(&op->arena, mailbox.uuid),
			key_kind_row(&op->arena, 0), READ_RELAXED, &found, &row));
	/* A damaged marker counts as missing, and the next claim replaces it. */
	if (found && !row.is_damaged)
		TRY(row_decode(op, &recent_marker_row, row.value, &stored));
	AUTO_LOCK(&store->recent->lock);
	struct marker *marker = marker_of(store->recent, mailbox);
	marker->first_uid = MAX_OF(marker->first_uid, stored.first_uid);
	marker->version = MAX_OF(marker->version, found ? row.version : 0);
	*ret_uid = marker->first_uid;
	return NULL;
}

struct error *recent_marker_load(
	struct op *op, struct mail_store *store, struct mailbox_id mailbox, uint32_t uidnext)
{
	uint32_t uid;
	return current_uid(op, store, mailbox, uidnext, &uid);
}

/* Raises the \Recent marker to `uid`, and returns its previous value. */
static uint32_t claim_below(struct mail_store *store, const struct snapshot *snapshot, uint32_t uid)
{
	struct mailbox_id mailbox = snapshot_mailbox(snapshot);
	AUTO_LOCK(&store->recent->lock);
	struct marker *marker = marker_of(store->recent, mailbox);
	uint32_t first_uid = marker->first_uid;
	if (first_uid < uid) {
		marker->first_uid = uid;
		marker->version = MAX_OF(marker->version + 1, snapshot_highest_modseq(snapshot));
		hash_map_put(&store->recent->pending, ID_SLICE(mailbox), marker);
	}
	return first_uid;
}

uint32_t recent_marker_take(struct mail_store *store, const struct snapshot *snapshot, bool claims)
{
	if (claims)
		return claim_below(store, snapshot, snapshot_uidnext(snapshot));
	uint32_t uid = cached_uid(store->recent, snapshot_mailbox(snapshot));
	return uid ? uid : 1;
}

void recent_marker_raise(struct mail_store *store, const struct snapshot *snapshot, uint32_t uid)
{
	claim_below(store, snapshot, uid);
}

struct error *mailbox_count_recent(struct op *op, struct mail_store *store,
	struct account_id account, const struct mailbox_status *status, uint32_t *ret_count)
{
	struct snapshot *snapshot;
	uint32_t first_uid;
	*ret_count = 0;
	if (!status->messages)
		return NULL;
	TRY(current_uid(op, store, status->id, status->uidnext, &first_uid));
	if (first_uid >= status->uidnext)
		return NULL;
	*ret_count = status->messages;
	if (first_uid == 1)
		return NULL;
	TRY(mailbox_snapshot(op, store, account, status->id, &snapshot));
	/* The snapshot may be newer than the status. */
	*ret_count = snapshot_lower_bound(snapshot, status->uidnext) -
		     snapshot_lower_bound(snapshot, first_uid);
	snapshot_unref(snapshot);
	return NULL;
}

static size_t copy_pending(struct arena *arena, struct recent_markers *markers, struct marker **ret)
{
	struct hash_cursor cursor = {0};
	size_t count = 0;
	void *marker;
	AUTO_LOCK(&markers->lock);
	if (!markers->pending.count)
		return 0;
	*ret = ARENA_ARRAY(arena, struct marker, markers->pending.count);
	while (hash_map_next(&markers->pending, &cursor, NULL, &marker))
		(*ret)[count++] = *(struct marker *)marker;
	return count;
}

static struct error *store_batch(
	struct op *op, struct mail_store *store, const struct marker *batch, size_t count)
{
	struct mutations rows = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++) {
		const struct recent_marker row = {.first_uid = batch[i].first_uid};
		mutations_put(&rows, &recent_table, key_id(&op->arena, batch[i].mailbox.uuid),
			key_kind_row(&op->arena, 0),
			row_encode_in(&op->arena, &recent_marker_row, &row), batch[i].version);
	}
	TRY(engine_write(store->engine, op, rows.items, rows.count, RELAXED));
	AUTO_LOCK(&store->recent->lock);
	struct hash_map *pending = &store->recent->pending;
	for (size_t i = 0; i < count; i++) {
		const struct marker *now = hash_map_find(pending, ID_SLICE(batch[i].mailbox));
		if (now && now->version == batch[i].version)
			hash_map_remove(pending, ID_SLICE(batch[i].mailbox));
	}
	return NULL;
}

struct error *recent_markers_flush(struct op *op, struct mail_store *store)
{
	struct marker *markers = NULL;
	size_t count = copy_pending(&op->arena, store->recent, &markers);
	for (size_t at = 0; at < count; at += FLUSH_BATCH)
		TRY(store_batch(op, store, markers + at, MIN_OF(count - at, FLUSH_BATCH)));
	return NULL;
}

void recent_marker_remove(struct mutations *out, struct mailbox_id mailbox, uint64_t version)
{
	mutations_delete(out, &recent_table, key_id(out->arena, mailbox.uuid),
		key_kind_row(out->arena, 0), version);
}
