/* The cache of accounts, an LRU list in shards, and the functions that take leadership of an
 * account and replace its head. */

#include "storage/commit/commit_private.h"

#include <assert.h>
#include <malloc.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/metric.h"
#include "storage/commit/cache.h"

METRIC_GAUGE(cached_accounts, "cached_accounts", "Accounts whose head is cached in memory");
METRIC_GAUGE(cached_bytes, "cached_account_bytes", "Bytes of the heads that are cached in memory");

/* One eviction skips at most this many accounts that have sessions. That leaves an eighth of the
 * cache to accounts without sessions, whose deliveries and background work would otherwise load
 * them repeatedly. */
#define EVICTION_SKIPS_MAX 7
/* The approximate number of bytes that the allocator and a hash map add to a row. */
#define ROW_OVERHEAD 96
#define LOG_ROW_OVERHEAD 16
/* An account's rows are measured only once in several commits, so that measuring costs about this
 * many rows per commit. */
#define ROWS_MEASURED_PER_TURN 16

uint64_t commit_cache_bytes = MIB(1024);

static struct account_shard *shard_of(struct commit *commit, struct account_id id)
{
	return &commit->shards[id.uuid.bytes[14] % ACCOUNT_SHARDS];
}

static void unlink_account(struct account_shard *shard, struct commit_account *account)
{
	*(account->newer ? &account->newer->older : &shard->newest) = account->older;
	*(account->older ? &account->older->newer : &shard->oldest) = account->newer;
	account->newer = account->older = NULL;
}

static void link_newest(struct account_shard *shard, struct commit_account *account)
{
	account->older = shard->newest;
	if (shard->newest)
		shard->newest->newer = account;
	else
		shard->oldest = account;
	shard->newest = account;
}

static void count_bytes(struct commit *commit, struct commit_account *account, size_t bytes)
{
	if (bytes == account->counted_bytes)
		return;
	commit->cached_bytes += bytes - account->counted_bytes;
	metric_add(&cached_bytes, (int64_t)bytes - (int64_t)account->counted_bytes);
	account->counted_bytes = bytes;
}

static void free_account(struct commit *commit, struct commit_account *account)
{
	count_bytes(commit, account, 0);
	log_indexes_drop(account);
	head_done(&account->head);
	mutex_done(&account->lock);
	condition_done(&account->leader_released);
	condition_done(&account->polled);
	free(account);
	metric_add(&cached_accounts, -1);
}

/* The limit in bytes is for all shards together, because one head can be larger than a shard's
 * share. Each shard evicts its own accounts when it is used. */
static bool is_overfull(const struct commit *commit, const struct account_shard *shard)
{
	return shard->accounts.count > commit_settings.cached_accounts / ACCOUNT_SHARDS + 1 ||
	       commit->cached_bytes > commit_cache_bytes;
}

static void evict_old(struct commit *commit, struct account_shard *shard)
{
	unsigned spared = 0;
	for (struct commit_account *account = shard->oldest, *next;
		account && is_overfull(commit, shard); account = next) {
		next = account->newer;
		if (account->references || account->has_gone_back)
			continue;
		unlink_account(shard, account);
		if (spared < EVICTION_SKIPS_MAX && commit->has_sessions &&
			commit->has_sessions(account->id.uuid)) {
			spared++;
			link_newest(shard, account);
			next = next ? next : account;
			continue;
		}
		spared = 0;
		hash_map_remove(&shard->accounts, ID_SLICE(account->id));
		free_account(commit, account);
	}
}

struct commit_account *account_get(struct commit *commit, struct account_id id)
{
	struct account_shard *shard = shard_of(commit, id);
	AUTO_LOCK(&shard->lock);
	struct commit_account *account = hash_map_find(&shard->accounts, ID_SLICE(id));
	if (account) {
		unlink_account(shard, account);
	} else {
		evict_old(commit, shard);
		account = HEAP_NEW(struct commit_account);
		account->id = account->owner = id;
		account->bytes = sizeof(*account);
		mutex_init(&account->lock);
		condition_init(&account->leader_released);
		condition_init(&account->polled);
		head_init(&account->head);
		account->queue_end = &account->queue;
		hash_map_put(&shard->accounts, ID_SLICE(id), account);
		metric_add(&cached_accounts, 1);
	}
	link_newest(shard, account);
	account->references++;
	return account;
}

void account_put(struct commit *commit, struct commit_account *account)
{
	struct account_shard *shard = shard_of(commit, account->id);
	AUTO_LOCK(&shard->lock);
	count_bytes(commit, account, account->bytes);
	/* Eviction runs before the reference is dropped, so that an account that is larger than the
	 * whole cache is not evicted. */
	if (commit->cached_bytes > commit_cache_bytes)
		evict_old(commit, shard);
	account->references--;
}

void account_drop(struct commit *commit, struct commit_account *account)
{
	struct account_shard *shard = shard_of(commit, account->id);
	AUTO_LOCK(&shard->lock);
	if (--account->references)
		return;
	hash_map_remove(&shard->accounts, ID_SLICE(account->id));
	unlink_account(shard, account);
	free_account(commit, account);
}

void account_lead(struct commit_account *account)
{
	while (account->is_led)
		condition_wait(&account->leader_released, &account->lock);
	account->is_led = true;
}

static size_t measure_rows(const struct head *head)
{
	size_t bytes = head->intents.count * (sizeof(struct head_intent) + ROW_OVERHEAD) +
		       head->subscriptions.count * ROW_OVERHEAD;
	struct hash_cursor cursor = {0};
	void *value;
	while (hash_map_next(&head->mailboxes, &cursor, NULL, &value)) {
		const struct head_mailbox *mailbox = value;
		bytes += sizeof(*mailbox) + ROW_OVERHEAD + malloc_usable_size(mailbox->bytes);
	}
	cursor = (struct hash_cursor){0};
	while (hash_map_next(&head->annotations, &cursor, NULL, &value)) {
		const struct head_annotation *annotation = value;
		bytes += sizeof(*annotation) + ROW_OVERHEAD + malloc_usable_size(annotation->bytes);
	}
	return bytes + head->paths.count * ROW_OVERHEAD;
}

/* Updates the account's size in the cache. Only the leader changes the head, so this is called
 * whenever a thread ends its leadership. */
static void measure(struct commit_account *account)
{
	const struct head *head = &account->head;
	if (account->turns_to_measure) {
		account->turns_to_measure--;
	} else {
		account->row_bytes = measure_rows(head);
		account->turns_to_measure =
			(head->mailboxes.count + head->annotations.count) / ROWS_MEASURED_PER_TURN;
	}
	account->bytes = sizeof(*account) + account->row_bytes + head->tail_bytes +
			 head->recent.bytes +
			 (head->tail_capacity + head->recent.count) *
				 (sizeof(struct log_row) + LOG_ROW_OVERHEAD);
}

void account_release_leader(struct commit_account *account)
{
	INVARIANT(account->is_led); /* only the leader may do this (README.md, invariant 3) */
	measure(account);
	account->is_led = false;
	condition_broadcast(&account->leader_released);
	/* Waking the first queued change is enough: its thread leads a group that includes the next
	 * ones. */
	if (account->queue)
		condition_signal(&account->queue->wake);
}

/* Resets the progress marks when the epoch changes, since they are valid for one epoch only. The
 * caller holds account->lock. */
static void reset_marks(struct commit_account *account, struct epoch epoch)
{
	if (epoch_equal(account->marked, epoch))
		return;
	account->marked = epoch;
	account->applied_pending = account->mapped_pending = account->head_copy_pending = 0;
	account->copied = account->replicated = account->unmapped = 0;
	account->dirty_bucket = 0;
	account->confirmed = 0;
}

/* Takes ownership of `fresh`. The time argument is when the read of `fresh` began, or 0 if `fresh`
 * is not loaded. */
static void replace_head(
	struct commit_account *account, struct head *fresh, uint64_t current_as_of_ns)
{
	mutex_lock(&account->lock);
	INVARIANT(account->is_led); /* only the leader changes the head (README.md, invariant 3) */
	struct head old = account->head;
	account->head = *fresh;
	account->turns_to_measure = 0;
	head_inherit_recent(&account->head, &old);
	if (fresh->is_loaded)
		reset_marks(account, fresh->epoch);
	if (fresh->is_loaded && !fresh->is_copy)
		account->confirmed = fresh->state.modseq;
	account->current_as_of_ns = MAX_OF(account->current_as_of_ns, current_as_of_ns);
	mutex_unlock(&account->lock);
	head_done(&old);
}

struct error *account_reload(struct op *op, struct commit *commit, struct commit_account *account)
{
	struct head fresh;
	head_init(&fresh);
	uint64_t now_ns = clock_monotonic_ns();
	struct error *err = account_load(op, commit, account, &fresh);
	if (!err)
		err = account_check_progress(op, commit, account, &fresh);
	if (err) {
		head_done(&fresh);
		/* Keep the cached head after a failed read, because stale reads may still use it.
		 * Only damage and lost commits discard it. */
		if (err->kind != ERR_CORRUPT && !account->has_gone_back)
			return err;
		head_init(&fresh);
	}
	replace_head(account, &fresh, err ? 0 : now_ns);
	return err;
}

struct error *account_reload_copy(
	struct op *op, struct commit *commit, struct commit_account *account, bool *ret_has_copy)
{
	struct head copy;
	head_init(&copy);
	uint64_t now_ns = clock_monotonic_ns();
	struct error *err = account_load_copy(op, commit, account, &copy);
	*ret_has_copy = !err && copy.exists;
	const struct head *known = &account->head;
	bool knows_more = known->is_loaded && known->epoch.generation == copy.epoch.generation &&
			  known->state.modseq > copy.state.modseq;
	if (*ret_has_copy && !knows_more) {
		replace_head(account, &copy, now_ns);
		return NULL;
	}
	if (*ret_has_copy) {
		/* The cached head is newer than the stored copy, and this node's sessions have seen
		 * it. So the cached head is kept, and marked as a copy. */
		AUTO_LOCK(&account->lock);
		account->head.is_copy = true;
		account->head.epoch = copy.epoch;
		account->head.orders = copy.orders;
		account->current_as_of_ns = MAX_OF(account->current_as_of_ns, now_ns);
	}
	head_done(&copy);
	return err;
}

struct commit *commit_new(
	struct engine *engine, struct ledger *ledger, const struct commit_rules *rules)
{
	struct commit *commit = HEAP_NEW(struct commit);
	commit->engine = engine;
	commit->ledger = ledger;
	commit->rules = *rules;
	for (size_t i = 0; i < ACCOUNT_SHARDS; i++) {
		mutex_init(&commit->shards[i].lock);
		hash_map_init(&commit->shards[i].accounts);
	}
	mutex_init(&commit->pending_lock);
	hash_map_init(&commit->intents.accounts);
	return commit;
}

void commit_free(struct commit *commit)
{
	if (!commit)
		return;
	for (size_t i = 0; i < ACCOUNT_SHARDS; i++) {
		struct account_shard *shard = &commit->shards[i];
		while (shard->oldest) {
			struct commit_account *account = shard->oldest;
			/* Unlinking moves `oldest` on, which the analyzer does not see. */
			/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc) */
			unlink_account(shard, account);
			free_account(commit, account);
		}
		hash_map_done(&shard->accounts);
		mutex_done(&shard->lock);
	}
	pending_projections_free(commit);
	pending_intents_free(commit);
	mutex_done(&commit->pending_lock);
	free(commit);
}

void commit_prefer_accounts(struct commit *commit, bool (*has_sessions)(struct uuid account))
{
	commit->has_sessions = has_sessions;
}

void commit_listen(struct commit *commit,
	void (*listener)(void *context, struct account_id account, uint64_t modseq), void *context)
{
	commit->listener = listener;
	commit->listener_context = context;
}

void commit_follow(struct commit *commit,
	bool (*is_behind)(void *context, struct account_id account), void *context)
{
	struct commit_follower *free_one = NULL;
	for (size_t i = COMMIT_FOLLOWERS_MAX; i-- > 0;) {
		struct commit_follower *follower = &commit->followers[i];
		if (follower->is_behind && follower->context == context)
			*follower = (struct commit_follower){0};
		free_one = follower->is_behind ? free_one : follower;
	}
	assert(free_one || !is_behind);
	if (is_behind)
		*free_one = (struct commit_follower){is_behind, context};
}

struct ledger *commit_ledger(struct commit *commit)
{
	return commit->ledger;
}

/* Takes a reference to each account of the shard. The caller frees the array. */
static struct commit_account **get_all(struct account_shard *shard, size_t *ret_count)
{
	AUTO_LOCK(&shard->lock);
	struct commit_account **all =
		heap_realloc(NULL, (shard->accounts.count + 1) * sizeof(struct commit_account *));
	*ret_count = 0;
	for (struct commit_account *account = shard->oldest; account; account = account->newer) {
		account->references++;
		all[(*ret_count)++] = account;
	}
	return all;
}

/* A leader may need the shard's lock, so that lock is not held while waiting for leadership. */
void commit_forget_heads(struct commit *commit)
{
	for (size_t shard = 0; shard < ACCOUNT_SHARDS; shard++) {
		size_t count;
		struct commit_account **all = get_all(&commit->shards[shard], &count);
		for (size_t i = 0; i < count; i++) {
			struct commit_account *account = all[i];
			mutex_lock(&account->lock);
			account_lead(account);
			head_done(&account->head);
			head_init(&account->head);
			account->turns_to_measure = 0;
			account_release_leader(account);
			mutex_unlock(&account->lock);
			account_put(commit, account);
		}
		free((void *)all);
	}
}
