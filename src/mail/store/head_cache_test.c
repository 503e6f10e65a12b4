#include "testing/test.h"

#include "storage/commit/cache.h"
#include "storage/commit/commit_private.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

#define ACCOUNTS 400

static struct account_id accounts[ACCOUNTS];
static size_t with_sessions; /* the first ones */

static bool has_sessions(struct uuid account)
{
	for (size_t i = 0; i < with_sessions; i++)
		if (uuid_equal(accounts[i].uuid, account))
			return true;
	return false;
}

static size_t count_cached(const struct mail_world *w, size_t first, size_t end)
{
	size_t count = 0;
	for (size_t i = first; i < end; i++)
		for (size_t shard = 0; shard < ACCOUNT_SHARDS; shard++)
			count += hash_map_find(&w->store->commit->shards[shard].accounts,
					 ID_SLICE(accounts[i])) != NULL;
	return count;
}

/* Makes the accounts with room for about `room` of them. */
static void fill(struct mail_world *w, size_t room, size_t sessions)
{
	commit_cache_bytes = MIB(1024);
	with_sessions = sessions;
	memset(accounts, 0, sizeof(accounts));
	mail_world_open(w, memory_engine_new(true), NULL, 0);
	commit_prefer_accounts(w->store->commit, has_sessions);
	mail_world_make_account(w, SLICE("first@example.org"));
	const size_t one = w->store->commit->cached_bytes;
	assert_true(one > sizeof(struct commit_account));
	commit_cache_bytes = room * one;
	for (size_t i = 0; i < ACCOUNTS; i++) {
		mail_world_make_account(w, SLICE("somebody@example.org"));
		accounts[i] = w->account;
		/* Each shard may keep the account that it has just used. */
		assert_true(w->store->commit->cached_bytes <=
			    (room + 2 * (size_t)ACCOUNT_SHARDS) * one);
	}
}

static void accounts_with_sessions_outlast_newer_ones(void **state)
{
	struct mail_world w;
	fill(&w, 160, 0);
	assert_true(count_cached(&w, 0, 20) < 10);
	mail_world_close(&w);
	fill(&w, 160, 20);
	assert_true(count_cached(&w, 0, 20) > 15);
	mail_world_close(&w);
}

static void sessions_do_not_lift_the_limit(void **state)
{
	struct mail_world w;
	fill(&w, 100, ACCOUNTS);
	assert_in_range(count_cached(&w, 0, ACCOUNTS), 80, 132);
	mail_world_close(&w);
}

static void a_head_larger_than_the_cache_stays_and_its_log_counts(void **state)
{
	struct mail_world w;
	fill(&w, 0, 0);
	const size_t before = w.store->commit->cached_bytes;
	for (int i = 0; i < 100; i++)
		mail_world_commit_nothing(&w);
	assert_int_equal(count_cached(&w, ACCOUNTS - 1, ACCOUNTS), 1);
	assert_true(w.store->commit->cached_bytes > before + 100 * sizeof(struct log_row));
	mail_world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(accounts_with_sessions_outlast_newer_ones),
		cmocka_unit_test(sessions_do_not_lift_the_limit),
		cmocka_unit_test(a_head_larger_than_the_cache_stays_and_its_log_counts),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
