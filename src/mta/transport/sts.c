/* Decides when to fetch a domain's MTA-STS policy, and caches it in memory and in the store. */

#include "mta/transport/sts.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "base/sync.h"
#include "storage/schema/sending.h"

#define CACHE_BYTES_MAX MIB(16)
#define ENTRY_OVERHEAD 400
#define RETRY_NS (300 * NS_PER_S) /* RFC 8461 3.3 */
#define REFRESH_S 86400

struct entry {
	char id[STS_ID_MAX + 1]; /* the policy id of the last fetch, even if that failed */
	uint64_t next_fetch_ns;  /* no fetch before this time, unless the id changes */
	uint64_t expires_ns;
	char *text; /* NULL: no fetch has succeeded */
	size_t length;
};

struct sts_cache {
	struct engine *engine;
	struct mutex lock;
	struct hash_map entries;
	size_t bytes;
};

struct sts_cache *sts_cache_new(struct engine *engine)
{
	struct sts_cache *cache = HEAP_NEW(struct sts_cache);
	cache->engine = engine;
	mutex_init(&cache->lock);
	return cache;
}

/* Keeps the policies that have not expired, as far as they fit into `budget`. */
static void prune(struct sts_cache *cache, size_t budget)
{
	struct hash_map kept = {0};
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
static bool find_cached(struct op *op, struct sts_cache *cache, struct slice domain,
	struct slice id, struct sts_policy *policy)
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
	const struct sts_policy *policy, uint64_t age_s)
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
	COPY_BYTES(entry->id, sizeof(entry->id), id);
	entry->id[id.len] = '\0';
	entry->next_fetch_ns = now + RETRY_NS;
	if (!policy)
		return;
	cache->bytes = cache->bytes - entry->length + policy->text.len;
	free(entry->text);
	entry->text = heap_cstr(policy->text);
	entry->length = policy->text.len;
	entry->expires_ns = now + (policy->max_age_s - age_s) * NS_PER_S;
	uint64_t refresh_s = MIN_OF(policy->max_age_s / 2, REFRESH_S);
	entry->next_fetch_ns = now + (refresh_s - MIN_OF(age_s, refresh_s)) * NS_PER_S;
}

static void log_store_failure(struct op *op, struct slice domain, const struct error *err)
{
	if (err)
		log_warn(op, "mta-sts-store-failed", FIELD_SLICE("domain", domain),
			FIELD_ERROR(op, err));
}

/* Caches the stored policy, if it has not expired. Returns false if the store has failed. A damaged
 * row counts as absent, because it would otherwise stop the domain's mail for good. */
static bool load(struct op *op, struct sts_cache *cache, struct slice domain)
{
	struct stored_sts_policy row;
	struct sts_policy policy;
	struct error *err = sts_store_read(op, cache->engine, domain, &row);
	log_store_failure(op, domain, err);
	if (err)
		return err->kind == ERR_CORRUPT;
	uint64_t now_us = clock_realtime_us();
	uint64_t age_s = (now_us - MIN_OF(now_us, row.fetched_us)) / US_PER_S;
	if (sts_parse_policy(row.body, &policy) && age_s < policy.max_age_s)
		remember(cache, domain, slice_range(row.policy_id, 0, STS_ID_MAX), &policy, age_s);
	return true;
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
	bool is_due = find_cached(op, cache, domain, id, ret_policy);
	bool is_unreadable = !ret_policy->text.len && !load(op, cache, domain);
	if (!ret_policy->text.len)
		is_due = find_cached(op, cache, domain, id, ret_policy);
	if (has_record && is_due) {
		struct slice text;
		err = sts_fetch(op, resolver, is_cancelled, domain, &text);
		if (!err && !sts_parse_policy(text, ret_policy))
			err = op_fail(op, ERR_UNAVAILABLE, "the policy is not valid");
		if (!err || err->kind != ERR_INTERNAL)
			remember(cache, domain, id, err ? NULL : ret_policy, 0);
		if (!err)
			log_store_failure(op, domain,
				sts_store_write(op, cache->engine, domain,
					&(struct stored_sts_policy){
						id, text, clock_realtime_us()}));
		if (err && err->kind != ERR_CANCELLED)
			log_info(op, "mta-sts-fetch-failed", FIELD_SLICE("domain", domain),
				FIELD_ERROR(op, err));
	} else if (has_record && !ret_policy->text.len) {
		err = op_fail(op, ERR_UNAVAILABLE, "the last fetch failed");
	}
	/* RFC 8461 3.3 lets delivery continue without a policy that the domain fails to serve. A
	 * failure of our own does not allow that. */
	is_unreadable |= err && err->kind == ERR_INTERNAL;
	ret_policy->is_unreadable = is_unreadable && !ret_policy->text.len;
	return ret_policy->text.len || (err && err->kind == ERR_INVALID) ? NULL : err;
}
