/* Submits the periodic tasks, and judges each kind by its last task. The list is durable and
 * shared, so every node gives the same finding, also after a restart. */

#include "jobs/task/task_private.h"

#include "base/clock.h"
#include "node/clock_guard.h"
#include "base/log.h"
#include "jobs/task/erase_purged_kind.h"
#include "mail/store/account/expiry_rules.h"
#include "users/directory/moving/old_server.h"

#define HOUR_MS UINT64_C(3600000)
#define WAIT_MAX_HOURS 6
#define SUBMIT_TIMEOUT_NS (10 * NS_PER_S)
#define LIST_TIMEOUT_NS (2 * NS_PER_S)

HEALTH_SIGNAL(submit_fails, HEALTH_TASKS, 3,
	"periodic tasks cannot be submitted; see holdfastctl task list, and check the row store");

struct task_intervals task_intervals = {.tidy_ms = 604800000, .scrub_ms = 604800000};

static bool scrub_is_on(struct op *op, struct engine *engine, const struct search *search)
{
	return task_scrub_is_enabled(search);
}

static bool follow_is_on(struct op *op, struct engine *engine, const struct search *search)
{
	return old_server_is_set();
}

/* Returns true if expiry rules may exist. It also returns true if they cannot be read, so that the
 * task runs and reports the error. */
static bool retention_is_on(struct op *op, struct engine *engine, const struct search *search)
{
	bool may_have_rules = false;
	return expiry_rules_may_exist(op, engine, &may_have_rules) || may_have_rules;
}

static const struct periodic_kind {
	const char *name, *setting;
	const uint64_t *interval_ms;
	bool (*is_on)(struct op *op, struct engine *engine, const struct search *search);
	bool erases_by_age; /* such a task waits while the clock is not trusted */
} kinds[TASK_PERIODIC_KINDS] = {
	{"tidy", "tasks.tidy_interval", &task_intervals.tidy_ms, NULL, true},
	{"scrub", "tasks.scrub_interval", &task_intervals.scrub_ms, scrub_is_on},
	{"move-follow", "move.follow_interval", &old_server.follow_ms, follow_is_on},
	{"retention", "tasks.retention_interval", &task_intervals.retention_ms, retention_is_on,
		true},
	{"erase", "tasks.erase_interval", &task_intervals.erase_ms, NULL, true},
	{"erase-purged", "tasks.erase_purged_interval", &task_intervals.erase_purged_ms,
		task_erase_purged_has_work},
};

static bool is_of_kind(const struct task *task, const struct periodic_kind *kind)
{
	return !task->subject.len && slice_equal(task->kind, slice_from_cstr(kind->name));
}

bool task_is_periodic(const struct task *task)
{
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		if (is_of_kind(task, &kinds[i]))
			return true;
	return false;
}

/* A node without workers submits too, so that a task which no node takes becomes a finding. */
static void submit_if_due(struct op *op, struct engine *engine, const struct periodic_kind *kind,
	uint64_t interval_ms)
{
	struct error *err =
		task_submit_due(op, engine, slice_from_cstr(kind->name), interval_ms * 1000);
	health_record(&submit_fails, op, err);
	if (err)
		log_debug(op, "task-unwritten", FIELD_ERROR(op, err));
}

void task_schedule_keep(
	struct task_schedule *schedule, struct engine *engine, const struct search *search)
{
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		if (clock_monotonic_ns() < schedule->check_ns[i])
			continue;
		AUTO_OP(op, "task");
		const uint64_t interval_ms = *kinds[i].interval_ms;
		op.deadline_ns = clock_monotonic_ns() + SUBMIT_TIMEOUT_NS;
		const bool is_on =
			interval_ms && (!kinds[i].is_on || kinds[i].is_on(&op, engine, search));
		schedule->interval_ms[i] = is_on ? interval_ms : 0;
		/* The first check submits nothing, because a node that has just started is busy. */
		if (is_on && schedule->check_ns[i] &&
			(!kinds[i].erases_by_age || clock_is_trusted()))
			submit_if_due(&op, engine, &kinds[i], interval_ms);
		schedule->check_ns[i] =
			clock_monotonic_ns() +
			(interval_ms ? MIN_OF(interval_ms, HOUR_MS) : HOUR_MS) * NS_PER_MS;
	}
}

static const char *judge(struct arena *arena, const struct periodic_kind *kind,
	uint64_t interval_ms, const struct task_entry *tasks, size_t count)
{
	const struct task_entry *open = NULL, *ended = NULL;
	for (size_t i = 0; i < count; i++) {
		const struct task *task = &tasks[i].task;
		if (!is_of_kind(task, kind) || clock_is_in_future(task->created_us))
			continue;
		if (!task_has_ended(task))
			open = open ? open : &tasks[i];
		else if (task->state != TASK_CANCELLED)
			ended = &tasks[i];
	}
	if (ended && ended->task.state == TASK_FAILED)
		return arena_printf(arena,
			"the periodic task %s has failed; see holdfastctl task show %s, remove the "
			"cause, and run holdfastctl task submit %s: " SLICE_FMT,
			kind->name, uuid_text(arena, ended->id), kind->name,
			SLICE_ARG(ended->task.error));
	const uint64_t now_us = clock_realtime_us();
	const uint64_t age_ms = open ? (now_us - MIN_OF(open->task.created_us, now_us)) / 1000 : 0;
	if (!open || age_ms <= MAX_OF(interval_ms, HOUR_MS))
		return NULL;
	if (open->task.state == TASK_QUEUED)
		return arena_printf(arena,
			"the periodic task %s has been waiting for %llu h; see holdfastctl task "
			"list, and raise tasks.at_once",
			kind->name, (unsigned long long)(age_ms / HOUR_MS));
	return arena_printf(arena,
		"the periodic task %s has not ended after %llu h; see holdfastctl task show %s, "
		"and "
		"raise %s if it makes progress",
		kind->name, (unsigned long long)(age_ms / HOUR_MS), uuid_text(arena, open->id),
		kind->setting);
}

static uint64_t hours_since(uint64_t then_us)
{
	const uint64_t now_us = clock_realtime_us();
	return (now_us - MIN_OF(then_us, now_us)) / 1000 / HOUR_MS;
}

/* Returns a finding about the oldest task that has waited too long, except for kinds that have
 * their own finding. The list does not record when a task yielded its worker, so such a task's wait
 * counts from the latest time that it or any running task was taken. */
static const char *find_long_wait(struct arena *arena, const struct task_entry *tasks, size_t count)
{
	uint64_t taken_us = 0;
	for (size_t i = 0; i < count; i++)
		if (tasks[i].task.state == TASK_RUNNING)
			taken_us = MAX_OF(taken_us, uuid_made_at_us(tasks[i].task.lease));

	for (size_t i = 0; i < count; i++) {
		const struct task *task = &tasks[i].task;
		const struct task_kind *kind = task_kind_find(task->kind);
		const uint64_t hours =
			hours_since(task->runs ? MAX_OF(taken_us, uuid_made_at_us(task->lease))
					       : task->created_us);
		if (task->state == TASK_QUEUED && hours >= WAIT_MAX_HOURS &&
			!task_is_periodic(task) && !task_is_scrub_part(task) &&
			!(kind && kind->is_backup))
			return arena_printf(arena,
				"the task %s (" SLICE_FMT
				") has been waiting for %llu h; see holdfastctl task list, and "
				"raise tasks.at_once or cancel a task",
				uuid_text(arena, tasks[i].id), SLICE_ARG(task->kind),
				(unsigned long long)hours);
	}
	return NULL;
}

void task_schedule_find_faults(struct op *op, const struct task_schedule *schedule,
	struct engine *engine, struct health_report *report)
{
	struct task_entry *tasks = NULL;
	size_t count = 0;
	const uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), LIST_TIMEOUT_NS);
	struct error *err = task_list(op, engine, &tasks, &count);
	op->deadline_ns = deadline_ns;
	/* An unreadable task list is only logged here, because the workers raise a finding if it
	 * stays unreadable. */
	if (err)
		log_info(op, "scrub-period-unknown", FIELD_ERROR(op, err));
	health_report_add(report, HEALTH_STORAGE, task_find_damage(tasks, err ? 0 : count));
	/* Ages mean nothing while the clock is not trusted, and the clock has a finding of its
	 * own. */
	if (!err && clock_is_trusted())
		health_report_add(
			report, HEALTH_TASKS, find_long_wait(report->arena, tasks, count));
	for (size_t i = 0; !err && clock_is_trusted() && i < ARRAY_SIZE(kinds); i++) {
		const uint64_t interval_ms = schedule->interval_ms[i];
		if (interval_ms)
			health_report_add(report, HEALTH_TASKS,
				judge(report->arena, &kinds[i], interval_ms, tasks, count));
	}
}
