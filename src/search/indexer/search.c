/* The indexer: its settings, its queue of accounts, and the threads that work through the queue. A
 * commit or a change notification queues the account after a short delay, so that changes are
 * indexed together. A thread gives each account a turn of limited length, which updates the live
 * index and then continues any rebuild. If the queue has dropped changes, as after a restart, a
 * sweep finds the accounts that lag. */

#include "node/ahead.h"
#include "search/indexer/search_private.h"

#include <stdlib.h>

#include "base/background.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "mail/store/content/upload_ahead.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"

METRIC_COUNTER(failures, "index_failures_total", "Indexer runs that failed");
METRIC_GAUGE(accounts_waiting, "index_accounts_waiting", "Accounts waiting for indexing");
METRIC_HISTOGRAM(
	lag, "index_lag_seconds", "Delay from an account change until its index is up to date");
METRIC_COUNTER(forgotten_hints, "index_hints_forgotten_total",
	"Account changes dropped because the indexer's queue was full");
METRIC_COUNTER(found_behind, "index_found_behind_total",
	"Accounts with missed index updates found by the sweep");
HEALTH_SIGNAL(notes_fail, HEALTH_INDEX, 3,
	"the indexer cannot read which accounts have changed (index-notes-unread in the log)");
HEALTH_SIGNAL(tika_fails, HEALTH_INDEX, 2,
	"Tika is unavailable, so attachments are not indexed; check the server at search.tika");

/* Batches messages that arrive together. */
#define DELAY_NS (300 * NS_PER_MS)
/* An account with a full batch waits for up to this many times index->batch_ns, so that more
 * accounts share one refresh of the index. */
#define BATCH_INTERVALS 4
/* The time after which other accounts get a turn. */
#define TURN_NS (2 * NS_PER_S)
/* Attempts for an account that fails for reasons other than an outage. */
#define TRIES 8
/* The consecutive failures after which the indexer is reported as failing. */
#define FAILURES_TO_REPORT 3
#define TIKA_CONNECT_MS 2000
/* A search waits for the word table of an account up to this size, which takes about a second to
 * build. */
#define WAIT_FOR_WORDS_BYTES MIB(16)

static const struct backlog_options index_options = {.held_max = SIZE_MAX,
	.doublings = 9,
	.waiting = &accounts_waiting,
	.forgotten = &forgotten_hints,
	.lag = &lag};
static const struct backlog_options attachment_options = {
	.doublings = 9, .forgotten = &forgotten_hints};

struct search_config search_config = {.threads = 32,
	.rate = 1000,
	.watch_rate = 100,
	.sweep_interval_ms = 300000,
	.text_bytes = MIB(1)};

static const char *const attached_choices[] = {
	[ATTACHED_IN_FUZZY] = "fuzzy", [ATTACHED_IN_TEXT] = "text", NULL};

/* clang-format off */
const struct setting search_settings[] = {
	{"search.rate", SETTING_NUMBER, &search_config.rate, .default_value = "1000", .max = 1000000, .reloadable = true,
		.help = "Maximum messages indexed per second. 0 means unlimited."},
	{"search.threads", SETTING_NUMBER, &search_config.threads, .default_value = "32", .min = 1, .max = SEARCH_THREADS_MAX,
		.help = "With OpenSearch, the number of accounts that a node indexes concurrently. With a local index and S3, at most 8, and one for each 512 MiB of memory.limit."},
	{"search.watch_rate", SETTING_NUMBER, &search_config.watch_rate, .default_value = "100", .max = 1000000, .reloadable = true,
		.help = "Messages per second that the periodic scrub verifies against the search index; 0: the scrub skips the index."},
	{"search.sweep_interval", SETTING_DURATION, &search_config.sweep_interval_ms, .default_value = "0", .max = 3600000, .reloadable = true,
		.help = "With OpenSearch or PostgreSQL, the maximum interval of the sweep for index updates whose notification was lost without notice. 0 means 5 min."},
	{"search.batch", SETTING_NUMBER, &search_config.batch, .default_value = "16", .min = 1, .max = 1000, .reloadable = true,
		.help = "An account is indexed when a folder has received this many messages, when it is searched, and otherwise within a day. Searches read the rest. It does not apply with Tika, with several data centres, or to fts5 over PostgreSQL or Cassandra."},
	{"search.small_account", SETTING_BYTES, &search_config.small_bytes, .default_value = "256 KiB", .max = MIB(16), .reloadable = true,
		.help = "An account with less mail than this gets no index file until its first FUZZY search. It does not apply with OpenSearch or Tika."},
	{"search.text_limit", SETTING_BYTES, &search_config.text_bytes, .default_value = "1 MiB", .min = KIB(1), .max = MIB(64), .reloadable = true,
		.help = "Maximum indexed text per message. Every search except FUZZY scans longer messages."},
	{"search.tika", SETTING_TEXT, &search_config.tika, .default_value = "",
		.help = "URL of an Apache Tika server for extracting text from attachments, such as http://host:9998. Setting or clearing it rebuilds the indexes."},
	{"search.tika_timeout", SETTING_DURATION, &search_config.tika_timeout_ms, .default_value = "30 s", .min = 100, .max = 600000,
		.help = "Timeout of Tika for one attachment."},
	{"search.tika_tries", SETTING_NUMBER, &search_config.tika_tries, .default_value = "10", .min = 1, .max = 100, .reloadable = true,
		.help = "Failed extractions of a message's attachments before they are abandoned."},
	{"search.tika_size_limit", SETTING_BYTES, &search_config.attached.bytes, .default_value = "20 MiB", .min = KIB(1), .max = MIB(1024), .reloadable = true,
		.help = "Maximum encoded size of an attachment that is sent to Tika."},
	{"search.tika_text_limit", SETTING_BYTES, &search_config.tika_text_bytes, .default_value = "256 KiB", .min = KIB(1), .max = MIB(64),
		.help = "Maximum indexed text per attachment. search.text_limit limits the total per message."},
	{"search.tika_types_left_out", SETTING_WORDS, &search_config.attached.left_out,
		.default_value = "text/* image/* audio/* video/* application/pgp-signature application/pgp-encrypted application/pkcs7-signature application/pkcs7-mime",
		.help = "Media types that are not sent to Tika, separated by spaces; type/* matches all subtypes. Text parts are searched without Tika."},
	{"search.attachments", SETTING_CHOICE, &search_config.attached_in, .default_value = "fuzzy", .choices = attached_choices, .reloadable = true,
		.help = "Which search keys match attachments: fuzzy (only FUZZY TEXT and FUZZY BODY), or text (also TEXT and BODY, matching each search word as a word prefix)."},
	{},
};
/* clang-format on */

/* ---- Attachments ---- */

bool search_wants_attachments(void)
{
	return search_config.tika && *search_config.tika;
}

static struct error *open_tika(struct op *op, struct search *search, struct tika **ret_tika)
{
	const struct tika_options options = {.url = search_config.tika,
		.connect_ms = TIKA_CONNECT_MS,
		.timeout_ms = search_config.tika_timeout_ms,
		.text_bytes = search_config.tika_text_bytes,
		.is_stopping = search ? &search->is_stopping : NULL};
	return tika_open(op, &options, ret_tika);
}

struct error *search_check_attachments(struct op *op)
{
	struct tika *tika;
	if (!search_wants_attachments())
		return NULL;
	TRY(open_tika(op, NULL, &tika));
	tika_close(tika);
	return NULL;
}

struct error *search_read_attachments(struct op *op, struct search *search)
{
	return search->index->has_attached ? open_tika(op, search, &search->tika) : NULL;
}

struct search *search_new(struct mail_store *store, struct index *index)
{
	struct search *search = HEAP_NEW(struct search);
	search->store = store;
	search->index = index;
	mutex_init(&search->pacing);
	backlog_init(&search->queue, &index_options);
	backlog_init(&search->owed, &attachment_options);
	/* The queue was lost at the restart, so have the indexer search for accounts with unindexed
	 * changes. */
	backlog_forget(&search->queue);
	due_follow_store(search);
	return search;
}

/* Returns the delay until the next multiple of the interval. Accounts that are due at the same
 * moment share bulk requests, and the realtime clock makes that moment the same on all nodes. */
static uint64_t delay_ns(const struct search *search, unsigned intervals)
{
	const uint64_t interval_ns = intervals * search->index->batch_ns;
	if (!interval_ns)
		return DELAY_NS;
	return DELAY_NS + interval_ns - (clock_realtime_us() * 1000 + DELAY_NS) % interval_ns;
}

void search_account_changed(struct search *search, struct account_id account)
{
	if (!search)
		return;
	backlog_put_by(&search->queue, account, delay_ns(search, 1));
}

void search_committed(struct search *search, struct account_id account, uint64_t modseq)
{
	if (search)
		backlog_put_commits(&search->queue, account, (struct commit_range){modseq, modseq},
			delay_ns(search, due_is_batched(search) ? BATCH_INTERVALS : 1), NULL);
}

/* ---- A work group ---- */

bool search_is_shared(const struct search *search)
{
	return search && search->index->ops->is_shared;
}

/* Queues the account of a bus notification. It waits for only one interval, because the bus limits
 * the unacknowledged notifications of a node. */
static void take_work(void *context, const struct bus_notification *hint, struct bus_work work)
{
	struct search *search = context;
	struct held_notification *held = held_notification_new(search->bus, work);
	backlog_put_commits(&search->queue, hint->account,
		(struct commit_range){hint->modseq, hint->modseq}, delay_ns(search, 1), held);
	held_notification_end(held);
}

static void look_for_missed(void *context)
{
	struct search *search = context;
	backlog_forget(&search->queue);
}

void search_join(struct search *search, struct bus *bus)
{
	search->bus = bus;
	bus_join(bus, (struct bus_worker){"index", take_work, look_for_missed, search});
}

static void hear_of_change(void *search, const struct bus_notification *hint)
{
	search_account_changed(search, hint->account);
}

void search_follow_others(struct search *search, struct bus *bus)
{
	if (!search || search_is_shared(search))
		return;
	search->follows_others = true;
	bus_set_follower(bus, (struct bus_watcher){hear_of_change, look_for_missed, search});
}

/* ---- The threads ---- */

static void find_unsettled(struct search *search, uint64_t forgotten)
{
	AUTO_OP(op, "index");
	struct error *err = due_find_missed(&op, search, forgotten);
	health_record(&notes_fail, &op, err);
	if (!err) {
		backlog_remember(&search->queue, forgotten);
		return;
	}
	log_warn(&op, "index-notes-unread", FIELD_ERROR(&op, err));
	backlog_remember_later(&search->queue, clock_monotonic_ns() + NS_PER_S);
}

/* Reserves time under the rate limit, which all threads share. Returns when the reservation
 * ends. */
static uint64_t book_time(struct search *search, uint64_t duration_ns)
{
	AUTO_LOCK(&search->pacing);
	uint64_t now_ns = clock_monotonic_ns();
	search->pace_ns = MAX_OF(search->pace_ns, now_ns) + duration_ns;
	return search->pace_ns;
}

static bool pace(void *context, size_t messages)
{
	struct search *search = context;
	uint64_t rate = search_config.rate;
	if (rate)
		backlog_pause(&search->queue, book_time(search, messages * NS_PER_S / rate));
	return !backlog_is_stopping(&search->queue);
}

/* Repairs an account marked with MARK_DOUBTED. After a failure the mark stays for the next turn. */
static struct error *repair_doubted(
	struct op *op, struct search *search, const struct catch_up *work)
{
	if (!(backlog_mark(&search->queue, work->account, 0, MARK_DOUBTED) & MARK_DOUBTED))
		return NULL;
	struct error *err = verify_doubts(op, work);
	if (err)
		backlog_mark(&search->queue, work->account, MARK_DOUBTED, 0);
	return err;
}

static bool is_rebuilt(struct search *search, struct account_id account)
{
	return backlog_mark(&search->queue, account, 0, 0) & MARK_REBUILT;
}

/* Updates the live index first, and then continues any rebuild. */
static struct error *run_turn(
	struct op *op, struct search *search, struct catch_up *work, bool *ret_more)
{
	TRY(repair_doubted(op, search, work));
	TRY(catch_up_run(op, work, ret_more));
	if (*ret_more)
		return NULL;
	if (work->needs_rebuild && !is_rebuilt(search, work->account)) {
		TRY(rebuild_begin(op, work));
		backlog_hurry(&search->queue, work->account, MARK_REBUILT);
	}
	if (!is_rebuilt(search, work->account))
		return NULL;
	TRY(rebuild_run(op, work, ret_more));
	if (*ret_more)
		return NULL;
	backlog_mark(&search->queue, work->account, 0, MARK_REBUILT);
	/* The rebuilt index has all attachments pending again. */
	*work->owes = true;
	return NULL;
}

/* After TRIES failures that were not outages, records the account with the keeper and returns true.
 * Indexing then waits for the account's next change. */
static bool gives_up(
	struct op *op, struct search *search, struct account_id account, const struct error *err)
{
	const struct search_subject all = {.account = account};
	unsigned attempts = backlog_count_fault(&search->queue, account);
	if (attempts < TRIES || !search->keeper.put)
		return false;
	struct error *failed =
		report_left_out(op, &search->keeper, &all, attempts, error_chain(&op->arena, err));
	if (failed)
		log_warn(op, "index-fault-untold", FIELD_ID("account", op, account.uuid),
			FIELD_ERROR(op, failed));
	return !failed;
}

static enum turn_end work_on(struct search *search, struct account_id account)
{
	AUTO_OP(op, "index");
	bool more = false, may_wait, owes = false;
	struct catch_up work = {.store = search->store,
		.index = search->index,
		.account = account,
		.until_ns = clock_monotonic_ns() + TURN_NS,
		.pace = pace,
		.pace_context = search,
		.keeper = &search->keeper,
		.spares_small = true,
		.owes = &owes};
	struct error *err = due_check_batch(&op, search, account, &may_wait);
	if (may_wait)
		return TURN_DONE;
	if (!err)
		err = run_turn(&op, search, &work, &more);
	if (backlog_mark(&search->queue, account, 0, MARK_SWEPT) & MARK_SWEPT) {
		metric_add(&found_behind, work.was_due);
		if (err && !search->failures)
			log_info(&op, "index-look-failed", FIELD_ID("account", &op, account.uuid),
				FIELD_ERROR(&op, err));
	}
	if (owes)
		attachments_enqueue(search, account);
	if (!err) {
		search->failures = 0;
		return more ? TURN_MORE : TURN_DONE;
	}
	metric_add(&failures, 1);
	bool is_expected = err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT;
	if (search->failures++ && is_expected)
		log_debug(&op, "index-behind", FIELD_ID("account", &op, account.uuid),
			FIELD_ERROR(&op, err));
	else
		log_warn(&op, "index-behind", FIELD_ID("account", &op, account.uuid),
			FIELD_ERROR(&op, err));
	if (error_is_outage(err) || !gives_up(&op, search, account, err))
		return TURN_FAILED;
	search->failures = 0;
	return TURN_DONE;
}

/* Returns false when the indexer is stopping. */
static bool take_account(struct search *search, struct account_id *ret_account)
{
	uint64_t forgotten;
	while (!backlog_take(&search->queue, ret_account, &forgotten)) {
		if (!forgotten)
			return false;
		find_unsettled(search, forgotten);
	}
	return true;
}

static void *run(void *argument)
{
	struct search *search = argument;
	struct account_id account;
	thread_be_nice(SEARCH_NICENESS);
	while (take_account(search, &account))
		backlog_end_turn(&search->queue, account, &(struct turn){work_on(search, account)});
	return NULL;
}

void search_start(struct search *search)
{
	if (!search)
		return;
	search->is_started = true;
	/* With a remote index or a bucket, a turn mostly waits, so several threads help. */
	const size_t local_max =
		upload_ahead_is_worthwhile(search->store) ? ahead_holders_max() : 1;
	search->thread_count = search_is_shared(search) ? search_config.threads
							: MIN_OF(search_config.threads, local_max);
	for (size_t i = 0; i < search->thread_count; i++)
		background_start(&search->threads[i], "index", run, search);
	if (search->follows_others)
		due_start_rescans(search);
	if (search->tika)
		attachments_start(search);
}

void search_stop(struct search *search)
{
	if (!search)
		return;
	atomic_store(&search->is_stopping, true);
	backlog_stop(&search->queue);
	backlog_stop(&search->owed);
	periodic_stop(&search->rescan);
	for (size_t i = 0; search->is_started && i < search->thread_count; i++)
		thread_join(search->threads[i]);
	if (search->is_started && search->tika)
		thread_join(search->owed_thread);
	search->is_started = false;
}

void search_free(struct search *search)
{
	if (!search)
		return;
	search_stop(search);
	mail_store_follow(search->store, NULL, search);
	index_close(search->index);
	backlog_done(&search->queue);
	backlog_done(&search->owed);
	tika_close(search->tika);
	hash_map_done(&search->adding_words);
	mutex_done(&search->pacing);
	free(search);
}

/* ---- For the administrator ---- */

uint64_t search_scrub_rate(void)
{
	return search_config.watch_rate;
}

bool search_is_failing(const struct search *search)
{
	return search && search->failures >= FAILURES_TO_REPORT;
}

bool search_probe(struct search *search)
{
	AUTO_OP(op, "search probe");
	if (!search)
		return true;
	bool is_healthy = index_probe(search->index, &op, &search->is_stopping);
	if (!search->tika || atomic_load(&search->is_stopping))
		return is_healthy;
	struct error *err = tika_answers(&op, search->tika)
				    ? NULL
				    : op_fail(&op, ERR_UNAVAILABLE, "GET /version fails at %s",
					      search_config.tika);
	health_record(&tika_fails, &op, err);
	return is_healthy && !err;
}

struct error *search_catch_up(struct op *op, struct search *search, struct account_id account)
{
	bool owes = false;
	struct catch_up work = {.store = search->store,
		.index = search->index,
		.account = account,
		.until_ns = UINT64_MAX,
		.keeper = &search->keeper,
		.owes = &owes};
	bool more = true;
	while (more)
		TRY(catch_up_run(op, &work, &more));
	if (work.needs_rebuild)
		TRY(rebuild_begin(op, &work));
	for (more = work.needs_rebuild; more;)
		TRY(rebuild_run(op, &work, &more));
	if (owes)
		attachments_enqueue(search, account);
	return NULL;
}

struct error *search_rebuild(struct op *op, struct search *search, struct account_id account)
{
	const struct catch_up work = {.index = search->index, .account = account};
	TRY(rebuild_begin(op, &work));
	return backlog_hurry(&search->queue, account, MARK_REBUILT)
		       ? NULL
		       : op_fail(op, ERR_LIMIT, "too many accounts are queued for indexing");
}

/* Rebuilds an account's index with words. A small local index is rebuilt in the search's own
 * thread: the indexer has a low priority, and would hardly progress while searches without the word
 * table keep the CPUs busy. A shared index takes too long for that. */
static struct error *add_words(struct op *op, struct search *search, struct account_id account)
{
	const struct catch_up work = {.store = search->store,
		.index = search->index,
		.account = account,
		.until_ns = UINT64_MAX,
		.keeper = &search->keeper};
	struct account_status facts = {0};
	bool lacks;
	TRY(index_want_words(search->index, op, account, &lacks));
	if (!lacks || is_rebuilt(search, account))
		return NULL;
	TRY(account_status_get(op, search->store, account, &facts));
	if (search_is_shared(search) || facts.used_bytes > WAIT_FOR_WORDS_BYTES)
		return search_rebuild(op, search, account);
	TRY(rebuild_begin(op, &work));
	for (bool more = true; more;)
		TRY(rebuild_run(op, &work, &more));
	return NULL;
}

struct error *search_add_words(struct op *op, struct search *search, struct account_id account)
{
	mutex_lock(&search->pacing);
	const bool is_first = !hash_map_put(&search->adding_words, ID_SLICE(account), search);
	mutex_unlock(&search->pacing);
	if (!is_first)
		return NULL;
	struct error *err = add_words(op, search, account);
	AUTO_LOCK(&search->pacing);
	hash_map_remove(&search->adding_words, ID_SLICE(account));
	return err;
}

struct error *search_rebuild_step(struct op *op, struct search *search, struct account_id account,
	bool is_first, const struct search_pace *pace, bool *ret_more)
{
	const struct catch_up work = {.store = search->store,
		.index = search->index,
		.account = account,
		.until_ns = clock_monotonic_ns() + TURN_NS,
		.pace = pace->pace,
		.pace_context = pace->context,
		.came_before_us = is_first ? 0 : pace->begun_us,
		.keeper = &search->keeper};
	if (is_first)
		TRY(rebuild_begin(op, &work));
	TRY(rebuild_run(op, &work, ret_more));
	if (*ret_more)
		return NULL;
	/* The new index still lacks the latest mail and the attachments. */
	backlog_hurry(&search->queue, account, 0);
	attachments_enqueue(search, account);
	return NULL;
}

struct error *search_rebuild_drop(struct op *op, struct search *search, struct account_id account)
{
	return index_drop(index_beside(search->index), op, account);
}

struct error *search_settle(struct op *op, struct search *search)
{
	return index_settle(search->index, op);
}

static uint64_t count_indexed(const struct snapshot *snapshot, const struct index_state *state)
{
	const struct index_coverage *covered =
		index_find_coverage(state, snapshot_mailbox(snapshot));
	return covered ? snapshot_lower_bound(snapshot, covered->uidnext) : 0;
}

struct error *search_status(struct op *op, struct search *search, struct account_id account,
	struct search_status *ret_status)
{
	struct account_changes now;
	struct index_state state;
	*ret_status = (struct search_status){0};
	TRY(index_get_state(search->index, op, account, &state));
	TRY(account_changes_since(op, search->store, account, 0, &now));
	for (size_t i = 0; i < now.mailboxes.count; i++) {
		struct snapshot *snapshot;
		TRY(mailbox_snapshot(
			op, search->store, account, now.mailboxes.items[i].id, &snapshot));
		ret_status->messages += snapshot_count(snapshot);
		ret_status->indexed += count_indexed(snapshot, &state);
		snapshot_unref(snapshot);
	}
	ret_status->modseq = now.modseq;
	ret_status->cursor = state.cursor;
	ret_status->is_waiting = backlog_has(&search->queue, account);
	return catch_up_is_spared(op, search->store, search->index, account, &ret_status->is_small);
}

struct error *search_measure(struct op *op, struct search *search, struct account_id account,
	struct index_size *ret_size)
{
	return index_measure(search->index, op, account, ret_size);
}
