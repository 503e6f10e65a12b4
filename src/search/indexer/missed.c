/* Where an index is every node's, one of them is told of a change. That hint is lost with a node
 * that is killed before it has published it, or with the broker's queue; the sweeper's notes name
 * all accounts that have changed lately. Each node looks at these now and then, and at none twice
 * in the same state. A node with an index of its own looks at all accounts when it has been away,
 * because nobody keeps notes for it. */

#include "search/indexer/search_private.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "mail/store/follow.h"

METRIC_COUNTER(
	found, "index_found_behind_total", "Accounts with missed index updates found by the sweep");
HEALTH_SIGNAL(sweep_fails, HEALTH_INDEX, 3,
	"the sweep for missed index updates keeps failing (index-notes-unread in the log)");

/* An index that moves within this time is another node's work. */
#define AT_WORK_NS (2 * NS_PER_S)
/* After so many accounts in a row that cannot be read the store or the index is away. */
#define UNREAD_MAX 20
#define RETRY_NS (10 * NS_PER_S)
/* A look tells nothing of what may have been lost so long after it. Notes are kept for longer. */
#define LOOK_LASTS_NS (90 * 60 * NS_PER_S)

struct looked_at {
	struct account_id account;
	uint64_t modseq;
	uint64_t progress; /* of the index, which was behind */
	bool is_behind;
};

/* One look: `items` are those of the accounts that nothing is left to be done for here. */
struct look {
	struct op *op;
	struct search *search;
	struct looked_at *items;
	size_t count;
	unsigned unread; /* in a row */
	bool lacks_room; /* the queue has refused an account */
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
	return memcmp(a, b, sizeof(struct account_id)); /* the account comes first */
}

/* NULL: not since it was noted. */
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
	return before && before->modseq == now->modseq;
}

bool missed_has_looked_at(struct missed *missed, struct account_id account)
{
	AUTO_LOCK(&missed->lock);
	return clock_monotonic_ns() - missed->looked_ns < LOOK_LASTS_NS && find(missed, &account);
}

static void keep(struct missed *missed, const struct look *look)
{
	AUTO_LOCK(&missed->lock);
	missed->looked_at =
		heap_realloc(missed->looked_at, (look->count + 1) * sizeof(*look->items));
	memcpy(missed->looked_at, look->items, look->count * sizeof(*look->items));
	missed->count = look->count;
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
		condition_wait_until(&missed->wake, &missed->lock, until_ns);
	missed->is_wanted &= !ends_when_wanted;
}

/* ---- A look ---- */

static struct error *read_account(struct look *look, struct looked_at *now)
{
	struct search *search = look->search;
	struct error *err =
		account_stored_modseq(look->op, search->store, now->account, &now->modseq);
	if (err && err->kind != ERR_CORRUPT)
		return err;
	if (has_looked_at(&search->missed, now))
		return NULL;
	attachments_owed(search, now->account);
	return catch_up_is_due(look->op, search->store, search->index, now->account,
		&now->is_behind, &now->progress);
}

/* Whatever cannot be read of one holds up no other, and is looked at again. */
static bool is_read(struct look *look, struct looked_at *now)
{
	struct arena_mark mark = arena_mark(&look->op->arena);
	struct error *err = read_account(look, now);
	look->unread = err ? look->unread + 1 : 0;
	if (look->unread == 1)
		log_info(look->op, "index-look-failed",
			FIELD_ID("account", look->op, now->account.uuid),
			FIELD_ERROR(look->op, err));
	arena_release(&look->op->arena, mark);
	return !err;
}

/* Nodes that look at the same time begin at different accounts, so that they share the work. */
static struct error *read_notes(struct look *look)
{
	struct account_id *accounts;
	size_t count;
	const struct search *search = look->search;
	const uint64_t complete_ns = search->missed.complete_ns;
	if (search->follows_others &&
		(!complete_ns || clock_monotonic_ns() - complete_ns > LOOK_LASTS_NS))
		TRY(mail_store_all_accounts(look->op, search->store, &accounts, &count));
	else
		TRY(mail_store_dirty_accounts(look->op, search->store, &accounts, &count));
	look->items = ARENA_ARRAY(&look->op->arena, struct looked_at, count + 1);
	size_t first = count ? random_below(count) : 0;
	for (size_t i = 0; i < count && !missed_is_stopping(&look->search->missed); i++) {
		if (look->unread == UNREAD_MAX)
			return op_fail(look->op, ERR_UNAVAILABLE, "no account can be read");
		struct looked_at now = {.account = accounts[(first + i) % count]};
		if (is_read(look, &now))
			look->items[look->count++] = now;
	}
	return NULL;
}

/* Another node may be at work on it. */
static bool has_moved(struct look *look, const struct looked_at *before)
{
	struct looked_at now = {.account = before->account};
	return !is_read(look, &now) || !now.is_behind || now.progress != before->progress;
}

/* An account that there was no room for is looked at again, as is one that others work on: they may
 * not come to an end with it. */
static void put_behind(struct look *look)
{
	struct search *search = look->search;
	size_t kept = 0;
	for (size_t i = 0; i < look->count && !missed_is_stopping(&search->missed); i++) {
		const struct looked_at now = look->items[i];
		if (now.is_behind && has_moved(look, &now))
			continue;
		if (now.is_behind && !backlog_hurry(&search->queue, now.account, 0)) {
			look->lacks_room = true;
			continue;
		}
		metric_add(&found, now.is_behind);
		look->items[kept++] = now;
	}
	look->count = kept;
}

static bool is_any_behind(const struct look *look)
{
	for (size_t i = 0; i < look->count; i++)
		if (look->items[i].is_behind)
			return true;
	return false;
}

static uint64_t look_once(struct search *search)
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
	if (!look.lacks_room)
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
		uint64_t pause_ns = look_once(search);
		wait_until(&search->missed, clock_monotonic_ns() + pause_ns, true);
	}
	return NULL;
}

void missed_start(struct search *search)
{
	thread_start(&search->missed.thread, "index-look", run, search);
}

void missed_stop(struct missed *missed)
{
	AUTO_LOCK(&missed->lock);
	missed->is_stopping = true;
	condition_signal(&missed->wake);
}

void missed_look(struct missed *missed)
{
	AUTO_LOCK(&missed->lock);
	missed->is_wanted = true;
	condition_signal(&missed->wake);
}
