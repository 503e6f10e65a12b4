#include "programs/holdfastd/clone_monitor.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "jobs/backup/settings.h"
#include "jobs/backup/survey.h"
#include "jobs/task/task.h"
#include "mta/queue/manage.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/recovery_steps.h"
#include "storage/bucket/blob_s3.h"
#include "storage/cluster/nodes.h"

HEALTH_SIGNAL(mail_is_held, HEALTH_QUEUE, 1,
	"queued mail is on hold after a restore or rollback, because it may have been sent "
	"already");

#define LOOK_NS (5 * NS_PER_S)
#define ROUND_NS (10 * NS_PER_S)
#define RETRY_NS (10 * NS_PER_S)
#define HELD_IDLE_NS (60 * NS_PER_S)

/* ---- The start ---- */

struct evidence {
	struct slice name;
	const char *former_name;
	enum standing_sign sign;
	uint64_t behind_version; /* 0: the backup has no later run */
	bool is_restored;        /* by the operator, who has decided about UIDVALIDITY */
};

static void log_unchecked(struct op *op, const struct error *err)
{
	if (err)
		log_warn(op, "standing-unchecked", FIELD_ERROR(op, err));
}

/* The list of nodes forgets a name after a day, so the tasks speak for an older snapshot. */
static struct error *find_former_name(struct op *op, struct standing_watch *watch)
{
	struct node_info *nodes;
	struct task_entry *tasks = NULL;
	size_t node_count, task_count = 0;
	TRY(node_list(op, watch->token.engine, &nodes, &node_count));
	if (!node_count)
		TRY(task_list(op, watch->token.engine, &tasks, &task_count));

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

	(void)snprintf(watch->former_name, sizeof(watch->former_name), SLICE_FMT, SLICE_ARG(name));
	return NULL;
}

static struct evidence gather_evidence(
	const struct standing_watch *watch, const struct storage *storage)
{
	AUTO_OP(op, "standing");
	struct evidence found = {.name = watch->name,
		.former_name = watch->former_name,
		.is_restored = data_directory_queue_is_restored(&op, storage->folder)};
	struct backup_survey survey = {0};

	op.deadline_ns = clock_monotonic_ns() + LOOK_NS;
	if (!storage->content.was_unavailable)
		log_unchecked(&op, token_find_sign(&op, &watch->token, &found.sign));

	op.deadline_ns = clock_monotonic_ns() + LOOK_NS;
	if (backup_is_writable())
		log_unchecked(&op, backup_survey_destination(&op, storage->engine, &survey));
	found.behind_version = survey.later_run && survey.later_run_began_last ? survey.version : 0;
	return found;
}

static bool shows_rollback(const struct evidence *found)
{
	return !found->is_restored && (found->sign == SIGN_TOKEN || found->behind_version);
}

static void record_evidence(struct arena *arena, struct standing *standing, const void *context)
{
	const struct evidence *found = context;
	const bool was_known =
		standing->sign ||
		(found->behind_version && found->behind_version == standing->behind_version);
	if (shows_rollback(found) && !was_known)
		standing->duties |= DUTY_RENEW | DUTY_HOLD_QUEUE;

	if (!standing->sign)
		standing->sign = (uint8_t)found->sign;
	if (found->behind_version)
		standing->behind_version = found->behind_version;

	/* A site below FEATURE_STANDING has recorded no name, and would not answer a token. */
	if (!standing->revision)
		standing_set_name(arena, standing, slice_from_cstr(found->former_name));
	standing_set_name(arena, standing, found->name);
}

/* Only a rollback that cannot be recorded fails the start. The token's job records the name later.
 */
static struct error *check_embedded(
	struct op *op, struct standing_watch *watch, const struct storage *storage)
{
	if (watch->name.len && watch->token.bucket_count)
		log_unchecked(op, find_former_name(op, watch));

	const struct evidence found = gather_evidence(watch, storage);
	struct error *err = standing_change(op, storage->engine, record_evidence, &found, NULL);
	if (err && shows_rollback(&found))
		return op_wrap(op, err, "record that the store was rolled back");

	log_unchecked(op, err);
	if (!err)
		watch->name = SLICE_NONE;
	return NULL;
}

struct error *standing_watch_open(struct op *op, struct standing_watch *watch,
	struct storage *storage, const char *name, bool (*is_told_to_stop)(void))
{
	watch->storage = storage;
	watch->token.engine = storage->engine;
	blob_s3_use_token(storage->content.primary, &watch->token);
	blob_s3_use_token(storage->content.fallback, &watch->token);
	if (!storage->engine->is_shared && features_allow(FEATURE_STANDING)) {
		watch->name = slice_from_cstr(name);
		TRY(check_embedded(op, watch, storage));
	}

	struct standing standing = {0};
	op->deadline_ns = storage->engine->is_shared ? clock_monotonic_ns() + NS_PER_S : 0;
	log_unchecked(op, standing_get(op, storage->engine, &standing));
	op->deadline_ns = 0;
	const char *finding = standing_finding(&op->arena, &standing);
	if (finding)
		log_warn(op, "store-not-current", FIELD_TEXT("problem", finding));
	return standing.duties & DUTY_RENEW ? duty_renew(op, storage, is_told_to_stop) : NULL;
}

/* ---- The jobs ---- */

static struct error *keep_token(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct standing_watch *watch = context;
	const uint64_t period_ns = app_config.token_period_ms * NS_PER_MS;
	const bool ends_period = clock_monotonic_ns() - watch->period_begun_ns >= period_ns;
	*ret_pause_ns = MIN_OF(period_ns, RETRY_NS);
	if (watch->has_looked && !ends_period)
		return &periodic_not_due;
	op->deadline_ns = clock_monotonic_ns() + ROUND_NS;

	if (watch->name.len)
		TRY(standing_change(op, watch->token.engine, record_evidence,
			&(struct evidence){.name = watch->name, .former_name = watch->former_name},
			NULL));
	watch->name = SLICE_NONE;

	TRY(token_round(op, &watch->token, ends_period));
	if (ends_period)
		watch->period_begun_ns = clock_monotonic_ns();
	watch->has_looked = true;
	return NULL;
}

static struct error *find_held(struct op *op, struct standing_watch *watch, bool *ret_found)
{
	struct queue_page page = {.limit = 100};
	do {
		AUTO_OP(step, "standing");
		struct queue_item *items;
		size_t count;
		if (watch->held_job.is_stopping)
			return op_fail(op, ERR_CANCELLED, "the node is stopping");
		TRY(op_error_copy(op,
			queue_list(&step, watch->queue, &(struct queue_filter){.phase = PHASE_HELD},
				&page, &items, &count)));

		for (size_t i = 0; i < count; i++)
			*ret_found |= items[i].control.is_restored == RESTORED;
		page.after = arena_dup(&op->arena, page.next);
	} while (!*ret_found && page.after.len);
	return NULL;
}

/* Mail that the operator has put on hold again, or had on hold before, is no finding. */
static struct error *report_held(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct standing_watch *watch = context;
	const uint64_t begun_ns = clock_monotonic_ns();
	struct standing standing;
	bool found = false;
	*ret_pause_ns = RETRY_NS;
	TRY(standing_get(op, watch->token.engine, &standing));
	/* This node was running already, or could not read the standing at its start. */
	if (standing.duties & DUTY_HOLD_QUEUE)
		return duty_hold_queue(op, watch->storage, watch->queue);

	if (standing.duties & DUTY_REPORT_HELD) {
		TRY(find_held(op, watch, &found));
		if (!found)
			TRY(standing_change_duties(op, watch->token.engine, 0, DUTY_REPORT_HELD));
	}

	if (found)
		health_raise(&mail_is_held, "see holdfastctl queue list, delete what was sent, and "
					    "run holdfastctl queue release --all");
	else
		health_clear(&mail_is_held);
	/* A long queue is searched less often. */
	*ret_pause_ns =
		found ? MIN_OF(NS_PER_S + 20 * (clock_monotonic_ns() - begun_ns), HELD_IDLE_NS)
		      : HELD_IDLE_NS;
	return NULL;
}

void standing_watch_start(struct standing_watch *watch, struct queue *queue)
{
	watch->queue = queue;
	watch->period_begun_ns = clock_monotonic_ns();
	/* An outage has findings of its own, so these come only after some minutes. */
	watch->token_job.failures = (struct health_signal){.concern = HEALTH_STORAGE,
		.problem = "the store's token cannot be advanced, so removals from the bucket may "
			   "wait; check the bucket's quota and the permissions of s3.access_key",
		.threshold = 30};
	watch->held_job.failures = (struct health_signal){.concern = HEALTH_QUEUE,
		.problem = "the queue cannot be searched for restored mail; check the row store",
		.threshold = 30};
	periodic_start(&watch->token_job, "token", 0, keep_token, watch);
	periodic_start(&watch->held_job, "held-mail", 0, report_held, watch);
}

void standing_watch_stop(struct standing_watch *watch)
{
	periodic_cancel(&watch->held_job);
	periodic_stop(&watch->token_job);
	periodic_stop(&watch->held_job);
}

/* The probes report a row store that does not answer. */
void standing_watch_find_faults(
	struct op *op, struct standing_watch *watch, struct health_report *report)
{
	struct standing standing;
	const uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), NS_PER_S);
	const struct error *err = standing_get(op, watch->token.engine, &standing);
	op->deadline_ns = deadline_ns;

	if (!err)
		health_report_add(report, HEALTH_STORAGE, standing_finding(&op->arena, &standing));
	else if (!error_is_outage(err))
		health_report_add(report, HEALTH_STORAGE,
			arena_printf(&op->arena, "the store's standing cannot be read: %s",
				error_chain(&op->arena, err)));
}
