/* The signer's cache of parsed keys. It also remembers the domains that have no key. */

#include <stdlib.h>

#include "base/clock.h"
#include "mta/mailauth/signer_private.h"

#define CACHED_DOMAINS_MAX 10000

struct cached_keys {
	struct signing_keys keys;
	uint64_t expires_ns;
};

void signing_keys_done(struct signing_keys *keys)
{
	/* OpenSSL counts references atomically, but ThreadSanitizer sees only this lock. */
	static struct mutex releasing = MUTEX_INIT;
	AUTO_LOCK(&releasing);
	for (size_t i = 0; i < keys->count; i++)
		EVP_PKEY_free(keys->items[i].key);
	keys->count = 0;
}

static struct signing_keys share(const struct signing_keys *keys)
{
	for (size_t i = 0; i < keys->count; i++)
		EVP_PKEY_up_ref(keys->items[i].key);
	return *keys;
}

static void entry_free(void *value)
{
	struct cached_keys *entry = value;
	if (entry)
		signing_keys_done(&entry->keys);
	free(entry);
}

struct dkim_signer *dkim_signer_new(struct engine *engine)
{
	struct dkim_signer *signer = HEAP_NEW(struct dkim_signer);
	signer->engine = engine;
	mutex_init(&signer->lock);
	return signer;
}

void dkim_signer_free(struct dkim_signer *signer)
{
	if (!signer)
		return;
	hash_map_free_values(&signer->cache, entry_free);
	mutex_done(&signer->lock);
	free(signer);
}

void key_cache_forget(struct dkim_signer *signer, struct slice domain)
{
	AUTO_LOCK(&signer->lock);
	signer->generation++;
	entry_free(hash_map_remove(&signer->cache, domain));
}

static bool find(struct dkim_signer *signer, struct slice domain, uint64_t now_ns,
	struct signing_keys *ret_keys, uint64_t *ret_generation)
{
	AUTO_LOCK(&signer->lock);
	const struct cached_keys *entry = hash_map_find(&signer->cache, domain);
	*ret_generation = signer->generation;
	if (!entry || entry->expires_ns <= now_ns)
		return false;
	*ret_keys = share(&entry->keys);
	return true;
}

struct error *key_cache_get(struct op *op, struct dkim_signer *signer, struct slice domain,
	struct signing_keys *ret_keys)
{
	uint64_t now_ns = clock_monotonic_ns(), generation;
	if (find(signer, domain, now_ns, ret_keys, &generation))
		return NULL;
	TRY(dkim_keys_load(op, signer->engine, domain, ret_keys));
	AUTO_LOCK(&signer->lock);
	/* If the keys changed during the read, the result may be stale and is not cached. */
	if (generation != signer->generation)
		return NULL;
	if (signer->cache.count >= CACHED_DOMAINS_MAX) {
		hash_map_free_values(&signer->cache, entry_free);
		hash_map_init(&signer->cache);
	}
	struct cached_keys *entry = HEAP_NEW(struct cached_keys);
	entry->keys = share(ret_keys);
	entry->expires_ns = now_ns + DKIM_CACHE_LIFETIME_S * NS_PER_S;
	entry_free(hash_map_put(&signer->cache, domain, entry));
	return NULL;
}
