/* Trims an account's log tail by moving its older rows to account_log, and keeps mailbox_map up to
 * date so that opening a mailbox rarely needs those rows. */

#include "storage/commit/commit_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/world.h"

METRIC_COUNTER(rows_trimmed, "log_rows_trimmed_total", "Log rows moved to account_log");
METRIC_COUNTER(
	map_failures, "map_write_failures_total", "mailbox_map rows that could not be written");

#define SEGMENT_ENTRIES 4096
/* A busy account's map is written after this many changes. This bounds the log that opening a
 * mailbox must read. */
#define UNMAPPED_MAX 2048
/* Beyond these limits, a commit fails if its trim fails. */
#define TAIL_ENTRIES_HARD 512
#define TAIL_BYTES_HARD KIB(256)
/* On a shared engine, log rows of this age are trimmed even if the tail is not full. */
#define AGED_US (60 * US_PER_S)

struct head_finder {
	struct mailbox_finder finder;
	const struct head *head;
};

static struct error *find_in_head(
	struct op *op, const struct mailbox_finder *finder, struct mailbox_id id, bool *ret_found)
{
	*ret_found = head_mailbox(((const struct head_finder *)finder)->head, id) != NULL;
	return NULL;
}

/* On an atomic engine, adds the mailbox_map rows up to the head to the CAS. A failure is only
 * counted: readers then use account_log, which is slower but correct. */
static void map_with_commit(
	struct op *op, struct commit *commit, struct commit_plan *plan, struct mutations *plain)
{
	struct head_finder finder = {{find_in_head}, plan->head};
	struct log_row *rows;
	size_t count;
	bool complete;
	size_t before = plain->count;
	struct error *err =
		plan_log_since(op, plan, plan->head->state.mapped, &rows, &count, &complete);
	/* Leave out the group's own rows, which are not committed yet. */
	while (!err && count && rows[count - 1].modseq > plan->head->state.modseq)
		count--;
	if (!err && count)
		err = commit->rules.map(op, commit->engine, &finder.finder, rows, count, plain);
	if (err || !complete)
		metric_add(&map_failures, 1);
	if (err) {
		plain->count = before;
		return;
	}
	plan->state.mapped = plan->head->state.modseq;
}

struct account_finder {
	struct mailbox_finder finder;
	struct commit *commit;
	struct account_id account;
	struct mailbox_id wanted;
	bool found;
};

static struct error *copy_has(struct op *op, const struct head *head, void *context)
{
	struct account_finder *finder = context;
	finder->found = head_mailbox(head, finder->wanted) != NULL;
	return NULL;
}

static struct error *find_in_account(
	struct op *op, const struct mailbox_finder *base, struct mailbox_id id, bool *ret_found)
{
	struct account_finder finder = *(const struct account_finder *)base;
	finder.wanted = id;
	TRY(commit_read_cached(op, finder.commit, finder.account, copy_has, &finder));
	*ret_found = finder.found;
	return NULL;
}

static struct epoch marked_epoch(struct commit_account *account)
{
	AUTO_LOCK(&account->lock);
	return account->marked;
}

/* Returns how many of these log rows may go into the map. A map may show only commits whose log
 * rows every data centre has. */
static size_t count_mappable(const struct commit *commit, struct commit_account *account,
	const struct log_row *rows, size_t count)
{
	AUTO_LOCK(&account->lock);
	uint64_t applied = MAX_OF(account->head.state.applied, account->applied_pending);
	while (commit->engine->has_remote_datacenters && count && rows[count - 1].modseq > applied)
		count--;
	return count;
}

/* Should the map be written now? A busy account's map is written once for many changes. The first
 * map is written as soon as part of the log has been trimmed. */
static bool wants_map(
	struct commit_account *account, bool is_quiet, uint64_t *ret_mapped, bool *ret_is_lagging)
{
	AUTO_LOCK(&account->lock);
	const struct head *head = &account->head;
	*ret_mapped = MAX_OF(head->state.mapped, account->mapped_pending);
	bool is_first = !*ret_mapped && head->state.trimmed;
	bool is_behind = *ret_mapped < head->state.trimmed ||
			 head->tail_count - head_tail_after(head, *ret_mapped) >=
				 commit_settings.tail_entries / 2;
	*ret_is_lagging = is_behind || head->state.mapped < account->mapped_pending;
	return is_behind && (is_first || is_quiet || account->unmapped >= UNMAPPED_MAX);
}

void commit_request_map_write(struct commit *commit, struct account_id account)
{
	if (engine_is_atomic(commit->engine))
		return; /* an atomic engine writes the map with each trim */
	struct commit_account *cached = account_get(commit, account);
	mutex_lock(&cached->lock);
	cached->unmapped = MAX_OF(cached->unmapped, (uint64_t)UNMAPPED_MAX);
	mutex_unlock(&cached->lock);
	account_put(commit, cached);
	schedule_projections(commit, account);
}

struct error *map_after_commit(struct op *op, struct commit *commit, struct commit_account *account,
	bool is_quiet, bool *ret_is_lagging)
{
	uint64_t mapped;
	const struct epoch epoch = marked_epoch(account);
	struct account_finder finder = {
		.finder = {find_in_account}, .commit = commit, .account = account->id};
	struct log_row *rows;
	size_t count;
	bool complete;
	*ret_is_lagging = false;
	if (engine_is_atomic(commit->engine) ||
		!wants_map(account, is_quiet, &mapped, ret_is_lagging))
		return NULL;
	struct mutations out = {.arena = &op->arena};
	struct error *err =
		commit_log_cached_since(op, commit, account->id, mapped, &rows, &count, &complete);
	/* A gap in the log is permanent, so the map must move past it. A mailbox whose map then
	 * disagrees with its counters is rebuilt from its rows. */
	if (!err && !complete)
		metric_add(&map_failures, 1);
	count = err ? 0 : count_mappable(commit, account, rows, count);
	if (!epoch_equal(epoch, marked_epoch(account)))
		return NULL;
	if (count)
		err = commit->rules.map(op, commit->engine, &finder.finder, rows, count, &out);
	if (!err)
		err = engine_write(commit->engine, op, out.items, out.count, DURABLE_EVERYWHERE);
	if (err) {
		metric_add(&map_failures, 1);
		err = op_wrap(op, err, "update the map from the log");
		if (err->kind != ERR_CORRUPT)
			return err;
		/* Retrying does not repair damage, so let the account's other work go on. */
		log_error(op, "map-not-written", FIELD_ID("account", op, account->id.uuid),
			FIELD_ERROR(op, err));
		*ret_is_lagging = false;
		return NULL;
	}
	mutex_lock(&account->lock);
	if (count && epoch_equal(epoch, account->marked))
		account->mapped_pending = MAX_OF(account->mapped_pending, rows[count - 1].modseq);
	account->unmapped = 0;
	mutex_unlock(&account->lock);
	return NULL;
}

/* ---- Moving rows to account_log ---- */

/* Returns the segment that takes `count` more rows, and in *ret_entries how many it has so far. */
static uint32_t segment_for(const struct account_static *state, size_t count, uint32_t *ret_entries)
{
	*ret_entries = state->segment_entries;
	if (!*ret_entries || *ret_entries + count <= SEGMENT_ENTRIES)
		return state->segment;
	*ret_entries = 0;
	return state->segment + 1;
}

/* Returns the MODSEQ up to which this node has copied rows to the segment. The caller holds
 * account->lock. */
static uint64_t copied_in(const struct commit_account *account, uint32_t segment)
{
	return account->copied_segment == segment ? account->copied : 0;
}

struct copying {
	const struct commit_account *account;
	struct epoch epoch;
	uint32_t segment;
	struct log_row *rows;
	size_t count;
};

static struct error *choose_copies(struct op *op, const struct head *head, void *context)
{
	struct copying *copying = context;
	uint32_t entries;
	copying->count = 0;
	copying->epoch = head->epoch;
	if (head->tail_count < commit_settings.tail_entries / 2 &&
		head->tail_bytes < commit_settings.tail_bytes / 2)
		return NULL;
	copying->segment = segment_for(&head->state, head->tail_count, &entries);
	size_t from = head_tail_after(head, copied_in(copying->account, copying->segment));
	copying->rows = ARENA_ARRAY(&op->arena, struct log_row, head->tail_count - from + 1);
	for (size_t i = from; i < head->tail_count; i++)
		log_copy_row(op, &head->tail[i], &copying->rows[copying->count++]);
	return NULL;
}

struct error *copy_after_commit(
	struct op *op, struct commit *commit, struct commit_account *account)
{
	struct copying copying = {.account = account};
	bool is_planted_here = is_planted(BUG_TRIMMED_APPLIED) || is_planted(BUG_TRIMMED_EARLY);
	if (engine_is_atomic(commit->engine) || is_planted_here)
		return NULL;
	TRY(commit_read_cached(op, commit, account->id, choose_copies, &copying));
	if (!copying.count)
		return NULL;
	struct account_id target = generation_id(account->owner, copying.epoch.generation);
	struct mutations copies = {.arena = &op->arena};
	for (size_t i = 0; i < copying.count; i++)
		replicate_put_row(&copies, target, copying.segment, &copying.rows[i]);
	/* The write goes through the account's home, which must have the rows even if the write
	 * uses the fallback level. */
	ROUTE_HOME(op, commit->engine, copying.epoch);
	TRY(engine_write(commit->engine, op, copies.items, copies.count, DURABLE));
	AUTO_LOCK(&account->lock);
	if (!epoch_equal(copying.epoch, account->marked))
		return NULL;
	account->copied_segment = copying.segment;
	account->copied = copying.rows[copying.count - 1].modseq;
	return NULL;
}

static struct error *move_rows(struct op *op, struct commit *commit, struct commit_plan *plan,
	size_t count, struct mutations *account_rows, struct mutations *plain)
{
	const struct head *head = plan->head;
	struct arena *arena = &op->arena;
	uint32_t entries;
	uint32_t segment = segment_for(&head->state, count, &entries);
	mutex_lock(&plan->account->lock);
	uint64_t before = copied_in(plan->account, segment);
	mutex_unlock(&plan->account->lock);
	struct slice partition = key_epoch(arena, plan->account->owner, head->epoch);
	struct account_id target = generation_id(plan->account->owner, head->epoch.generation);
	struct mutations copies = {.arena = arena};
	struct mutations *out = engine_is_atomic(commit->engine) ? plain : &copies;
	for (size_t i = 0; i < count; i++) {
		const struct log_row *row = &head->tail[i];
		if (is_planted(BUG_TRIMMED_APPLIED) && row->modseq <= plan->state.applied)
			continue;
		if (row->modseq > before)
			replicate_put_row(out, target, segment, row);
	}
	if (is_planted(BUG_TRIMMED_EARLY))
		plain->count = copies.count = 0;
	ROUTE_HOME(op, commit->engine, head->epoch);
	TRY(engine_write(commit->engine, op, copies.items, copies.count, DURABLE));
	for (size_t i = 0; i < count; i++)
		mutations_delete(account_rows, &account_table, partition,
			key_account_log(arena, head->tail[i].modseq), 0);
	if (is_planted(BUG_MIXED_BATCH))
		mutations_delete(account_rows, &account_table, partition,
			key_account_log(arena, plan->state.modseq), 0);
	plan->state.trimmed = head->tail[count - 1].modseq;
	plan->state.segment = segment;
	plan->state.segment_entries = entries + (uint32_t)count;
	metric_add(&rows_trimmed, (int64_t)count);
	return NULL;
}

/* Returns how many log rows to trim because of their age. A node reads the whole head after each
 * change by another node, so a quiet account keeps only a few rows. A busy account keeps a long
 * tail, which spreads the cost of the trim and the map over more changes. */
static size_t count_aged(const struct commit *commit, const struct head *head)
{
	const size_t least = MAX_OF(commit_settings.tail_entries / 12, (uint64_t)2);
	const size_t kept = least / 4 + 1;
	const uint64_t now_us = clock_realtime_us();
	if (!commit->engine->is_shared || head->tail_count < least + kept)
		return 0;
	size_t aged = head_tail_after(
		head, MIN_OF(head->state.applied, now_us - MIN_OF(now_us, AGED_US)));
	aged = MIN_OF(aged, head->tail_count - kept);
	return aged >= least ? aged : 0;
}

struct error *trim_if_full(struct op *op, struct commit *commit, struct commit_plan *plan,
	struct mutations *account_rows, struct mutations *plain)
{
	const struct head *head = plan->head;
	bool is_full = head->tail_count >= commit_settings.tail_entries ||
		       head->tail_bytes >= commit_settings.tail_bytes;
	/* Trim a full tail down to half of both limits, but keep the newest row. */
	size_t count = 0;
	size_t bytes = head->tail_bytes;
	while (is_full && count + 1 < head->tail_count &&
		(head->tail_count - count > commit_settings.tail_entries / 2 ||
			bytes > commit_settings.tail_bytes / 2))
		bytes -= head->tail[count++].size;
	count = MAX_OF(count, count_aged(commit, head));
	while (count < head->tail_count && head->tail[count].modseq < plan->trims_before)
		count++;
	if (!count)
		return NULL;
	if (engine_is_atomic(commit->engine))
		map_with_commit(op, commit, plan, plain);
	struct error *err = move_rows(op, commit, plan, count, account_rows, plain);
	if (err && (head->tail_count >= TAIL_ENTRIES_HARD || head->tail_bytes >= TAIL_BYTES_HARD)) {
		/* The change has certainly failed: no CAS was sent, and a stray copy is
		 * harmless. */
		error_reclassify(err, ERR_UNAVAILABLE);
		return op_wrap(op, err, "the log tail is full and cannot be trimmed");
	}
	return NULL;
}
