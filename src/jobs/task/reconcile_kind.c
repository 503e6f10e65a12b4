/* Runs account_reconcile() on every account. The cursor has the digest of the data centre orders
 * under which the walk began, so a new order restarts the walk. */

#include "jobs/task/reconcile_kind.h"

#include "base/clock.h"
#include "storage/engine/rows.h"
#include "storage/engine/sites.h"
#include "mail/merge/merge.h"
#include "mail/store/follow.h"
#include "storage/schema/homes.h"
#include "storage/schema/upgrade.h"
#include "jobs/task/task_private.h"

/* A task that was cancelled, or failed on some accounts, is submitted again after this time. */
#define RETRY_US (600 * US_PER_S)
/* The partition of upgrade_table that records the finished reconcile tasks. The lower partitions
 * are for data versions. */
#define MARKERS 0x80

enum { ACCOUNTS, FAILED, TAKEN_OVER, MOVED, WAITING, MERGED_MESSAGES, DROPPED_CHANGES };
const char *const task_reconcile_counts[] = {"accounts", "failed", "taken_over", "moved", "waiting",
	"merged_messages", "dropped_changes", NULL};

/* The task walks two tables. An account that predates account_home is only in `account`, and an
 * account without a replica in this data centre is only in account_home. */
enum { IN_ACCOUNT, IN_HOMES, AT_END };

static struct slice marker_key(struct arena *arena, struct slice datacenter, uint64_t digest)
{
	return key_text_row(arena, slice_printf(arena, SLICE_FMT " %016llx", SLICE_ARG(datacenter),
					   (unsigned long long)digest));
}

static struct error *mark_finished(struct op *op, struct engine *engine, uint64_t digest)
{
	const struct upgrade row = {.finished_us = clock_realtime_us()};
	return rows_put(engine, op, &upgrade_table, key_kind_row(&op->arena, MARKERS),
		marker_key(&op->arena, engine->datacenter, digest), &upgrade_row, &row,
		row.finished_us);
}

struct error *task_reconcile_is_finished(
	struct op *op, struct engine *engine, struct slice datacenter, bool *ret_is)
{
	struct engine_row row;
	ROUTE_VIA(op, arena_cstr(&op->arena, datacenter));
	return engine_get(engine, op, &upgrade_table, key_kind_row(&op->arena, MARKERS),
		marker_key(&op->arena, datacenter, sites_work_digest(engine->sites)), READ_NORMAL,
		ret_is, &row);
}

static void report_finding(struct op *op, struct task_run *run, struct account_id account,
	const struct reconcile_report *report)
{
	struct account_status facts = {0};
	if (!report->merged_messages && !report->dropped_changes && !report->unreadable_messages)
		return;
	/* The finding names the account's id if the address cannot be read. */
	if (account_status_get(op, run->store, account, &facts))
		facts.address = slice_from_cstr(uuid_text(&op->arena, account.uuid));
	task_add_finding(run,
		slice_printf(&op->arena,
			SLICE_FMT
			": merged messages %llu, dropped changes %llu, unreadable messages %llu",
			SLICE_ARG(facts.address), (unsigned long long)report->merged_messages,
			(unsigned long long)report->dropped_changes,
			(unsigned long long)report->unreadable_messages));
}

static struct error *reconcile(struct op *op, struct task_run *run, struct account_id id)
{
	const struct task_account account = {
		.address = slice_from_cstr(uuid_text(&op->arena, id.uuid))};
	struct reconcile_report report;
	struct error *err = account_reconcile(op, run->store, id, &report);
	/* The merge is reported before `err` is handled, because a retry would find nothing left to
	 * merge. */
	run->counts[MERGED_MESSAGES] += report.merged_messages;
	run->counts[DROPPED_CHANGES] += report.dropped_changes;
	run->counts[TAKEN_OVER] += report.was_taken_over;
	report_finding(op, run, id, &report);
	TRY(task_account_failed(op, run, &account, err, &run->counts[FAILED]));
	run->counts[ACCOUNTS] += report.is_ours;
	run->counts[MOVED] += !err && report.was_moved;
	run->counts[WAITING] += report.is_waiting;
	return NULL;
}

/* Sets *ret_is if the task must visit the partition's account. An account that is in both tables is
 * visited only through account_home. */
static struct error *account_of(struct op *op, struct engine *engine, uint8_t table,
	struct slice partition, bool *ret_is, struct account_id *ret_account)
{
	struct engine_row row;
	bool has_home_rows;
	if (table == IN_HOMES) {
		*ret_is = uuid_from_slice(partition, &ret_account->uuid);
		return NULL;
	}
	*ret_is = account_of_partition(partition, ret_account);
	if (!*ret_is)
		return NULL;
	TRY(engine_get(engine, op, &account_home_table, key_id(&op->arena, ret_account->uuid),
		key_home(&op->arena, HOME_EPOCH, 0, 0), READ_NORMAL, &has_home_rows, &row));
	*ret_is = !has_home_rows;
	return NULL;
}

struct error *task_reconcile_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct engine *engine = mail_store_engine(run->store);
	struct reader cursor = reader_of(buf_as_slice(&run->cursor));
	uint64_t digest = sites_work_digest(engine->sites);
	bool goes_on = reader_u64(&cursor) == digest;
	uint8_t table = goes_on ? reader_u8(&cursor) : IN_ACCOUNT;
	struct buf next = buf_in(&op->arena);
	struct account_id account;
	struct slice *partitions;
	size_t count;
	bool is_account = false;
	*ret_more = table != AT_END;
	if (!*ret_more)
		return run->counts[FAILED] ? NULL : mark_finished(op, engine, digest);
	TRY(engine_partitions(engine, op, table == IN_HOMES ? &account_home_table : &account_table,
		goes_on ? cursor.rest : SLICE_NONE, 1, &partitions, &count));
	if (count)
		TRY(account_of(op, engine, table, partitions[0], &is_account, &account));
	if (is_account)
		TRY(reconcile(op, run, account));
	buf_u64(&next, digest);
	buf_u8(&next, (uint8_t)(table + !count));
	buf_append(&next, count ? partitions[0] : SLICE_NONE);
	task_set_cursor(run, buf_as_slice(&next));
	return NULL;
}

/* When the last order took effect. */
static uint64_t last_change_us(struct sites *sites)
{
	uint64_t last = 0;
	for (unsigned i = 0; i < sites_count(sites); i++)
		last = MAX_OF(last, sites_get(sites, i).since_us);
	return last;
}

/* Sets *ret_is if a reconcile task is unfinished, or has failed or been cancelled within RETRY_US
 * and since the last order. */
static struct error *is_held_up(struct op *op, struct engine *engine, bool *ret_is)
{
	struct task_entry *tasks;
	size_t count;
	uint64_t since_us = MAX_OF(clock_realtime_us() - RETRY_US, last_change_us(engine->sites));
	TRY(task_list(op, engine, &tasks, &count));
	*ret_is = false;
	for (size_t i = 0; i < count; i++) {
		const struct task *task = &tasks[i].task;
		*ret_is |= slice_equal(task->kind, SLICE("reconcile")) &&
			   (!task_has_ended(task) ||
				   (task->state != TASK_DONE && task->ended_us > since_us));
	}
	return NULL;
}

struct error *task_reconcile_submit_due(
	struct op *op, struct engine *engine, uint64_t *inout_finished)
{
	uint64_t digest = sites_work_digest(engine->sites);
	bool is_finished, is_held;
	if (!sites_are_several(engine->sites) || digest == *inout_finished)
		return NULL;
	TRY(task_reconcile_is_finished(op, engine, engine->datacenter, &is_finished));
	if (is_finished) {
		*inout_finished = digest;
		return NULL;
	}
	TRY(is_held_up(op, engine, &is_held));
	return is_held ? NULL : task_submit_due(op, engine, SLICE("reconcile"), 0);
}
