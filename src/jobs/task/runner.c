/* A thread takes a task from the stored list under a lease, and runs it step by step. It writes the
 * cursor back at intervals, which also renews the lease and detects a cancellation. If the node
 * dies, another node resumes from the last written cursor, so steps may run twice. Scrubs and
 * backups can take days, and therefore have threads apart from the workers. A keeper thread renews
 * leases during long steps, and submits the periodic tasks. */

#include "jobs/task/task_private.h"
#include "base/background.h"
#include "node/clock_guard.h"
#include "jobs/task/encrypt_kind.h"
#include "jobs/task/import_domain_kind.h"
#include "jobs/task/move_content_kind.h"
#include "jobs/task/reconcile_kind.h"
#include "jobs/task/upgrade_kind.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/periodic.h"
#include "mail/repair/repair.h"
#include "mail/store/follow.h"
#include "users/directory/addresses/target_index.h"

METRIC_GAUGE(running, "tasks_running", "Tasks running on this node");
METRIC_COUNTER(rows_done, "task_rows_total", "Rows processed by tasks");
METRIC_COUNTER(retries, "task_step_retries_total", "Task steps that were retried");
METRIC_COUNTER(leases_lost, "task_leases_lost_total",
	"Tasks taken over by another node while this node ran them");
METRIC_COUNTER_LABELLED(done, "tasks_ended_total", "Finished tasks", "state=\"done\"");
METRIC_COUNTER_LABELLED(failed, "tasks_ended_total", "Finished tasks", "state=\"failed\"");
METRIC_COUNTER_LABELLED(cancelled, "tasks_ended_total", "Finished tasks", "state=\"cancelled\"");
HEALTH_SIGNAL(
	list_fails, HEALTH_TASKS, 3, "the task list cannot be read or changed, so no task starts");
HEALTH_SIGNAL(
	steps_fail, HEALTH_TASKS, 6, "a task keeps retrying the same step (holdfastctl task list)");

#define WORKERS_MAX 16
/* The time budget for cleaning up after a cancellation. Leftovers stay until the same work runs
 * again. */
#define CLEAN_UP_NS (10 * NS_PER_S)
/* How often progress is written and cancellation is noticed. A short lease shortens this
 * interval. */
#define WRITE_EVERY_NS NS_PER_S
#define RETRY_FIRST_NS (100 * NS_PER_MS)
#define RETRY_MAX_NS (6400 * NS_PER_MS)
#define WRITE_RETRIES 7
/* Bounds a write to a hanging store, which could otherwise outlast the lease. */
#define WRITE_TIMEOUT_NS (10 * NS_PER_S)
#define ALIAS_PAGES_AT_ONCE 8
#define UPGRADE_EVERY_NS (3600 * NS_PER_S)
/* The scrubber and the starter poll this many times less often than the workers. */
#define SCRUB_POLL_FACTOR 5
/* The nice(1) value of the task threads, so that the threads that serve clients come first. */
#define NICENESS 10

static struct {
	uint64_t workers;
	uint64_t rate;
	uint64_t lease_ms;
	uint64_t keep_ms;
	uint64_t poll_ms;
} config = {.workers = 2, .rate = 5000, .lease_ms = 30000, .keep_ms = 604800000, .poll_ms = 2000};

/* clang-format off */
const struct setting task_settings[] = {
	{"tasks.at_once", SETTING_NUMBER, &config.workers, .default_value = "2", .max = WORKERS_MAX,
		.help = "Maximum concurrent tasks on this node. One tenant gets at most half of them. 0 leaves tasks to other nodes."},
	{"tasks.rate", SETTING_NUMBER, &config.rate, .default_value = "5000", .max = 10000000, .reloadable = true,
		.help = "Default maximum rows per second for a task. 0 means unlimited."},
	{"tasks.lease", SETTING_DURATION, &config.lease_ms, .default_value = "30 s", .min = 1000, .max = 3600000, .reloadable = true,
		.help = "Lease of a running task. If its node is silent for this long, another node takes it over."},
	{"tasks.keep", SETTING_DURATION, &config.keep_ms, .default_value = "7 d", .max = 31536000000, .reloadable = true,
		.help = "How long a task that has ended is listed; the last periodic task of each kind always is."},
	{"tasks.poll_interval", SETTING_DURATION, &config.poll_ms, .default_value = "2 s", .min = 50, .max = 60000, .reloadable = true,
		.help = "Polling interval for tasks submitted on other nodes."},
	{"tasks.tidy_interval", SETTING_DURATION, &task_intervals.tidy_ms, .default_value = "7 d", .max = 31536000000, .reloadable = true,
		.help = "Interval of the automatic task that collects content orphaned by a crash. 0 disables it."},
	{"tasks.erase_interval", SETTING_DURATION, &task_intervals.erase_ms, .default_value = "7 d", .max = 31536000000, .reloadable = true,
		.help = "Interval of the task that erases old journal entries and the remains of removed users. 0 turns it off."},
	{"tasks.erase_purged_interval", SETTING_DURATION, &task_intervals.erase_purged_ms, .default_value = "6 h", .max = 31536000000, .reloadable = true,
		.help = "Minimum interval of the task that erases the entries of purged mail from the mail log. It runs only after a purge, and reads the whole log. 0 turns it off."},
	{"tasks.retention_interval", SETTING_DURATION, &task_intervals.retention_ms, .default_value = "1 d", .max = 31536000000, .reloadable = true,
		.help = "How often the rules of holdfastctl retention are applied; 0: never."},
	{"tasks.max_clock_jump", SETTING_DURATION, &clock_max_jump_ms, .default_value = "3 d", .max = 315360000000, .reloadable = true,
		.help = "After a larger jump of the clock, or a longer downtime, the node pauses pruning, expiry and the erasure of deleted mail for three days. 0: never. Jumps of up to an hour are always accepted."},
	{"tasks.scrub_interval", SETTING_DURATION, &task_intervals.scrub_ms, .default_value = "7 d", .max = 31536000000, .reloadable = true,
		.help = "How often the scrub task verifies and repairs all accounts; 0: never."},
	{},
};
/* clang-format on */

struct task_runner {
	struct mail_store *store;
	struct accounts *accounts;
	struct search *search;
	struct op node_op; /* its arena holds the node's strings */
	struct task_holder holder;
	pthread_t workers[WORKERS_MAX];
	unsigned worker_count;
	struct periodic keeper;
	struct task_schedule schedule; /* only the keeper uses this and the next two members */
	uint64_t upgrade_ns, reconciled;
	struct buf indexed_alias; /* the last alias that index_aliases() has reached; on the heap */
	bool are_aliases_indexed;
	pthread_t scrubber;        /* a scrub can take days, so it does not occupy a worker */
	struct blob_store *stored; /* not NULL: there is a thread for backups */
	pthread_t backup_thread;
	pthread_t starter;  /* starts the tasks that have their own thread */
	struct mutex lock;  /* guards the members below */
	struct work *works; /* the running tasks */
	struct condition wake;
	uint64_t look_ns;       /* when a worker next polls for tasks */
	uint64_t scrub_look_ns; /* when the scrubber next polls */
	uint64_t backup_look_ns, starter_look_ns;
	bool is_stopping;
};

enum stop_reason { STOP_NOT, STOP_CANCELLED, STOP_LOST, STOP_RUNNER };

/* One task that a worker is running. */
struct work {
	struct task_runner *runner;
	struct op op; /* its arena holds the entry's strings */
	struct task_entry entry;
	struct task_run run;
	uint64_t rate;       /* set by the step; 0: tasks.rate */
	uint64_t pace_ns;    /* when the rate limit allows the next row */
	uint64_t write_ns;   /* when the row is to be written next */
	const char *trouble; /* why the step is being retried, or NULL */
	enum stop_reason stop;
	struct work *next; /* guarded by runner->lock, as is renewed_ns */
	uint64_t renewed_ns;
};

static struct engine *engine_of(const struct task_runner *runner)
{
	return mail_store_engine(runner->store);
}

static bool is_stopping(struct task_runner *runner)
{
	AUTO_LOCK(&runner->lock);
	return runner->is_stopping;
}

static void wait_until(struct task_runner *runner, uint64_t until_ns)
{
	AUTO_LOCK(&runner->lock);
	while (!runner->is_stopping && clock_monotonic_ns() < until_ns)
		condition_wait_until(&runner->wake, &runner->lock, until_ns);
}

static struct task_holder holder_now(struct task_runner *runner)
{
	AUTO_LOCK(&runner->lock);
	/* After the clock is set back, this process's new leases would otherwise look like those of
	 * an earlier process. */
	if (clock_is_in_future(uuid_made_at_us(runner->holder.born)))
		runner->holder.born = uuid_v7();
	struct task_holder holder = runner->holder;
	holder.lease_us = config.lease_ms * 1000;
	holder.workers = (unsigned)config.workers;
	holder.keep_us = config.keep_ms * 1000;
	return holder;
}

/* ---- The row ---- */

static struct slice encode_counts(struct arena *arena, const uint64_t *counts)
{
	struct buf encoded = buf_in(arena);
	for (size_t i = 0; i < TASK_COUNTS_MAX; i++)
		buf_varint(&encoded, counts[i]);
	return buf_as_slice(&encoded);
}

static void note_renewed(struct work *work)
{
	AUTO_LOCK(&work->runner->lock);
	work->renewed_ns = clock_monotonic_ns();
}

/* Writes the task with this state. The cursor and the counts are those of the last completed
 * step. */
static struct error *write_row(struct op *op, struct work *work, enum task_state state)
{
	struct task_holder holder = holder_now(work->runner);
	struct task_entry entry = work->entry;
	bool is_lost;
	entry.task.state = state;
	entry.task.cursor = buf_as_slice(&work->run.cursor);
	entry.task.counts = encode_counts(&op->arena, work->run.counts);
	entry.task.findings = buf_as_slice(&work->run.findings);
	entry.task.findings_left_out = work->run.findings_left_out;
	entry.task.error = slice_from_cstr(work->trouble);
	TRY(task_write(op, engine_of(work->runner), &holder, &entry, &is_lost));
	note_renewed(work);
	work->entry.task.is_cancelling = entry.task.is_cancelling;
	work->entry.must_yield = entry.must_yield;
	if (is_lost)
		work->stop = STOP_LOST;
	else if (entry.task.is_cancelling && work->stop == STOP_NOT)
		work->stop = STOP_CANCELLED;
	return NULL;
}

static uint64_t write_interval_ns(void)
{
	return MIN_OF(WRITE_EVERY_NS, config.lease_ms * NS_PER_MS / 4);
}

static void renew(struct work *work)
{
	AUTO_OP(op, "task");
	uint64_t now_ns = clock_monotonic_ns();
	if (now_ns < work->write_ns)
		return;
	/* A scrub's parts write less often, because they run for days and all change the same task
	 * list. */
	work->write_ns =
		now_ns + (task_is_scrub_part(&work->entry.task) ? config.lease_ms * NS_PER_MS / 4
								: write_interval_ns());
	op.deadline_ns = now_ns + WRITE_TIMEOUT_NS;
	/* If the lease expires meanwhile, another node may take the task. Our next successful write
	 * detects that. */
	struct error *err = write_row(&op, work, TASK_RUNNING);
	if (err)
		log_debug(&op, "task-unwritten", FIELD_ID("task", &op, work->entry.id),
			FIELD_ERROR(&op, err));
}

/* Waits until `until_ns` and keeps renewing the lease. False: the task must stop. */
static bool wait_in_task(struct work *work, uint64_t until_ns)
{
	for (;;) {
		if (work->stop == STOP_NOT && is_stopping(work->runner))
			work->stop = STOP_RUNNER;
		if (work->stop == STOP_NOT)
			renew(work);
		/* A task that waits to retry a step yields its worker if another tenant needs
		 * it. */
		const bool gives_way = work->trouble && work->entry.must_yield;
		if (work->stop != STOP_NOT || gives_way || clock_monotonic_ns() >= until_ns)
			return work->stop == STOP_NOT;
		wait_until(work->runner, MIN_OF(until_ns, work->write_ns));
	}
}

/* A task may run this far ahead of its rate, because a sleep for each row costs more than the row.
 */
#define PAUSE_MIN_NS (20 * NS_PER_MS)

static bool pace(void *context, size_t rows)
{
	struct work *work = context;
	uint64_t rate = work->rate ? work->rate : config.rate;
	if (work->entry.task.rate)
		rate = work->entry.task.rate;
	metric_add(&rows_done, (int64_t)rows);
	const uint64_t now_ns = clock_monotonic_ns();
	if (rate)
		work->pace_ns = MAX_OF(work->pace_ns, now_ns) + rows * NS_PER_S / rate;
	return wait_in_task(
		work, rate && work->pace_ns >= now_ns + PAUSE_MIN_NS ? work->pace_ns : 0);
}

/* ---- Steps ---- */

static bool is_worth_retrying(const struct error *err)
{
	return err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT ||
	       err->kind == ERR_UNCERTAIN || err->kind == ERR_CONFLICT;
}

static void note_trouble(struct work *work, const char *text)
{
	/* Copy the text only if it has changed, so that retries do not grow the arena. */
	if (!work->trouble || strcmp(work->trouble, text) != 0)
		work->trouble = arena_printf(&work->op.arena, "%s", text);
}

enum stepping { STEP_AGAIN, STEP_NEXT, STEP_LAST, STEP_FAILED };

static enum stepping run_step(struct work *work)
{
	AUTO_OP(op, "task");
	bool more;
	op.actor = (struct actor){.kind = ACTOR_TASK,
		.name = work->entry.task.kind,
		.credential = slice_from_cstr(uuid_text(&op.arena, work->entry.id))};
	struct error *err = work->run.kind->step(&op, &work->run, &more);
	health_record(&steps_fail, &op, err);
	if (!err) {
		work->trouble = NULL;
		return more ? STEP_NEXT : STEP_LAST;
	}
	if (err->kind == ERR_CANCELLED && work->stop != STOP_NOT)
		return STEP_AGAIN;
	note_trouble(work, error_chain(&op.arena, err));
	return is_worth_retrying(err) ? STEP_AGAIN : STEP_FAILED;
}

/* A task with failed accounts ends as failed. Kinds with an input are exempt, because the counter
 * `failed` of an import or export counts messages, not accounts. */
static enum task_state final_state(struct work *work)
{
	int at = work->run.kind->takes_input ? -1 : task_count_index(work->run.kind, "failed");
	if (at < 0 || !work->run.counts[at])
		return TASK_DONE;
	work->trouble = work->run.kind->counts == task_move_content_counts
				? "some content is lost in both stores; the findings name it"
			: work->run.kind->counts == task_encrypt_counts
				? "damaged content keeps its former key; restore it or give it up "
				  "(holdfastctl check finds it), and repeat the command"
				: "the task failed on some accounts; its findings name them";
	return TASK_FAILED;
}

/* A task yields its worker only after it has advanced or failed a step. Otherwise constant yielding
 * could keep the task from ever finishing. */
static bool yields(const struct work *work)
{
	return work->entry.must_yield &&
	       (work->trouble ||
		       !slice_equal(buf_as_slice(&work->run.cursor), work->entry.task.cursor));
}

/* Retries for as long as the store is unavailable. */
static enum task_state run_steps(struct work *work)
{
	unsigned tries = 0;
	while (wait_in_task(work, 0) && !yields(work)) {
		enum stepping step = run_step(work);
		if (step == STEP_LAST)
			return final_state(work);
		if (step == STEP_FAILED)
			return TASK_FAILED;
		if (step == STEP_NEXT) {
			tries = 0;
			continue;
		}
		if (work->stop != STOP_NOT)
			break;
		metric_add(&retries, 1);
		wait_in_task(work,
			clock_monotonic_ns() + backoff(RETRY_FIRST_NS, RETRY_MAX_NS, ++tries));
	}
	/* A task that returns to the queue resumes from its cursor. */
	return work->stop == STOP_CANCELLED ? TASK_CANCELLED : TASK_QUEUED;
}

static void count_ended(enum task_state state)
{
	if (state == TASK_DONE)
		metric_add(&done, 1);
	else if (state == TASK_FAILED)
		metric_add(&failed, 1);
	else if (state == TASK_CANCELLED)
		metric_add(&cancelled, 1);
}

/* Returns false if the final state cannot be written. The lease then expires, and another runner
 * resumes from the last written cursor. */
static bool write_end(struct work *work, enum task_state state)
{
	for (unsigned tries = 0; work->stop != STOP_LOST; tries++) {
		AUTO_OP(op, "task");
		op.deadline_ns = clock_monotonic_ns() + WRITE_TIMEOUT_NS;
		struct error *err = write_row(&op, work, state);
		if (!err)
			break;
		if (is_stopping(work->runner) || tries >= WRITE_RETRIES) {
			log_warn(&op, "task-unwritten", FIELD_ID("task", &op, work->entry.id),
				FIELD_ERROR(&op, err));
			return false;
		}
		wait_until(work->runner,
			clock_monotonic_ns() + backoff(RETRY_FIRST_NS, RETRY_MAX_NS, tries + 1));
	}
	return true;
}

static void end_work(struct work *work, enum task_state state)
{
	struct op *op = &work->op;
	if (!write_end(work, state))
		return;
	if (work->stop == STOP_LOST) {
		metric_add(&leases_lost, 1);
		log_warn(op, "task-lease-lost", FIELD_ID("task", op, work->entry.id));
		return;
	}
	count_ended(state);
	log_info(op, "task-left", FIELD_ID("task", op, work->entry.id),
		FIELD_SLICE("kind", work->entry.task.kind),
		FIELD_TEXT("state", task_state_name(state)),
		FIELD_TEXT("error", work->trouble ? work->trouble : ""));
}

static void put_under_way(struct work *work)
{
	AUTO_LOCK(&work->runner->lock);
	work->renewed_ns = clock_monotonic_ns();
	work->write_ns = work->renewed_ns + write_interval_ns();
	work->next = work->runner->works;
	work->runner->works = work;
}

static void take_from_under_way(struct work *work)
{
	AUTO_LOCK(&work->runner->lock);
	struct work **at = &work->runner->works;
	while (*at != work)
		at = &(*at)->next;
	*at = work->next;
}

static void begin_work(struct work *work)
{
	const struct task *task = &work->entry.task;
	struct task_run *run = &work->run;
	*run = (struct task_run){.store = work->runner->store,
		.accounts = work->runner->accounts,
		.search = work->runner->search,
		.kind = task_kind_find(task->kind),
		.task = task,
		.id = work->entry.id,
		.cursor = buf_heap(),
		.findings = buf_heap(),
		.findings_left_out = task->findings_left_out,
		.pace = pace,
		.pace_context = work,
		.rate = &work->rate};
	if (run->kind && run->kind->is_backup)
		run->stored = work->runner->stored;
	buf_append(&run->cursor, task->cursor);
	buf_append(&run->findings, task->findings);
	task_counts(task, run->counts);
	log_info(&work->op, "task-taken", FIELD_ID("task", &work->op, work->entry.id),
		FIELD_SLICE("kind", task->kind), FIELD_SLICE("subject", task->subject),
		FIELD_U64("run", task->runs));
}

/* A failure here is only logged; the task stays cancelled. */
static void clean_up(struct work *work)
{
	AUTO_OP(op, "task");
	op.deadline_ns = clock_monotonic_ns() + CLEAN_UP_NS;
	struct error *err = work->run.kind->cancelled(&op, &work->run);
	if (err)
		log_warn(&op, "task-left-something", FIELD_TEXT("kind", work->run.kind->name),
			FIELD_ERROR(&op, err));
}

static void do_work(struct work *work)
{
	enum task_state state = TASK_FAILED;
	metric_add(&running, 1);
	begin_work(work);
	if (!work->run.kind) {
		work->trouble = "this release does not support the task's kind";
	} else {
		if (work->run.kind->begin)
			work->run.kind->begin(&work->run);
		put_under_way(work);
		state = run_steps(work);
		health_clear(&steps_fail);
		take_from_under_way(work);
		if (state == TASK_CANCELLED && work->run.kind->cancelled)
			clean_up(work);
		if (work->run.kind->end)
			work->run.kind->end(&work->run);
	}
	end_work(work, state);
	buf_done(&work->run.cursor);
	buf_done(&work->run.findings);
	metric_add(&running, -1);
}

/* ---- Threads ---- */

/* Waits for this thread's turn to poll. One thread polls per interval. False: the runner is
 * stopping. */
static bool wait_for_turn_to_poll(
	struct task_runner *runner, uint64_t *look_ns, uint64_t interval_ms)
{
	AUTO_LOCK(&runner->lock);
	while (!runner->is_stopping) {
		uint64_t now_ns = clock_monotonic_ns();
		if (now_ns >= *look_ns) {
			*look_ns = now_ns + interval_ms * NS_PER_MS;
			return true;
		}
		background_rest(&runner->wake, &runner->lock, *look_ns);
		if (background_is_awaited())
			*look_ns = 0;
	}
	return false;
}

enum thread_role { WORKER, SCRUBBER, BACKUP_THREAD, STARTER };

/* The caller must end work->op, also if there is no task. */
static bool take_work(struct task_runner *runner, enum thread_role role, struct work *work)
{
	struct task_holder holder = holder_now(runner);
	bool found = false;
	holder.is_scrubber = role == SCRUBBER;
	holder.is_for_backups = role == BACKUP_THREAD;
	holder.starts_threads = role == STARTER;
	*work = (struct work){.runner = runner};
	op_init(&work->op, "task");

	work->op.deadline_ns = clock_monotonic_ns() + WRITE_TIMEOUT_NS;
	struct error *err = task_take(&work->op, engine_of(runner), &holder, &work->entry, &found);
	work->op.deadline_ns = 0;
	health_record(&list_fails, &work->op, err);
	if (err)
		log_debug(&work->op, "tasks-unread", FIELD_ERROR(&work->op, err));
	return !err && found;
}

static void run_work(struct work *work)
{
	task_runner_wake(work->runner); /* another thread may find a second task */
	do_work(work);
	task_runner_wake(work->runner); /* a task may have been waiting for this one to end */
}

static void poll_for_task(struct task_runner *runner, enum thread_role role)
{
	struct work work;
	if (take_work(runner, role, &work))
		run_work(&work);
	op_done(&work.op);
}

struct own_thread {
	struct work work;
	pthread_t thread;
	atomic_bool has_ended;
	struct own_thread *next;
};

static void *run_own_thread(void *argument)
{
	struct own_thread *own = argument;
	run_work(&own->work);
	own->has_ended = true;
	return NULL;
}

static void start_own_thread(struct task_runner *runner, struct own_thread **list)
{
	struct own_thread *own = HEAP_NEW(struct own_thread);
	const bool found = take_work(runner, STARTER, &own->work);
	if (found && background_try_start(&own->thread, "task-own", run_own_thread, own)) {
		own->next = *list;
		*list = own;
		return;
	}

	/* A task that gets no thread returns to the list. */
	if (found) {
		own->work.stop = STOP_RUNNER;
		own->work.trouble = "no thread can be started for it";
		do_work(&own->work);
	}
	op_done(&own->work.op);
	free(own);
}

static void join_own_threads(struct own_thread **list, bool waits)
{
	while (*list) {
		struct own_thread *own = *list;
		if (!waits && !own->has_ended) {
			list = &own->next;
			continue;
		}
		thread_join(own->thread);
		*list = own->next;
		op_done(&own->work.op);
		free(own);
	}
}

/* Starts a thread for each task whose kind has `has_own_thread`. The length of the task list bounds
 * the number of these threads, and they inherit this thread's niceness. */
static void *run_starter(void *argument)
{
	struct task_runner *runner = argument;
	struct own_thread *threads = NULL;
	thread_be_nice(NICENESS);
	while (wait_for_turn_to_poll(
		runner, &runner->starter_look_ns, config.poll_ms * SCRUB_POLL_FACTOR)) {
		join_own_threads(&threads, false);
		start_own_thread(runner, &threads);
	}
	join_own_threads(&threads, true);
	return NULL;
}

static void *run_worker(void *argument)
{
	struct task_runner *runner = argument;
	thread_be_nice(NICENESS);
	while (wait_for_turn_to_poll(runner, &runner->look_ns, config.poll_ms))
		poll_for_task(runner, WORKER);
	return NULL;
}

static void *run_scrubber(void *argument)
{
	struct task_runner *runner = argument;
	thread_be_nice(NICENESS);
	while (wait_for_turn_to_poll(
		runner, &runner->scrub_look_ns, config.poll_ms * SCRUB_POLL_FACTOR))
		poll_for_task(runner, SCRUBBER);
	return NULL;
}

/* Backups have their own thread, because a backup can take days. */
static void *run_backups(void *argument)
{
	struct task_runner *runner = argument;
	thread_be_nice(NICENESS);
	while (wait_for_turn_to_poll(runner, &runner->backup_look_ns, config.poll_ms))
		poll_for_task(runner, BACKUP_THREAD);
	return NULL;
}

/* Finds a task whose lease has not been renewed since `before_ns`. A long step writes nothing, so
 * the keeper renews for it. */
static bool find_unrenewed(
	struct task_runner *runner, uint64_t before_ns, struct uuid *ret_id, struct uuid *ret_lease)
{
	AUTO_LOCK(&runner->lock);
	for (struct work *work = runner->works; work; work = work->next)
		if (work->renewed_ns < before_ns) {
			work->renewed_ns = clock_monotonic_ns();
			*ret_id = work->entry.id;
			*ret_lease = work->entry.task.lease;
			return true;
		}
	return false;
}

/* Submits the repair of one account in which a read has found damage. */
static void submit_repair(struct task_runner *runner)
{
	struct account_id account;
	struct account_status facts = {0};
	if (!mail_repair_take_damaged(runner->store, &account))
		return;
	AUTO_OP(op, "task");
	op.deadline_ns = clock_monotonic_ns() + WRITE_TIMEOUT_NS;
	struct error *err = account_status_get(&op, runner->store, account, &facts);
	if (!err && facts.is_here)
		err = task_submit_repair(&op, engine_of(runner), facts.address);
	if (!err)
		task_runner_wake(runner);
	else if (is_worth_retrying(err) || err->kind == ERR_LIMIT)
		mail_repair_note_damage(runner->store, account);
	else if (err->kind != ERR_NOT_FOUND)
		log_warn(&op, "task-unwritten", FIELD_ID("account", &op, account.uuid),
			FIELD_ERROR(&op, err));
}

/* Submits the task `upgrade` if it is due, and returns the time of the next check. */
static uint64_t submit_upgrade(struct task_runner *runner)
{
	AUTO_OP(op, "task");
	bool is_finished;
	op.deadline_ns = clock_monotonic_ns() + WRITE_TIMEOUT_NS;
	struct error *err = task_upgrade_submit_due(&op, runner->store, &is_finished);
	if (err)
		log_info(&op, "upgrade-not-submitted", FIELD_ERROR(&op, err));
	return is_finished ? UINT64_MAX
			   : clock_monotonic_ns() + (err ? 60 * NS_PER_S : UPGRADE_EVERY_NS);
}

/* Indexes only a few pages of aliases in each call, because the same thread renews the leases. */
static struct error *index_aliases(struct op *op, struct task_runner *runner)
{
	op->deadline_ns = clock_monotonic_ns() + WRITE_TIMEOUT_NS;
	for (int page = 0; page < ALIAS_PAGES_AT_ONCE && !runner->are_aliases_indexed; page++)
		TRY(target_index_fill(op, runner->accounts, &runner->indexed_alias,
			&runner->are_aliases_indexed));
	return NULL;
}

static struct error *keep(struct op *op, void *argument, uint64_t *ret_pause_ns)
{
	struct task_runner *runner = argument;
	struct task_holder holder = holder_now(runner);
	uint64_t now_ns = clock_monotonic_ns();
	struct uuid id, lease;
	while (find_unrenewed(runner, now_ns - holder.lease_us * 1000 / 3, &id, &lease)) {
		op->deadline_ns = now_ns + WRITE_TIMEOUT_NS;
		struct error *err = task_renew(op, engine_of(runner), &holder, id, lease);
		if (err)
			log_debug(op, "task-unwritten", FIELD_ID("task", op, id),
				FIELD_ERROR(op, err));
	}
	task_schedule_keep(&runner->schedule, engine_of(runner), runner->search);
	clock_is_trusted();
	submit_repair(runner);
	op->deadline_ns = clock_monotonic_ns() + WRITE_TIMEOUT_NS;
	struct error *err = task_reconcile_submit_due(op, engine_of(runner), &runner->reconciled);
	struct error *undropped = task_import_domain_drop_secrets(op, engine_of(runner));
	struct error *unindexed = index_aliases(op, runner);
	err = err ? err : undropped ? undropped : unindexed;
	if (err)
		log_debug(op, "task-unwritten", FIELD_ERROR(op, err));
	if (runner->worker_count && now_ns >= runner->upgrade_ns)
		runner->upgrade_ns = submit_upgrade(runner);
	*ret_pause_ns =
		write_interval_ns() - MIN_OF(clock_monotonic_ns() - now_ns, write_interval_ns());
	return err;
}

void task_runner_find_faults(
	struct op *op, struct task_runner *runner, struct health_report *report)
{
	task_schedule_find_faults(op, &runner->schedule, engine_of(runner), report);
}

bool task_runner_takes_tasks(const struct task_runner *runner)
{
	return runner && runner->worker_count;
}

void task_runner_abstain(void)
{
	config.workers = 0;
}

struct task_runner *task_runner_start(struct mail_store *store, struct accounts *accounts,
	struct search *search, const struct node_info *node)
{
	struct task_runner *runner = HEAP_NEW(struct task_runner);
	runner->store = store;
	runner->accounts = accounts;
	runner->search = search;
	op_init(&runner->node_op, "tasks");
	runner->holder = (struct task_holder){.node_id = node->id,
		.node = arena_dup(&runner->node_op.arena, node->name),
		.born = uuid_v7()};
	mutex_init(&runner->lock);
	condition_init(&runner->wake);
	runner->worker_count = (unsigned)config.workers;
	for (unsigned i = 0; i < runner->worker_count; i++)
		background_start(&runner->workers[i], "task", run_worker, runner);
	if (runner->worker_count) {
		background_start(&runner->scrubber, "task-scrub", run_scrubber, runner);
		background_start(&runner->starter, "task-starter", run_starter, runner);
	}
	/* The threshold is high, because the keeper's rounds are short and a failover makes many
	 * fail in a row. */
	runner->keeper.failures = (struct health_signal){.concern = HEALTH_TASKS, .threshold = 60};
	periodic_start(&runner->keeper, "task-keeper", 0, keep, runner);
	return runner;
}

void task_runner_take_backups(struct task_runner *runner, struct blob_store *stored)
{
	if (!runner->worker_count)
		return;
	runner->stored = stored;
	background_start(&runner->backup_thread, "task-backup", run_backups, runner);
}

void task_runner_wake(struct task_runner *runner)
{
	if (!runner)
		return;
	AUTO_LOCK(&runner->lock);
	runner->look_ns = runner->scrub_look_ns = runner->backup_look_ns = 0;
	runner->starter_look_ns = 0;
	condition_broadcast(&runner->wake);
}

void task_runner_stop(struct task_runner *runner)
{
	if (!runner)
		return;
	mutex_lock(&runner->lock);
	runner->is_stopping = true;
	condition_broadcast(&runner->wake);
	mutex_unlock(&runner->lock);
	for (unsigned i = 0; i < runner->worker_count; i++)
		thread_join(runner->workers[i]);
	if (runner->worker_count) {
		thread_join(runner->scrubber);
		thread_join(runner->starter);
	}
	if (runner->stored)
		thread_join(runner->backup_thread);
	periodic_stop(&runner->keeper);
	condition_done(&runner->wake);
	mutex_done(&runner->lock);
	buf_done(&runner->indexed_alias);
	op_done(&runner->node_op);
	free(runner);
}
