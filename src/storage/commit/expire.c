#include "storage/commit/expire.h"

#include "base/clock.h"
#include "storage/commit/commit_private.h"
#include "storage/engine/rows.h"

/* Log rows are trimmed from the head this long before they expire, so that maps, head copies and
 * indexes no longer need them by then. */
#define EARLY_US (14 * 86400 * US_PER_S)

struct expiring {
	struct engine *engine;
	struct account_static state;
	struct epoch epoch;
	uint64_t oldest_in_head; /* the oldest MODSEQ whose log entry is not empty; 0: none */
	uint64_t up_to;
	struct slice segment;
	uint64_t deleted;
	bool has_reached_unexpired;
};

static struct error *read_head(struct op *op, const struct head *head, void *context)
{
	struct expiring *e = context;
	e->state = head->state;
	e->epoch = head->epoch;
	for (size_t i = head->tail_count; i-- > 0;)
		if (head->tail[i].row.entry.len)
			e->oldest_in_head = head->tail[i].modseq;
	return NULL;
}

static struct error *delete_old_rows(struct op *op, void *context, struct engine_rows page)
{
	struct expiring *e = context;
	const struct slice last = key_u64_row(&op->arena, e->up_to);
	size_t count = 0;
	while (count < page.count && slice_compare(page.rows[count].key, last) <= 0)
		count++;
	e->has_reached_unexpired |= count < page.count;
	e->deleted += count;
	return rows_delete(e->engine, op, &account_log_table, e->segment, page.rows, count);
}

/* Deletes old log rows, oldest first, so that an interruption leaves no gap. Two consecutive empty
 * segments mark the start of the log. */
static struct error *delete_old_segments(struct op *op, struct expiring *e, struct account_id log)
{
	uint32_t first = e->state.segment;
	for (unsigned empty = 0; first && empty < 2; first--) {
		struct engine_rows rows;
		TRY(engine_scan(e->engine, op, &account_log_table,
			key_log_segment(&op->arena, log, first), SLICE_NONE, SLICE_NONE, 1, true,
			READ_NORMAL, &rows));
		empty = rows.count ? 0 : empty + 1;
	}
	for (; first <= e->state.segment && !e->has_reached_unexpired; first++) {
		e->segment = key_log_segment(&op->arena, log, first);
		TRY(rows_each_page(
			e->engine, op, &account_log_table, e->segment, delete_old_rows, e));
	}
	return NULL;
}

static struct error *plan_trim(struct op *op, struct commit_plan *plan, void *before)
{
	plan->trims_before = *(const uint64_t *)before;
	plan_log(plan, SLICE(""));
	return NULL;
}

struct error *commit_expire_log(struct op *op, struct commit *commit, struct account_id account,
	const void *rebuilding_follower, uint64_t *ret_deleted, uint64_t *ret_up_to,
	bool *ret_has_entries)
{
	struct expiring e = {commit->engine};
	uint64_t now_us = clock_realtime_us();
	uint64_t due_us = now_us - MIN_OF(now_us, account_log_table.ttl_s * US_PER_S),
		 soon_due_us = due_us + EARLY_US;
	TRY(commit_read(op, commit, account, read_head, &e));
	*ret_deleted = *ret_up_to = 0;
	*ret_has_entries = true;
	if (is_follower_behind(commit, account, rebuilding_follower))
		return NULL;
	e.up_to = MIN_OF(MIN_OF(due_us, e.state.trimmed), MIN_OF(e.state.applied, e.state.mapped));
	if (commit->engine->has_remote_datacenters)
		e.up_to = MIN_OF(e.up_to, e.state.checkpoint);
	if (e.up_to)
		TRY(delete_old_segments(op, &e, generation_id(account, e.epoch.generation)));
	*ret_deleted = e.deleted;
	*ret_up_to = e.up_to;
	*ret_has_entries = e.oldest_in_head || e.up_to < e.state.trimmed;
	/* A commit is needed to trim old rows from the head, and also to record there how far the
	 * map and the head copy have advanced. */
	bool needs_commit = (e.oldest_in_head && e.oldest_in_head < soon_due_us) ||
			    e.up_to < MIN_OF(due_us, e.state.trimmed);
	struct commit_change trim = {.plan = plan_trim, .context = &soon_due_us};
	return needs_commit ? commit_run(op, commit, account, &trim) : NULL;
}
