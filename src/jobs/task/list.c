/* The task list. All tasks are rows of one partition, and each change is a CAS on its revision.
 *
 * A planner reads the whole list and says which rows change. Planners are idempotent: on a list
 * that already has their change, they change nothing. So an uncertain CAS is resolved simply by
 * reading the list and planning again. */

#include "jobs/task/task_private.h"

#include "base/clock.h"
#include "node/clock_guard.h"
#include "base/random.h"
#include "storage/engine/reserve.h"
#include "storage/engine/sites.h"

#define ATTEMPTS 16
#define ABANDONED_MAX 10
#define REPAIR_AGAIN_US (600 * US_PER_S)
#define FAILED_AGAIN_US (86400 * US_PER_S)
#define CONFLICT_PAUSE_NS (20 * NS_PER_MS)

struct listing {
	struct slice expected; /* the static row; empty: the list was never written */
	uint64_t revision;
	struct task_entry *tasks; /* oldest first, since ids ascend with time */
	size_t count;
	struct uuid damaged; /* the id of a task that cannot be decoded; nil: none */
};

struct planning {
	struct op *op;
	const struct listing *now;
	struct slice partition;
	struct mutations changes;
};

typedef struct error *(*planner)(struct planning *plan, void *context);

const char *task_state_name(enum task_state state)
{
	static const char *const names[] = {[TASK_QUEUED] = "queued",
		[TASK_RUNNING] = "running",
		[TASK_DONE] = "done",
		[TASK_FAILED] = "failed",
		[TASK_CANCELLED] = "cancelled"};
	return (size_t)state < ARRAY_SIZE(names) ? names[state] : "unknown";
}

void task_counts(const struct task *task, uint64_t ret_counts[TASK_COUNTS_MAX])
{
	struct reader reader = reader_of(task->counts);
	for (size_t i = 0; i < TASK_COUNTS_MAX; i++)
		ret_counts[i] = reader_varint(&reader);
}

static struct error *read_row(struct op *op, const struct engine_row *row, struct listing *listing)
{
	if (!row->key.len) {
		struct task_list list;
		TRY(row_decode(op, &task_list_row, row->value, &list));
		listing->expected = row->value;
		listing->revision = list.revision;
		return NULL;
	}
	struct task_entry *entry = &listing->tasks[listing->count];
	if (!uuid_from_slice(slice_from(row->key, 1), &entry->id))
		return op_fail(
			op, ERR_CORRUPT, "a row of task has a key of %zu bytes", row->key.len);
	/* Skip a damaged task, so that it does not make the whole list unreadable. */
	struct error *err = row_decode(op, &task_row, row->value, &entry->task);
	if (engine_skip_damaged(op, &task_table, err)) {
		listing->damaged = entry->id;
		return NULL;
	}
	listing->count += !err;
	return err;
}

/* Each data centre's own replicas decide the CAS on its task list, so tasks continue during a
 * cut. */
static const char *own_centre(const struct engine *engine)
{
	return sites_get(engine->sites, sites_local(engine->sites)).name;
}

static struct error *read_list(
	struct op *op, struct engine *engine, enum read_level level, struct listing *ret_listing)
{
	struct engine_rows rows;
	ROUTE_VIA(op, own_centre(engine));
	TRY(engine_scan(engine, op, &task_table, key_tasks(&op->arena, engine->datacenter),
		SLICE_NONE, SLICE_NONE, SIZE_MAX, false, level, &rows));
	*ret_listing = (struct listing){
		.tasks = ARENA_ARRAY(&op->arena, struct task_entry, rows.count + 1)};
	for (size_t i = 0; i < rows.count; i++)
		TRY(read_row(op, &rows.rows[i], ret_listing));
	return NULL;
}

static void plan_put(struct planning *plan, struct uuid id, const struct task *task)
{
	struct arena *arena = &plan->op->arena;
	mutations_put(&plan->changes, &task_table, plan->partition, key_id_row(arena, 0, id),
		row_encode_in(arena, &task_row, task), 0);
}

static void plan_delete(struct planning *plan, struct uuid id)
{
	mutations_delete(&plan->changes, &task_table, plan->partition,
		key_id_row(&plan->op->arena, 0, id), 0);
}

static struct task_entry *find_task(const struct listing *listing, struct uuid id)
{
	for (size_t i = 0; i < listing->count; i++)
		if (uuid_equal(listing->tasks[i].id, id))
			return &listing->tasks[i];
	return NULL;
}

static struct error *not_there(struct op *op, struct uuid id)
{
	return op_fail(op, ERR_NOT_FOUND, "task %s not found", uuid_text(&op->arena, id));
}

static struct error *make_plan(struct op *op, struct engine *engine, enum read_level level,
	planner make, void *context, struct listing *ret_listing, struct planning *ret_plan)
{
	TRY(read_list(op, engine, level, ret_listing));
	*ret_plan = (struct planning){.op = op,
		.now = ret_listing,
		.partition = key_tasks(&op->arena, engine->datacenter)};
	ret_plan->changes = (struct mutations){.arena = &op->arena};
	return make(ret_plan, context);
}

static struct error *send_plan(struct op *op, struct engine *engine, struct planning *plan)
{
	/* Tasks must be able to start and end on a full disk, because some of them free space. */
	USE_DISK_RESERVE(op);
	struct task_list list = {.revision = plan->now->revision + 1};
	struct slice current;
	mutations_put(&plan->changes, &task_table, plan->partition, SLICE_NONE,
		row_encode_in(&op->arena, &task_list_row, &list), 0);
	struct cas cas = {.table = &task_table,
		.partition = plan->partition,
		.expected = plan->now->expected,
		.mutations = plan->changes.items,
		.mutation_count = plan->changes.count};
	ROUTE_VIA(op, own_centre(engine));
	return engine_cas(engine, op, &cas, &current);
}

/* An uncertain CAS can still be applied while the list has the revision that it expected. Until the
 * revision moves, a failure must therefore be reported as uncertain. */
static struct error *change_list(struct op *op, struct engine *engine, planner make, void *context)
{
	struct error *err = NULL;
	struct error *uncertain = NULL;
	uint64_t uncertain_at = 0;
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		struct listing listing;
		struct planning plan;
		err = make_plan(op, engine, READ_SERIAL, make, context, &listing, &plan);
		if (err)
			return uncertain ? uncertain : err;
		if (!plan.changes.count)
			return NULL;
		if (uncertain && listing.revision != uncertain_at)
			uncertain = NULL;
		err = send_plan(op, engine, &plan);
		if (!err)
			return NULL;
		if (err->kind == ERR_UNCERTAIN) {
			uncertain = err;
			uncertain_at = listing.revision;
		} else if (err->kind != ERR_CONFLICT) {
			return uncertain ? uncertain : err;
		}
		clock_sleep_ns(random_below(CONFLICT_PAUSE_NS) + 1);
	}
	if (uncertain)
		return uncertain;
	return op_wrap(op, err, "too many concurrent changes to the task list; try again");
}

/* ---- For the administrator ---- */

static struct error *check_request(struct op *op, const struct task_request *request)
{
	const struct task_kind *kind = task_kind_find(request->kind);
	if (!kind)
		return op_fail(op, ERR_INVALID, "unknown task kind \"" SLICE_FMT "\"",
			SLICE_ARG(request->kind));
	if (request->subject.len && !kind->takes_account)
		return op_fail(op, ERR_INVALID, "%s cannot run for a single account", kind->name);
	if (task_subject_parse(request->subject).path.len && !kind->takes_mailbox)
		return op_fail(op, ERR_INVALID, "%s runs only for whole accounts", kind->name);
	if (!kind->has_options && kind->takes_input != (request->input.len != 0))
		return op_fail(op, ERR_INVALID,
			"%s must be submitted through its own command or route", kind->name);
	return NULL;
}

struct submitting {
	struct uuid id;
	struct task task;
	/* The task is not submitted if the same job was submitted since this time. 0 means always
	 * submit. */
	uint64_t unless_since_us;
	bool is_reserved; /* the task may take one of the TASKS_RESERVED slots */
};

static bool is_same_job(const struct task *a, const struct task *b)
{
	return slice_equal(a->kind, b->kind) && slice_equal(a->subject, b->subject);
}

static bool is_due(const struct listing *now, const struct submitting *submitting)
{
	for (size_t i = 0; i < now->count && submitting->unless_since_us; i++) {
		const struct task *other = &now->tasks[i].task;
		const bool may_be_retried =
			other->state == TASK_FAILED &&
			other->ended_us + FAILED_AGAIN_US < submitting->task.created_us;
		if (is_same_job(other, &submitting->task) && !may_be_retried &&
			(!task_has_ended(other) ||
				(other->created_us > submitting->unless_since_us &&
					!clock_is_in_future(other->created_us))))
			return false;
	}
	return true;
}

/* Returns true if an unfinished scrub still needs this task. A scrub begins its samples where the
 * previous scrub ended, and later adds up the results of its parts. */
static bool is_needed_by_scrub(const struct listing *now, const struct task *task)
{
	for (size_t i = 0; i < now->count; i++) {
		const struct task *scrub = &now->tasks[i].task;
		if (!task_is_full_scrub(scrub) || task_has_ended(scrub))
			continue;
		if (task_is_full_scrub(task)
				? !scrub->cursor.len
				: task_is_scrub_part(task) && task->created_us >= scrub->created_us)
			return true;
	}
	return false;
}

/* Keeps the latest task of each periodic kind, because its time decides when the next is due. */
static bool may_be_forgotten(const struct listing *now, const struct task_entry *entry)
{
	bool is_last = task_is_periodic(&entry->task);
	for (size_t i = 0; i < now->count && is_last; i++)
		is_last = !is_same_job(&now->tasks[i].task, &entry->task) ||
			  now->tasks[i].task.created_us <= entry->task.created_us ||
			  clock_is_in_future(now->tasks[i].task.created_us);
	return task_has_ended(&entry->task) && !is_last && !is_needed_by_scrub(now, &entry->task);
}

static struct error *plan_submit(struct planning *plan, void *context)
{
	const struct submitting *submitting = context;
	const struct listing *now = plan->now;
	if (find_task(now, submitting->id) || !is_due(now, submitting))
		return NULL;
	TRY(task_check_room(
		plan->op, now->tasks, now->count, &submitting->task, submitting->is_reserved));
	plan_put(plan, submitting->id, &submitting->task);
	if (!uuid_is_nil(now->damaged))
		plan_delete(plan, now->damaged);
	if (now->count < TASKS_MAX)
		return NULL;
	for (size_t i = 0; i < now->count; i++)
		if (may_be_forgotten(now, &now->tasks[i])) {
			plan_delete(plan, now->tasks[i].id);
			return NULL;
		}
	if (submitting->is_reserved && now->count < TASKS_MAX + TASKS_RESERVED)
		return NULL;
	return op_fail(plan->op, ERR_LIMIT, "the limit of %d queued tasks is reached", TASKS_MAX);
}

struct error *task_submit(struct op *op, struct engine *engine, const struct task_request *request,
	struct uuid *ret_id)
{
	struct submitting submitting = {.id = uuid_v7(),
		.task = {.kind = request->kind,
			.subject = request->subject,
			.rate = request->rate,
			.source = request->source,
			.input = request->input,
			.tenant = request->tenant,
			.created_us = clock_realtime_us()}};
	TRY(check_request(op, request));
	submitting.is_reserved =
		task_kind_find(request->kind)->is_backup || task_is_scrub_part(&submitting.task);
	TRY(change_list(op, engine, plan_submit, &submitting));
	*ret_id = submitting.id;
	return NULL;
}

struct error *task_record(
	struct op *op, struct engine *engine, const struct task *ended, struct uuid *ret_id)
{
	struct submitting submitting = {.id = uuid_v7(), .task = *ended};
	*ret_id = submitting.id;
	return change_list(op, engine, plan_submit, &submitting);
}

struct error *task_submit_due(
	struct op *op, struct engine *engine, struct slice kind, uint64_t interval_us)
{
	uint64_t now_us = clock_realtime_us();
	struct submitting submitting = {.id = uuid_v7(),
		.task = {.kind = kind, .created_us = now_us},
		.unless_since_us = now_us > interval_us ? now_us - interval_us : 1,
		.is_reserved = true};
	return change_list(op, engine, plan_submit, &submitting);
}

static struct error *plan_repair(struct planning *plan, void *context)
{
	const struct submitting *submitting = context;
	for (size_t i = 0; i < plan->now->count; i++) {
		const struct task_entry *other = &plan->now->tasks[i];
		if (slice_equal(other->task.kind, submitting->task.kind) &&
			!task_has_ended(&other->task) && !uuid_equal(other->id, submitting->id))
			return op_fail(plan->op, ERR_LIMIT, "another repair has not ended");
	}
	return plan_submit(plan, context);
}

struct error *task_submit_repair(struct op *op, struct engine *engine, struct slice address)
{
	uint64_t now_us = clock_realtime_us();
	struct submitting submitting = {.id = uuid_v7(),
		.task = {.kind = SLICE("repair"), .subject = address, .created_us = now_us},
		.unless_since_us = now_us - REPAIR_AGAIN_US,
		.is_reserved = true};
	return change_list(op, engine, plan_repair, &submitting);
}

struct error *task_list(
	struct op *op, struct engine *engine, struct task_entry **ret_tasks, size_t *ret_count)
{
	struct listing listing;
	TRY(read_list(op, engine, READ_NORMAL, &listing));
	*ret_tasks = listing.tasks;
	*ret_count = listing.count;
	return NULL;
}

struct error *task_get(
	struct op *op, struct engine *engine, struct uuid id, struct task_entry *ret_task)
{
	struct listing listing;
	TRY(read_list(op, engine, READ_NORMAL, &listing));
	const struct task_entry *entry = find_task(&listing, id);
	if (!entry)
		return not_there(op, id);
	*ret_task = *entry;
	return NULL;
}

/* The same write erases the input, which may contain a password. */
static void end_task(struct task *task, enum task_state state)
{
	task->state = state;
	task->ended_us = clock_realtime_us();
	task->input = SLICE_NONE;
}

static struct error *plan_cancel(struct planning *plan, void *context)
{
	const struct uuid *id = context;
	struct task_entry *entry = find_task(plan->now, *id);
	if (!entry)
		return not_there(plan->op, *id);
	if (entry->task.state == TASK_CANCELLED || entry->task.is_cancelling)
		return NULL;
	if (task_has_ended(&entry->task))
		return op_fail(plan->op, ERR_INVALID, "the task has already finished");
	entry->task.is_cancelling = true;
	if (entry->task.state == TASK_QUEUED)
		end_task(&entry->task, TASK_CANCELLED);
	plan_put(plan, entry->id, &entry->task);
	return NULL;
}

struct error *task_cancel(struct op *op, struct engine *engine, struct uuid id)
{
	return change_list(op, engine, plan_cancel, &id);
}

/* A task that is not listed is no error, because an uncertain attempt may have removed it. */
static struct error *plan_dismiss(struct planning *plan, void *context)
{
	const struct task_entry *entry = find_task(plan->now, *(const struct uuid *)context);
	if (!entry)
		return NULL;
	if (entry->task.state != TASK_FAILED)
		return op_fail(plan->op, ERR_INVALID, "only a failed task can be dismissed");
	if (is_needed_by_scrub(plan->now, &entry->task))
		return op_fail(plan->op, ERR_INVALID, "a running scrub still needs this task");
	plan_delete(plan, entry->id);
	return NULL;
}

struct error *task_dismiss(struct op *op, struct engine *engine, struct uuid id)
{
	return change_list(op, engine, plan_dismiss, &id);
}

/* ---- For runners ---- */

struct taking {
	const struct task_holder *holder;
	struct uuid lease;
	uint64_t now_us;
	struct task_entry *ret_task;
	bool found;
};

/* The task itself may be what crashes its nodes, so it must not move on from one to the next for
 * ever. */
static void give_up(struct planning *plan, struct task_entry *entry)
{
	entry->task.error = slice_printf(&plan->op->arena,
		"abandoned: its node stopped %u times in a row without progress",
		entry->task.abandoned + 1);
	end_task(&entry->task, TASK_FAILED);
	plan_put(plan, entry->id, &entry->task);
}

static void clean_up_task(
	struct planning *plan, struct task_entry *entry, const struct task_roster *roster)
{
	struct task *task = &entry->task;
	if (may_be_forgotten(plan->now, entry) &&
		task->ended_us + roster->holder->keep_us < roster->now_us)
		plan_delete(plan, entry->id);
	if (!task_is_abandoned(roster, task))
		return;
	if (task->is_cancelling) {
		end_task(task, TASK_CANCELLED);
		plan_put(plan, entry->id, task);
	} else if (task->abandoned + 1 >= ABANDONED_MAX) {
		give_up(plan, entry);
	}
}

static void take_task(struct planning *plan, struct task_entry *entry, struct taking *taking)
{
	struct task *task = &entry->task;
	task->abandoned += task->state == TASK_RUNNING;
	task->state = TASK_RUNNING;
	task->started_us = task->started_us ? task->started_us : taking->now_us;
	task->runs++;
	task->node_id = taking->holder->node_id;
	task->node = taking->holder->node;
	task->lease = taking->lease;
	task->lease_until_us = taking->now_us + taking->holder->lease_us;
	plan_put(plan, entry->id, task);
}

static struct error *plan_take(struct planning *plan, void *context)
{
	struct taking *taking = context;
	const struct listing *now = plan->now;
	taking->found = false;
	taking->now_us = clock_realtime_us();
	for (size_t i = 0; i < now->count && !taking->found; i++) {
		const struct task *task = &now->tasks[i].task;
		taking->found =
			task->state == TASK_RUNNING && uuid_equal(task->lease, taking->lease);
		*taking->ret_task = now->tasks[i];
	}
	if (taking->found)
		return NULL;

	const struct task_roster roster = {now->tasks, now->count, taking->holder, taking->now_us};
	for (size_t i = 0; i < now->count; i++)
		clean_up_task(plan, &now->tasks[i], &roster);
	const struct task_entry *chosen = task_choose(&roster);
	if (!chosen)
		return NULL;

	struct task_entry *entry = &now->tasks[chosen - now->tasks];
	take_task(plan, entry, taking);
	taking->found = true;
	*taking->ret_task = *entry;
	return NULL;
}

struct error *task_take(struct op *op, struct engine *engine, const struct task_holder *holder,
	struct task_entry *ret_task, bool *ret_found)
{
	struct taking taking = {.holder = holder, .lease = uuid_v7(), .ret_task = ret_task};
	struct listing listing;
	struct planning plan;
	/* Most polls find nothing to do, so try with a cheaper, non-serial read first. */
	TRY(make_plan(op, engine, READ_NORMAL, plan_take, &taking, &listing, &plan));
	if (plan.changes.count)
		TRY(change_list(op, engine, plan_take, &taking));
	*ret_found = taking.found;
	return NULL;
}

struct writing {
	const struct task_holder *holder;
	struct task_entry *entry;
	bool is_lost;
};

static struct error *plan_write(struct planning *plan, void *context)
{
	struct writing *writing = context;
	struct task *task = &writing->entry->task;
	const struct task_entry *stored = find_task(plan->now, writing->entry->id);
	writing->is_lost = !stored || !uuid_equal(stored->task.lease, task->lease);
	if (writing->is_lost)
		return NULL;
	if (stored->task.state != TASK_RUNNING) {
		/* The stored task has already ended. If its state is the one being written, an
		 * earlier attempt of this node succeeded. Otherwise another node ended the task. */
		writing->is_lost = stored->task.state != task->state;
		return NULL;
	}
	task->is_cancelling = stored->task.is_cancelling;
	task->abandoned =
		slice_equal(stored->task.cursor, task->cursor) ? stored->task.abandoned : 0;
	/* A task that is being cancelled must not return to the queue. */
	if (task->state == TASK_QUEUED && task->is_cancelling)
		task->state = TASK_CANCELLED;
	task->ended_us = 0;
	if (task_has_ended(task))
		end_task(task, (enum task_state)task->state);
	uint64_t until_us = clock_realtime_us() + writing->holder->lease_us;
	task->lease_until_us = task->state == TASK_RUNNING ? until_us : 0;
	plan_put(plan, writing->entry->id, task);
	writing->entry->must_yield =
		task_must_yield(&(struct task_roster){plan->now->tasks, plan->now->count,
					writing->holder, clock_realtime_us()},
			task);
	return NULL;
}

struct error *task_write(struct op *op, struct engine *engine, const struct task_holder *holder,
	struct task_entry *inout_task, bool *ret_lost)
{
	struct writing writing = {.holder = holder, .entry = inout_task};
	TRY(change_list(op, engine, plan_write, &writing));
	*ret_lost = writing.is_lost;
	return NULL;
}

static struct error *plan_renew(struct planning *plan, void *context)
{
	const struct writing *writing = context;
	struct task_entry *stored = find_task(plan->now, writing->entry->id);
	if (!stored || stored->task.state != TASK_RUNNING ||
		!uuid_equal(stored->task.lease, writing->entry->task.lease))
		return NULL;
	stored->task.lease_until_us = clock_realtime_us() + writing->holder->lease_us;
	plan_put(plan, stored->id, &stored->task);
	return NULL;
}

struct error *task_renew(struct op *op, struct engine *engine, const struct task_holder *holder,
	struct uuid id, struct uuid lease)
{
	struct task_entry entry = {.id = id, .task = {.lease = lease}};
	struct writing writing = {.holder = holder, .entry = &entry};
	return change_list(op, engine, plan_renew, &writing);
}
