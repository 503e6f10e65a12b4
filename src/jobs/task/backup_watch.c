/* Schedules backups by the age of the installation's own runs, and maintains the health findings
 * about backups. */

#include "jobs/task/backup_watch.h"

#include <stdlib.h>

#include "node/clock_guard.h"
#include "base/metric.h"
#include "jobs/backup/directory.h"
#include "jobs/backup/scrub.h"
#include "jobs/backup/survey.h"
#include "mail/store/account/known_damage.h"
#include "storage/checkpoint/last_backup.h"
#include "jobs/backup/settings.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/periodic.h"
#include "jobs/task/backup_kind.h"
#include "jobs/task/task.h"

HEALTH_SIGNAL(is_behind, HEALTH_STORAGE, 1, "backup: see holdfastctl backup list and task list");
HEALTH_SIGNAL(has_stopped, HEALTH_STORAGE, 1, "backup: no runs are made");
HEALTH_SIGNAL(has_failed, HEALTH_STORAGE, 1, "backup: the last run failed");
HEALTH_SIGNAL(cannot_prune, HEALTH_STORAGE, 1, "backup: not everything is pruned");
HEALTH_SIGNAL(may_not_restore, HEALTH_STORAGE, 1, "backup: a restore may not get all mail");
METRIC_GAUGE_OPTIONAL(read_age, "backup_read_age_seconds",
	"Time since the backup was last read in full; absent if it never was");

#define HOUR_US (3600 * US_PER_S)
#define LOOK_EVERY_MS 60000
#define LOOK_TIMEOUT_NS (10 * NS_PER_S)

struct backup_watch {
	struct engine *engine;
	struct task_runner *runner;
	const char *data;
};

static struct periodic job = {.failures = {.concern = HEALTH_STORAGE,
				      .problem = "backup: the destination cannot be checked",
				      .threshold = 2}};
static atomic_bool is_on_data_disk, is_urgent, is_store_damaged;

/* Returns the run's age. A run that is dated in the future counts as infinitely old, because its
 * real age is unknown. */
static uint64_t age_us(struct uuid run)
{
	const uint64_t now_us = clock_realtime_us(), begun_us = uuid_made_at_us(run);
	return clock_is_in_future(begun_us) ? UINT64_MAX : now_us - MIN_OF(begun_us, now_us);
}

static uint64_t max_age_us(void)
{
	if (backup_config.max_age_ms)
		return backup_config.max_age_ms * 1000;
	return backup_config.interval_ms ? backup_config.interval_ms * 2000 : 48 * HOUR_US;
}

/* A run that has failed is tried again within an hour. */
static struct error *submit_if_due(
	struct op *op, struct backup_watch *watch, const struct run_name *last, bool is_damaged)
{
	const uint64_t interval_us = backup_config.interval_ms * 1000;
	if (is_urgent) {
		struct uuid id;
		TRY(task_submit(
			op, watch->engine, &(struct task_request){.kind = SLICE("backup")}, &id));
		is_urgent = false;
		task_runner_wake(watch->runner);
		return NULL;
	}
	if (!interval_us || (last && !is_damaged && age_us(last->id) < interval_us))
		return NULL;
	TRY(task_submit_due(op, watch->engine, SLICE("backup"), MIN_OF(interval_us, HOUR_US)));
	task_runner_wake(watch->runner);
	return NULL;
}

/* Returns a health finding about the runs, or NULL. The first run may take up to max_age_us(). */
static const char *find_fault(struct arena *arena, struct run_list runs, struct uuid open)
{
	const struct run_name *complete = runs_last_complete(runs);
	if (complete && age_us(complete->id) == UINT64_MAX)
		return arena_printf(arena, "the last complete run, %u, is dated in the future",
			complete->number);
	if (complete && age_us(complete->id) > max_age_us())
		return arena_printf(arena, "the last complete run, %u, began %llu h ago",
			complete->number, (unsigned long long)(age_us(complete->id) / HOUR_US));
	if (runs.count && !runs.items[runs.count - 1].is_complete)
		return arena_printf(
			arena, "run %u is incomplete", runs.items[runs.count - 1].number);
	if (!complete && (uuid_is_nil(open) || age_us(open) > max_age_us()))
		return "the destination has no run";
	return NULL;
}

/* Returns a health finding if a restore of the last run may fail, or NULL. The advice to run
 * `backup verify` ends once that command has stored any verdict, because it reads every pack. */
static const char *find_restore_risk(
	struct arena *arena, const struct backup_state *state, struct run_verdict verdict)
{
	if (state->archived_packs)
		return arena_printf(arena,
			"%llu packs of the last run are in an archive class; remove the bucket's "
			"lifecycle rule, and run holdfastctl backup run --full",
			(unsigned long long)state->archived_packs);
	return state->damage_us && !verdict.at_us
		       ? "a run has replaced damaged packs, but has read only a sample; run "
			 "holdfastctl backup verify"
		       : NULL;
}

static void set_finding(struct op *op, struct health_signal *signal, struct slice text)
{
	if (text.len)
		health_raise(signal, arena_cstr(&op->arena, text));
	else
		health_clear(signal);
}

static void show_read_age(uint64_t read_us)
{
	const uint64_t now_us = clock_realtime_us();
	metric_set(&read_age, read_us && !clock_is_in_future(read_us)
				      ? (int64_t)((now_us - MIN_OF(read_us, now_us)) / US_PER_S)
				      : METRIC_ABSENT);
}

static struct error *look(struct op *op, struct backup_watch *watch, struct backup_store *store)
{
	struct backup_survey survey;
	struct run_verdict verdict = {0};
	struct uuid open = {0};
	TRY(backup_survey(op, store, watch->engine, false, &survey));
	set_finding(op, &has_stopped, slice_from_cstr(survey.refusal));
	set_finding(op, &has_failed, survey.state.failure);
	set_finding(op, &cannot_prune,
		survey.conflict ? slice_from_cstr(survey.conflict) : survey.state.warning);
	if (survey.refusal) {
		health_clear(&is_behind);
		health_clear(&may_not_restore);
		return backup_survey_mark_conflict(op, store, watch->engine, &survey);
	}
	const struct run_name *last =
		survey.own.count ? &survey.own.items[survey.own.count - 1] : NULL;
	if (last)
		TRY(run_verdict_get(op, store, last->number, last->id, &verdict));
	set_finding(op, &may_not_restore,
		slice_from_cstr(find_restore_risk(&op->arena, &survey.state, verdict)));
	show_read_age(MAX_OF(survey.state.read_us, verdict.at_us));
	TRY(submit_if_due(op, watch, last, verdict.is_damaged || known_damage_defers_mail()));
	if (!last) {
		TRY(task_backup_find_open(op, watch->engine, &open));
		TRY(backup_survey(op, store, watch->engine, false, &survey));
	}
	set_finding(op, &is_behind,
		slice_from_cstr(verdict.is_damaged ? "verify has found damage in the last run; "
						     "holdfastctl backup run copies that mail again"
						   : find_fault(&op->arena, survey.own, open)));
	const struct run_name *complete = runs_last_complete(survey.own);
	return complete ? last_backup_record(op, watch->data, uuid_made_at_us(complete->id)) : NULL;
}

struct error *backup_watch_note_failure(
	struct op *op, struct engine *engine, const struct error *failure)
{
	return is_store_damaged && failure->kind == ERR_CORRUPT
		       ? known_damage_record_backup(op, engine, DAMAGE_ALL_ACCOUNTS, true)
		       : NULL;
}

/* Checks that the task list and the record of the backup runs are readable, because no run can
 * begin without them. */
static struct error *check_own_rows(struct op *op, struct engine *engine)
{
	struct uuid open;
	struct error *err = task_backup_find_open(op, engine, &open);
	if (!err)
		err = backup_survey_check_record(op, engine);
	if (err)
		TRY(backup_watch_note_failure(op, engine, err));
	return err;
}

static struct error *look_once(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct backup_watch *watch = context;
	struct backup_store *store = NULL;
	op->deadline_ns = clock_monotonic_ns() + LOOK_TIMEOUT_NS;
	struct error *err = is_store_damaged ? check_own_rows(op, watch->engine) : NULL;
	is_on_data_disk = backup_config.directory &&
			  backup_directory_is_on_data_disk(op, backup_config.directory);
	if (!err)
		err = backup_store_open(op, &store);
	if (!err)
		err = look(op, watch, store);
	backup_store_close(store);
	uint64_t pause_ms = MIN_OF((uint64_t)LOOK_EVERY_MS, max_age_us() / 8000 + 50);
	if (backup_config.interval_ms)
		pause_ms = MIN_OF(pause_ms, backup_config.interval_ms / 4 + 50);
	*ret_pause_ns = pause_ms * NS_PER_MS;
	return err;
}

struct backup_watch *backup_watch_start(
	struct engine *engine, struct task_runner *runner, const char *data)
{
	if (backup_is_configured() && !backup_is_writable())
		health_raise(&has_stopped, "backup.read_only or backup.s3_read_versions is set");
	if (!backup_is_writable())
		return NULL;
	struct backup_watch *watch = HEAP_NEW(struct backup_watch);
	*watch = (struct backup_watch){.engine = engine, .runner = runner, .data = data};
	periodic_start(&job, "backup-watch", 0, look_once, watch);
	return watch;
}

bool backup_is_on_data_disk(void)
{
	return is_on_data_disk;
}

void backup_watch_wake(void)
{
	periodic_wake(&job);
}

void backup_watch_report_damage(void)
{
	is_store_damaged = is_urgent = true;
	periodic_wake(&job);
}

void backup_watch_stop(struct backup_watch *watch)
{
	periodic_stop(&job);
	free(watch);
}
