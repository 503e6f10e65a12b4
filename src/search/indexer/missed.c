/* The sweep for lost change notifications. With a shared index, only one node is notified of each
 * change. The notification is lost if a node dies before publishing it, or if the broker loses its
 * queue. The dirty markers name all recently changed accounts, so the nodes divide those
 * and check the new ones periodically, skipping any whose MODSEQ they have already examined. A node
 * with its own index has no share: it checks all markers, and all accounts after a start or a long
 * gap, because the markers are not kept for it. */

#include "search/indexer/search_private.h"

#include <stdlib.h>

#include "base/background.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"

METRIC_COUNTER(
	found, "index_found_behind_total", "Accounts with missed index updates found by the sweep");
HEALTH_SIGNAL(sweep_fails, HEALTH_INDEX, 3,
	"the sweep for missed index updates keeps failing (index-notes-unread in the log)");

/* If an index advances within this time, another node is working on it. */
#define AT_WORK_NS (2 * NS_PER_S)
/* This many consecutive read failures mean that the store or the index is unavailable. */
#define READ_FAILURES_MAX 20
#define RETRY_NS (10 * NS_PER_S)
/* A sweep's results count for this long. Dirty markers are kept for longer. */
#define LOOK_LASTS_NS (90 * 60 * NS_PER_S)

struct looked_at {
	struct account_id account;
	uint64_t modseq;
	uint64_t progress; /* from catch_up_is_due() */
	bool is_behind;
	bool is_open; /* the next sweep checks it again */
};

/* One sweep. */
struct look {
	struct op *op;
	struct search *search;
	struct looked_at *items;
	size_t count;
	struct dirty_cursor cursor;
	unsigned unread;  /* consecutive read failures */
	bool has_skipped; /* an account that may be readable next time */
	bool lacks_room;  /* the queue has refused an account */
};

void missed_init(struct missed *missed)
{
	mutex_init(&missed->lock);
	condition_init(&missed->wake);
}

void missed_done(struct missed *missed)
{
	free(missed->looked_at);
	condition_done(&missed->wake);
	mutex_done(&missed->lock);
}

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct account_id)); /* the account ID is the first member */
}

/* Returns NULL if the last sweep did not record the account. The caller holds missed->lock. */
static const struct looked_at *find(const struct missed *missed, const struct account_id *account)
{
	return missed->count ? bsearch(account, missed->looked_at, missed->count,
				       sizeof(struct looked_at), compare)
			     : NULL;
}

static bool has_looked_at(struct missed *missed, const struct looked_at *now)
{
	AUTO_LOCK(&missed->lock);
	const struct looked_at *before = find(missed, &now->account);
	return before && !before->is_open && before->modseq == now->modseq;
}

bool missed_has_looked_at(struct search *search, struct account_id account)
{
	struct missed *missed = &search->missed;
	AUTO_LOCK(&missed->lock);
	const struct looked_at *last = find(missed, &account);
	return clock_monotonic_ns() - missed->looked_ns < LOOK_LASTS_NS &&
	       commit_cursor_has_share(mail_store_commit(search->store), &missed->cursor) &&
	       !(last && last->is_open);
}

static void keep(struct missed *missed, const struct look *look)
{
	AUTO_LOCK(&missed->lock);
	missed->looked_at =
		heap_realloc(missed->looked_at, (look->count + 1) * sizeof(*look->items));
	memcpy(missed->looked_at, look->items, look->count * sizeof(*look->items));
	missed->count = look->count;
	missed->cursor = look->cursor;
	missed->looked_ns = clock_monotonic_ns();
}

static bool missed_is_stopping(struct missed *missed)
{
	AUTO_LOCK(&missed->lock);
	return missed->is_stopping;
}

static void wait_until(struct missed *missed, uint64_t until_ns, bool ends_when_wanted)
{
	AUTO_LOCK(&missed->lock);
	while (!missed->is_stopping && clock_monotonic_ns() < until_ns &&
		!(ends_when_wanted && missed->is_wanted))
		background_rest(&missed->wake, &missed->lock, until_ns);
	if (ends_when_wanted && missed->is_wanted) {
		missed->is_wanted = false;
		missed->cursor = (struct dirty_cursor){0};
	}
}

/* ---- One sweep ---- */

static struct error *read_account(struct look *look, struct looked_at *now)
{
	struct search *search = look->search;
	struct error *err =
		account_stored_modseq(look->op, search->store, now->account, &now->modseq);
	if (err && err->kind != ERR_CORRUPT)
		return err;
	if (has_looked_at(&search->missed, now))
		return NULL;
	/* The index is compared with the cached head, which may not have the last commit yet. */
	struct account_status facts;
	err = account_status_get(look->op, search->store, now->account, &facts);
	if (err && error_is_outage(err))
		return err;
	if (!err)
		now->modseq = MIN_OF(now->modseq, facts.modseq);
	attachments_enqueue(search, now->account);
	return catch_up_is_due(look->op, search->store, search->index, now->account,
		&now->is_behind, &now->progress);
}

/* Returns false if the account cannot be read. It is then skipped until the next sweep. */
static bool is_read(struct look *look, struct looked_at *now)
{
	struct arena_mark mark = arena_mark(&look->op->arena);
	struct error *err = read_account(look, now);
	look->unread = err ? look->unread + 1 : 0;
	look->has_skipped |= err && error_is_outage(err);
	if (look->unread == 1)
		log_info(look->op, "index-look-failed",
			FIELD_ID("account", look->op, now->account.uuid),
			FIELD_ERROR(look->op, err));
	arena_release(&look->op->arena, mark);
	return !err;
}

/* Fills `items` with the accounts that have changed, and those that the last sweep left open. Only
 * this thread changes the last sweep's results, so it reads them without the lock. */
static struct error *list_accounts(struct look *look)
{
	struct account_id *accounts;
	size_t count;
	const struct search *search = look->search;
	const struct missed *missed = &search->missed;
	look->cursor = missed->cursor;
	TRY(commit_list_changed(look->op, mail_store_commit(search->store), !search->follows_others,
		&look->cursor, &accounts, &count));
	if (search->follows_others &&
		(!missed->complete_ns ||
			clock_monotonic_ns() - missed->complete_ns > LOOK_LASTS_NS)) {
		TRY(mail_store_all_accounts(look->op, search->store, &accounts, &count));
		if (count)
			qsort(accounts, count, sizeof(*accounts), compare);
	}
	look->items = ARENA_ARRAY(&look->op->arena, struct looked_at, count + missed->count + 1);
	for (size_t i = 0; i < count; i++)
		look->items[look->count++].account = accounts[i];
	for (size_t i = 0; i < missed->count; i++) {
		const struct looked_at *last = &missed->looked_at[i];
		if (last->is_open &&
			!(count && bsearch(last, accounts, count, sizeof(*accounts), compare)))
			look->items[look->count++].account = last->account;
	}
	return NULL;
}

/* Nodes start at random accounts, so that concurrent sweeps of all markers share the work. */
static struct error *read_notes(struct look *look)
{
	TRY(list_accounts(look));
	const size_t count = look->count, first = count ? random_below(count) : 0;
	for (size_t i = 0; i < count && !missed_is_stopping(&look->search->missed); i++) {
		if (look->unread == READ_FAILURES_MAX)
			return op_fail(look->op, ERR_UNAVAILABLE, "no account can be read");
		struct looked_at *now = &look->items[(first + i) % count];
		if (!is_read(look, now))
			*now = (struct looked_at){.account = now->account, .is_open = true};
	}
	return NULL;
}

/* Returns true if the account should not be queued now: its index advanced, or cannot be read. */
static bool has_moved(struct look *look, const struct looked_at *before)
{
	struct looked_at now = {.account = before->account};
	return !is_read(look, &now) || !now.is_behind || now.progress != before->progress;
}

/* Queues the lagging accounts. Those that did not fit, or on which another node is working, are
 * checked again in the next sweep, because that node may not finish. */
static void put_behind(struct look *look)
{
	struct search *search = look->search;
	for (size_t i = 0; i < look->count && !missed_is_stopping(&search->missed); i++) {
		struct looked_at *now = &look->items[i];
		if (!now->is_behind)
			continue;
		if (has_moved(look, now))
			now->is_open = true;
		else if (backlog_hurry(&search->queue, now->account, 0))
			metric_add(&found, 1);
		else
			now->is_open = look->lacks_room = true;
	}
}

static bool is_any_behind(const struct look *look)
{
	for (size_t i = 0; i < look->count; i++)
		if (look->items[i].is_behind)
			return true;
	return false;
}

static uint64_t sweep_once(struct search *search)
{
	AUTO_OP(op, "index");
	struct look look = {.op = &op, .search = search};
	uint64_t interval_ns = search_config.sweep_interval_ms * NS_PER_MS;
	struct error *err = read_notes(&look);
	health_record(&sweep_fails, &op, err);
	if (err) {
		log_warn(&op, "index-notes-unread", FIELD_ERROR(&op, err));
		return MIN_OF(interval_ns, RETRY_NS);
	}
	if (is_any_behind(&look))
		wait_until(&search->missed, clock_monotonic_ns() + MIN_OF(AT_WORK_NS, interval_ns),
			false);
	put_behind(&look);
	if (!look.lacks_room && !look.has_skipped)
		search->missed.complete_ns = clock_monotonic_ns();
	qsort(look.items, look.count, sizeof(*look.items), compare);
	if (!missed_is_stopping(&search->missed))
		keep(&search->missed, &look);
	return interval_ns;
}

/* ---- The thread ---- */

static void *run(void *argument)
{
	struct search *search = argument;
	thread_be_nice(SEARCH_NICENESS);
	while (!missed_is_stopping(&search->missed)) {
		uint64_t pause_ns = sweep_once(search);
		wait_until(&search->missed, clock_monotonic_ns() + pause_ns, true);
	}
	return NULL;
}

void missed_start(struct search *search)
{
	background_start(&search->missed.thread, "index-look", run, search);
}

void missed_stop(struct missed *missed)
{
	AUTO_LOCK(&missed->lock);
	missed->is_stopping = true;
	condition_signal(&missed->wake);
}

void missed_request_sweep(struct missed *missed)
{
	AUTO_LOCK(&missed->lock);
	missed->is_wanted = true;
	condition_signal(&missed->wake);
}
