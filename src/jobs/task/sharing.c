/* Decides which task runs next, and shares the task list and each node's workers among the tenants
 * by the rule of base/fair_share.h. The tasks without a tenant count as one more tenant, which is
 * never limited. */

#include "jobs/task/task_private.h"

#include "base/clock.h"
#include "base/fair_share.h"
#include "storage/schema/tenant_ref.h"

/* How long a task may keep its worker while another tenant's task waits to resume. Frequent
 * switches would be wasteful, because resuming has a cost, such as a new connection. A tenant whose
 * waiting tasks have never run gets the worker at once. */
#define TIME_SLICE_US (60 * US_PER_S)

static bool is_tenants(const struct task *task)
{
	return !uuid_is_nil(task->tenant) && !uuid_equal(task->tenant, OPERATOR_TENANT_ID);
}

static bool have_same_tenant(const struct task *a, const struct task *b)
{
	return is_tenants(a) ? uuid_equal(a->tenant, b->tenant) : !is_tenants(b);
}

struct error *task_check_room(struct op *op, const struct task_entry *tasks, size_t count,
	const struct task *task, bool is_reserved)
{
	size_t unfinished = 0, own = 0;
	for (size_t i = 0; i < count; i++) {
		const struct task *other = &tasks[i].task;
		unfinished += !task_has_ended(other);
		own += !task_has_ended(other) && is_tenants(task) && have_same_tenant(task, other);
	}

	if (!is_reserved && unfinished >= TASKS_MAX)
		return op_fail(op, ERR_LIMIT, "the limit of %d queued tasks is reached", TASKS_MAX);
	if (fair_share_rule(TASKS_MAX, unfinished, own, 1))
		return NULL;
	return op_fail(op, ERR_LIMIT,
		"the tenant has %zu unfinished tasks, which is its share; try again when some have "
		"ended",
		own);
}

/* ---- Which tasks could run ---- */

bool task_is_abandoned(const struct task_roster *roster, const struct task *task)
{
	if (task->state != TASK_RUNNING)
		return false;
	if (task->lease_until_us <= roster->now_us)
		return true;
	/* A lease of an earlier process on this node is abandoned too, because only one process can
	 * use a data directory. */
	return uuid_equal(task->node_id, roster->holder->node_id) &&
	       uuid_compare(task->lease, roster->holder->born) < 0;
}

/* Imports and exports of one account exclude each other, because each relies on the other's records
 * being complete. */
static bool may_run_beside(const struct task *task, const struct task *other)
{
	const struct task_kind *kind = task_kind_find(task->kind);
	const struct task_kind *other_kind = task_kind_find(other->kind);
	return !slice_equal(task->kind, other->kind) &&
	       !(kind && kind->takes_input && other_kind && other_kind->takes_input);
}

static bool runs_elsewhere(const struct task_roster *roster, const struct task *task)
{
	for (size_t i = 0; i < roster->count; i++) {
		const struct task *other = &roster->tasks[i].task;
		if (other != task && other->state == TASK_RUNNING && !may_run_beside(task, other) &&
			slice_equal(other->subject, task->subject))
			return true;
	}
	return false;
}

/* Backups, the scrub and a domain's import have threads of their own. An unknown kind is from a
 * later release, and is left to its nodes. */
static bool suits_holder(const struct task_roster *roster, const struct task *task)
{
	const struct task_kind *kind = task_kind_find(task->kind);
	const bool is_for_scrubber = task_is_full_scrub(task) || task_is_scrub_part(task);
	return kind && kind->is_backup == roster->holder->is_for_backups &&
	       kind->has_own_thread == roster->holder->starts_threads &&
	       is_for_scrubber == roster->holder->is_scrubber;
}

static bool is_ready(const struct task_roster *roster, const struct task *task)
{
	if ((task->state != TASK_QUEUED && !task_is_abandoned(roster, task)) ||
		!suits_holder(roster, task))
		return false;
	const struct task_kind *kind = task_kind_find(task->kind);
	return (!kind->runs_here || kind->runs_here(task)) && !runs_elsewhere(roster, task);
}

/* ---- Whose turn it is ---- */

struct load {
	size_t busy_here;         /* the busy workers of the holder's node, for all tenants */
	size_t running, own_here; /* the tenant's tasks on all nodes, and on this one */
	struct uuid served;       /* the tenant's latest lease; leases sort by time */
};

/* The load of the task's tenant. */
static struct load load_of(const struct task_roster *roster, const struct task *task)
{
	struct load load = {0};
	for (size_t i = 0; i < roster->count; i++) {
		const struct task *other = &roster->tasks[i].task;
		const bool is_own = have_same_tenant(task, other);
		if (is_own && uuid_compare(other->lease, load.served) > 0)
			load.served = other->lease;
		if (other->state != TASK_RUNNING || task_is_abandoned(roster, other) ||
			!suits_holder(roster, other))
			continue;

		const bool is_here = uuid_equal(other->node_id, roster->holder->node_id);
		load.busy_here += is_here;
		load.running += is_own;
		load.own_here += is_own && is_here;
	}
	return load;
}

static bool goes_before(struct load a, struct load b)
{
	return a.running != b.running ? a.running < b.running
				      : uuid_compare(a.served, b.served) < 0;
}

const struct task_entry *task_choose(const struct task_roster *roster)
{
	const struct task_entry *best = NULL;
	struct load best_load = {0};
	for (size_t i = 0; i < roster->count; i++) {
		const struct task *task = &roster->tasks[i].task;
		if ((best && have_same_tenant(task, &best->task)) || !is_ready(roster, task))
			continue;
		const struct load load = load_of(roster, task);
		if (is_tenants(task) && !roster->holder->starts_threads &&
			!fair_share_rule(roster->holder->workers, load.busy_here, load.own_here, 1))
			continue;
		if (!best || goes_before(load, best_load)) {
			best = &roster->tasks[i];
			best_load = load;
		}
	}
	return best;
}

static bool tenant_has_yielded(const struct task_roster *roster, const struct task *task)
{
	for (size_t i = 0; i < roster->count; i++) {
		const struct task *other = &roster->tasks[i].task;
		if (other->state == TASK_QUEUED && other->runs && have_same_tenant(task, other))
			return true;
	}
	return false;
}

bool task_must_yield(const struct task_roster *roster, const struct task *task)
{
	const struct task_kind *kind = task_kind_find(task->kind);
	if (!is_tenants(task) || (kind && kind->has_own_thread) ||
		load_of(roster, task).busy_here < roster->holder->workers)
		return false;

	const bool is_slice_over = uuid_made_at_us(task->lease) + TIME_SLICE_US < roster->now_us;
	for (size_t i = 0; i < roster->count; i++) {
		const struct task *other = &roster->tasks[i].task;
		if (have_same_tenant(task, other) || !is_ready(roster, other) ||
			load_of(roster, other).running)
			continue;
		if (is_slice_over || !tenant_has_yielded(roster, other))
			return true;
	}
	return false;
}
