/* Keeps the accounts of a backlog in the order in which they are due. */

#include "storage/follow/backlog.h"

#include <stdlib.h>

#include "base/background.h"
#include "base/clock.h"
#include "base/random.h"

#define WAITING_MAX 100000
#define RETRY_FIRST_NS (100 * NS_PER_MS)

struct held_notification *held_notification_new(struct bus *bus, struct bus_work name)
{
	struct held_notification *hint = HEAP_NEW(struct held_notification);
	hint->name = name;
	hint->references = 1;
	hint->bus = bus;
	return hint;
}

void held_notification_end(struct held_notification *hint)
{
	if (!hint || --hint->references)
		return;
	if (!hint->is_abandoned)
		bus_done(hint->bus, hint->name);
	free(hint);
}

static void count(struct metric *metric, int64_t amount)
{
	if (metric)
		metric_add(metric, amount);
}

static struct waiting *find(struct backlog *backlog, struct account_id account)
{
	return hash_map_find(&backlog->waiting, ID_SLICE(account));
}

static void set_retrying(struct backlog *backlog, struct waiting *waiting, bool is_retrying)
{
	backlog->retrying += (size_t)is_retrying - (size_t)waiting->is_retrying;
	count(backlog->options->retrying, (int64_t)is_retrying - (int64_t)waiting->is_retrying);
	waiting->is_retrying = is_retrying;
}

static void release_notification(struct backlog *backlog, struct held_notification **hint)
{
	backlog->held -= *hint != NULL;
	held_notification_end(*hint);
	*hint = NULL;
}

static void abandon(struct held_notification *hint)
{
	if (hint)
		hint->is_abandoned = true;
	held_notification_end(hint);
}

static void free_waiting(struct backlog *backlog, struct waiting *waiting)
{
	abandon(waiting->hint);
	abandon(waiting->turn_notification);
	set_retrying(backlog, waiting, false);
	count(backlog->options->waiting, -1);
	free(waiting);
}

void backlog_init(struct backlog *backlog, const struct backlog_options *options)
{
	backlog->options = options;
	mutex_init(&backlog->lock);
	condition_init(&backlog->wake);
	condition_init(&backlog->stopped);
	hash_map_init(&backlog->waiting);
}

void backlog_done(struct backlog *backlog)
{
	struct hash_cursor cursor = {0};
	void *waiting;
	due_queue_done(&backlog->due);
	while (hash_map_next(&backlog->waiting, &cursor, NULL, &waiting))
		free_waiting(backlog, waiting);
	hash_map_done(&backlog->waiting);
	condition_done(&backlog->wake);
	condition_done(&backlog->stopped);
	mutex_done(&backlog->lock);
}

void backlog_stop(struct backlog *backlog)
{
	AUTO_LOCK(&backlog->lock);
	backlog->is_stopping = true;
	condition_broadcast(&backlog->wake);
	condition_broadcast(&backlog->stopped);
}

bool backlog_is_stopping(struct backlog *backlog)
{
	AUTO_LOCK(&backlog->lock);
	return backlog->is_stopping;
}

void backlog_pause(struct backlog *backlog, uint64_t until_ns)
{
	AUTO_LOCK(&backlog->lock);
	while (!backlog->is_stopping && clock_monotonic_ns() < until_ns)
		background_rest(&backlog->stopped, &backlog->lock, until_ns);
}

/* ---- Adding ---- */

static void schedule(struct backlog *backlog, struct waiting *waiting, uint64_t due_ns)
{
	due_queue_set(&backlog->due, &waiting->entry, due_ns);
	condition_signal(&backlog->wake);
}

/* Returns NULL if the backlog is full. */
static struct waiting *put(struct backlog *backlog, struct account_id account,
	struct commit_range commits, uint64_t delay_ns)
{
	uint64_t now_ns = clock_monotonic_ns();
	struct waiting *waiting = find(backlog, account);
	if (waiting) {
		waiting->renewed_ns = waiting->renewed_ns ? waiting->renewed_ns : now_ns;
		waiting->commits.first = MIN_OF(waiting->commits.first, commits.first);
		waiting->commits.last = MAX_OF(waiting->commits.last, commits.last);
		return waiting;
	}
	if (backlog->waiting.count >= WAITING_MAX) {
		count(backlog->options->forgotten, 1);
		backlog->forgotten++;
		return NULL;
	}
	waiting = HEAP_NEW(struct waiting);
	waiting->account = account;
	waiting->commits = commits;
	waiting->since_ns = now_ns;
	hash_map_put(&backlog->waiting, ID_SLICE(account), waiting);
	count(backlog->options->waiting, 1);
	schedule(backlog, waiting, now_ns + delay_ns);
	return waiting;
}

/* Holds the account's newest notification, and acknowledges an older one. That is safe, because any
 * node that gets the newer one catches up with both changes. */
static void hold(struct backlog *backlog, struct waiting *waiting, struct held_notification *hint)
{
	if (!hint || (!waiting->hint && backlog->held >= backlog->options->held_max))
		return;
	hint->references++;
	release_notification(backlog, &waiting->hint);
	waiting->hint = hint;
	backlog->held++;
}

bool backlog_put(struct backlog *backlog, struct account_id account, uint64_t delay_ns,
	struct held_notification *hint)
{
	return backlog_put_commits(backlog, account, ANY_COMMIT, delay_ns, hint);
}

bool backlog_put_commits(struct backlog *backlog, struct account_id account,
	struct commit_range commits, uint64_t delay_ns, struct held_notification *hint)
{
	AUTO_LOCK(&backlog->lock);
	struct waiting *waiting = put(backlog, account, commits, delay_ns);
	if (waiting)
		hold(backlog, waiting, hint);
	return waiting;
}

void backlog_put_by(struct backlog *backlog, struct account_id account, uint64_t delay_ns)
{
	AUTO_LOCK(&backlog->lock);
	struct waiting *waiting = put(backlog, account, ANY_COMMIT, delay_ns);
	const uint64_t due_ns = clock_monotonic_ns() + delay_ns;
	if (waiting && waiting->entry.place && !waiting->failures && due_ns < waiting->entry.at)
		schedule(backlog, waiting, due_ns);
}

bool backlog_hurry(struct backlog *backlog, struct account_id account, unsigned marks)
{
	AUTO_LOCK(&backlog->lock);
	struct waiting *waiting = put(backlog, account, ANY_COMMIT, 0);
	if (!waiting)
		return false;
	waiting->marks |= marks;
	if (waiting->entry.place)
		schedule(backlog, waiting, MIN_OF(waiting->entry.at, clock_monotonic_ns()));
	return true;
}

unsigned backlog_mark(
	struct backlog *backlog, struct account_id account, unsigned set, unsigned clear)
{
	AUTO_LOCK(&backlog->lock);
	struct waiting *waiting = find(backlog, account);
	unsigned before = waiting ? waiting->marks : 0;
	if (waiting)
		waiting->marks = (before | set) & ~clear;
	return before;
}

/* ---- Turns ---- */

static void begin_turn(struct backlog *backlog, struct waiting *waiting)
{
	due_queue_remove(&backlog->due, &waiting->entry);
	waiting->renewed_ns = 0;
	waiting->commits_of_turn = waiting->commits;
	waiting->commits = (struct commit_range){UINT64_MAX, 0};
	/* An unfinished turn's notification stays held, unless a newer one replaces it. */
	if (waiting->hint) {
		release_notification(backlog, &waiting->turn_notification);
		waiting->turn_notification = waiting->hint;
		waiting->hint = NULL;
	}
	/* Wake another thread, to take over the wait for the next account. */
	if (backlog->due.count)
		condition_signal(&backlog->wake);
}

bool backlog_take(struct backlog *backlog, struct account_id *ret_account, uint64_t *ret_forgotten)
{
	AUTO_LOCK(&backlog->lock);
	if (ret_forgotten)
		*ret_forgotten = 0;
	while (!backlog->is_stopping) {
		uint64_t now_ns = clock_monotonic_ns();
		bool needs_rescan = ret_forgotten && backlog->forgotten != backlog->remembered &&
				    backlog->waiting.count < WAITING_MAX / 2;
		uint64_t next_ns = needs_rescan ? backlog->rescan_ns : UINT64_MAX;
		if (needs_rescan && next_ns <= now_ns) {
			*ret_forgotten = backlog->forgotten;
			backlog->rescan_ns = UINT64_MAX; /* so that only this thread rescans */
			return false;
		}
		struct due_entry *first = backlog->due.count ? backlog->due.heap[1] : NULL;
		struct waiting *waiting = (struct waiting *)first;
		/* An account that has not failed waits only so that further changes can be
		 * processed in the same turn. */
		const bool is_gathering = waiting && !waiting->failures && !waiting->is_retrying;
		if (first && (first->at <= now_ns || (is_gathering && background_is_awaited()))) {
			begin_turn(backlog, waiting);
			*ret_account = waiting->account;
			return true;
		}
		if (first)
			next_ns = MIN_OF(next_ns, first->at);
		background_rest(&backlog->wake, &backlog->lock, next_ns);
	}
	return false;
}

/* Half of the pause after a failure is jitter. */
static uint64_t pause_after(
	const struct backlog *backlog, const struct waiting *waiting, const struct turn *turn)
{
	if (turn->end == TURN_RETRIES)
		return (turn->until_us - MIN_OF(turn->until_us, clock_realtime_us())) * 1000;
	if (turn->end != TURN_FAILED)
		return 0;
	uint64_t max_ns = RETRY_FIRST_NS << backlog->options->doublings;
	return random_jitter(backoff(RETRY_FIRST_NS, max_ns, waiting->failures));
}

void backlog_end_turn(struct backlog *backlog, struct account_id account, const struct turn *turn)
{
	AUTO_LOCK(&backlog->lock);
	struct waiting *waiting = find(backlog, account);
	uint64_t now_ns = clock_monotonic_ns();
	/* The notification is released after TURN_RETRIES too. That failure is stored durably, and
	 * another node would also wait for its next attempt. */
	if (turn->end == TURN_DONE || turn->end == TURN_RETRIES)
		release_notification(backlog, &waiting->turn_notification);
	if (turn->end == TURN_DONE) {
		if (backlog->options->lag)
			metric_observe_ns(backlog->options->lag, now_ns - waiting->since_ns);
		waiting->since_ns = waiting->renewed_ns;
	}
	if (turn->end == TURN_DONE && !waiting->renewed_ns) {
		free_waiting(backlog, hash_map_remove(&backlog->waiting, ID_SLICE(account)));
		/* There may be room for forgotten accounts now. */
		if (backlog->forgotten != backlog->remembered)
			condition_signal(&backlog->wake);
		return;
	}
	if (turn->end != TURN_DONE)
		waiting->commits = ANY_COMMIT;
	set_retrying(backlog, waiting, turn->end == TURN_RETRIES);
	waiting->failures = turn->end == TURN_FAILED ? waiting->failures + 1 : 0;
	waiting->faults = turn->end == TURN_FAILED ? waiting->faults : 0;
	schedule(backlog, waiting, now_ns + pause_after(backlog, waiting, turn));
}

struct commit_range backlog_commits(struct backlog *backlog, struct account_id account)
{
	AUTO_LOCK(&backlog->lock);
	return find(backlog, account)->commits_of_turn;
}

unsigned backlog_count_fault(struct backlog *backlog, struct account_id account)
{
	AUTO_LOCK(&backlog->lock);
	return ++find(backlog, account)->faults;
}

/* ---- Forgotten accounts, and status ---- */

void backlog_forget(struct backlog *backlog)
{
	AUTO_LOCK(&backlog->lock);
	backlog->forgotten++;
	condition_signal(&backlog->wake);
}

void backlog_remember(struct backlog *backlog, uint64_t forgotten)
{
	AUTO_LOCK(&backlog->lock);
	backlog->remembered = forgotten;
	backlog->rescan_ns = 0;
}

void backlog_remember_later(struct backlog *backlog, uint64_t at_ns)
{
	AUTO_LOCK(&backlog->lock);
	backlog->rescan_ns = at_ns;
}

bool backlog_has(struct backlog *backlog, struct account_id account)
{
	AUTO_LOCK(&backlog->lock);
	return backlog->forgotten != backlog->remembered || find(backlog, account);
}

void backlog_status(
	struct backlog *backlog, size_t *ret_waiting, size_t *ret_retrying, uint64_t *ret_oldest_ns)
{
	AUTO_LOCK(&backlog->lock);
	struct hash_cursor cursor = {0};
	void *value;
	*ret_waiting = backlog->waiting.count;
	*ret_retrying = backlog->retrying;
	*ret_oldest_ns = 0;
	while (hash_map_next(&backlog->waiting, &cursor, NULL, &value)) {
		const struct waiting *waiting = value;
		if (!*ret_oldest_ns || waiting->since_ns < *ret_oldest_ns)
			*ret_oldest_ns = waiting->since_ns;
	}
}
