/* Shares catalogs between threads, and drops the least recently used. Users who can see the same
 * folders of an account share one catalog. */

#include <stdlib.h>

#include "base/metric.h"
#include "mail/catalog/catalog_private.h"

#define OPEN_ATTEMPTS 4
#define GONE_COPIES_KEPT 10000

METRIC_GAUGE(cached_bytes, "catalog_cache_bytes", "Bytes of message lists cached for JMAP");

uint64_t catalog_cache_bytes = MIB(512);

struct catalogs {
	struct mail_store *store;
	struct mutex lock;
	struct hash_map by_key;
	struct catalog *newest, *oldest;
	size_t bytes;
};

struct catalogs *catalogs_new(struct mail_store *store)
{
	struct catalogs *catalogs = HEAP_NEW(struct catalogs);
	catalogs->store = store;
	mutex_init(&catalogs->lock);
	return catalogs;
}

static void unlink_catalog(struct catalogs *catalogs, const struct catalog *catalog)
{
	*(catalog->newer ? &catalog->newer->older : &catalogs->newest) = catalog->older;
	*(catalog->older ? &catalog->older->newer : &catalogs->oldest) = catalog->newer;
}

static void set_bytes(struct catalog *catalog, size_t bytes)
{
	metric_add(&cached_bytes, (int64_t)bytes - (int64_t)catalog->bytes);
	catalog->catalogs->bytes += bytes - catalog->bytes;
	catalog->bytes = bytes;
}

static void drop(struct catalogs *catalogs, struct catalog *catalog)
{
	set_bytes(catalog, 0);
	unlink_catalog(catalogs, catalog);
	hash_map_remove(&catalogs->by_key, slice_of(&catalog->key, sizeof(catalog->key)));
	contents_done(&catalog->contents);
	mutex_done(&catalog->lock);
	free(catalog);
}

void catalogs_free(struct catalogs *catalogs)
{
	if (!catalogs)
		return;
	for (struct catalog *catalog = catalogs->newest, *older; catalog; catalog = older) {
		older = catalog->older;
		drop(catalogs, catalog);
	}
	hash_map_done(&catalogs->by_key);
	mutex_done(&catalogs->lock);
	free(catalogs);
}

static struct catalog *acquire(struct catalogs *catalogs, struct catalog_key key)
{
	AUTO_LOCK(&catalogs->lock);
	struct catalog *catalog = hash_map_find(&catalogs->by_key, slice_of(&key, sizeof(key)));
	if (catalog) {
		unlink_catalog(catalogs, catalog);
	} else {
		catalog = HEAP_NEW(struct catalog);
		*catalog = (struct catalog){.catalogs = catalogs,
			.store = catalogs->store,
			.owner = key.owner,
			.key = key};
		mutex_init(&catalog->lock);
		contents_init(&catalog->contents);
		hash_map_put(&catalogs->by_key, slice_of(&key, sizeof(key)), catalog);
	}
	catalog->newer = NULL;
	catalog->older = catalogs->newest;
	*(catalogs->newest ? &catalogs->newest->newer : &catalogs->oldest) = catalog;
	catalogs->newest = catalog;
	catalog->users++;
	return catalog;
}

/* The most recently used catalog stays cached even if it alone exceeds the limit. */
void catalog_close(struct catalog **pointer)
{
	struct catalog *catalog = *pointer;
	if (!catalog)
		return;
	struct catalogs *catalogs = catalog->catalogs;
	size_t bytes = contents_bytes(&catalog->contents);
	*pointer = NULL;
	mutex_unlock(&catalog->lock);
	AUTO_LOCK(&catalogs->lock);
	catalog->users--;
	set_bytes(catalog, bytes);
	for (struct catalog *old = catalogs->oldest, *newer;
		catalogs->bytes > catalog_cache_bytes && old->newer; old = newer) {
		newer = old->newer;
		if (!old->users)
			drop(catalogs, old);
	}
}

/* Loads the catalog or brings it up to date. If it is not loaded afterwards, the caller must try
 * again. */
static struct error *update(struct op *op, struct catalog *catalog, struct acl_user reader)
{
	const struct catalog_contents *contents = &catalog->contents;
	struct catalog_head head;
	catalog->is_loaded &= contents->gone_count <= GONE_COPIES_KEPT + contents->copy_count / 2;
	TRY(catalog_head_read(op, catalog->store, catalog->owner, reader,
		catalog->is_loaded ? catalog->account_modseq : 0, &head));
	if (!catalog->is_loaded && head.state.basis == catalog->key.basis) {
		TRY(catalog_load(op, catalog, &head));
		op_require_fresh_reads(op);
		/* Until it has followed the log, the catalog matches no MODSEQ. */
		catalog->is_loaded = false;
		TRY(catalog_head_read(op, catalog->store, catalog->owner, reader,
			catalog->account_modseq, &head));
		catalog->is_loaded = true;
	}
	catalog->is_loaded &= head.state.basis == catalog->key.basis;
	return catalog->is_loaded ? catalog_follow(op, catalog, &head) : NULL;
}

struct error *catalog_open(struct op *op, struct catalogs *catalogs, struct account_id owner,
	struct acl_user reader, struct catalog **ret_catalog)
{
	for (int attempt = 0; attempt < OPEN_ATTEMPTS; attempt++) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct catalog_state state;
		TRY(catalog_read_state(op, catalogs->store, owner, reader, &state));
		struct catalog *catalog = acquire(catalogs,
			(struct catalog_key){owner, state.basis, ID_EQUAL(owner, reader.account)});
		mutex_lock(&catalog->lock);
		struct error *err = op_release(op, mark, update(op, catalog, reader));
		if (!err && catalog->is_loaded) {
			*ret_catalog = catalog;
			return NULL;
		}
		catalog_close(&catalog);
		TRY(err);
	}
	return op_fail(
		op, ERR_UNAVAILABLE, "the account keeps changing while its messages are read");
}
