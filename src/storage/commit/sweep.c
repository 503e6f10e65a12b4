/* Sweeps the dirty markers: finds unfinished accounts, and retires old buckets.
 *
 * A live node finishes its own work, so a marker is checked only twice: when its bucket has closed,
 * and two hours later, before it is dropped. Accounts that were found unfinished are checked in
 * every sweep. After a node has started or fallen silent, all markers are checked again.
 *
 * `applied` may lag by a change or two (find_allowed_lag), and the head does not show whether their
 * projections are written. A live node has written them, so the sweep writes them again only when
 * a node may have died. */

#include "storage/commit/commit_private.h"
#include "base/world.h"
#include "storage/commit/unreadable.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "storage/engine/reserve.h"
#include "storage/schema/dirty.h"

METRIC_COUNTER(swept, "swept_accounts_total", "Accounts checked by the sweeper");

HEALTH_SIGNAL(sweep_health, HEALTH_PROJECTIONS, 3,
	"the sweeper keeps failing, so work left by a crashed node is not finished; check the row "
	"store");

/* An operation lasts at most an hour (the age of its content). */
#define BUCKET_KEEP_US (2 * 3600 * US_PER_S)
/* Commits that began in a bucket have usually ended this long after it. */
#define BUCKET_CLOSE_US (60 * US_PER_S)
/* Buckets this far ahead are read too, for nodes whose clock is ahead. */
#define CLOCK_AHEAD_US (900 * US_PER_S)
#define RETIRE_EVERY_US (600 * US_PER_S)
/* A dead node's last commits may land late, so open buckets are checked this long after a change.
 */
#define ALERT_NS (120 * NS_PER_S)
/* This many unreadable accounts in a row end the sweep. */
#define UNREADABLE_RUN_MAX 8
#define BATCH 256

/* The shards of accounts that may have unfinished work; the others exist only for followers. */
#define WORK_SHARDS ((UINT64_C(1) << DIRTY_SHARDS) - 1)

static const struct bucket_list dirty_list = {&dirty_table, DIRTY_FOLLOWED + DIRTY_SHARDS, 0};

struct sweep {
	struct op *op;
	struct commit *commit;
	uint64_t now_us;
	uint64_t shards;
	struct unreadable_accounts unread; /* consecutive ones */
	bool is_partial;
	bool is_alert;                       /* a node may have died */
	char trouble[HEALTH_DETAIL_MAX + 4]; /* of the last account that could not be read */
};

static uint32_t bucket_at(uint64_t us)
{
	return (uint32_t)(us / DIRTY_BUCKET_US);
}

/* Commits may still rely on the markers of this bucket and later ones. */
static uint32_t first_open_bucket(uint64_t now_us)
{
	return bucket_at(now_us - MIN_OF(now_us, BUCKET_CLOSE_US));
}

/* Buckets below this one are old enough to be retired. */
static uint32_t first_kept(uint64_t now_us)
{
	return bucket_at(now_us - MIN_OF(now_us, BUCKET_KEEP_US));
}

static uint64_t used_shards(const struct commit *commit)
{
	return engine_is_atomic(commit->engine) ? WORK_SHARDS | WORK_SHARDS << DIRTY_FOLLOWED
						: WORK_SHARDS;
}

static struct error *check_running(const struct sweep *s)
{
	return s->commit->is_stopping ? op_fail(s->op, ERR_CANCELLED, "the node is stopping")
				      : NULL;
}

static bool account_of(const struct engine_row *marker, struct account_id *ret_account)
{
	return uuid_from_slice(slice_from(marker->key, 1), &ret_account->uuid);
}

/* ---- One account ---- */

enum finding {
	FOUND_CLEAN, /* or it does not exist */
	FOUND_UNFINISHED,
	FOUND_LAGGING,   /* `applied` waits for the account's next commit */
	FOUND_ELSEWHERE, /* applied, and its home data centre does the rest */
	FOUND_UNREADABLE,
	FOUND_DAMAGED,
};

struct inspection {
	const struct engine *engine;
	enum finding finding;
	uint64_t lags_from; /* with FOUND_LAGGING: the MODSEQ of the first change above `applied` */
};

static struct error *inspect_head(struct op *op, const struct head *head, void *context)
{
	(void)op;
	struct inspection *inspection = context;
	bool is_clean = !head_has_changes_after(head, head->state.applied);
	if (inspection->engine->has_remote_datacenters)
		is_clean &= !head_has_changes_after(head, head->state.checkpoint);
	inspection->finding = is_clean && !head->intents.count ? FOUND_CLEAN : FOUND_UNFINISHED;
	inspection->lags_from = find_allowed_lag(inspection->engine, head);
	if (inspection->lags_from && !head->intents.count)
		inspection->finding = FOUND_LAGGING;
	/* A node of this data centre may have left it unapplied, unknown to the home. */
	if (is_clean && !commit_is_at_home(inspection->engine, head))
		inspection->finding = FOUND_ELSEWHERE;
	return NULL;
}

static struct error *inspect(
	struct sweep *s, struct account_id account, struct inspection *ret_found)
{
	*ret_found = (struct inspection){s->commit->engine, FOUND_CLEAN};
	struct error *err = commit_read(s->op, s->commit, account, inspect_head, ret_found);
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* A normal read may miss a commit that is decided but has reached few replicas, because its node
 * was killed. The last check of a marker therefore adds a serial read. */
static struct error *inspect_last(
	struct sweep *s, struct account_id account, struct inspection *ret_found)
{
	const struct engine *engine = s->commit->engine;
	*ret_found = (struct inspection){engine, FOUND_CLEAN};
	/* Only an account's home makes the serial read. */
	if (!engine->is_shared || sites_are_several(engine->sites))
		TRY(inspect(s, account, ret_found));
	if (ret_found->finding != FOUND_CLEAN || !engine->is_shared)
		return NULL;
	struct error *err = commit_read_serial(s->op, s->commit, account);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	return inspect(s, account, ret_found);
}

/* Returns the error only if the sweep is to end. */
static struct error *skip_unreadable(struct sweep *s, struct account_id account, struct error *err)
{
	struct op *op = s->op;
	log_warn(op, "sweep-account-unread", FIELD_ID("account", op, account.uuid),
		FIELD_ERROR(op, err));
	snprintf(s->trouble, sizeof(s->trouble), "account %s: %s",
		uuid_text(&op->arena, account.uuid), error_chain(&op->arena, err));
	if (err->kind == ERR_CORRUPT)
		return NULL;
	s->is_partial = true;
	unreadable_add(&s->unread, account);
	return s->unread.count < UNREADABLE_RUN_MAX ? NULL : err;
}

/* Hands pending projections to the applier, and keeps the set of unfinished accounts current. */
static struct error *check_account(
	struct sweep *s, struct account_id account, bool is_last, struct inspection *ret_found)
{
	struct hash_map *unfinished = &s->commit->sweep.unfinished;
	TRY(check_running(s));
	struct arena_mark mark = arena_mark(&s->op->arena);
	struct error *err = (is_last ? inspect_last : inspect)(s, account, ret_found);
	metric_add(&swept, 1);
	if (err) {
		ret_found->finding = err->kind == ERR_CORRUPT ? FOUND_DAMAGED : FOUND_UNREADABLE;
		err = skip_unreadable(s, account, err);
	} else {
		s->unread.count = 0;
	}
	const enum finding finding = ret_found->finding;
	bool is_in_doubt = s->is_alert || hash_map_find(unfinished, ID_SLICE(account));
	if (finding == FOUND_UNFINISHED || (finding == FOUND_LAGGING && is_in_doubt))
		schedule_projections(s->commit, account);
	if (finding != FOUND_CLEAN && finding != FOUND_LAGGING && finding != FOUND_ELSEWHERE)
		hash_map_put(unfinished, ID_SLICE(account), s->commit);
	else
		hash_map_remove(unfinished, ID_SLICE(account));
	return op_release(s->op, mark, err);
}

size_t commit_list_unfinished(
	struct op *op, struct commit *commit, struct account_id **ret_accounts)
{
	const struct hash_map *unfinished = &commit->sweep.unfinished;
	struct hash_cursor cursor = {0};
	struct slice key;
	size_t count = 0;
	*ret_accounts = ARENA_ARRAY(&op->arena, struct account_id, unfinished->count + 1);
	while (hash_map_next(unfinished, &cursor, &key, NULL))
		count += uuid_from_slice(key, &(*ret_accounts)[count].uuid);
	return count;
}

/* ---- Recent buckets ---- */

/* `checked` holds the accounts that this sweep has checked already. */
static struct error *check_once(
	struct sweep *s, struct hash_map *checked, struct account_id account)
{
	struct inspection found;
	if (hash_map_find(checked, ID_SLICE(account)))
		return NULL;
	hash_map_put(checked, ID_SLICE(account), s);
	return check_account(s, account, false, &found);
}

static struct error *check_bucket(struct sweep *s, struct hash_map *checked, struct bucket_id id)
{
	struct bucket bucket;
	struct account_id account;
	TRY(check_running(s));
	TRY(bucket_read(s->op, s->commit->engine, &dirty_table, id, &bucket));
	for (size_t i = 0; i < bucket.count; i++)
		if (account_of(&bucket.pending[i], &account))
			TRY(check_once(s, checked, account));
	return NULL;
}

static struct error *check_recent(struct sweep *s, struct hash_map *checked)
{
	struct sweep_state *state = &s->commit->sweep;
	struct account_id *accounts;
	size_t count = commit_list_unfinished(s->op, s->commit, &accounts);
	uint32_t first_open = first_open_bucket(s->now_us);
	uint32_t first = MAX_OF(first_kept(s->now_us), MIN_OF(state->next_bucket, first_open));
	s->is_alert = !state->share.count || !state->next_bucket ||
		      clock_monotonic_ns() < state->changed_ns + ALERT_NS;
	uint32_t end = s->is_alert ? bucket_at(s->now_us + CLOCK_AHEAD_US) + 1 : first_open;
	for (uint32_t slice = end; slice-- > first;)
		for (uint8_t shard = 0; shard < DIRTY_SHARDS; shard++) {
			if (!(s->shards >> shard & 1))
				continue;
			struct arena_mark mark = arena_mark(&s->op->arena);
			TRY(op_release(s->op, mark,
				check_bucket(s, checked, (struct bucket_id){shard, slice})));
		}
	state->next_bucket = first_open;
	for (size_t i = 0; i < count; i++)
		TRY(check_once(s, checked, accounts[i]));
	return NULL;
}

/* ---- Old buckets ---- */

bool is_follower_behind(const struct commit *commit, struct account_id account, const void *except)
{
	for (size_t i = 0; i < COMMIT_FOLLOWERS_MAX; i++) {
		const struct commit_follower *follower = &commit->followers[i];
		if (follower->is_behind && (!except || follower->context != except) &&
			follower->is_behind(follower->context, account))
			return true;
	}
	return false;
}

/* Finds the markers of accounts that certainly do not exist, with concurrent reads. If a read
 * fails, none is found, and each account's own check reports the failure. */
static void find_absent(
	struct sweep *s, const struct engine_row *markers, size_t count, bool *ret_is_absent)
{
	struct arena *arena = &s->op->arena;
	struct engine *engine = s->commit->engine;
	struct engine_read *reads = ARENA_ARRAY(arena, struct engine_read, count);
	size_t *marker_of = ARENA_ARRAY(arena, size_t, count);
	size_t missing = 0;
	for (size_t i = 0; i < count; i++) {
		struct account_id account = {0};
		(void)account_of(&markers[i], &account);
		reads[i] = (struct engine_read){
			.table = &account_table, .partition = key_account(arena, account, 0)};
	}
	if (engine_get_many(engine, s->op, reads, count, READ_NORMAL))
		return;
	for (size_t i = 0; i < count; i++)
		if (!reads[i].found) {
			marker_of[missing] = i;
			reads[missing++] = reads[i];
		}
	if (engine_get_many(engine, s->op, reads, missing, READ_SERIAL))
		return;
	for (size_t i = 0; i < missing; i++)
		ret_is_absent[marker_of[i]] = !reads[i].found;
}

/* Gives a receipt to each marker that is not needed in its bucket any more. A marker that only a
 * follower or a damaged account needs moves to the current bucket, so that the old one can go. One
 * with unfinished work stays, and that of a lagging account moves to the bucket of its first
 * unapplied change; commit_applied_before relies on both. */
static struct error *finish_markers(struct sweep *s, struct bucket_id id, struct slice partition,
	const struct engine_row *markers, size_t count)
{
	struct arena *arena = &s->op->arena;
	struct engine *engine = s->commit->engine;
	uint64_t now_us = clock_realtime_us();
	bool is_absent[BATCH] = {0};
	struct mutations moved, receipts;
	mutations_init(&moved, arena);
	mutations_init(&receipts, arena);
	if (engine->is_shared && !sites_are_several(engine->sites))
		find_absent(s, markers, count, is_absent);
	for (size_t i = 0; i < count; i++) {
		struct account_id account;
		struct inspection found = {engine, FOUND_CLEAN};
		bool is_valid = account_of(&markers[i], &account);
		TRY(check_running(s));
		if (is_valid && id.shard < DIRTY_FOLLOWED && !is_absent[i])
			TRY(check_account(s, account, true, &found));
		const bool is_lagging = found.finding == FOUND_LAGGING;
		if (found.finding != FOUND_CLEAN && found.finding != FOUND_DAMAGED && !is_lagging)
			continue;
		if (is_valid && (found.finding != FOUND_CLEAN ||
					is_follower_behind(s->commit, account, NULL)))
			mutations_put(&moved, &dirty_table,
				key_shard(arena, id.shard,
					bucket_at(is_lagging ? found.lags_from : now_us)),
				markers[i].key,
				row_encode_in(arena, &dirty_row, &(struct dirty){0}), now_us);
		bucket_put_receipt(
			&receipts, &dirty_table, partition, markers[i].key, markers[i].version);
	}
	TRY(engine_write(engine, s->op, moved.items, moved.count, DURABLE));
	return engine_write(engine, s->op, receipts.items, receipts.count, DURABLE);
}

static struct error *finish_bucket(struct sweep *s, struct bucket_id id)
{
	struct bucket bucket;
	TRY(check_running(s));
	TRY(bucket_read(s->op, s->commit->engine, &dirty_table, id, &bucket));
	for (size_t at = 0; at < bucket.count; at += BATCH_LIMIT(BATCH)) {
		struct arena_mark mark = arena_mark(&s->op->arena);
		TRY(op_release(s->op, mark,
			finish_markers(s, id, bucket.partition, bucket.pending + at,
				MIN_OF(bucket.count - at, BATCH_LIMIT(BATCH)))));
	}
	return NULL;
}

static struct error *retire_old(struct sweep *s)
{
	struct sweep_state *state = &s->commit->sweep;
	struct engine *engine = s->commit->engine;
	const struct bucket_range old = {s->shards, first_kept(s->now_us), first_kept(s->now_us)};
	struct bucket_id *ids;
	size_t count;
	if (state->retired_us && s->now_us >= state->retired_us &&
		s->now_us - state->retired_us <= RETIRE_EVERY_US)
		return NULL;
	TRY(buckets_list(s->op, engine, &dirty_list, &old, &ids, &count));
	for (size_t i = 0; i < count; i++) {
		struct arena_mark mark = arena_mark(&s->op->arena);
		TRY(op_release(s->op, mark, finish_bucket(s, ids[i])));
	}
	struct error *err = buckets_retire(s->op, engine, &dirty_list, &old);
	/* While a data centre is cut off the buckets stay, and the next attempt is soon enough. */
	if (err && !(engine->has_remote_datacenters && error_is_outage(err)))
		return err;
	if (err)
		log_info(s->op, "buckets-kept", FIELD_TEXT("table", dirty_table.name),
			FIELD_ERROR(s->op, err));
	if (!s->is_partial)
		state->retired_us = s->now_us;
	return NULL;
}

/* ---- The sweep ---- */

void commit_share_sweep(struct commit *commit, struct sweep_share share)
{
	AUTO_LOCK(&commit->pending_lock);
	commit->sweep.wanted = share;
}

static bool is_same_share(const struct sweep_share *a, const struct sweep_share *b)
{
	return a->index == b->index && a->count == b->count && a->roster == b->roster;
}

bool commit_sweep_is_urgent(struct commit *commit)
{
	AUTO_LOCK(&commit->pending_lock);
	return !is_same_share(&commit->sweep.wanted, &commit->sweep.share);
}

static uint64_t shards_of(const struct commit *commit, const struct sweep_share *share)
{
	uint64_t shards = 0;
	for (unsigned shard = 0; shard < dirty_list.shards; shard++)
		if (!share->count || shard % share->count == share->index)
			shards |= UINT64_C(1) << shard;
	return shards & used_shards(commit);
}

/* Returns the shards that this node sweeps. */
static uint64_t take_share(struct commit *commit)
{
	struct sweep_state *state = &commit->sweep;
	AUTO_LOCK(&commit->pending_lock);
	if (!is_same_share(&state->wanted, &state->share)) {
		state->share = state->wanted;
		state->changed_ns = clock_monotonic_ns();
		state->next_bucket = 0;
		state->retired_us = 0;
	}
	return shards_of(commit, &state->share);
}

void commit_stop_sweeping(struct commit *commit)
{
	commit->is_stopping = true;
}

struct error *commit_sweep(struct op *op, struct commit *commit)
{
	struct sweep s = {.op = op,
		.commit = commit,
		.now_us = clock_realtime_us(),
		.shards = take_share(commit)};
	USE_DISK_RESERVE(op); /* garbage collection waits for the receipts */
	struct hash_map checked;
	hash_map_init(&checked);
	struct error *err = check_running(&s);
	if (!err)
		err = check_recent(&s, &checked);
	hash_map_done(&checked);
	if (!err)
		err = retire_old(&s);
	bool has_skipped = !err && s.trouble[0];
	health_record(&sweep_health, op,
		has_skipped ? op_fail(op, ERR_UNAVAILABLE, "%s", s.trouble) : err);
	return err;
}

/* ---- For followers and garbage collection ---- */

static int compare_accounts(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct account_id));
}

static struct error *add_accounts(
	struct op *op, struct engine *engine, struct bucket_id id, struct hash_map *out)
{
	struct bucket bucket;
	struct account_id account;
	TRY(bucket_read(op, engine, &dirty_table, id, &bucket));
	for (size_t i = 0; i < bucket.count; i++)
		if (account_of(&bucket.pending[i], &account))
			hash_map_put(out, ID_SLICE(account), out);
	return NULL;
}

/* Old buckets are read first, so a marker that is moved meanwhile is seen in one of them. */
static struct error *list_dirty(struct op *op, struct commit *commit, uint64_t shards,
	uint32_t first, uint32_t end, struct account_id **ret_accounts, size_t *ret_count)
{
	uint64_t now_us = clock_realtime_us();
	const struct bucket_range all = {
		shards, first_kept(now_us), bucket_at(now_us + CLOCK_AHEAD_US) + 1};
	struct bucket_id *ids;
	size_t count;
	struct hash_map found;
	struct hash_cursor cursor = {0};
	struct slice key;
	struct error *err = NULL;
	TRY(buckets_list(op, commit->engine, &dirty_list, &all, &ids, &count));
	hash_map_init(&found);
	for (size_t i = 0; !err && i < count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		if (ids[i].number >= first && ids[i].number < end)
			err = op_release(
				op, mark, add_accounts(op, commit->engine, ids[i], &found));
	}
	*ret_accounts = ARENA_ARRAY(&op->arena, struct account_id, found.count + 1);
	*ret_count = 0;
	while (hash_map_next(&found, &cursor, &key, NULL))
		*ret_count += uuid_from_slice(key, &(*ret_accounts)[*ret_count].uuid);
	hash_map_done(&found);
	qsort(*ret_accounts, *ret_count, sizeof(struct account_id), compare_accounts);
	return err;
}

struct error *commit_list_dirty(
	struct op *op, struct commit *commit, struct account_id **ret_accounts, size_t *ret_count)
{
	return list_dirty(op, commit, used_shards(commit), 0, UINT32_MAX, ret_accounts, ret_count);
}

static struct sweep_share wanted_share(struct commit *commit)
{
	AUTO_LOCK(&commit->pending_lock);
	return commit->sweep.wanted;
}

bool commit_cursor_has_share(struct commit *commit, const struct dirty_cursor *cursor)
{
	const struct sweep_share share = wanted_share(commit);
	return cursor->next_bucket && is_same_share(&cursor->share, &share);
}

struct error *commit_list_changed(struct op *op, struct commit *commit, bool divides,
	struct dirty_cursor *inout_cursor, struct account_id **ret_accounts, size_t *ret_count)
{
	const struct dirty_cursor now = {
		wanted_share(commit), first_open_bucket(clock_realtime_us())};
	const uint64_t shards = divides && inout_cursor->next_bucket ? shards_of(commit, &now.share)
								     : used_shards(commit);
	/* The clock may have gone back. */
	const uint32_t first = is_same_share(&now.share, &inout_cursor->share)
				       ? MIN_OF(inout_cursor->next_bucket, now.next_bucket)
				       : 0;
	/* An open bucket must be read again when it has closed. So it is left until then, unless
	 * the caller comes more often than buckets close. */
	const uint32_t end = first && first < now.next_bucket ? now.next_bucket : UINT32_MAX;
	TRY(list_dirty(op, commit, shards, first, end, ret_accounts, ret_count));
	*inout_cursor = now;
	return NULL;
}

struct error *commit_applied_before(struct op *op, struct commit *commit, uint64_t *ret_us)
{
	uint32_t slice;
	TRY(buckets_low_water(op, commit->engine, &dirty_list, WORK_SHARDS, &slice));
	*ret_us = MIN_OF(slice, first_kept(clock_realtime_us())) * DIRTY_BUCKET_US;
	return NULL;
}
