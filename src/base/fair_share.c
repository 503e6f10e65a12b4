#include "base/fair_share.h"

#include <assert.h>
#include <xxhash.h>

uint64_t fair_share_key(struct slice tenant)
{
	return tenant.len ? XXH64(tenant.ptr, tenant.len, 0) | 1 : 0;
}

bool fair_share_rule(uint64_t capacity, uint64_t used, uint64_t own, uint64_t amount)
{
	return !own || used + own + amount <= capacity;
}

static uint64_t own_of(const struct fair_share *share, uint64_t key)
{
	return key ? (uintptr_t)hash_map_find(&share->own, slice_of(&key, sizeof(key))) : 0;
}

static void set_own(struct fair_share *share, uint64_t key, uint64_t own)
{
	if (own)
		hash_map_put(&share->own, slice_of(&key, sizeof(key)), (void *)(uintptr_t)own);
	else
		hash_map_remove(&share->own, slice_of(&key, sizeof(key)));
}

void fair_share_done(struct fair_share *share)
{
	hash_map_done(&share->own);
}

bool fair_share_allows(
	const struct fair_share *share, uint64_t capacity, uint64_t key, uint64_t amount)
{
	return fair_share_rule(capacity, share->used, own_of(share, key), amount);
}

void fair_share_take(struct fair_share *share, uint64_t key, uint64_t amount)
{
	share->used += amount;
	if (key)
		set_own(share, key, own_of(share, key) + amount);
}

void fair_share_release(struct fair_share *share, uint64_t key, uint64_t amount)
{
	assert(amount <= share->used);
	share->used -= amount;
	if (key)
		set_own(share, key, own_of(share, key) - amount);
}
