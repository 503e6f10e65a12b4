#include "programs/holdfastd/clone_monitor.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "jobs/backup/settings.h"
#include "jobs/backup/survey.h"
#include "jobs/task/task.h"
#include "mta/queue/manage.h"
#include "mta/queue/restore.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/recovery_steps.h"
#include "programs/runtime/start_step.h"
#include "storage/bucket/blob_s3.h"
#include "storage/cluster/nodes.h"

HEALTH_SIGNAL(mail_is_held, HEALTH_QUEUE, 1,
	"queued mail is on hold after a restore or rollback, because it may have been sent "
	"already");

#define CHECK_NS (5 * NS_PER_S)
#define ROUND_NS (10 * NS_PER_S)
#define RETRY_NS (10 * NS_PER_S)
#define HELD_IDLE_NS (60 * NS_PER_S)

/* ---- The start ---- */

struct startup_evidence {
	struct slice name;
	const char *former_name;
	enum clone_evidence in_bucket;
	uint64_t behind_version; /* the survey's version if the backup has a later run; else 0 */
	/* The operator has restored the store, and has decided about UIDVALIDITY. */
	bool is_restored;
};

static void log_unchecked(struct op *op, const struct error *err)
{
	if (err)
		log_warn(op, "standing-unchecked", FIELD_ERROR(op, err));
}

/* Only logs ERR_CORRUPT, because a node with a damaged store must still start, so that it can make
 * a last backup. */
static struct error *skip_damage(struct op *op, struct error *err)
{
	if (!err || err->kind != ERR_CORRUPT)
		return err;
	log_unchecked(op, err);
	return NULL;
}

/* Finds the node name under which the store last ran. The list of nodes forgets a name after a day,
 * so the name in an older snapshot is taken from its tasks. */
static struct error *find_former_name(struct op *op, struct clone_monitor *monitor)
{
	struct node_info *nodes;
	struct task_entry *tasks = NULL;
	size_t node_count, task_count = 0;
	TRY(node_list(op, monitor->token.engine, &nodes, &node_count));
	if (!node_count)
		TRY(task_list(op, monitor->token.engine, &tasks, &task_count));

	struct slice name = SLICE("");
	uint64_t seen_us = 0;
	for (size_t i = 0; i < node_count; i++) {
		if (nodes[i].seen_us > seen_us) {
			seen_us = nodes[i].seen_us;
			name = nodes[i].name;
		}
	}
	for (size_t i = 0; i < task_count; i++)
		if (tasks[i].task.node.len)
			name = tasks[i].task.node;

	(void)snprintf(
		monitor->former_name, sizeof(monitor->former_name), SLICE_FMT, SLICE_ARG(name));
	return NULL;
}

static struct startup_evidence gather_evidence(
	const struct clone_monitor *monitor, const struct storage *storage)
{
	AUTO_OP(op, "standing");
	struct startup_evidence found = {.name = monitor->name,
		.former_name = monitor->former_name,
		.is_restored = data_directory_queue_is_restored(&op, storage->folder)};
	struct backup_survey survey = {0};

	op.deadline_ns = clock_monotonic_ns() + CHECK_NS;
	if (!storage->content.was_unavailable)
		log_unchecked(&op, token_find_evidence(&op, &monitor->token, &found.in_bucket));

	op.deadline_ns = clock_monotonic_ns() + CHECK_NS;
	if (backup_is_writable())
		log_unchecked(&op, backup_survey_destination(&op, storage->engine, &survey));
	found.behind_version =
		survey.later_run && survey.later_run_suggests_rollback ? survey.version : 0;
	return found;
}

static bool shows_rollback(const struct startup_evidence *found)
{
	return !found->is_restored &&
	       (found->in_bucket == EVIDENCE_FOREIGN_TOKEN || found->behind_version);
}

static void record_evidence(struct arena *arena, struct clone_state *state, const void *context)
{
	const struct startup_evidence *found = context;
	const bool was_known =
		state->evidence ||
		(found->behind_version && found->behind_version == state->behind_version);
	if (shows_rollback(found) && !was_known)
		state->pending_steps |= RECOVERY_RENEW_UIDVALIDITY | RECOVERY_HOLD_QUEUE;

	if (!state->evidence)
		state->evidence = (uint8_t)found->in_bucket;
	if (found->behind_version)
		state->behind_version = found->behind_version;

	/* An original below feature level 7 has recorded no name and writes no conflict marker,
	 * so only its former name can reveal a copy. */
	if (!state->revision)
		clone_state_set_name(arena, state, slice_from_cstr(found->former_name));
	clone_state_set_name(arena, state, found->name);
}

/* Looks for signs that an embedded store was rolled back or copied, and records them. The start
 * fails only if a rollback cannot be recorded. After any other failure, token_job records the
 * server's name later. */
static struct error *check_embedded(
	struct op *op, struct clone_monitor *monitor, const struct storage *storage)
{
	if (monitor->name.len && monitor->token.bucket_count)
		TRY(skip_damage(op, find_former_name(op, monitor)));

	const struct startup_evidence found = gather_evidence(monitor, storage);
	struct error *err = clone_state_change(op, storage->engine, record_evidence, &found, NULL);
	if (err && shows_rollback(&found))
		return op_wrap(op, err, "record that the store was rolled back");

	log_unchecked(op, err);
	if (!err)
		monitor->name = SLICE_NONE;
	return NULL;
}

/* The arguments of the start step that opens the monitor. */
struct opening {
	struct clone_monitor *monitor;
	struct storage *storage;
	const char *name;
	bool (*is_told_to_stop)(void);
};

static struct error *read_clone_state(struct op *op, void *context)
{
	const struct opening *opening = context;
	struct clone_monitor *monitor = opening->monitor;
	struct storage *storage = opening->storage;
	if (!storage->engine->is_shared) {
		monitor->name = slice_from_cstr(opening->name);
		TRY(check_embedded(op, monitor, storage));
	}

	struct clone_state state = {0};
	TRY(skip_damage(op, clone_state_get(op, storage->engine, &state)));
	const char *finding = clone_state_finding(&op->arena, &state);
	if (finding)
		log_warn(op, "store-not-current", FIELD_TEXT("problem", finding));
	return state.pending_steps & RECOVERY_RENEW_UIDVALIDITY
		       ? recovery_renew_uidvalidity(op, storage, opening->is_told_to_stop)
		       : NULL;
}

struct error *clone_monitor_open(struct op *op, struct clone_monitor *monitor,
	struct storage *storage, const char *name, bool (*is_told_to_stop)(void))
{
	monitor->storage = storage;
	monitor->token.engine = storage->engine;
	blob_s3_use_token(storage->content.primary, &monitor->token);
	blob_s3_use_token(storage->content.fallback, &monitor->token);
	return start_step_run(op, "read the clone state", read_clone_state,
		&(struct opening){monitor, storage, name, is_told_to_stop}, is_told_to_stop);
}

/* ---- The jobs ---- */

static struct error *keep_token(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct clone_monitor *monitor = context;
	const uint64_t period_ns = app_config.token_period_ms * NS_PER_MS;
	const bool ends_period = clock_monotonic_ns() - monitor->period_begun_ns >= period_ns;
	*ret_pause_ns = MIN_OF(period_ns, RETRY_NS);
	if (monitor->first_round_is_done && !ends_period)
		return &periodic_not_due;
	op->deadline_ns = clock_monotonic_ns() + ROUND_NS;

	if (monitor->name.len)
		TRY(clone_state_change(op, monitor->token.engine, record_evidence,
			&(struct startup_evidence){
				.name = monitor->name, .former_name = monitor->former_name},
			NULL));
	monitor->name = SLICE_NONE;

	TRY(token_round(op, &monitor->token, ends_period));
	if (ends_period)
		monitor->period_begun_ns = clock_monotonic_ns();
	monitor->first_round_is_done = true;
	return NULL;
}

static struct error *find_held(struct op *op, struct clone_monitor *monitor, bool *ret_found)
{
	struct queue_page page = {.limit = 100};
	do {
		AUTO_OP(step, "standing");
		struct queue_item *items;
		size_t count;
		if (monitor->held_job.is_stopping)
			return op_fail(op, ERR_CANCELLED, "the node is stopping");
		TRY(op_error_copy(op, queue_list(&step, monitor->queue,
					      &(struct queue_filter){.phase = PHASE_HELD}, &page,
					      &items, &count)));

		for (size_t i = 0; i < count; i++)
			*ret_found |= items[i].control.is_restored == RESTORED;
		page.after = arena_dup(&op->arena, page.next);
	} while (!*ret_found && page.after.len);
	return NULL;
}

/* Maintains the health finding about restored mail that is still on hold. Mail that the operator
 * has put on hold, before or after the restore, does not count. */
static struct error *report_held(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct clone_monitor *monitor = context;
	const uint64_t begun_ns = clock_monotonic_ns();
	struct clone_state state;
	bool found = false;
	*ret_pause_ns = RETRY_NS;
	TRY(clone_state_get(op, monitor->token.engine, &state));
	/* A hold that became due while this node was already running is applied here. */
	if (state.pending_steps & (RECOVERY_HOLD_QUEUE | RECOVERY_HOLD_INHERITED))
		return recovery_hold_queue(op, monitor->storage, monitor->queue);
	/* A release is still pending here if the take-over was made offline, or was interrupted. */
	if (state.pending_steps & RECOVERY_RELEASE_INHERITED)
		TRY(queue_release_inherited(op, monitor->queue));

	if (state.pending_steps & RECOVERY_REPORT_HELD) {
		TRY(find_held(op, monitor, &found));
		/* A search can miss mail that the queue is rescheduling, as it does after a start.
		 * So only a second empty search ends the finding for good. */
		const bool is_first_miss = !found && !monitor->last_search_was_empty;
		monitor->last_search_was_empty = is_first_miss;
		if (is_first_miss) {
			health_clear(&mail_is_held);
			return NULL;
		}
		if (!found)
			TRY(clone_state_change_recovery_steps(
				op, monitor->token.engine, 0, RECOVERY_REPORT_HELD));
	}

	if (found)
		health_raise(&mail_is_held, "see holdfastctl queue list, delete what was sent, and "
					    "run holdfastctl queue release --all");
	else
		health_clear(&mail_is_held);
	/* The pause grows with the duration of the search, so a long queue is searched less
	 * often. */
	*ret_pause_ns =
		found ? MIN_OF(NS_PER_S + 20 * (clock_monotonic_ns() - begun_ns), HELD_IDLE_NS)
		      : HELD_IDLE_NS;
	return NULL;
}

void clone_monitor_start(struct clone_monitor *monitor, struct queue *queue)
{
	monitor->queue = queue;
	monitor->period_begun_ns = clock_monotonic_ns();
	/* These jobs raise a finding only after some minutes of failures, because an outage has
	 * findings of its own. */
	monitor->token_job.failures = (struct health_signal){.concern = HEALTH_STORAGE,
		.problem = "the store's token cannot be advanced, so removals from the bucket may "
			   "wait; check the bucket's quota and the permissions of s3.access_key",
		.threshold = 30};
	monitor->held_job.failures = (struct health_signal){.concern = HEALTH_QUEUE,
		.problem = "the queue cannot be searched for restored mail; check the row store",
		.threshold = 30};
	periodic_start(&monitor->token_job, "token", 0, keep_token, monitor);
	periodic_start(&monitor->held_job, "held-mail", 0, report_held, monitor);
}

void clone_monitor_stop(struct clone_monitor *monitor)
{
	periodic_cancel(&monitor->held_job);
	periodic_stop(&monitor->token_job);
	periodic_stop(&monitor->held_job);
}

/* A row store that does not answer is not reported here, because the storage monitor reports it. */
void clone_monitor_find_faults(
	struct op *op, struct clone_monitor *monitor, struct health_report *report)
{
	struct clone_state state;
	const uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), NS_PER_S);
	const struct error *err = clone_state_get(op, monitor->token.engine, &state);
	op->deadline_ns = deadline_ns;

	if (!err)
		health_report_add(report, HEALTH_STORAGE, clone_state_finding(&op->arena, &state));
	else if (!error_is_outage(err))
		health_report_add(report, HEALTH_STORAGE,
			arena_printf(&op->arena,
				"the record of whether this store is a copy cannot be read: %s",
				error_chain(&op->arena, err)));
}
