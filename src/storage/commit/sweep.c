/* Sweeps the dirty markers: finds unfinished accounts, wakes the followers of their logs, and
 * retires old buckets.
 *
 * Each marker is checked when its bucket has closed, and again when it is two to three hours old,
 * together with the account's other markers of that hour. After a node has started or fallen
 * silent, all markers are checked. Accounts that were found unfinished are checked in every sweep.
 *
 * `applied` may lag by a change or two (find_allowed_lag), and the head does not show whether their
 * projections are written. A live node has written them, so the sweep writes them again only when
 * a node may have died. */

#include "base/sort.h"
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
#include "storage/engine/site_orders.h"
#include "storage/schema/dirty.h"

METRIC_COUNTER(swept, "swept_accounts_total", "Accounts checked by the sweeper");

HEALTH_SIGNAL(sweep_health, HEALTH_PROJECTIONS, 3,
	"the sweeper keeps failing, so work left by a crashed node is not finished; check the row "
	"store");

/* A bucket is kept this long, which is longer than any commit can take: a commit refuses content
 * that is over an hour old. */
#define BUCKET_KEEP_US (2 * 3600 * US_PER_S)
/* Commits that began in a bucket have usually ended this long after it. */
#define BUCKET_CLOSE_US (60 * US_PER_S)
/* Buckets this far ahead are read too, for nodes whose clock is ahead. */
#define CLOCK_AHEAD_US (900 * US_PER_S)
#define RETIRE_EVERY_US (600 * US_PER_S)
/* The open buckets are checked for this long after the set of nodes has changed, because a dead
 * node's last commits may take effect late. */
#define RECOVERY_WINDOW_NS (120 * NS_PER_S)
#define BUCKETS_PER_HOUR 12
/* This many unreadable accounts in a row end the sweep. */
#define UNREADABLE_RUN_MAX 8
#define BATCH 256

/* The shards of accounts that may have unfinished work; the other shards exist only for the
 * followers of the logs. */
#define WORK_SHARDS ((UINT64_C(1) << DIRTY_SHARDS) - 1)

static const struct bucket_list dirty_list = {&dirty_table, DIRTY_FOLLOWED + DIRTY_SHARDS, 0};

struct sweep {
	struct op *op;
	struct commit *commit;
	uint64_t now_us;
	uint64_t shards;
	struct unreadable_accounts unread; /* the accounts whose reads failed in a row */
	struct hash_map checked,
		visited;         /* accounts in recent buckets whose followers have been notified */
	struct hash_map decided; /* caches the action for old dirty markers: (shard, account) ->
				    enum marker_action + 1 */
	bool is_partial;
	bool node_may_have_died;             /* if so, the open buckets are checked too */
	char trouble[HEALTH_DETAIL_MAX + 4]; /* the error of the last unreadable account */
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
	FOUND_CLEAN, /* the account has no pending work, or does not exist */
	FOUND_UNFINISHED,
	FOUND_LAGGING,   /* `applied` waits for the account's next commit */
	FOUND_ELSEWHERE, /* the log is applied, and the account's home does the rest */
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
	struct inspection *inspection = context;
	bool is_clean = !head_has_changes_after(head, head->state.applied);
	if (inspection->engine->has_remote_datacenters)
		is_clean &= !head_has_changes_after(head, head->state.checkpoint);
	inspection->finding = is_clean && !head->intents.count ? FOUND_CLEAN : FOUND_UNFINISHED;
	inspection->lags_from = find_allowed_lag(inspection->engine, head);
	if (inspection->lags_from && !head->intents.count)
		inspection->finding = FOUND_LAGGING;
	/* Only an account with an applied log is left to its home. A node of this data centre may
	 * have left unapplied rows that the home does not know of. */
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

/* Nearly every account that the sweep meets is finished, and its head is cached on another node.
 * One normal read shows that, without Paxos and without displacing a cached head. Only an account
 * that may have work is read as the applier will see it. */
static struct error *inspect_cheaply(
	struct sweep *s, struct account_id account, struct inspection *ret_found)
{
	struct engine *engine = s->commit->engine;
	if (!engine->is_shared || sites_are_several(engine->sites) || s->node_may_have_died ||
		hash_map_find(&s->commit->sweep.unfinished, ID_SLICE(account)))
		return inspect(s, account, ret_found);

	struct head head;
	head_init(&head);
	*ret_found = (struct inspection){engine, FOUND_UNFINISHED};
	struct error *err = head_load(
		s->op, engine, key_account(&s->op->arena, account, 0), READ_NORMAL, &head);
	if (!err && head.exists)
		err = inspect_head(s->op, &head, ret_found);
	head_done(&head);

	/* Replicas that have different commits can make the log seem to have a gap. */
	if (err && err->kind != ERR_CORRUPT)
		return err;
	return ret_found->finding == FOUND_UNFINISHED ? inspect(s, account, ret_found) : NULL;
}

/* A normal read may miss a commit that is decided but has reached few replicas, because its node
 * was killed. The last check of a marker therefore adds a serial read. */
static struct error *inspect_last(
	struct sweep *s, struct account_id account, struct inspection *ret_found)
{
	const struct engine *engine = s->commit->engine;
	*ret_found = (struct inspection){engine, FOUND_CLEAN};
	/* With several data centres, inspect first, so that only the account's home goes on to the
	 * serial read. */
	if (!engine->is_shared || sites_are_several(engine->sites))
		TRY(inspect(s, account, ret_found));
	if (ret_found->finding != FOUND_CLEAN || !engine->is_shared)
		return NULL;
	struct error *err = commit_read_serial(s->op, s->commit, account);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	return inspect(s, account, ret_found);
}

/* Records that an account could not be read. Returns the error only if the sweep must end. */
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

/* Hands pending work to the applier, and keeps the set of unfinished accounts current. */
static struct error *check_account(
	struct sweep *s, struct account_id account, bool is_last, struct inspection *ret_found)
{
	struct hash_map *unfinished = &s->commit->sweep.unfinished;
	TRY(check_running(s));
	struct arena_mark mark = arena_mark(&s->op->arena);
	struct error *err = (is_last ? inspect_last : inspect_cheaply)(s, account, ret_found);
	metric_add(&swept, 1);
	if (err) {
		ret_found->finding = err->kind == ERR_CORRUPT ? FOUND_DAMAGED : FOUND_UNREADABLE;
		err = skip_unreadable(s, account, err);
	} else {
		s->unread.count = 0;
	}
	const enum finding finding = ret_found->finding;
	bool is_in_doubt = s->node_may_have_died || hash_map_find(unfinished, ID_SLICE(account));
	if (finding == FOUND_UNFINISHED || (finding == FOUND_LAGGING && is_in_doubt))
		schedule_all_work(s->commit, account);
	if (finding != FOUND_CLEAN && finding != FOUND_LAGGING && finding != FOUND_ELSEWHERE)
		hash_map_put(unfinished, ID_SLICE(account), s->commit);
	else
		hash_map_remove(unfinished, ID_SLICE(account));
	return op_release(s->op, mark, err);
}

static size_t list_unfinished(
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

/* ---- Followers ---- */

void commit_visit_follower(struct commit *commit, const void *context, sweep_visitor visit,
	const uint64_t *interval_ms)
{
	for (size_t i = 0; i < COMMIT_FOLLOWERS_MAX; i++)
		if (commit->followers[i].context == context) {
			commit->followers[i].visit = visit;
			commit->followers[i].interval_ms = interval_ms;
		}
}

/* May this node notify its own followers instead of using the bus? Not with several data centres,
 * because consumers run only in an account's home. */
bool commit_is_followed_locally(struct commit *commit)
{
	if (!site_is_alone(commit->engine))
		return false;
	AUTO_LOCK(&commit->pending_lock);
	return !commit->sweep.wanted.followers_differ;
}

/* The shortest interval that a follower asks for, or UINT64_MAX. */
static uint64_t routine_interval_us(const struct commit *commit)
{
	uint64_t shortest_us = UINT64_MAX;
	for (size_t i = 0; i < COMMIT_FOLLOWERS_MAX; i++)
		if (commit->followers[i].visit && *commit->followers[i].interval_ms)
			shortest_us = MIN_OF(shortest_us, *commit->followers[i].interval_ms * 1000);
	return shortest_us;
}

static enum marker_action visit_followers(struct sweep *s, struct sweep_visit visit)
{
	enum marker_action highest = MARKER_REMOVE;
	struct arena_mark mark = arena_mark(&s->op->arena);
	for (size_t i = 0; i < COMMIT_FOLLOWERS_MAX; i++) {
		const struct commit_follower *follower = &s->commit->followers[i];
		enum marker_action fate = MARKER_REMOVE;
		if (follower->visit)
			fate = follower->visit(s->op, follower->context, &visit);
		else if (visit.reason == VISIT_LAST && follower->is_behind &&
			 follower->is_behind(follower->context, visit.account))
			fate = MARKER_MOVE;
		highest = MAX_OF(highest, fate);
	}
	arena_release(&s->op->arena, mark);
	return highest;
}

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

/* ---- Recent buckets ---- */

static struct error *check_once(struct sweep *s, struct account_id account)
{
	struct inspection found;
	return hash_map_put(&s->checked, ID_SLICE(account), s)
		       ? NULL
		       : check_account(s, account, false, &found);
}

static struct error *check_bucket(struct sweep *s, struct bucket_id id, bool with_followers)
{
	struct bucket bucket;
	struct sweep_visit visit = {
		.reason = s->commit->sweep.next_bucket ? VISIT_ROUTINE : VISIT_RECOVERY};
	TRY(check_running(s));
	TRY(bucket_read(s->op, s->commit->engine, &dirty_table, id, &bucket));
	for (size_t i = 0; i < bucket.count; i++) {
		if (!account_of(&bucket.pending[i], &visit.account))
			continue;
		TRY(id.shard < DIRTY_FOLLOWED ? check_once(s, visit.account) : check_running(s));
		if (with_followers && !hash_map_put(&s->visited, ID_SLICE(visit.account), s))
			visit_followers(s, visit);
	}
	return NULL;
}

/* Returns the first bucket of the shard that is not yet due for retirement. The result advances by
 * an hour at a time, and at a different minute for each shard. */
static uint32_t retire_end(const struct sweep *s, uint8_t shard)
{
	const uint32_t end = first_kept(s->now_us);
	return end - MIN_OF(end, (end + shard) % BUCKETS_PER_HOUR);
}

static struct error *check_recent(struct sweep *s)
{
	struct sweep_state *state = &s->commit->sweep;
	struct account_id *accounts;
	size_t count = list_unfinished(s->op, s->commit, &accounts);

	/* A bucket is open until it has closed by the slowest clock. */
	const uint32_t first_open =
		first_open_bucket(s->now_us - MIN_OF(s->now_us, state->share.clock_lag_us));
	const uint32_t all_end = bucket_at(s->now_us + CLOCK_AHEAD_US) + 1;
	s->node_may_have_died = !state->share.count || !state->next_bucket ||
				clock_monotonic_ns() - state->changed_ns < RECOVERY_WINDOW_NS;
	const bool visits_open =
		!state->next_bucket || routine_interval_us(s->commit) < DIRTY_BUCKET_US;
	const uint32_t visit_end = visits_open ? all_end : first_open;

	for (uint8_t shard = 0; shard < dirty_list.shards; shard++) {
		if (!(s->shards >> shard & 1))
			continue;
		const uint32_t from = MIN_OF(state->next_bucket, first_open);
		const uint32_t first = MAX_OF(retire_end(s, shard), from);
		const uint32_t end =
			s->node_may_have_died && shard < DIRTY_FOLLOWED ? all_end : visit_end;
		for (uint32_t number = end; number-- > first;) {
			struct arena_mark mark = arena_mark(&s->op->arena);
			TRY(op_release(s->op, mark,
				check_bucket(
					s, (struct bucket_id){shard, number}, number < visit_end)));
		}
	}
	state->next_bucket = first_open;

	for (size_t i = 0; i < count; i++)
		TRY(check_once(s, accounts[i]));
	return NULL;
}

/* ---- Old buckets ---- */

/* Finds the markers of accounts that certainly do not exist, with concurrent reads. If a read
 * fails, no account counts as absent, and each account's own check reports the failure. */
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

/* Identifies an account's markers in one shard. */
static struct slice markers_key(
	struct sweep *s, struct bucket_id id, const struct engine_row *marker)
{
	struct account_id account = {0};
	(void)account_of(marker, &account);
	return key_id_row(&s->op->arena, id.shard, account.uuid);
}

/* Asks the followers whether they still need an old marker. A marker waits for them only once, so
 * that a stuck follower cannot keep the old bucket for ever. */
static enum marker_action ask_followers(
	struct sweep *s, struct bucket_id id, struct slice key, struct account_id account)
{
	struct hash_map *awaited = &s->commit->sweep.awaited;
	const uintptr_t end = retire_end(s, id.shard);
	const uintptr_t awaited_end = (uintptr_t)hash_map_remove(awaited, key);
	if (awaited_end == end)
		return is_follower_behind(s->commit, account, NULL) ? MARKER_MOVE : MARKER_REMOVE;

	const enum marker_action fate = visit_followers(
		s, (struct sweep_visit){account, VISIT_LAST, id.number * DIRTY_BUCKET_US});
	if (fate != MARKER_WAIT)
		return fate;
	if (awaited_end)
		return MARKER_MOVE;
	hash_map_put(awaited, key, (void *)end);
	return MARKER_WAIT;
}

/* Decides what to do with all the old dirty markers of an account. If only a follower or a damaged
 * account needs them, they move to the current bucket, so that the old buckets can be dropped. With
 * unfinished work they stay, and those of a lagging account move to the bucket of its first
 * unapplied change; commit_applied_before relies on both. */
static struct error *decide(struct sweep *s, struct bucket_id id, const struct engine_row *marker,
	bool is_absent, struct mutations *moved, enum marker_action *ret_fate)
{
	struct arena *arena = &s->op->arena;
	struct account_id account;
	struct inspection found = {s->commit->engine, FOUND_CLEAN};
	*ret_fate = MARKER_REMOVE;
	TRY(check_running(s));
	if (!account_of(marker, &account))
		return NULL;
	if (id.shard < DIRTY_FOLLOWED && !is_absent)
		TRY(check_account(s, account, true, &found));

	const bool is_lagging = found.finding == FOUND_LAGGING;
	if (found.finding != FOUND_CLEAN && found.finding != FOUND_DAMAGED && !is_lagging) {
		/* A busy account may always have unfinished work, which must not delay its
		 * followers. */
		visit_followers(
			s, (struct sweep_visit){account, VISIT_LAST, id.number * DIRTY_BUCKET_US});
		*ret_fate = MARKER_WAIT;
		return NULL;
	}

	*ret_fate = ask_followers(s, id, markers_key(s, id, marker), account);
	if (*ret_fate == MARKER_REMOVE &&
		(found.finding != FOUND_CLEAN || s->commit->sweep.share.keeps_markers))
		*ret_fate = MARKER_MOVE;
	const uint64_t now_us = clock_realtime_us();
	if (*ret_fate == MARKER_MOVE)
		mutations_put(moved, &dirty_table,
			key_shard(
				arena, id.shard, bucket_at(is_lagging ? found.lags_from : now_us)),
			marker->key, row_encode_in(arena, &dirty_row, &(struct dirty){0}), now_us);
	return NULL;
}

/* Writes a receipt, which marks a marker as finished, for each marker that is no longer needed in
 * its bucket. All these markers were old when the sweep began, so one check of an account also
 * covers its markers in later buckets. A moved marker is durable before any receipt is written,
 * because a failure ends the sweep. */
static struct error *finish_markers(struct sweep *s, struct bucket_id id, struct slice partition,
	const struct engine_row *markers, size_t count)
{
	struct arena *arena = &s->op->arena;
	struct engine *engine = s->commit->engine;
	struct engine_row *undecided = ARENA_ARRAY(arena, struct engine_row, count);
	size_t undecided_count = 0;
	for (size_t i = 0; i < count; i++)
		if (!hash_map_find(&s->decided, markers_key(s, id, &markers[i])))
			undecided[undecided_count++] = markers[i];

	bool is_absent[BATCH] = {0};
	struct mutations moved = {.arena = arena};
	if (undecided_count && engine->is_shared && !sites_are_several(engine->sites))
		find_absent(s, undecided, undecided_count, is_absent);
	for (size_t i = 0; i < undecided_count; i++) {
		enum marker_action fate;
		TRY(decide(s, id, &undecided[i], is_absent[i], &moved, &fate));
		hash_map_put(&s->decided, markers_key(s, id, &undecided[i]),
			(void *)((uintptr_t)fate + 1));
	}
	TRY(engine_write(engine, s->op, moved.items, moved.count, DURABLE));

	struct mutations receipts = {.arena = arena};
	for (size_t i = 0; i < count; i++)
		if ((uintptr_t)hash_map_find(&s->decided, markers_key(s, id, &markers[i])) !=
			MARKER_WAIT + 1)
			bucket_put_receipt(&receipts, &dirty_table, partition, markers[i].key,
				markers[i].version);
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
	/* Nothing is retired until this node has learnt which followers the other nodes have. */
	if (!state->share.count && state->share.keeps_markers)
		return NULL;
	TRY(buckets_list(s->op, engine, &dirty_list, &old, &ids, &count));
	for (size_t i = 0; i < count; i++) {
		struct arena_mark mark = arena_mark(&s->op->arena);
		if (ids[i].number < retire_end(s, ids[i].shard))
			TRY(op_release(s->op, mark, finish_bucket(s, ids[i])));
	}
	struct error *err = buckets_retire(s->op, engine, &dirty_list, &old);
	/* The buckets cannot be retired while a data centre is unreachable. That is no error,
	 * because a later sweep retires them. */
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
	return !is_same_share(&commit->sweep.wanted, &commit->sweep.share) ||
	       (clock_monotonic_ns() - commit->sweep.begun_ns) / 1000 >=
		       routine_interval_us(commit);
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
		state->changed_ns = clock_monotonic_ns();
		state->next_bucket = 0;
		state->retired_us = 0;
		hash_map_done(&state->awaited);
		hash_map_init(&state->awaited);
	}
	state->share = state->wanted;
	state->begun_ns = clock_monotonic_ns();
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
	/* Garbage collection waits until the sweep has finished the markers. */
	USE_DISK_RESERVE(op);
	struct error *err = check_running(&s);
	if (!err)
		err = check_recent(&s);
	hash_map_done(&s.checked);
	hash_map_done(&s.visited);
	if (!err)
		err = retire_old(&s);
	hash_map_done(&s.decided);
	bool has_skipped = !err && s.trouble[0];
	health_record(&sweep_health, op,
		has_skipped ? op_fail(op, ERR_UNAVAILABLE, "%s", s.trouble) : err);
	return err;
}

/* ---- For followers and garbage collection ---- */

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
struct error *commit_list_changed(struct op *op, struct commit *commit, uint64_t since_us,
	struct account_id **ret_accounts, size_t *ret_count)
{
	uint64_t now_us = clock_realtime_us();
	const struct bucket_range all = {
		used_shards(commit), first_kept(now_us), bucket_at(now_us + CLOCK_AHEAD_US) + 1};
	struct bucket_id *ids;
	size_t count;
	struct hash_map found = {0};
	struct hash_cursor cursor = {0};
	struct slice key;
	struct error *err = NULL;
	TRY(buckets_list(op, commit->engine, &dirty_list, &all, &ids, &count));
	for (size_t i = 0; !err && i < count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		if (ids[i].number >= first_open_bucket(MIN_OF(since_us, now_us)))
			err = op_release(
				op, mark, add_accounts(op, commit->engine, ids[i], &found));
	}
	*ret_accounts = ARENA_ARRAY(&op->arena, struct account_id, found.count + 1);
	*ret_count = 0;
	while (hash_map_next(&found, &cursor, &key, NULL))
		*ret_count += uuid_from_slice(key, &(*ret_accounts)[*ret_count].uuid);
	hash_map_done(&found);
	qsort(*ret_accounts, *ret_count, sizeof(struct account_id), sort_by_uuid);
	return err;
}

struct error *commit_list_dirty(
	struct op *op, struct commit *commit, struct account_id **ret_accounts, size_t *ret_count)
{
	return commit_list_changed(op, commit, 0, ret_accounts, ret_count);
}

struct error *commit_applied_before(struct op *op, struct commit *commit, uint64_t *ret_us)
{
	uint32_t slice;
	TRY(buckets_low_water(op, commit->engine, &dirty_list, WORK_SHARDS, &slice));
	*ret_us = MIN_OF(slice, first_kept(clock_realtime_us())) * DIRTY_BUCKET_US;
	return NULL;
}
