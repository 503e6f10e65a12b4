/* Decides when to fetch a domain's MTA-STS policy, and caches it in memory. */

#include "mta/transport/sts.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "base/sync.h"

#define CACHE_BYTES_MAX MIB(16)
#define ENTRY_OVERHEAD 400
#define RETRY_NS (300 * NS_PER_S) /* RFC 8461 3.3 */
#define REFRESH_S 86400

struct entry {
	char id[STS_ID_MAX + 1]; /* of the last fetch, whether or not it succeeded */
	uint64_t next_fetch_ns;  /* unless the id changes */
	uint64_t expires_ns;
	char *text; /* NULL: no fetch has succeeded */
	size_t length;
};

struct sts_cache {
	struct mutex lock;
	struct hash_map entries;
	size_t bytes;
};

struct sts_cache *sts_cache_new(void)
{
	struct sts_cache *cache = HEAP_NEW(struct sts_cache);
	mutex_init(&cache->lock);
	hash_map_init(&cache->entries);
	return cache;
}

/* Keeps the policies that have not expired, as far as they fit into `budget`. */
static void prune(struct sts_cache *cache, size_t budget)
{
	struct hash_map kept;
	hash_map_init(&kept);
	cache->bytes = 0;
	uint64_t now = clock_monotonic_ns();
	struct hash_cursor cursor = {0};
	struct slice domain;
	void *value;
	while (hash_map_next(&cache->entries, &cursor, &domain, &value)) {
		struct entry *entry = value;
		size_t size = ENTRY_OVERHEAD + entry->length;
		if (entry->expires_ns > now && cache->bytes + size <= budget) {
			cache->bytes += size;
			hash_map_put(&kept, domain, entry);
		} else {
			free(entry->text);
			free(entry);
		}
	}
	hash_map_done(&cache->entries);
	cache->entries = kept;
}

void sts_cache_free(struct sts_cache *cache)
{
	prune(cache, 0);
	hash_map_done(&cache->entries);
	mutex_done(&cache->lock);
	free(cache);
}

/* Sets *policy if one is cached and has not expired. Returns whether a fetch for `id` is due. */
static bool recall(struct op *op, struct sts_cache *cache, struct slice domain, struct slice id,
	struct sts_policy *policy)
{
	AUTO_LOCK(&cache->lock);
	const struct entry *entry = hash_map_find(&cache->entries, domain);
	if (!entry)
		return true;
	uint64_t now = clock_monotonic_ns();
	if (entry->expires_ns > now)
		(void)sts_parse_policy(
			arena_dup(&op->arena, slice_of(entry->text, entry->length)), policy);
	return now >= entry->next_fetch_ns || !slice_equal(id, slice_from_cstr(entry->id));
}

/* `policy` is NULL after a failed fetch, which leaves the cached policy in force. */
static void remember(struct sts_cache *cache, struct slice domain, struct slice id,
	const struct sts_policy *policy)
{
	AUTO_LOCK(&cache->lock);
	if (cache->bytes > CACHE_BYTES_MAX)
		prune(cache, CACHE_BYTES_MAX / 4 * 3);
	struct entry *entry = hash_map_find(&cache->entries, domain);
	if (!entry) {
		entry = HEAP_NEW(struct entry);
		hash_map_put(&cache->entries, domain, entry);
		cache->bytes += ENTRY_OVERHEAD;
	}
	uint64_t now = clock_monotonic_ns();
	memcpy(entry->id, id.ptr, id.len);
	entry->id[id.len] = '\0';
	entry->next_fetch_ns = now + RETRY_NS;
	if (!policy)
		return;
	cache->bytes = cache->bytes - entry->length + policy->text.len;
	free(entry->text);
	entry->text = heap_cstr(policy->text);
	entry->length = policy->text.len;
	entry->expires_ns = now + policy->max_age_s * NS_PER_S;
	entry->next_fetch_ns = now + MIN_OF(policy->max_age_s / 2, REFRESH_S) * NS_PER_S;
}

struct error *sts_find(struct op *op, struct sts_cache *cache, struct resolver *resolver,
	const atomic_bool *is_cancelled, struct slice domain, struct sts_policy *ret_policy)
{
	*ret_policy = (struct sts_policy){0};
	struct dns_answer answer;
	struct slice id = SLICE("");
	const char *name = arena_printf(&op->arena, "_mta-sts." SLICE_FMT, SLICE_ARG(domain));
	struct error *err = dns_lookup(op, resolver, slice_from_cstr(name), DNS_TXT, &answer);
	bool has_record = !err && sts_parse_records(&answer, &id);
	bool is_due = recall(op, cache, domain, id, ret_policy);
	if (has_record && is_due) {
		struct slice text;
		err = sts_fetch(op, resolver, is_cancelled, domain, &text);
		if (!err && !sts_parse_policy(text, ret_policy))
			err = op_fail(op, ERR_UNAVAILABLE, "the policy is not valid");
		remember(cache, domain, id, err ? NULL : ret_policy);
		if (err && err->kind != ERR_CANCELLED)
			log_info(op, "mta-sts-fetch-failed", FIELD_SLICE("domain", domain),
				FIELD_ERROR(op, err));
	} else if (has_record && !ret_policy->text.len) {
		err = op_fail(op, ERR_UNAVAILABLE, "the last fetch failed");
	}
	return ret_policy->text.len || (err && err->kind == ERR_INVALID) ? NULL : err;
}
