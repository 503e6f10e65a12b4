/* Creates and frees the mail store, and gives access to its parts. */

#include "mail/snapshot/map.h"
#include "mail/store/internal.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/byte_cache.h"
#include "base/metric.h"
#include "mail/model/projections.h"
#include "mail/store/account/account_rows.h"
#include "mail/store/account/attribution.h"
#include "mail/store/messages/recent.h"
#include "mail/store/content/resend.h"
#include "storage/commit/sweep.h"

METRIC_GAUGE(summary_bytes, "summary_cache_bytes",
	"Bytes of summaries and message rows cached in memory");

struct mail_settings mail_settings = {.grace_ms = 86400 * 1000,
	.purge_after_ms = 7200 * 1000,
	.share_min_bytes = KIB(64),
	.keeps_vault = true,
	.watch_rate = 5000,
	.summary_cache_bytes = MIB(32),
	.compared_changes = 100000};

/* A larger summary, such as that of a message with very many parts, is not cached. */
#define SUMMARY_CACHED_MAX KIB(64)
#define LOCATION_CACHED_MAX KIB(1)

struct mail_store *mail_store_new(
	struct engine *engine, struct ledger *ledger, struct blob_store *blobs)
{
	static const struct commit_rules rules = {.describe = attribution_describe,
		.derive = derive_projections,
		.map = map_refresh,
		.undo = gc_add_candidates,
		.replay = account_rows_advance,
		.resend = resend_content,
		.count_arrivals = count_arrivals};
	struct mail_store *store = HEAP_NEW(struct mail_store);
	store->engine = engine;
	store->blobs = blobs;
	store->commit = commit_new(engine, ledger, &rules);
	commit_set_finisher(store->commit, finish_intents, store);
	store->summaries = byte_cache_new(
		mail_settings.summary_cache_bytes, SUMMARY_CACHED_MAX, &summary_bytes);
	store->places = byte_cache_new(
		mail_settings.summary_cache_bytes / 4, LOCATION_CACHED_MAX, &summary_bytes);
	store->recent = recent_markers_new();
	store->instance = uuid_random();
	store->opened_ns = clock_boottime_ns();
	store->own_helper = (struct mail_helper){.store = store, .parts = 1};
	mutex_init(&store->lock);
	mutex_init(&store->outbox_lock);
	hash_map_init(&store->copying);
	hash_map_init(&store->damaged);
	snapshot_cache_init(store);
	return store;
}

void mail_store_free(struct mail_store *store)
{
	if (!store)
		return;
	snapshot_cache_done(store);
	byte_cache_free(store->summaries);
	byte_cache_free(store->places);
	recent_markers_free(store->recent);
	commit_free(store->commit);
	hash_map_done(&store->copying);
	hash_map_done(&store->damaged);
	while (store->pending_candidate_count)
		free((void *)(uintptr_t)store->pending_candidates[--store->pending_candidate_count]
				.ptr);
	free(store->pending_candidates);
	free(store->uploads);
	mutex_done(&store->lock);
	mutex_done(&store->outbox_lock);
	free(store);
}

void mail_store_set_quota(struct mail_store *store, quota_lookup lookup, void *context)
{
	store->quota = lookup;
	store->quota_context = context;
}

void mail_store_listen(struct mail_store *store, mailbox_listener listener, void *context)
{
	commit_listen(store->commit, listener, context);
}

struct maildrops *mail_store_maildrops(struct mail_store *store)
{
	return store->maildrops;
}

bool mail_store_keeps_inline(const struct mail_store *store, uint64_t size)
{
	return blob_is_inline(blob_new_id(store->blobs, size));
}

struct commit *mail_store_commit(struct mail_store *store)
{
	return store->commit;
}

struct engine *mail_store_engine(struct mail_store *store)
{
	return store->engine;
}

struct blob_store *mail_store_blobs(struct mail_store *store)
{
	return store->blobs;
}

static struct error *read_has_unapplied(struct op *op, const struct head *head, void *context)
{
	bool *has_unapplied = context;
	*has_unapplied = head_has_changes_after(head, head->state.applied);
	return NULL;
}

struct error *account_has_unapplied(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_has_pending)
{
	*ret_has_pending = false;
	struct error *err = commit_end_lag(op, store->commit, account);
	if (!err)
		err = commit_read(op, store->commit, account, read_has_unapplied, ret_has_pending);
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

void count_running_copy(struct mail_store *store, struct account_id account, int change)
{
	AUTO_LOCK(&store->lock);
	intptr_t count = (intptr_t)hash_map_find(&store->copying, ID_SLICE(account)) + change;
	if (count)
		hash_map_put(&store->copying, ID_SLICE(account), (void *)count);
	else
		hash_map_remove(&store->copying, ID_SLICE(account));
}

bool is_copying(struct mail_store *store, struct account_id account)
{
	AUTO_LOCK(&store->lock);
	return hash_map_find(&store->copying, ID_SLICE(account)) != NULL;
}
