/* Builds mailbox snapshots from mailbox_map and the log after it, and keeps them in a sharded LRU
 * cache. A cached snapshot is brought up to date from the log. Concurrent readers of one mailbox
 * wait for a single build. A new snapshot must agree with the mailbox's counters, and a lasting
 * mismatch starts a read repair. */

#include "mail/snapshot/map.h"
#include "mail/store/internal.h"
#include "mail/store/snapshot_cache.h"

#include <stdlib.h>

#define BATCHED_UIDS_MAX 4096

struct cached_snapshot {
	struct snapshot *snapshot; /* the cache owns one reference */
	struct cached_snapshot *newer;
	struct cached_snapshot *older;
	size_t bytes;
};

uint64_t snapshot_cache_bytes = MIB(512);

void snapshot_cache_init(struct mail_store *store)
{
	for (size_t i = 0; i < SNAPSHOT_SHARDS; i++) {
		mutex_init(&store->shards[i].lock);
		hash_map_init(&store->shards[i].snapshots);
		hash_map_init(&store->shards[i].building);
		condition_init(&store->shards[i].built);
	}
}

static void unlink_cached(struct snapshot_shard *shard, struct cached_snapshot *cached)
{
	*(cached->newer ? &cached->newer->older : &shard->newest) = cached->older;
	*(cached->older ? &cached->older->newer : &shard->oldest) = cached->newer;
	cached->newer = cached->older = NULL;
}

static void link_newest(struct snapshot_shard *shard, struct cached_snapshot *cached)
{
	cached->older = shard->newest;
	if (shard->newest)
		shard->newest->newer = cached;
	else
		shard->oldest = cached;
	shard->newest = cached;
}

static void drop_cached(struct snapshot_shard *shard, struct cached_snapshot *cached)
{
	unlink_cached(shard, cached);
	hash_map_remove(&shard->snapshots, ID_SLICE(cached->snapshot->mailbox));
	shard->bytes -= cached->bytes;
	snapshot_unref(cached->snapshot);
	free(cached);
}

void snapshot_cache_done(struct mail_store *store)
{
	for (size_t i = 0; i < SNAPSHOT_SHARDS; i++) {
		struct snapshot_shard *shard = &store->shards[i];
		while (shard->oldest)
			drop_cached(shard, shard->oldest);
		hash_map_done(&shard->snapshots);
		hash_map_done(&shard->building);
		condition_done(&shard->built);
		mutex_done(&shard->lock);
	}
}

static struct snapshot_shard *shard_of(struct mail_store *store, struct mailbox_id mailbox)
{
	return &store->shards[mailbox.uuid.bytes[15] % SNAPSHOT_SHARDS];
}

static struct snapshot *find_cached(struct mail_store *store, struct mailbox_id mailbox)
{
	struct snapshot_shard *shard = shard_of(store, mailbox);
	AUTO_LOCK(&shard->lock);
	struct cached_snapshot *cached = hash_map_find(&shard->snapshots, ID_SLICE(mailbox));
	if (!cached)
		return NULL;
	unlink_cached(shard, cached);
	link_newest(shard, cached);
	return snapshot_ref(cached->snapshot);
}

/* Caches the snapshot, unless the cached one is at least as new. */
static void keep(struct mail_store *store, struct snapshot *snapshot)
{
	struct snapshot_shard *shard = shard_of(store, snapshot->mailbox);
	AUTO_LOCK(&shard->lock);
	struct cached_snapshot *cached =
		hash_map_find(&shard->snapshots, ID_SLICE(snapshot->mailbox));
	if (cached && cached->snapshot->as_of >= snapshot->as_of)
		return;
	if (cached)
		drop_cached(shard, cached);
	cached = HEAP_NEW(struct cached_snapshot);
	cached->snapshot = snapshot_ref(snapshot);
	cached->bytes = snapshot_memory(snapshot);
	hash_map_put(&shard->snapshots, ID_SLICE(snapshot->mailbox), cached);
	link_newest(shard, cached);
	shard->bytes += cached->bytes;
	while (shard->bytes > snapshot_cache_bytes / SNAPSHOT_SHARDS && shard->oldest != cached)
		drop_cached(shard, shard->oldest);
}

/* If several callers need the same snapshot, only one builds it. That caller gets true, and must
 * call end_build(). The others get false when the build has ended, and look in the cache again. */
static bool begin_build(struct op *op, struct mail_store *store, struct mailbox_id mailbox)
{
	struct snapshot_shard *shard = shard_of(store, mailbox);
	AUTO_LOCK(&shard->lock);
	const void *running = hash_map_find(&shard->building, ID_SLICE(mailbox));
	if (!running)
		hash_map_put(&shard->building, ID_SLICE(mailbox), (void *)++shard->builds);
	while (running && hash_map_find(&shard->building, ID_SLICE(mailbox)) == running) {
		if (!op->deadline_ns)
			condition_wait(&shard->built, &shard->lock);
		else if (!condition_wait_until(&shard->built, &shard->lock, op->deadline_ns))
			break;
	}
	return !running;
}

static void end_build(struct mail_store *store, struct mailbox_id mailbox)
{
	struct snapshot_shard *shard = shard_of(store, mailbox);
	AUTO_LOCK(&shard->lock);
	hash_map_remove(&shard->building, ID_SLICE(mailbox));
	condition_broadcast(&shard->built);
}

/* A copy of the mailbox's row and of the account's log positions. */
struct mailbox_numbers {
	struct mailbox_id mailbox;
	struct account_mailbox row;
	uint64_t modseq; /* the account's MODSEQ */
	uint64_t mapped;
	uint64_t trimmed;
	/* The map's only chunk, read after the members above; NULL if it has not been read. */
	struct engine_read *map;
};

static struct error *copy_numbers(struct op *op, const struct head *head, void *context)
{
	struct mailbox_numbers *numbers = context;
	const struct head_mailbox *mailbox = head_mailbox(head, numbers->mailbox);
	if (!mailbox)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	numbers->row = mailbox->row;
	numbers->row.path = arena_dup(&op->arena, mailbox->row.path);
	numbers->row.keywords = arena_dup(&op->arena, mailbox->row.keywords);
	numbers->modseq = head->state.modseq;
	numbers->mapped = head->state.mapped;
	numbers->trimmed = head->state.trimmed;
	return NULL;
}

static struct error *numbers_now(struct op *op, struct mail_store *store, struct account_id account,
	struct commit_plan *plan, struct mailbox_numbers *numbers)
{
	if (!plan)
		return commit_read(op, store->commit, account, copy_numbers, numbers);
	const struct account_mailbox *row = plan_mailbox(plan, numbers->mailbox);
	if (!row)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	numbers->row = *row;
	numbers->modseq = plan_state(plan)->modseq;
	numbers->mapped = plan_head(plan)->state.mapped;
	numbers->trimmed = head_log_floor(plan_head(plan));
	return NULL;
}

static struct error *log_after(struct op *op, struct mail_store *store, struct account_id account,
	struct commit_plan *plan, uint64_t modseq, struct log_row **ret_rows, size_t *ret_count,
	bool *ret_complete)
{
	return plan ? plan_log_since(op, plan, modseq, ret_rows, ret_count, ret_complete)
		    : commit_log_since(op, store->commit, account, modseq, ret_rows, ret_count,
			      ret_complete);
}

static struct error *apply_rows(struct op *op, struct snapshot_builder *builder,
	const struct builder_scope *scope, const struct log_row *rows, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(builder_apply(op, builder, scope, &rows[i]));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

/* Returns the MODSEQ up to which every chunk of the map is current, or 0 if a chunk is missing. The
 * log is needed only after it, so an older gap does not affect a map that was rebuilt since. */
static uint64_t map_has(const struct mailbox_numbers *numbers, const struct builder_scope *scope)
{
	uint32_t last = (numbers->row.uidnext - 1) >> MAILBOX_MAP_CHUNK_BITS;
	uint64_t has = UINT64_MAX;
	for (uint32_t chunk = 0; chunk <= last; chunk++)
		has = MIN_OF(has, chunk < scope->chunk_count ? scope->as_of[chunk] : 0);
	return MIN_OF(has, numbers->modseq);
}

/* Was a chunk written after the numbers were read? */
static bool map_is_ahead(const struct mailbox_numbers *numbers, const struct builder_scope *scope)
{
	for (size_t chunk = 0; chunk < scope->chunk_count; chunk++)
		if (scope->as_of[chunk] > numbers->modseq)
			return true;
	return false;
}

/* Builds from the map and the log after it. */
static struct error *build_from_map(struct op *op, struct mail_store *store,
	struct account_id account, struct commit_plan *plan, struct mailbox_numbers *numbers,
	struct snapshot_builder *builder, uint64_t *ret_as_of)
{
	struct builder_scope scope = {.mailbox = numbers->mailbox, .last_uid = UINT32_MAX};
	uint64_t *as_of;
	struct log_row *rows;
	size_t count;
	bool complete;
	if (numbers->map)
		TRY(map_decode(op, (struct engine_rows){&numbers->map->row, numbers->map->found},
			builder, &as_of, &scope.chunk_count));
	else
		TRY(map_load(
			op, store->engine, numbers->mailbox, builder, &as_of, &scope.chunk_count));
	scope.as_of = as_of;
	uint64_t has = MAX_OF(numbers->mapped, map_has(numbers, &scope));
	/* The log says nothing about a mailbox before its creation or after its last change. */
	if (numbers->row.created_modseq > has)
		has = numbers->row.created_modseq - 1;
	*ret_as_of = numbers->modseq;
	if (numbers->row.highest_modseq <= has && !map_is_ahead(numbers, &scope))
		return NULL;
	TRY(log_after(op, store, account, plan, has, &rows, &count, &complete));
	if (!complete)
		return op_fail(op, ERR_CORRUPT, "the log has a gap after the mailbox map");
	TRY(apply_rows(op, builder, &scope, rows, count));
	*ret_as_of = count ? rows[count - 1].modseq : numbers->modseq;
	return NULL;
}

/* Builds from an older snapshot and the log after it. *ret_done is false if the log does not reach
 * back that far. */
static struct error *build_from_snapshot(struct op *op, struct mail_store *store,
	struct account_id account, struct commit_plan *plan, const struct mailbox_numbers *numbers,
	const struct snapshot *base, struct snapshot_builder *builder, uint64_t *ret_as_of,
	bool *ret_done)
{
	struct builder_scope scope = {.mailbox = numbers->mailbox, .last_uid = UINT32_MAX};
	struct log_row *rows;
	size_t count;
	TRY(log_after(op, store, account, plan, base->as_of, &rows, &count, ret_done));
	if (!*ret_done)
		return NULL;
	TRY(apply_rows(op, builder, &scope, rows, count));
	*ret_as_of = count ? rows[count - 1].modseq : base->as_of;
	return NULL;
}

static struct error *build(struct op *op, struct mail_store *store, struct account_id account,
	struct commit_plan *plan, struct mailbox_numbers *numbers, const struct snapshot *base,
	struct snapshot **ret_snapshot)
{
	struct snapshot_builder builder;
	uint64_t as_of = 0;
	bool done = false;
	struct error *err = NULL;
	/* A cached snapshot's MODSEQ does not advance while only other mailboxes change, so the log
	 * above it can be of any length. The log above the map is bounded. */
	if (base && base->as_of < MIN_OF(numbers->mapped, numbers->trimmed))
		base = NULL;
	builder_begin(&builder, base);
	if (base)
		err = build_from_snapshot(
			op, store, account, plan, numbers, base, &builder, &as_of, &done);
	if (!err && !done) {
		builder_drop(&builder);
		builder_begin(&builder, NULL);
		err = build_from_map(op, store, account, plan, numbers, &builder, &as_of);
	}
	/* The log has grown since the numbers were read. Read them again, so that they match the
	 * messages. */
	if (!err && as_of > numbers->modseq)
		err = numbers_now(op, store, account, plan, numbers);
	if (!err)
		err = builder_finish(
			op, &builder, numbers->mailbox, &numbers->row, as_of, ret_snapshot);
	builder_drop(&builder);
	return err;
}

/* Has nothing happened to the mailbox since the snapshot was made? */
static bool is_current(const struct snapshot *snapshot, const struct mailbox_numbers *numbers)
{
	return snapshot && snapshot->as_of >= numbers->row.highest_modseq &&
	       snapshot->uidnext == numbers->row.uidnext &&
	       snapshot->highest_modseq == numbers->row.highest_modseq &&
	       snapshot->is_deleted == (numbers->row.deleted_modseq != 0);
}

/* A new snapshot is consistent if the mailbox row and the messages describe the same moment. */
static bool is_consistent(const struct snapshot *built, const struct mailbox_numbers *numbers)
{
	return numbers->row.highest_modseq <= built->as_of && numbers->modseq >= built->as_of &&
	       built->count == numbers->row.messages;
}

/* If *ret_builds is set, the caller must call end_build(). If `ret_builds` is NULL, the call does
 * not wait for another thread's build. A plan must not wait, because that build may need to become
 * the account's leader. */
static struct error *snapshot_now(struct op *op, struct mail_store *store,
	struct account_id account, struct commit_plan *plan, struct mailbox_id mailbox,
	bool *ret_builds, struct snapshot **ret_snapshot)
{
	struct mailbox_numbers numbers = {.mailbox = mailbox};
	struct snapshot *base = find_cached(store, mailbox);
	struct error *err = NULL;
	for (int attempt = 0; attempt < 16; attempt++) {
		err = numbers_now(op, store, account, plan, &numbers);
		if (err)
			break;
		if (is_current(base, &numbers)) {
			*ret_snapshot = base;
			return NULL;
		}
		if (ret_builds && !attempt) {
			*ret_builds = begin_build(op, store, mailbox);
			snapshot_unref(base);
			base = find_cached(store, mailbox);
			continue;
		}
		struct snapshot *built;
		err = build(op, store, account, plan, &numbers, base, &built);
		if (err)
			break;
		if (is_consistent(built, &numbers) || numbers.row.deleted_modseq) {
			snapshot_unref(base);
			*ret_snapshot = built;
			return NULL;
		}
		err = op_fail(op, ERR_CORRUPT,
			"a mailbox counts %u messages at %llu (its own %llu) and holds %u at %llu",
			numbers.row.messages, (unsigned long long)numbers.modseq,
			(unsigned long long)numbers.row.highest_modseq, built->count,
			(unsigned long long)built->as_of);
		snapshot_unref(built);
		if (plan) {
			/* Either our head lags behind another node's commits, or the data is
			 * damaged. */
			err->kind = plan_mismatch(plan);
			break;
		}
		if (attempt == 8) {
			snapshot_unref(base);
			base = NULL;
		}
	}
	snapshot_unref(base);
	return err;
}

struct error *mailbox_snapshot(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id mailbox, struct snapshot **ret_snapshot)
{
	bool builds = false;
	struct error *err = snapshot_now(
		op, store, account, NULL, mailbox, op->may_not_wait ? NULL : &builds, ret_snapshot);
	if (!err)
		keep(store, *ret_snapshot);
	if (builds)
		end_build(store, mailbox);
	/* The map is unreadable or disagrees with the counters. Repair rebuilds it from the
	 * rows. */
	bool is_healed;
	if (!err || err->kind != ERR_CORRUPT)
		return err;
	TRY(read_repair_account(op, store, account, &is_healed));
	if (!is_healed)
		return err;
	TRY(snapshot_now(op, store, account, NULL, mailbox, NULL, ret_snapshot));
	keep(store, *ret_snapshot);
	return NULL;
}

/* Should this mailbox's map be read in a batch? Only if it is small, and so has one short chunk,
 * and if its snapshot needs no rows from the stored log, which would be read one mailbox at a
 * time. */
static bool should_read_in_batch(struct mail_store *store, const struct mailbox_numbers *numbers)
{
	struct snapshot *cached = find_cached(store, numbers->mailbox);
	const bool is_cached = cached != NULL;
	snapshot_unref(cached);
	return !is_cached && numbers->row.uidnext <= BATCHED_UIDS_MAX &&
	       MIN_OF(numbers->row.highest_modseq, numbers->trimmed) <= numbers->mapped;
}

struct error *snapshots_read_ahead(struct op *op, struct mail_store *store,
	struct account_id account, const struct mailbox_id *mailboxes, size_t count)
{
	struct mailbox_numbers *numbers = ARENA_ARRAY(&op->arena, struct mailbox_numbers, count);
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count);
	size_t wanted = 0;
	for (size_t i = 0; i < count; i++) {
		numbers[wanted] = (struct mailbox_numbers){mailboxes[i], .map = &reads[wanted]};
		TRY(numbers_now(op, store, account, NULL, &numbers[wanted]));
		if (should_read_in_batch(store, &numbers[wanted]))
			reads[wanted++] = (struct engine_read){&mailbox_map_table,
				key_id(&op->arena, mailboxes[i].uuid), key_u32_row(&op->arena, 0)};
	}
	if (wanted)
		TRY(engine_get_many(store->engine, op, reads, wanted, READ_NORMAL));

	for (size_t i = 0; i < wanted; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct snapshot *built;
		TRY(build(op, store, account, NULL, &numbers[i], NULL, &built));
		if (is_consistent(built, &numbers[i]))
			keep(store, built);
		snapshot_unref(built);
		arena_release(&op->arena, mark);
	}
	return NULL;
}

struct error *plan_snapshot(struct op *op, struct mail_store *store, struct commit_plan *plan,
	struct mailbox_id mailbox, struct snapshot **ret_snapshot)
{
	const struct log_row *earlier;
	size_t count;
	plan_earlier(plan, &earlier, &count);
	TRY(snapshot_now(op, store, plan_account(plan), plan, mailbox, NULL, ret_snapshot));
	/* A snapshot that includes earlier changes of the group is not committed yet, so it must
	 * not be cached. */
	if (!count)
		keep(store, *ret_snapshot);
	return NULL;
}

struct error *snapshot_of_map(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id mailbox, struct snapshot **ret_snapshot)
{
	struct mailbox_numbers numbers = {.mailbox = mailbox};
	TRY(numbers_now(op, store, account, NULL, &numbers));
	return build(op, store, account, NULL, &numbers, NULL, ret_snapshot);
}

struct snapshot *snapshot_cached(struct mail_store *store, struct mailbox_id mailbox)
{
	return find_cached(store, mailbox);
}
