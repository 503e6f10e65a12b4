/* Decides when an account's index needs a turn: after a batch of mail, and when a notification may
 * have been lost. Nothing here queries the index. */

#include "search/indexer/search_private.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/sort.h"
#include "mail/store/commit_summary.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"
#include "storage/engine/site_orders.h"
#include "storage/engine/sites.h"

/* The length of the periods of period_of(). Mail that does not fill a batch is indexed by the first
 * sweep after its period has ended. */
#define PERIOD_US (16 * 3600 * US_PER_S)
/* How far back the commits are checked for a full batch whose indexing was missed. */
#define RECENT_US (900 * US_PER_S)
/* Dirty markers are certainly kept for this long. */
#define MARKERS_LAST_US (90 * 60 * US_PER_S)
#define RESCAN_MS UINT64_C(300000)

/* Is this the only index that the nodes use? If each node of a cluster has its own, the dirty
 * markers are not kept for it, and it is not notified of another node's purge. It must then follow
 * every change, without batches. */
static bool serves_all_nodes(const struct search *search)
{
	return search_is_shared(search) || !mail_store_engine(search->store)->is_shared;
}

/* Indexing is not batched if attachments are indexed, because only the index can search them. Nor
 * is it with several data centres: another may have its own index, for which the dirty markers
 * would not be kept. */
bool due_is_batched(const struct search *search)
{
	return search_config.batch > 1 && serves_all_nodes(search) &&
	       !search->index->has_attached && site_is_alone(mail_store_engine(search->store));
}

struct error *due_check_batch(
	struct op *op, struct search *search, struct account_id account, bool *ret_may_wait)
{
	const struct commit_range commits = backlog_commits(&search->queue, account);
	const uint64_t batch = search_config.batch;
	struct commit_summary summary;
	*ret_may_wait = false;
	if (!commits.first || !due_is_batched(search))
		return NULL;
	struct error *err = account_summarise_commits(
		op, search->store, account, commits.first, commits.last, batch, &summary);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;

	/* Expunges in a large mailbox must not wait: while the index still has an expunged message,
	 * each search lists all entries of that mailbox. */
	*ret_may_wait = !summary.has_other && !summary.ends_batch && summary.added < batch &&
			summary.removed < batch && summary.largest_shrunk < LISTED_AT_ONCE;
	return NULL;
}

/* Returns false if the queue has no room. */
static bool queue_marked(struct search *search, struct account_id account, bool even_partial)
{
	const struct commit_range recent = {clock_realtime_us() - RECENT_US, UINT64_MAX};
	if (!backlog_put_commits(
		    &search->queue, account, even_partial ? ANY_COMMIT : recent, 0, NULL))
		return false;
	backlog_mark(&search->queue, account, MARK_SWEPT, 0);
	attachments_enqueue(search, account);
	return true;
}

/* The periods of different accounts end at different times. */
static uint64_t period_of(struct account_id account, uint64_t time_us)
{
	return (time_us + PERIOD_US / 256 * account.uuid.bytes[14]) / PERIOD_US;
}

static bool is_behind(void *context, struct account_id account)
{
	struct search *search = context;
	return backlog_has(&search->queue, account) ||
	       (search->tika && backlog_has(&search->owed, account));
}

enum marker_action due_visit(struct op *op, void *context, const struct sweep_visit *visit)
{
	struct search *search = context;
	const struct account_id account = visit->account;
	const bool is_last = visit->reason == VISIT_LAST;
	/* A local index detects lost notifications itself. It needs the sweep only to index a
	 * partial batch at the end of a period. */
	if (!search_is_shared(search) && !(is_last && due_is_batched(search)))
		return is_behind(search, account) ? MARKER_MOVE : MARKER_REMOVE;

	const bool may_wait = is_last ? period_of(account, visit->marked_us) ==
						period_of(account, clock_realtime_us())
				      : visit->reason == VISIT_ROUTINE;
	if (may_wait && due_is_batched(search))
		return MARKER_MOVE;
	return queue_marked(search, account, is_last) ? MARKER_WAIT : MARKER_MOVE;
}

void due_follow_store(struct search *search)
{
	static const uint64_t no_interval_ms = 0;
	mail_store_follow(search->store, is_behind, search);
	commit_visit_follower(mail_store_commit(search->store), search, due_visit,
		search_is_shared(search) ? &search_config.sweep_interval_ms : &no_interval_ms);
}

/* Lists the accounts whose changes the index may have missed. In a cluster, the dirty markers are
 * not kept for a node's own index, so after a start or a long gap this lists every account. */
static struct error *list_missed(
	struct op *op, struct search *search, struct account_id **ret_accounts, size_t *ret_count)
{
	struct commit *commit = mail_store_commit(search->store);
	const uint64_t now_us = clock_realtime_us();
	if (search_is_shared(search))
		return commit_list_changed(op, commit,
			due_is_batched(search) ? now_us - RECENT_US : 0, ret_accounts, ret_count);
	if (!search->follows_others)
		return mail_store_unsettled(op, search->store, ret_accounts, ret_count);
	if (now_us < search->scanned_us + MARKERS_LAST_US)
		return commit_list_changed(op, commit, search->scanned_us, ret_accounts, ret_count);

	TRY(mail_store_all_accounts(op, search->store, ret_accounts, ret_count));
	if (*ret_count)
		qsort(*ret_accounts, *ret_count, sizeof(**ret_accounts), sort_by_uuid);
	return NULL;
}

struct error *due_find_missed(struct op *op, struct search *search, uint64_t forgotten)
{
	struct account_id *accounts;
	size_t count;
	/* Restart the scan if the queue has dropped further accounts. With periodic rescans that is
	 * unnecessary, because the next one finds them. */
	if (ID_IS_NIL(search->noted) ||
		(forgotten != search->noted_forgotten && !search->follows_others)) {
		search->noted = (struct account_id){0};
		search->scanning_us = clock_realtime_us();
	}
	TRY(list_missed(op, search, &accounts, &count));

	for (size_t i = 0; i < count; i++) {
		if (uuid_compare(accounts[i].uuid, search->noted.uuid) <= 0)
			continue;
		/* A local index also takes partial batches here, because that is cheap and they may
		 * include a purge. */
		if (!queue_marked(search, accounts[i], !search_is_shared(search))) {
			search->noted_forgotten = forgotten + 1;
			return NULL;
		}
		search->noted = accounts[i];
	}
	search->noted = (struct account_id){0};
	search->scanned_us = search->scanning_us;
	return NULL;
}

static uint64_t rescan_interval_ns(void)
{
	return (search_config.sweep_interval_ms ? search_config.sweep_interval_ms : RESCAN_MS) *
	       NS_PER_MS;
}

static struct error *request_rescan(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct search *search = context;
	const uint64_t now_ns = clock_monotonic_ns();
	if (now_ns >= search->rescan_ns) {
		search->rescan_ns = now_ns + rescan_interval_ns();
		backlog_forget(&search->queue);
	}
	*ret_pause_ns = search->rescan_ns - now_ns;
	return NULL;
}

void due_start_rescans(struct search *search)
{
	periodic_start(&search->rescan, "index-look", rescan_interval_ns(), request_rescan, search);
}
