/* Runs the task `upgrade` account by account, and submits it when it is needed. */

#include "jobs/task/upgrade_kind.h"

#include "base/clock.h"
#include "storage/engine/rows.h"
#include "mail/repair/repair.h"
#include "mail/store/messages/backfill.h"
#include "storage/schema/homes.h"
#include "storage/schema/upgrade.h"

/* A task that was cancelled, or failed on some accounts, is submitted again after this time. */
#define RETRY_US (6 * 3600 * US_PER_S)
/* A store with fewer accounts is checked directly, so that a new one needs no task. */
#define FEW_ACCOUNTS 32

enum { UPGRADE_ACCOUNTS, UPGRADE_FAILED, UPGRADE_SUMMARIES, UPGRADE_UNREADABLE, UPGRADE_THREADED };

const char *const task_upgrade_counts[] = {
	"accounts", "failed", "summaries", "unreadable", "threaded", NULL};

static struct slice marker_partition(struct op *op)
{
	struct buf key = buf_in(&op->arena);
	buf_u8(&key, ACCOUNT_DATA_VERSION);
	return buf_as_slice(&key);
}

static struct error *mark_finished(struct op *op, struct engine *engine)
{
	const struct upgrade row = {.finished_us = clock_realtime_us()};
	return rows_put(engine, op, &upgrade_table, marker_partition(op),
		key_text_row(&op->arena, engine->datacenter), &upgrade_row, &row, row.finished_us);
}

static struct error *is_current(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_is)
{
	struct account_static state;
	TRY(commit_read_state(op, mail_store_commit(store), account, &state));
	*ret_is = state.data_version >= ACCOUNT_DATA_VERSION;
	return NULL;
}

static struct error *upgrade_account(struct op *op, struct task_run *run, struct account_id account,
	struct fill_report *summaries, struct backfill *threads)
{
	const struct repair_scope scope = {.pace = run->pace, .pace_context = run->pace_context};
	bool is_done;
	TRY(is_current(op, run->store, account, &is_done));
	if (is_done)
		return NULL;
	/* The summaries come first, because threading needs the references in them. */
	TRY(mail_store_fill_summaries(op, run->store, account, &scope, summaries));
	return mail_store_backfill(op, run->store, account, threads);
}

struct error *task_upgrade_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct task_account next;
	struct fill_report summaries = {0};
	struct backfill threads = {.pace = run->pace, .pace_context = run->pace_context};
	bool is_for_all = !run->task->subject.len;
	TRY(task_next_account(op, run, buf_as_slice(&run->cursor), &next));
	*ret_more = next.found && is_for_all;
	if (!next.found)
		return is_for_all && !run->counts[UPGRADE_FAILED]
			       ? mark_finished(op, mail_store_engine(run->store))
			       : NULL;
	if (next.is_here) {
		struct error *err = upgrade_account(op, run, next.account, &summaries, &threads);
		TRY(task_account_failed(op, run, &next, err, &run->counts[UPGRADE_FAILED]));
		run->counts[UPGRADE_ACCOUNTS]++;
		run->counts[UPGRADE_SUMMARIES] += summaries.fixed;
		run->counts[UPGRADE_UNREADABLE] += summaries.unreadable;
		run->counts[UPGRADE_THREADED] += threads.assigned;
	}
	task_set_cursor(run, next.key);
	return NULL;
}

static struct error *needs_task(struct op *op, struct mail_store *store, bool *ret_needs)
{
	struct slice *keys;
	size_t count;
	TRY(engine_partitions(mail_store_engine(store), op, &account_table, SLICE_NONE,
		FEW_ACCOUNTS, &keys, &count));
	*ret_needs = count == FEW_ACCOUNTS;
	for (size_t i = 0; i < count && !*ret_needs; i++) {
		struct account_id account;
		bool is_done = false;
		/* An account that cannot be read counts as needing the task, which then reports the
		 * error. */
		*ret_needs = account_of_partition(keys[i], &account) &&
			     (is_current(op, store, account, &is_done) || !is_done);
	}
	return NULL;
}

struct error *task_upgrade_submit_due(
	struct op *op, struct mail_store *store, bool *ret_is_finished)
{
	struct engine *engine = mail_store_engine(store);
	struct engine_row row;
	bool needs;
	*ret_is_finished = false;
	TRY(engine_get(engine, op, &upgrade_table, marker_partition(op),
		key_text_row(&op->arena, engine->datacenter), READ_NORMAL, ret_is_finished, &row));
	if (*ret_is_finished)
		return NULL;
	TRY(needs_task(op, store, &needs));
	if (needs)
		return task_submit_due(op, engine, SLICE("upgrade"), RETRY_US);
	TRY(mark_finished(op, engine));
	*ret_is_finished = true;
	return NULL;
}
