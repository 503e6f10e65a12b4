#pragma once

/* What the signer, its cache and the key store share. */

#include "base/hash_map.h"
#include "base/sync.h"
#include "mta/mailauth/crypto.h"
#include "mta/mailauth/keys.h"

struct dkim_signer {
	struct engine *engine;
	struct mutex lock;     /* guards the next two members */
	struct hash_map cache; /* domain name to struct cached_keys */
	uint64_t generation;   /* counts the changes made on this node */
};

struct signing_key {
	char selector[DKIM_SELECTOR_MAX + 1];
	enum dkim_algorithm algorithm;
	EVP_PKEY *key;
};

/* At most one key of each algorithm is active. */
struct signing_keys {
	struct signing_key items[2];
	size_t count;
};

/* Reads and parses the active keys. A domain that is not ours has none. */
MUST_CHECK struct error *dkim_keys_load(
	struct op *op, struct engine *engine, struct slice domain, struct signing_keys *ret_keys);

/* Like dkim_keys_load(), but reads through the cache. */
MUST_CHECK struct error *key_cache_get(struct op *op, struct dkim_signer *signer,
	struct slice domain, struct signing_keys *ret_keys);

/* Releases the keys from dkim_keys_load() or key_cache_get(). */
void signing_keys_done(struct signing_keys *keys);

void key_cache_forget(struct dkim_signer *signer, struct slice domain);

/* *inout_domain is the domain of the From field, and becomes the domain whose key signs. It becomes
 * empty if the mail must not be signed. */
MUST_CHECK struct error *signing_domain_choose(struct op *op, struct accounts *accounts,
	struct slice sender, struct slice message, struct slice *inout_domain);
