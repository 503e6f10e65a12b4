/* Rate counters in memory. The counters also count what Redis has admitted, so an outage does not
 * reset them. */

#include "mta/rules/limiter.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/sync.h"
#include "mta/rules/redis.h"

/* 131,072 counters in 6 MiB. */
#define BUCKETS 16384
#define BUCKET_SIZE 8

struct counter {
	uint8_t key[16];
	uint64_t expires_ns;
	uint64_t used[RATE_MEASURES];
};

struct limiter {
	struct redis *redis; /* NULL: none is configured */
	struct mutex lock;
	struct counter *counters; /* allocated at the first use */
};

struct error *limiter_open(struct op *op, struct limiter **ret_limiter)
{
	struct redis *redis;
	TRY(redis_open(op, &redis));
	*ret_limiter = HEAP_NEW(struct limiter);
	(*ret_limiter)->redis = redis;
	mutex_init(&(*ret_limiter)->lock);
	return NULL;
}

void limiter_close(struct limiter *limiter)
{
	if (!limiter)
		return;
	redis_close(limiter->redis);
	mutex_done(&limiter->lock);
	free(limiter->counters);
	free(limiter);
}

static uint64_t weight(const struct counter *counter, uint64_t now_ns)
{
	return counter->expires_ns > now_ns
		       ? 1 + counter->used[RATE_MESSAGES] + counter->used[RATE_RECIPIENTS]
		       : 0;
}

/* Returns the key's counter, or else the least used counter of the bucket for replacement. A flood
 * of new keys therefore does not reset a heavy sender. */
static struct counter *find(struct limiter *limiter, const uint8_t *key, uint64_t now_ns)
{
	if (!limiter->counters)
		limiter->counters = heap_alloc(sizeof(struct counter) * BUCKETS * BUCKET_SIZE);
	size_t index = ((size_t)key[0] << 8 | key[1]) % BUCKETS;
	struct counter *bucket = &limiter->counters[index * BUCKET_SIZE], *lightest = bucket;
	for (struct counter *counter = bucket; counter < bucket + BUCKET_SIZE; counter++) {
		if (memcmp(counter->key, key, sizeof(counter->key)) == 0)
			return counter;
		if (weight(counter, now_ns) < weight(lightest, now_ns))
			lightest = counter;
	}
	return lightest;
}

static enum rate_measure charge_locally(
	struct limiter *limiter, const struct rate_charge *charge, bool checks, bool counts)
{
	AUTO_LOCK(&limiter->lock);
	uint64_t now_ns = clock_monotonic_ns();
	struct counter *slot = find(limiter, charge->key, now_ns), counter = *slot;
	if (counter.expires_ns <= now_ns ||
		memcmp(counter.key, charge->key, sizeof(counter.key)) != 0) {
		counter = (struct counter){
			.expires_ns = now_ns + charge->limit.period_ms * NS_PER_MS};
		memcpy(counter.key, charge->key, sizeof(counter.key));
	}
	for (int i = 0; i < RATE_MEASURES; i++) {
		int64_t used = (int64_t)counter.used[i] + charge->amounts[i];
		counter.used[i] = (uint64_t)MAX_OF(used, 0);
		if (checks && charge->amounts[i] > 0 && charge->limit.max[i] &&
			counter.used[i] > charge->limit.max[i])
			return (enum rate_measure)i;
	}
	if (counts)
		*slot = counter;
	return RATE_MEASURES;
}

enum rate_measure limiter_charge(
	struct limiter *limiter, const struct rate_charge *charge, bool is_dry_run)
{
	enum rate_measure exceeded;
	if (!limiter->redis || !redis_charge(limiter->redis, charge, is_dry_run, &exceeded))
		return charge_locally(limiter, charge, true, !is_dry_run);
	if (exceeded == RATE_MEASURES && !is_dry_run)
		charge_locally(limiter, charge, false, true);
	return exceeded;
}
