/* A fixed table of verified logins, with one entry per account. */

#include "users/auth/login_cache.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/sync.h"
#include "users/directory/ldap/ldap_settings.h"

METRIC_COUNTER(hits, "login_cache_hits_total", "Logins accepted without a password hash");

#define SETS 8192
#define WAYS 8

struct entry {
	struct account_id account;
	struct uuid credential;
	uint8_t proof[SHA256_SIZE];
	uint64_t verified_ns;
};

struct login_cache {
	const struct auth_backend *backend;
	uint64_t longest_ms;
	uint8_t key[32];
	struct mutex lock;
	struct entry (*sets)[WAYS]; /* under lock; allocated at the first login */
};

struct login_cache *login_cache_new(const struct auth_backend *backend, uint64_t longest_ms)
{
	struct login_cache *cache = HEAP_NEW(struct login_cache);
	*cache = (struct login_cache){.backend = backend, .longest_ms = longest_ms};
	random_bytes(cache->key, sizeof(cache->key));
	mutex_init(&cache->lock);
	return cache;
}

void login_cache_free(struct login_cache *cache)
{
	if (!cache)
		return;
	OPENSSL_cleanse(cache->key, sizeof(cache->key));
	mutex_done(&cache->lock);
	free(cache->sets);
	free(cache);
}

/* Makes the entry, whose proof is an HMAC of the password. The credential's id is part of the HMAC
 * key, so that equal passwords have different proofs. */
static struct entry make_entry(const struct login_cache *cache,
	const struct auth_identity *identity, struct slice password)
{
	struct entry entry = {.account = identity->account, .credential = identity->credential};
	uint8_t key[sizeof(cache->key) + sizeof(entry.credential)];
	memcpy(key, cache->key, sizeof(cache->key));
	memcpy(key + sizeof(cache->key), &entry.credential, sizeof(entry.credential));
	if (!HMAC(EVP_sha256(), key, sizeof(key), (const uint8_t *)password.ptr, password.len,
		    entry.proof, NULL))
		abort();
	return entry;
}

/* Returns the account's entry, or else the oldest entry of its set. The caller holds the lock. */
static struct entry *place_of(struct login_cache *cache, struct account_id account)
{
	uint32_t number;
	if (!cache->sets)
		cache->sets = calloc(SETS, sizeof(*cache->sets));
	if (!cache->sets)
		abort();
	memcpy(&number, account.uuid.bytes + 12, sizeof(number)); /* the random end of the id */
	struct entry *set = cache->sets[number % SETS];
	struct entry *oldest = set;
	for (size_t i = 0; i < WAYS; i++) {
		if (ID_EQUAL(set[i].account, account))
			return &set[i];
		if (set[i].verified_ns < oldest->verified_ns)
			oldest = &set[i];
	}
	return oldest;
}

static bool check(struct login_cache *cache, const struct entry *given, uint64_t lifetime_ms)
{
	AUTO_LOCK(&cache->lock);
	struct entry *entry = place_of(cache, given->account);
	if (!ID_EQUAL(entry->account, given->account))
		return false;
	if (clock_monotonic_ns() - entry->verified_ns < lifetime_ms * NS_PER_MS &&
		uuid_equal(entry->credential, given->credential) &&
		CRYPTO_memcmp(entry->proof, given->proof, sizeof(given->proof)) == 0)
		return true;
	/* A miss clears the entry. Otherwise passwords could be guessed at the speed of this
	 * cache. */
	*entry = (struct entry){0};
	return false;
}

struct error *login_cache_find(struct op *op, struct login_cache *cache, struct slice name,
	struct slice password, uint64_t lifetime_ms, struct auth_identity *ret_identity,
	bool *ret_is_hit)
{
	TRY(cache->backend->find_identity(op, cache->backend, name, ret_identity, ret_is_hit));
	if (!*ret_is_hit)
		return NULL;
	if (ret_identity->is_password_undated)
		lifetime_ms = MIN_OF(lifetime_ms, ldap_config.cache_ms);
	const struct entry given = make_entry(cache, ret_identity, password);
	*ret_is_hit = check(cache, &given, MIN_OF(lifetime_ms, cache->longest_ms));
	metric_add(&hits, *ret_is_hit);
	return NULL;
}

struct error *login_cache_verify(struct op *op, struct login_cache *cache, struct slice name,
	struct slice password, struct auth_identity *ret_identity, bool *ret_is_valid)
{
	TRY(cache->backend->verify(op, cache->backend, name, password, ret_identity, ret_is_valid));
	if (!*ret_is_valid)
		return NULL;
	struct entry entry = make_entry(cache, ret_identity, password);
	entry.verified_ns = clock_monotonic_ns();
	AUTO_LOCK(&cache->lock);
	*place_of(cache, entry.account) = entry;
	return NULL;
}
