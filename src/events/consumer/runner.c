/* Runs the consumers of the account logs. Each consumer has a queue of accounts and its own worker
 * threads, which take one account for each turn. A commit on this node or a change notification
 * puts the account into the queues. Notifications can be lost, so a sweep compares each cursor with
 * the account's MODSEQ and queues the accounts that lag. The sweeper thread also starts the workers
 * and counts the dead letters. */

#include "events/consumer/consumer_private.h"

#include <assert.h>
#include <stdlib.h>

#include "base/background.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "mail/store/store.h"

METRIC_COUNTER(troubles, "consumer_troubles_total",
	"Consumer runs that failed because the store did not respond");
METRIC_COUNTER(found_behind, "consumer_found_behind_total",
	"Times the sweep found an account with pending events");
METRIC_GAUGE(accounts_waiting, "consumer_accounts_waiting",
	"Accounts with pending events, summed over all consumers");
METRIC_GAUGE(accounts_retrying, "consumer_accounts_retrying",
	"Accounts whose next event failed and is being retried");
METRIC_HISTOGRAM(lag, "consumer_lag_seconds",
	"Delay from an account change until a consumer has processed it");
HEALTH_SIGNAL(turns_fail, HEALTH_EVENTS, 5,
	"webhooks or usage counts are delayed, because their events keep failing to be read or "
	"recorded");
HEALTH_SIGNAL(letters_fail, HEALTH_EVENTS, 3,
	"dead letters cannot be counted or retried (consumers-failed in the log)");

struct consumer_config consumer_config = {
	.tries = 8, .retry_first_ms = 100, .retry_most_ms = 60000, .sweep_interval_ms = 300000};

/* clang-format off */
const struct setting consumer_settings[] = {
	{"consumer.tries", SETTING_NUMBER, &consumer_config.tries, .default_value = "8", .min = 1, .max = 100, .reloadable = true,
		.help = "Attempts per event before it becomes a dead letter."},
	{"consumer.retry_first", SETTING_DURATION, &consumer_config.retry_first_ms, .default_value = "100 ms", .min = 1, .max = 3600000, .reloadable = true,
		.help = "Delay before the first retry of an event, reduced by up to half at random. It doubles after each further failure."},
	{"consumer.retry_most", SETTING_DURATION, &consumer_config.retry_most_ms, .default_value = "60 s", .min = 1, .max = 86400000, .reloadable = true,
		.help = "Maximum retry delay. This also limits a receiver's Retry-After."},
	{"consumer.sweep_interval", SETTING_DURATION, &consumer_config.sweep_interval_ms, .default_value = "0", .max = 86400000, .reloadable = true,
		.help = "Maximum interval of the sweep for events whose change notification was lost without notice. From 5 min on, it finds a change within seven minutes. 0 means 5 min."},
	{},
};
/* clang-format on */

#define COUNT_LETTERS_EVERY_NS (60 * NS_PER_S)
#define AGAIN_NS NS_PER_S
#define LOG_EVERY_NS (60 * NS_PER_S)
/* Delays an account that the sweep found, because another node may be about to finish it. */
#define FOUND_DELAY_NS (2 * NS_PER_S)
/* The nice(1) value of the consumers' threads, so that the threads that serve clients come
 * first. */
#define NICENESS 5

/* A consumer's queue holds only a few bus notifications, so that a consumer that hangs cannot use
 * up all that the bus gives this node. */
static const struct backlog_options follower_options = {.held_max = 32,
	.doublings = 7,
	.waiting = &accounts_waiting,
	.retrying = &accounts_retrying,
	.lag = &lag};

struct follower *find_follower(struct consumers *consumers, struct slice name)
{
	for (size_t i = 0; i < consumers->follower_count; i++)
		if (slice_equal(consumers->followers[i].name, name))
			return &consumers->followers[i];
	return NULL;
}

/* ---- Finding lagging accounts ---- */

/* Uses two small reads, so that the heads of other nodes' accounts are not loaded. */
static struct error *find_lagging_cursors(struct op *op, struct consumers *consumers,
	struct account_id account, bool inout_behind[static CONSUMERS_MAX])
{
	uint64_t modseq;
	uint64_t cursors[CONSUMERS_MAX];
	bool has_cursors = false;
	for (size_t i = 0; i < consumers->follower_count; i++)
		has_cursors |= !consumers->followers[i].consumer.is_current;
	if (!has_cursors)
		return NULL;
	if (!consumers->is_prepared)
		return op_fail(op, ERR_UNAVAILABLE, "the consumers have not started");

	TRY(commit_stored_modseq(op, mail_store_commit(consumers->store), account, &modseq));
	TRY(positions_read(op, consumers, account, cursors));
	/* A cursor that is ahead of the account's MODSEQ needs a turn too, because it matches no
	 * entry of the log. The consumer's start MODSEQ is exempt. */
	for (size_t i = 0; i < consumers->follower_count; i++)
		inout_behind[i] |=
			!consumers->followers[i].consumer.is_current && modseq &&
			cursors[i] != modseq &&
			(cursors[i] < modseq || cursors[i] != consumers->followers[i].start_modseq);
	return NULL;
}

static struct error *find_behind(struct op *op, struct consumers *consumers,
	struct account_id account, bool inout_behind[static CONSUMERS_MAX])
{
	for (size_t i = 0; i < consumers->follower_count; i++) {
		const struct consumer *consumer = &consumers->followers[i].consumer;
		bool is_current = true;
		if (consumer->is_current)
			TRY(consumer->is_current(op, consumer->context, account, &is_current));
		inout_behind[i] = !is_current;
	}
	return find_lagging_cursors(op, consumers, account, inout_behind);
}

/* Returns true if a consumer with a cursor still needs the account's log. An error counts as
 * lagging. */
static bool is_behind(void *consumers, struct account_id account)
{
	AUTO_OP(op, "consumers");
	bool behind[CONSUMERS_MAX] = {0};
	return find_lagging_cursors(&op, consumers, account, behind) ||
	       memchr(behind, true, sizeof(behind));
}

static void queue_behind(struct consumers *consumers, struct account_id account,
	const bool behind[static CONSUMERS_MAX])
{
	const uint64_t delay_ns = consumers->engine->is_shared ? FOUND_DELAY_NS : 0;
	for (size_t i = 0; i < consumers->follower_count; i++) {
		metric_add(&found_behind, behind[i]);
		if (behind[i] &&
			!backlog_put(&consumers->followers[i].backlog, account, delay_ns, NULL))
			consumers_request_sweep(consumers);
	}
}

static enum marker_action visit_account(
	struct op *op, void *consumers, const struct sweep_visit *visit)
{
	bool behind[CONSUMERS_MAX] = {0};
	/* A routine visit skips the consumers without a cursor, which would cost two more reads for
	 * each marker. They are not urgent, and are checked at the marker's last visit. */
	struct error *err = (visit->reason == VISIT_ROUTINE ? find_lagging_cursors : find_behind)(
		op, consumers, visit->account, behind);
	/* After an error every consumer gets a turn, which retries the read and reports a
	 * failure. */
	if (err && !engine_skip_damaged(op, &account_table, err))
		memset(behind, true, sizeof(behind));
	queue_behind(consumers, visit->account, behind);
	return err || memchr(behind, true, sizeof(behind)) ? MARKER_MOVE : MARKER_REMOVE;
}

struct error *consumers_sweep(struct op *op, struct consumers *consumers)
{
	struct account_id *accounts;
	size_t count;
	TRY(mail_store_dirty_accounts(op, consumers->store, &accounts, &count));
	for (size_t i = 0; i < count && !consumers->sweeper.is_stopping; i++) {
		bool behind[CONSUMERS_MAX] = {0};
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err = find_lagging_cursors(op, consumers, accounts[i], behind);
		if (engine_skip_damaged(op, &account_table, err))
			continue;
		TRY(err);
		queue_behind(consumers, accounts[i], behind);
		arena_release(&op->arena, mark);
	}
	return NULL;
}

/* ---- Change notifications ---- */

void consumers_request_sweep(struct consumers *consumers)
{
	consumers->must_sweep = true;
	periodic_wake(&consumers->sweeper);
}

static void put(struct consumers *consumers, struct account_id account, struct commit_range commits,
	struct held_notification *hint)
{
	bool has_room = true;
	for (size_t i = 0; i < consumers->follower_count; i++) {
		struct follower *follower = &consumers->followers[i];
		has_room &= backlog_put_commits(&follower->backlog, account, commits,
			follower->consumer.delay_ms * NS_PER_MS, hint);
	}
	if (!has_room)
		consumers_request_sweep(consumers);
}

bool consumers_have_cursors(const struct consumers *consumers)
{
	for (size_t i = 0; i < consumers->follower_count; i++)
		if (!consumers->followers[i].consumer.is_current)
			return true;
	return false;
}

void consumers_committed(struct consumers *consumers, struct account_id account, uint64_t modseq)
{
	put(consumers, account, (struct commit_range){modseq, modseq}, NULL);
}

static void take_work(void *context, const struct bus_notification *hint, struct bus_work work)
{
	struct consumers *consumers = context;
	struct held_notification *held = held_notification_new(consumers->bus, work);
	/* The bus merges notifications, so this one may stand for earlier commits too. */
	put(consumers, hint->account, ANY_COMMIT, held);
	held_notification_end(held);
}

static void look_for_missed(void *context)
{
	consumers_request_sweep(context);
}

void consumers_join(struct consumers *consumers, struct bus *bus)
{
	consumers->bus = bus;
	bus_join(bus, (struct bus_worker){"consumers", take_work, look_for_missed, consumers});
}

/* ---- Threads ---- */

static void work_on(struct follower *follower, struct account_id account)
{
	AUTO_OP(op, follower->consumer.name);
	struct turn turn;
	struct error *err = turn_run(&op, follower, account, &turn);
	health_record(&turns_fail, &op, err);
	if (err) {
		turn.end = TURN_FAILED;
		metric_add(&troubles, 1);
		log_debug(&op, "consumer-troubled", FIELD_ID("account", &op, account.uuid),
			FIELD_ERROR(&op, err));
	}
	backlog_end_turn(&follower->backlog, account, &turn);
}

static void *work(void *argument)
{
	struct follower *follower = argument;
	struct account_id account;
	thread_be_nice(NICENESS);
	while (backlog_take(&follower->backlog, &account, NULL))
		work_on(follower, account);
	return NULL;
}

/* Starts the missing worker threads, one for each consumer before any gets a second. The sweeper
 * calls this in each round, so a thread that cannot start is tried again. */
static void start_followers(struct consumers *consumers)
{
	for (bool has_started = true; has_started;) {
		has_started = false;
		for (size_t i = 0; i < consumers->follower_count; i++) {
			struct follower *follower = &consumers->followers[i];
			if (follower->thread_count == follower->consumer.workers)
				continue;
			if (!background_try_start(&follower->threads[follower->thread_count],
				    "consumer", work, follower))
				return;
			follower->thread_count++;
			has_started = true;
		}
	}
}

/* Logs an error at most once a minute, and returns true if there was none. Only the sweeper thread
 * calls it. */
static bool report(struct op *op, struct consumers *consumers, const char *what, struct error *err)
{
	uint64_t now_ns = clock_monotonic_ns();
	if (!err)
		return true;
	if (consumers->told_ns && now_ns - consumers->told_ns < LOG_EVERY_NS)
		return false;
	consumers->told_ns = now_ns;
	log_warn(op, "consumers-failed", FIELD_TEXT("step", what), FIELD_ERROR(op, err));
	return false;
}

static struct error *prepare(struct op *op, struct consumers *consumers)
{
	thread_be_nice(NICENESS);
	struct error *err = consumers_prepare(op, consumers);
	if (err)
		consumers->rests_until_ns = clock_monotonic_ns() + AGAIN_NS;
	consumers->has_workers = report(op, consumers, "prepare", err);
	return err;
}

static struct error *sweep(struct op *op, struct consumers *consumers)
{
	struct error *err = consumers_sweep(op, consumers);
	/* After an error or a full queue, sweep again, but only after a pause. */
	if (report(op, consumers, "sweep", err) && !consumers->must_sweep)
		return NULL;
	consumers_request_sweep(consumers);
	consumers->rests_until_ns = clock_monotonic_ns() + AGAIN_NS;
	return err;
}

static void count_letters(struct consumers *consumers)
{
	AUTO_OP(op, "consumers");
	struct error *err = letters_count(&op, consumers);
	if (report(&op, consumers, "count-letters", err) && consumers->letters) {
		err = left_out_settle(&op, consumers);
		(void)report(&op, consumers, "settle-letters", err);
	}
	health_record(&letters_fail, &op, err);
}

static struct error *run_sweeper(struct op *op, void *argument, uint64_t *ret_pause_ns)
{
	struct consumers *consumers = argument;
	uint64_t now_ns = clock_monotonic_ns();
	struct error *err = &periodic_not_due;
	if (now_ns < consumers->rests_until_ns) {
		*ret_pause_ns = consumers->rests_until_ns - now_ns;
		return err;
	}
	*ret_pause_ns = AGAIN_NS;
	if (!consumers->has_workers)
		TRY(prepare(op, consumers));
	/* Dead letters are counted before the workers start. A count replaces the total, and so
	 * would miss a dead letter that a worker stores meanwhile. That is likely after a crash. */
	if (now_ns >= consumers->count_due_ns) {
		count_letters(consumers);
		consumers->count_due_ns = clock_monotonic_ns() + COUNT_LETTERS_EVERY_NS;
	}
	start_followers(consumers);
	if (atomic_exchange(&consumers->must_sweep, false))
		err = sweep(op, consumers);
	*ret_pause_ns = consumers->count_due_ns - now_ns;
	return err;
}

/* ---- Life cycle ---- */

struct consumers *consumers_new(struct mail_store *store)
{
	struct consumers *consumers = HEAP_NEW(struct consumers);
	consumers->store = store;
	consumers->engine = mail_store_engine(store);
	consumers->settled_up_to = buf_heap();
	mail_store_follow(store, is_behind, consumers);
	commit_visit_follower(mail_store_commit(store), consumers, visit_account,
		&consumer_config.sweep_interval_ms);
	return consumers;
}

void consumers_add(struct consumers *consumers, const struct consumer *consumer)
{
	assert(consumers->follower_count < CONSUMERS_MAX);
	struct follower *follower = &consumers->followers[consumers->follower_count++];
	follower->consumers = consumers;
	follower->added_us = clock_realtime_us();
	follower->consumer = *consumer;
	follower->consumer.name = heap_cstr(slice_from_cstr(consumer->name));
	follower->name = slice_from_cstr(follower->consumer.name);
	follower->threads = heap_alloc(consumer->workers * sizeof(pthread_t));
	backlog_init(&follower->backlog, &follower_options);
}

void consumers_start(struct consumers *consumers)
{
	consumers->sweeper.failures.concern = HEALTH_EVENTS;
	consumers->must_sweep = true;
	periodic_start(&consumers->sweeper, "consumers", 0, run_sweeper, consumers);
}

static void stop(struct consumers *consumers)
{
	periodic_cancel(&consumers->sweeper);
	for (size_t i = 0; i < consumers->follower_count; i++) {
		struct follower *follower = &consumers->followers[i];
		backlog_stop(&follower->backlog);
		if (follower->consumer.stop)
			follower->consumer.stop(follower->consumer.context);
	}
	periodic_stop(&consumers->sweeper);
}

static void free_follower(struct follower *follower)
{
	for (unsigned n = 0; n < follower->thread_count; n++)
		thread_join(follower->threads[n]);
	free(follower->threads);
	backlog_done(&follower->backlog);
	if (follower->consumer.free)
		follower->consumer.free(follower->consumer.context);
	free((void *)(uintptr_t)follower->consumer.name);
}

void consumers_free(struct consumers *consumers)
{
	if (!consumers)
		return;
	stop(consumers);
	for (size_t i = 0; i < consumers->follower_count; i++)
		free_follower(&consumers->followers[i]);
	mail_store_follow(consumers->store, NULL, consumers);
	buf_done(&consumers->settled_up_to);
	free(consumers);
}

/* ---- For the administrator ---- */

void consumers_status(struct op *op, struct consumers *consumers,
	struct consumer_status **ret_status, size_t *ret_count)
{
	struct consumer_status *list =
		ARENA_ARRAY(&op->arena, struct consumer_status, consumers->follower_count + 1);
	uint64_t now_ns = clock_monotonic_ns();
	for (size_t i = 0; i < consumers->follower_count; i++) {
		struct follower *follower = &consumers->followers[i];
		size_t waiting, retrying;
		uint64_t oldest_ns;
		backlog_status(&follower->backlog, &waiting, &retrying, &oldest_ns);
		list[i] = (struct consumer_status){.name = follower->consumer.name,
			.waiting = waiting,
			.retrying = retrying,
			.oldest_ms =
				oldest_ns ? (now_ns - MIN_OF(now_ns, oldest_ns)) / NS_PER_MS : 0,
			.done = follower->done,
			.failures = follower->failures,
			.dead = follower->dead,
			.gaps = follower->gaps,
			.letters = follower->letters};
	}
	*ret_status = list;
	*ret_count = consumers->follower_count;
}

uint64_t consumers_letters(const struct consumers *consumers)
{
	return consumers->letters;
}
