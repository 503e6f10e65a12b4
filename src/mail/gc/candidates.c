/* Lists and retires the time buckets of blob_candidate. */

#include "mail/gc/candidates.h"

#include "base/clock.h"
#include "base/log.h"
#include "storage/commit/sweep.h"
#include "storage/schema/content.h"
#include "storage/schema/dirty.h"

#define DAY_US (86400 * US_PER_S)
/* A day's bucket stays open this much longer, to allow for slow writes and clock skew. */
#define DAY_CLOSE_DELAY_US (3600 * US_PER_S)
#define ALL_SHARDS ((UINT64_C(1) << DIRTY_SHARDS) - 1)

static const struct bucket_list candidate_list = {
	&blob_candidate_table, DIRTY_SHARDS, CANDIDATE_DAY_PURGED + 1};

/* Returns the first day that may still get candidates at time `us`. */
static uint32_t first_open_day(uint64_t us)
{
	return (uint32_t)((us - MIN_OF(us, DAY_CLOSE_DELAY_US)) / DAY_US);
}

static struct bucket_range days_until(uint64_t until_us)
{
	return (struct bucket_range){
		ALL_SHARDS, first_open_day(clock_realtime_us()), (uint32_t)(until_us / DAY_US) + 1};
}

struct error *candidates_list_later(struct op *op, struct mail_store *store, uint64_t until_us,
	struct bucket_id **ret_ids, size_t *ret_count)
{
	const struct bucket_range range = days_until(until_us);
	return buckets_list_later(
		op, mail_store_engine(store), &candidate_list, &range, ret_ids, ret_count);
}

struct error *candidates_list(struct op *op, struct mail_store *store, uint64_t until_us,
	struct bucket_id **ret_ids, size_t *ret_count)
{
	const struct bucket_range range = days_until(until_us);
	struct bucket_id *days;
	size_t count;
	TRY(buckets_list(op, mail_store_engine(store), &candidate_list, &range, &days, &count));
	*ret_count = DIRTY_SHARDS + count;
	*ret_ids = ARENA_ARRAY(&op->arena, struct bucket_id, *ret_count);
	for (uint8_t shard = 0; shard < DIRTY_SHARDS; shard++)
		(*ret_ids)[shard] = (struct bucket_id){shard, CANDIDATE_DAY_PURGED};
	for (size_t i = 0; i < count; i++)
		(*ret_ids)[DIRTY_SHARDS + i] = days[i];
	return NULL;
}

/* A candidate is a projection and is filed under the day of its commit, however late it is written.
 * So a day's bucket is retired only when all commits of that day are applied. */
static struct error *retire(
	struct op *op, struct mail_store *store, uint64_t shards, uint64_t before_us)
{
	struct engine *engine = mail_store_engine(store);
	uint64_t now_us = clock_realtime_us();
	uint64_t applied_us;
	TRY(commit_applied_before(op, mail_store_commit(store), &applied_us));
	const struct bucket_range range = {shards & ALL_SHARDS, first_open_day(now_us),
		first_open_day(MIN_OF(before_us, applied_us))};
	if (range.end)
		TRY(buckets_retire(op, engine, &candidate_list, &range));
	for (uint8_t shard = 0; shard < DIRTY_SHARDS; shard++) {
		bool is_gone;
		if (shards >> shard & 1)
			TRY(bucket_drop_finished(op, engine, &blob_candidate_table,
				(struct bucket_id){shard, CANDIDATE_DAY_PURGED},
				now_us - MIN_OF(now_us, DAY_CLOSE_DELAY_US), &is_gone));
	}
	return NULL;
}

struct error *candidates_retire(
	struct op *op, struct mail_store *store, uint64_t shards, uint64_t before_us)
{
	struct error *err = retire(op, store, shards, before_us);
	/* The buckets cannot be retired while a data centre is unreachable. That is no error,
	 * because a later round retires them. */
	if (!err || !mail_store_engine(store)->has_remote_datacenters || !error_is_outage(err))
		return err;
	log_info(op, "buckets-kept", FIELD_TEXT("table", blob_candidate_table.name),
		FIELD_ERROR(op, err));
	return NULL;
}
