/* Schedules the jobs in memory: decides which job runs next, within the limits of its destination.
 * Each destination and each MX host has a wait queue and a window of connections, which grows with
 * successes and is halved when the server asks for less mail. A job whose tenant has used up its
 * share of the workers waits in the tenant's backlog. A job that its destination cannot take soon
 * goes to the overflow, which only reschedules it. Memory therefore stays bounded, and one slow
 * destination never keeps the scanner from the others. */

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/clock.h"
#include "base/background.h"
#include "base/metric.h"
#include "mta/queue/internal.h"

METRIC_GAUGE(due_jobs, "queue_due", "Recipient groups that are due or being attempted");
METRIC_GAUGE(active_jobs, "queue_active", "Delivery attempts in progress");

#define JOBS_MAX 100000
#define DESTINATION_JOBS_MAX 10000
#define OVERFLOW_JOBS_MAX 5000
#define WAIT_MAX_NS (300 * NS_PER_S)
#define IDLE_NS (120 * NS_PER_S)
/* A destination starts with few connections and earns more, so a dead one occupies few workers. */
#define FIRST_WINDOW 2
#define FAILURES_UNTIL_DOWN 5
#define DOWN_MAX_MS 60000
/* The first and the longest pause after a server has asked for less mail are queue.retry_min
 * divided by these numbers: 1 s and 5 s by default. */
#define THROTTLE_FIRST_PART 300
#define THROTTLE_LAST_PART 60
#define DEFERRING_CONCURRENCY 16
#define REFUSALS_UNTIL_BLOCKED 3
#define BLOCK_LASTS_NS (3600 * NS_PER_S)

struct destination {
	struct due_entry turn; /* must be first, for casts */
	/* The list that has this destination: `ready`, `throttled` or NULL. */
	struct due_queue *among;
	struct turns waiting;
	size_t users;
	struct fair_share active;
	uint64_t limit, window, mails_per_minute;
	uint64_t allowed_ns, used_ns, down_until_ns;
	bool is_local;
	unsigned failures;
	unsigned throttles; /* consecutive requests for less mail */
	char *failure;
	uint64_t paused_flow, paused_until_ns; /* the last throttled flow, and its pause's end */
	unsigned refusals;                     /* consecutive refusals of our address */
	uint64_t refused_ns;
	char *refusal;
};

struct queue_route schedule_route(struct op *op, struct queue *queue, struct slice sender,
	struct slice recipient, struct slice name)
{
	if (!recipient.len)
		return (struct queue_route){SLICE(""), LOCAL_CONCURRENCY};
	struct queue_route route =
		queue->carrier.route(op, queue->carrier.context, sender, recipient, name);
	if (!route.concurrency)
		route.concurrency = queue_config.destination_concurrency;
	if (!route.mails_per_minute)
		route.mails_per_minute = queue_config.destination_rate;
	return route;
}

static struct destination *destination_new(uint64_t window)
{
	struct destination *destination = HEAP_NEW(struct destination);
	*destination = (struct destination){.limit = window, .window = window};
	return destination;
}

static void destination_free(void *value)
{
	struct destination *destination = value;
	turns_done(&destination->waiting);
	fair_share_done(&destination->active);
	free(destination->refusal);
	free(destination->failure);
	free(destination);
}

void schedule_init(struct queue *queue)
{
	hash_map_init(&queue->destinations);
	queue->overflow = destination_new(DEFERRING_CONCURRENCY);
}

void schedule_done(struct queue *queue)
{
	hash_map_free_values(&queue->destinations, destination_free);
	hash_map_free_values(&queue->remote.backlogs, destination_free);
	hash_map_free_values(&queue->local.backlogs, destination_free);
	fair_share_done(&queue->remote.active);
	fair_share_done(&queue->local.active);
	destination_free(queue->overflow);
	due_queue_done(&queue->ready);
	due_queue_done(&queue->throttled);
}

static struct due_entry *first_of(const struct due_queue *heap)
{
	return heap->count ? heap->heap[1] : NULL;
}

static bool is_down(const struct destination *destination)
{
	return destination->down_until_ns && clock_monotonic_ns() < destination->down_until_ns;
}

/* Returns how many jobs the wait queue may run at once. */
static uint64_t window_of(const struct destination *wait_queue)
{
	return is_down(wait_queue) ? DEFERRING_CONCURRENCY
				   : MIN_OF(wait_queue->window, wait_queue->limit);
}

static struct waiter *next_except(const struct destination *wait_queue, uint64_t flow)
{
	return turns_next(&wait_queue->waiting, flow, &wait_queue->active, window_of(wait_queue));
}

/* Returns the job to run next. A job of the paused flow is chosen only if no other job waits. */
static struct queue_job *next_job(const struct destination *wait_queue)
{
	struct waiter *other = wait_queue->paused_until_ns > clock_monotonic_ns()
				       ? next_except(wait_queue, wait_queue->paused_flow)
				       : NULL;
	return (struct queue_job *)(other ? other : next_except(wait_queue, 0));
}

static uint64_t allowed_ns_for(const struct destination *wait_queue, const struct queue_job *job)
{
	return job->waiter.flow == wait_queue->paused_flow
		       ? MAX_OF(wait_queue->allowed_ns, wait_queue->paused_until_ns)
		       : wait_queue->allowed_ns;
}

/* Lists the destination as ready, as throttled, or not at all if it has no job that may run. Ready
 * destinations of equal rank are served round-robin. */
static void place(struct queue *queue, struct destination *destination)
{
	const struct queue_job *best = next_job(destination);
	bool only_defers = is_down(destination);
	struct due_queue *among = NULL;
	uint64_t at = best ? allowed_ns_for(destination, best) : 0;
	if (best && destination->active.used < window_of(destination))
		among = !only_defers && at > clock_monotonic_ns() ? &queue->throttled
								  : &queue->ready;
	if (among == &queue->ready) {
		bool keeps_turn = destination->among == among;
		at = (destination->waiting.fresh_count ? 0 : RANK_RETRY) |
		     (uint64_t)best->waiter.urgency << RANK_PRIORITY_SHIFT |
		     (keeps_turn ? destination->turn.at & RANK_TURN_MASK : ++queue->turns);
	}
	if (destination->among && destination->among != among)
		due_queue_remove(destination->among, &destination->turn);
	destination->among = among;
	if (among) {
		due_queue_set(among, &destination->turn, at);
		condition_signal(&queue->has_work);
	}
}

static uint64_t tenant_of_flow(struct slice flow)
{
	const struct slice prefix = SLICE(QUEUE_TENANT_PREFIX);
	return slice_starts_with(flow, prefix) ? fair_share_key(slice_from(flow, prefix.len)) : 0;
}

static struct waiter waiter_of(const struct queue_entry *entry)
{
	const struct slice flow = entry->flow.len ? entry->flow : entry->sender;
	const uint8_t urgency = (uint8_t)(2 * QUEUE_PRIORITY_NORMAL -
					  MIN_OF(entry->priority, 2 * QUEUE_PRIORITY_NORMAL));
	return (struct waiter){.flow = XXH64(flow.ptr, flow.len, 0) | 1,
		.tenant = tenant_of_flow(entry->flow),
		.own_urgency = urgency,
		.urgency = entry->is_user_priority ? QUEUE_PRIORITY_NORMAL : urgency};
}

struct queue_job *job_new(struct queue *queue, struct lease *lease, struct position at,
	const struct queue_route *route, const struct queue_entry *entry)
{
	struct group_key key;
	struct destination *destination = hash_map_find(&queue->destinations, route->destination);
	if (!destination) {
		destination =
			destination_new(route->destination.len ? FIRST_WINDOW : LOCAL_CONCURRENCY);
		destination->is_local = !route->destination.len;
		/* A local group can take long, so one flow may not use all local workers. */
		if (destination->is_local)
			destination->waiting.running_max = LOCAL_CONCURRENCY * 3 / 4;
		hash_map_put(&queue->destinations, route->destination, destination);
	}
	destination->limit = route->concurrency;
	destination->mails_per_minute = route->mails_per_minute;
	destination->users++;
	struct queue_job *job = HEAP_NEW(struct queue_job);
	*job = (struct queue_job){.lease = lease,
		.destination = destination,
		.mail = at.mail,
		.group = at.group,
		/* A job that starts before its entry is due must also hold back that entry's slot.
		 */
		.slot = MAX_OF(slot_of(MIN_OF(at.due_us, lease->cursor.due_us)), lease->low),
		.place = JOB_ACTIVE,
		.waiter = waiter_of(entry)};
	hash_map_put(&lease->jobs, group_key(&key, at.mail, at.group), job);
	metric_set(&due_jobs, (int64_t)++queue->job_count);
	return job;
}

void job_free(struct queue *queue, struct queue_job *job)
{
	struct group_key key;
	INVARIANT(job->place == JOB_ACTIVE); /* see invariant 8 in this folder's README.md */
	hash_map_remove(&job->lease->jobs, group_key(&key, job->mail, job->group));
	job->destination->users--;
	job->destination->used_ns = clock_monotonic_ns();
	metric_set(&due_jobs, (int64_t)--queue->job_count);
	free(job);
}

static void move_to(struct queue *queue, struct queue_job *job, struct destination *wait_queue)
{
	job->place = JOB_WAITING;
	job->wait_queue = wait_queue;
	turns_add(&wait_queue->waiting, &job->waiter, job->is_fresh);
	place(queue, wait_queue);
}

static void wait_in(struct queue *queue, struct queue_job *job, struct destination *wait_queue)
{
	job->since_ns = clock_monotonic_ns();
	move_to(queue, job, wait_queue);
}

/* Returns how many jobs may be in a wait queue before this job goes to the overflow. */
static size_t room_for(const struct queue *queue, const struct queue_job *job)
{
	const size_t room =
		queue->job_count > JOBS_MAX ? job->destination->limit : DESTINATION_JOBS_MAX;
	return job->is_fresh ? room * 4 : room;
}

void schedule_admit(struct queue *queue, struct queue_job *job)
{
	const struct destination *destination = job->destination;
	INVARIANT(job->place != JOB_WAITING); /* see invariant 8 in this folder's README.md */
	const size_t room = room_for(queue, job);
	bool overflows = turns_are_full_for(&destination->waiting, job->waiter.flow, room) &&
			 !is_down(destination);
	wait_in(queue, job, overflows ? queue->overflow : job->destination);
}

bool schedule_is_full(const struct queue *queue)
{
	return queue->overflow->waiting.count > OVERFLOW_JOBS_MAX ||
	       queue->job_count > JOBS_MAX + OVERFLOW_JOBS_MAX;
}

/* ---- The tenants' shares of the workers ---- */

static void release_places(struct queue *queue, struct queue_job *job);

static struct worker_pool *pool_of(struct queue *queue, const struct queue_job *job)
{
	return job->destination->is_local ? &queue->local : &queue->remote;
}

/* A quarter of the workers for other servers is kept for fresh mail. */
static uint64_t remote_workers(bool is_fresh)
{
	return queue_config.concurrency - (is_fresh ? 0 : queue_config.concurrency / 4);
}

static bool is_within_share(struct queue *queue, const struct queue_job *job)
{
	const uint64_t capacity =
		job->destination->is_local ? LOCAL_CONCURRENCY : remote_workers(job->is_fresh);
	return fair_share_allows(&pool_of(queue, job)->active, capacity, job->waiter.tenant, 1);
}

static struct destination *find_backlog(struct worker_pool *pool, uint64_t tenant)
{
	return tenant ? hash_map_find(&pool->backlogs, slice_of(&tenant, sizeof(tenant))) : NULL;
}

/* Takes a waiting job out of its wait queue. A job that waits for a host also stops counting as
 * active at its destination. */
static void withdraw(struct queue *queue, struct queue_job *job)
{
	turns_remove(&job->wait_queue->waiting, &job->waiter, false);
	if (job->host)
		release_places(queue, job);
	else
		place(queue, job->wait_queue);
}

/* Moves a job to its tenant's backlog, so that other tenants' jobs can run. A backlog has no
 * window, so no job runs from it. */
static void hold_back(struct queue *queue, struct queue_job *job)
{
	struct worker_pool *pool = pool_of(queue, job);
	struct destination *backlog = find_backlog(pool, job->waiter.tenant);
	if (!backlog) {
		backlog = destination_new(0);
		hash_map_put(&pool->backlogs,
			slice_of(&job->waiter.tenant, sizeof(job->waiter.tenant)), backlog);
	}
	withdraw(queue, job);
	move_to(queue, job,
		backlog->waiting.count < room_for(queue, job) ? backlog : queue->overflow);
}

/* Returns jobs to their destinations while the tenant's share has room, until one of them can run.
 * The start of that job calls this function again. */
static void resume_backlog(struct queue *queue, struct destination *backlog)
{
	for (struct queue_job *job;
		backlog && (job = next_job(backlog)) && is_within_share(queue, job);) {
		withdraw(queue, job);
		move_to(queue, job, job->destination);
		if (job->destination->among == &queue->ready)
			break;
	}
}

static void count_active(struct queue *queue, const struct queue_job *job, bool is_active)
{
	struct worker_pool *pool = pool_of(queue, job);
	if (is_active)
		fair_share_take(&pool->active, job->waiter.tenant, 1);
	else
		fair_share_release(&pool->active, job->waiter.tenant, 1);
	metric_set(&active_jobs, (int64_t)(queue->remote.active.used + queue->local.active.used));
	resume_backlog(queue, find_backlog(pool, job->waiter.tenant));
}

/* Resumes the backlogs, because a tenant's share also grows when other tenants finish. */
static void sweep_backlogs(struct queue *queue, struct worker_pool *pool)
{
	struct hash_map left = {0};
	struct hash_cursor cursor = {0};
	struct slice tenant;
	for (void *value; hash_map_next(&pool->backlogs, &cursor, &tenant, &value);) {
		struct destination *backlog = value;
		resume_backlog(queue, backlog);
		if (backlog->waiting.count)
			hash_map_put(&left, tenant, backlog);
		else
			destination_free(backlog);
	}
	hash_map_done(&pool->backlogs);
	pool->backlogs = left;
}

/* ---- Running ---- */

/* Local mail has workers of its own, so servers that hang cannot delay it. */
static struct destination *next_wait_queue(struct queue *queue)
{
	struct destination *local = hash_map_find(&queue->destinations, SLICE(""));
	if (local && local->among == &queue->ready)
		return local;
	struct due_entry *first = first_of(&queue->ready);
	return first && queue->remote.active.used < remote_workers(!(first->at & RANK_RETRY))
		       ? (struct destination *)first
		       : NULL;
}

/* Returns the next job that may run. A job that will only be deferred ends at once, so it needs no
 * share. */
static struct queue_job *next_within_shares(struct queue *queue)
{
	for (struct destination *wait_queue; (wait_queue = next_wait_queue(queue));) {
		struct queue_job *job = next_job(wait_queue);
		/* The wait queue's window may have shrunk since it became ready. */
		if (!job)
			place(queue, wait_queue);
		else if (wait_queue == queue->overflow || is_down(wait_queue) ||
			 is_within_share(queue, job))
			return job;
		else
			hold_back(queue, job);
	}
	return NULL;
}

static struct queue_job *take_ready(struct queue *queue)
{
	uint64_t now_ns = clock_monotonic_ns();
	struct due_entry *first;
	while ((first = first_of(&queue->throttled)) && first->at <= now_ns)
		place(queue, (struct destination *)first);
	struct queue_job *job = next_within_shares(queue);
	if (!job)
		return NULL;
	struct destination *wait_queue = job->wait_queue;
	INVARIANT(job->place == JOB_WAITING); /* see invariant 8 in this folder's README.md */
	turns_remove(&wait_queue->waiting, &job->waiter, true);
	due_queue_remove(&queue->ready, &wait_queue->turn);
	wait_queue->among = NULL;
	fair_share_take(&wait_queue->active, job->waiter.tenant, 1);
	job->is_at_host = wait_queue == job->host;
	if (wait_queue->mails_per_minute && !is_down(wait_queue))
		wait_queue->allowed_ns = now_ns + 60 * NS_PER_S / wait_queue->mails_per_minute;
	job->place = JOB_ACTIVE;
	place(queue, wait_queue);
	count_active(queue, job, true);
	if (queue->ready.count || queue->throttled.count)
		condition_signal(&queue->has_work);
	return job;
}

struct queue_job *queue_take(struct queue *queue, uint64_t until_ns)
{
	AUTO_LOCK(&queue->lock);
	while (!queue->is_stopping) {
		struct queue_job *job = take_ready(queue);
		if (job || clock_monotonic_ns() >= until_ns)
			return job;
		const struct due_entry *next = first_of(&queue->throttled);
		background_rest(&queue->has_work, &queue->lock,
			next ? MIN_OF(next->at, until_ns) : until_ns);
	}
	return NULL;
}

const char *schedule_excuse(struct arena *arena, const struct queue *queue,
	const struct queue_job *job, bool *ret_is_down)
{
	*ret_is_down = is_down(job->destination);
	if (*ret_is_down)
		return arena_printf(
			arena, "Delivery is suspended after: %s", job->destination->failure);
	return job->wait_queue == queue->overflow
		       ? "Waiting for the destination's connection or rate limit"
		       : NULL;
}

/* If the server throttles us, this halves the window and starts a pause. Otherwise it adds one
 * connection to the window. The pause applies only to `flow`, unless `flow` is 0 or the server has
 * just throttled another flow too. */
static void adjust_pace(struct destination *destination, bool is_throttled, uint64_t flow)
{
	if (!is_throttled) {
		destination->throttles = 0;
		destination->window += destination->window < destination->limit;
		return;
	}
	uint64_t retry_ns = queue_config.retry_min_ms * NS_PER_MS;
	uint64_t pause_ns = backoff(retry_ns / THROTTLE_FIRST_PART, retry_ns / THROTTLE_LAST_PART,
		++destination->throttles);
	destination->window = MAX_OF(destination->window / 2, 1);
	const bool is_for_all =
		!flow || (destination->throttles > 1 && flow != destination->paused_flow);
	destination->paused_flow = flow;
	destination->paused_until_ns = clock_monotonic_ns() + pause_ns;
	if (is_for_all)
		destination->allowed_ns =
			MAX_OF(destination->allowed_ns, destination->paused_until_ns);
}

void schedule_learn(struct queue_job *job, struct slice failure, bool is_throttled)
{
	struct destination *destination = job->destination;
	if (job->is_at_host && (is_throttled || !failure.len))
		adjust_pace(job->host, is_throttled, failure.len ? 0 : job->waiter.flow);
	if (!failure.len || destination->is_local) {
		destination->failures = 0;
		destination->down_until_ns = 0;
		adjust_pace(destination, is_throttled, job->waiter.flow);
		return;
	}
	destination->window = MAX_OF(destination->window / 2, FIRST_WINDOW);
	if (++destination->failures < FAILURES_UNTIL_DOWN)
		return;
	free(destination->failure);
	destination->failure = heap_cstr(failure);
	destination->down_until_ns =
		clock_monotonic_ns() + MIN_OF(queue_config.retry_min_ms, DOWN_MAX_MS) * NS_PER_MS;
}

void schedule_note_block(struct queue_job *job, struct slice reply)
{
	struct destination *destination = job->destination;
	free(destination->refusal);
	destination->refusal = reply.len ? heap_cstr(reply) : NULL;
	destination->refusals = reply.len ? destination->refusals + 1 : 0;
	destination->refused_ns = clock_monotonic_ns();
}

static bool was_refused_lately(const struct destination *destination)
{
	return destination->refusals &&
	       clock_monotonic_ns() < destination->refused_ns + BLOCK_LASTS_NS;
}

/* Only named routes without a relay are checked here. blame.c judges relays and the default route,
 * by the share of all mail that fails. */
const char *schedule_find_blocks(struct arena *arena, const struct queue *queue)
{
	struct hash_cursor cursor = {0};
	struct slice name;
	for (void *value; hash_map_next(&queue->destinations, &cursor, &name, &value);) {
		const struct destination *destination = value;
		const size_t space = slice_find_char(name, ' ');
		if (space < name.len && destination->refusals >= REFUSALS_UNTIL_BLOCKED &&
			was_refused_lately(destination))
			return arena_printf(arena,
				SLICE_FMT " blocks the route " SLICE_FMT
					  "; have its source address delisted, or change it in "
					  "outbound.routes_file: %s",
				SLICE_ARG(slice_range(name, 0, space)),
				SLICE_ARG(slice_from(name, space + 1)), destination->refusal);
	}
	return NULL;
}

void schedule_forget_failures(struct queue *queue)
{
	struct hash_cursor cursor = {0};
	struct slice name;
	void *value;
	while (hash_map_next(&queue->destinations, &cursor, &name, &value)) {
		struct destination *destination = value;
		destination->failures = 0;
		destination->down_until_ns = 0;
	}
}

bool schedule_enter_host(struct queue *queue, struct queue_job *job, struct slice name)
{
	char text[320];
	if (job->host)
		return job->is_at_host;
	(void)snprintf(text, sizeof(text), "host:" SLICE_FMT, SLICE_ARG(name));
	uint64_t limit = MAX_OF(queue_config.host_concurrency, job->destination->limit);
	struct destination *host = hash_map_find(&queue->destinations, slice_from_cstr(text));
	if (!host) {
		host = destination_new(limit);
		hash_map_put(&queue->destinations, slice_from_cstr(text), host);
	}
	host->limit = limit;
	host->users++;
	job->host = host;
	job->is_at_host =
		!host->waiting.count && host->active.used < window_of(host) &&
		fair_share_allows(&host->active, window_of(host), job->waiter.tenant, 1) &&
		allowed_ns_for(host, job) <= clock_monotonic_ns();
	if (job->is_at_host)
		fair_share_take(&host->active, job->waiter.tenant, 1);
	return job->is_at_host;
}

void schedule_await_host(struct queue *queue, struct queue_job *job)
{
	count_active(queue, job, false);
	wait_in(queue, job, job->host);
}

/* Removes the job from the active jobs of its wait queue and its host. */
static void release_places(struct queue *queue, struct queue_job *job)
{
	struct destination *host = job->host;
	struct destination *wait_queue =
		job->wait_queue == host ? job->destination : job->wait_queue;
	fair_share_release(&wait_queue->active, job->waiter.tenant, 1);
	turns_finish(&wait_queue->waiting, &job->waiter);
	place(queue, wait_queue);
	if (!host)
		return;
	if (job->is_at_host)
		fair_share_release(&host->active, job->waiter.tenant, 1);
	host->users--;
	host->used_ns = clock_monotonic_ns();
	job->host = NULL;
	job->is_at_host = false;
	place(queue, host);
}

static void leave_wait_queue(struct queue *queue, struct queue_job *job)
{
	release_places(queue, job);
	count_active(queue, job, false);
}

void schedule_finish(struct queue *queue, struct queue_job *job, uint64_t next_due_us)
{
	leave_wait_queue(queue, job);
	/* The scanner may have passed the next entry before it was written, or skipped it because
	 * this job existed. */
	bool is_needed =
		next_due_us && (job->runs_again || next_due_us <= job->lease->scanned_to_us);
	if (!is_needed || job->lease->is_lost) {
		job_free(queue, job);
		return;
	}
	job->is_fresh = job->runs_again = false;
	job->slot = MAX_OF(slot_of(MIN_OF(next_due_us, job->lease->cursor.due_us)), job->slot);
	schedule_admit(queue, job);
}

void schedule_pause(struct queue *queue, struct queue_job *job)
{
	leave_wait_queue(queue, job);
	job->place = JOB_PAUSED;
}

/* A job that waits for its host still counts as active at the destination. If the host has paused
 * only the job's flow, the job must make room for another flow. */
static bool keeps_others_waiting(const struct queue_job *job, uint64_t now_ns)
{
	return job->place == JOB_WAITING && job->host && job->host->paused_until_ns > now_ns &&
	       job->host->paused_flow == job->waiter.flow &&
	       next_except(job->destination, job->waiter.flow);
}

static void return_to_destination(struct queue *queue, struct queue_job *job)
{
	job->destination->paused_flow = job->host->paused_flow;
	job->destination->paused_until_ns = job->host->paused_until_ns;
	turns_remove(&job->host->waiting, &job->waiter, false);
	release_places(queue, job);
	wait_in(queue, job, job->destination);
}

static void sweep_lease(struct queue *queue, struct lease *lease, uint64_t now_ns)
{
	struct hash_cursor cursor = {0};
	struct slice key;
	void *value;
	/* Invariant 2 of README.md: `low` has passed neither the cursor nor any job. */
	const uint32_t old_low = lease->low;
	INVARIANT(old_low <= slot_of(lease->cursor.due_us));
	lease->low = slot_of(lease->cursor.due_us);
	while (hash_map_next(&lease->jobs, &cursor, &key, &value)) {
		struct queue_job *job = value;
		INVARIANT(old_low <= job->slot);
		lease->low = MIN_OF(lease->low, job->slot);
		if (job->place == JOB_PAUSED) {
			schedule_admit(queue, job);
		} else if (job->place == JOB_WAITING && job->wait_queue != queue->overflow &&
			   (lease->is_lost || now_ns > job->since_ns + WAIT_MAX_NS)) {
			withdraw(queue, job);
			wait_in(queue, job, queue->overflow);
		} else if (keeps_others_waiting(job, now_ns)) {
			return_to_destination(queue, job);
		}
	}
}

static void forget_idle_destinations(struct queue *queue, uint64_t now_ns)
{
	struct arena arena = {0};
	struct hash_cursor cursor = {0};
	struct slice name;
	void *value;
	struct buf idle = buf_in(&arena);
	while (hash_map_next(&queue->destinations, &cursor, &name, &value)) {
		const struct destination *destination = value;
		if (!destination->users && now_ns > destination->used_ns + IDLE_NS &&
			!was_refused_lately(destination))
			buf_slice(&idle, name);
	}
	for (struct reader names = reader_of(buf_as_slice(&idle)); names.rest.len;)
		destination_free(hash_map_remove(&queue->destinations, reader_slice(&names)));
	arena_done(&arena);
}

void schedule_sweep(struct queue *queue)
{
	uint64_t now_ns = clock_monotonic_ns();
	for (struct lease *lease = queue->leases; lease; lease = lease->next)
		sweep_lease(queue, lease, now_ns);
	sweep_backlogs(queue, &queue->remote);
	sweep_backlogs(queue, &queue->local);
	forget_idle_destinations(queue, now_ns);
}
