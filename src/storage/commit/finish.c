/* The applier's queue of accounts that have intents.
 *
 * An intent is work that a commit has promised, such as emptying a deleted folder. The account
 * enters the queue wherever its projections are scheduled: after the commit, after a late verdict,
 * and when the sweep finds it. It leaves only when its head has no intent. A thread other than
 * those of the projections works on this queue, because an intent may take long or wait for LDAP.
 */

#include "storage/commit/commit_private.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/random.h"

HEALTH_SIGNAL(finish_health, HEALTH_STORAGE, 1,
	"work that follows a change keeps failing or is overdue: mail from a Sieve script, a "
	"purge, "
	"or the clean-up of deleted folders or interrupted copies; check the row store");

/* An account is reported as a health finding after this many failures, or if its turn is OVERDUE_NS
 * late. */
#define FAILURES_REPORTED 5
#define OVERDUE_NS (600 * NS_PER_S)
#define PAUSE_FIRST_NS (100 * NS_PER_MS)
#define PAUSE_MAX_NS (12800 * NS_PER_MS)

/* Guarded by commit->pending_lock. */
struct unfinished {
	struct due_entry entry; /* must be first: queue entries are cast to this type */
	struct account_id account;
	uint64_t since_ns;
	unsigned turns; /* turns since the last commit that scheduled the account */
	/* A turn without an error does not reset this count, because the turn may only have
	 * waited. */
	unsigned failures;
	bool is_rescheduled; /* scheduled again since the turn began */
	bool is_reported;
};

void commit_set_finisher(struct commit *commit, intent_finisher finish, void *context)
{
	commit->intents.finish = finish;
	commit->intents.context = context;
}

void schedule_intents(struct commit *commit, struct account_id account)
{
	const uint64_t now_ns = clock_monotonic_ns();
	AUTO_LOCK(&commit->pending_lock);
	struct unfinished *work = hash_map_find(&commit->intents.accounts, ID_SLICE(account));
	if (!work) {
		work = HEAP_NEW(struct unfinished);
		*work = (struct unfinished){.account = account, .since_ns = now_ns};
		hash_map_put(&commit->intents.accounts, ID_SLICE(account), work);
	}

	/* New commits do not shorten the back-off of an account that keeps failing. */
	work->is_rescheduled = true;
	if (work->failures >= FAILURES_REPORTED)
		return;
	work->turns = 0;
	if (!work->entry.place || work->entry.at > now_ns)
		due_queue_set(&commit->intents.due, &work->entry, now_ns);
}

void pending_intents_free(struct commit *commit)
{
	hash_map_free_values(&commit->intents.accounts, free);
	due_queue_done(&commit->intents.due);
	if (commit->intents.reported)
		health_clear(&finish_health);
}

static struct error *check_for_intents(struct op *op, const struct head *head, void *context)
{
	/* Only a serial read in the account's home shows which intents are still open. */
	*(bool *)context = head->intents.count && !head->is_copy;
	return NULL;
}

/* The cached head is enough, because it has every commit for which the account was scheduled. */
static struct error *find_intents(
	struct op *op, struct commit *commit, struct account_id account, bool *ret_has_any)
{
	*ret_has_any = true;
	struct error *err = commit_read_cached(op, commit, account, check_for_intents, ret_has_any);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	*ret_has_any = false;
	return NULL;
}

static struct error *finish_account(
	struct op *op, struct commit *commit, struct account_id account, bool *ret_has_more)
{
	TRY(find_intents(op, commit, account, ret_has_more));
	if (!*ret_has_more)
		return NULL;
	TRY(commit->intents.finish(op, commit->intents.context, account));
	return find_intents(op, commit, account, ret_has_more);
}

/* Raises a health finding for the account. The finding stays until every reported account is
 * finished. The caller holds pending_lock. */
static void report(
	struct op *op, struct commit *commit, struct unfinished *work, const struct error *err)
{
	commit->intents.reported += !work->is_reported;
	work->is_reported = true;
	health_raise(&finish_health,
		arena_printf(&op->arena, "account %s, for %llu min: %s",
			uuid_text(&op->arena, work->account.uuid),
			(unsigned long long)((clock_monotonic_ns() - work->since_ns) / NS_PER_S /
					     60),
			err ? error_chain(&op->arena, err) : "other accounts are ahead of it"));
}

static void begin_turn(
	struct op *op, struct commit *commit, struct unfinished *work, uint64_t round_begun_ns)
{
	AUTO_LOCK(&commit->pending_lock);
	work->is_rescheduled = false;
	if (clock_monotonic_ns() - round_begun_ns > OVERDUE_NS)
		report(op, commit, work, NULL);
}

static void end_turn(struct op *op, struct commit *commit, struct unfinished *work, bool has_more,
	const struct error *err)
{
	struct intent_queue *queue = &commit->intents;
	AUTO_LOCK(&commit->pending_lock);
	if (err && err->kind != ERR_CANCELLED && ++work->failures >= FAILURES_REPORTED &&
		!sites_are_cut(commit->engine->sites)) /* a partition has its own finding */
		report(op, commit, work, err);

	if (err || has_more) {
		const uint64_t pause_ns = backoff(PAUSE_FIRST_NS, PAUSE_MAX_NS, ++work->turns);
		due_queue_set(&queue->due, &work->entry,
			clock_monotonic_ns() + pause_ns / 2 + random_below(pause_ns / 2));
		return;
	}

	if (work->is_reported && !--queue->reported)
		health_clear(&finish_health);
	work->is_reported = false;
	work->failures = 0;
	if (work->is_rescheduled)
		return;
	due_queue_remove(&queue->due, &work->entry);
	free(hash_map_remove(&queue->accounts, ID_SLICE(work->account)));
}

size_t commit_finish_pending(struct op *op, struct commit *commit)
{
	const uint64_t begun_ns = clock_monotonic_ns();
	struct due_entry **due;
	mutex_lock(&commit->pending_lock);
	const size_t count = due_queue_list(&commit->intents.due, begun_ns, &op->arena, &due);
	mutex_unlock(&commit->pending_lock);

	for (size_t i = 0; i < count && !commit->is_stopping; i++) {
		struct unfinished *work = (struct unfinished *)due[i];
		struct arena_mark mark = arena_mark(&op->arena);
		bool has_more;
		begin_turn(op, commit, work, begun_ns);
		const struct error *err = finish_account(op, commit, work->account, &has_more);
		end_turn(op, commit, work, has_more, err);
		arena_release(&op->arena, mark);
	}

	AUTO_LOCK(&commit->pending_lock);
	return commit->intents.accounts.count;
}
