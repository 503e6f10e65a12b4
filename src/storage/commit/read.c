#include "storage/commit/commit_private.h"

#include "base/clock.h"
#include "base/metric.h"

/* Reading an account's head: fresh, under its lock. */

METRIC_COUNTER(copy_reads, "account_copy_reads_total",
	"Reads of an account from a copy, because its home did not answer");

#define ATTEMPTS 24
/* Operations may last long. */
#define LOOK_LASTS_NS NS_PER_S
/* What has been removed on other nodes is not shown for longer. */
#define KNOWN_LASTS_NS (60 * NS_PER_S)
/* Who has asked a store that does not answer is not waited for: others would ask it one after the
 * other. */
#define AWAIT_LOOK_NS (250 * NS_PER_MS)
/* While its home does not answer, a copy hardly changes. */
#define COPY_LASTS_NS (2 * NS_PER_S)

/* Reads the static row of the cached head's epoch. *ret_has_all: the head is not behind it. */
static struct error *compare_state(struct op *op, struct commit *commit,
	struct commit_account *account, enum read_level level, bool *ret_found, bool *ret_has_all)
{
	struct engine_row row;
	struct account_static state = {0};
	mutex_lock(&account->lock);
	const struct epoch epoch = account->head.epoch;
	mutex_unlock(&account->lock);
	ROUTE_HOME(op, commit->engine, epoch);
	TRY(engine_get(commit->engine, op, &account_table,
		key_epoch(&op->arena, account->owner, epoch), SLICE_NONE, level, ret_found, &row));
	if (*ret_found)
		TRY(row_decode(op, &account_static_row, row.value, &state));
	AUTO_LOCK(&account->lock);
	const struct head *head = &account->head;
	*ret_has_all = head->is_loaded && head->exists == *ret_found && !head->is_copy &&
		       epoch_equal(head->epoch, epoch) && head->state.modseq >= state.modseq;
	return NULL;
}

static struct error *poll_head(
	struct op *op, struct commit *commit, struct commit_account *account, bool *ret_is_fresh)
{
	bool found;
	uint64_t now_ns = clock_monotonic_ns();
	TRY(account_check_epoch(op, commit, account, ret_is_fresh));
	if (!*ret_is_fresh)
		return NULL;
	TRY(compare_state(op, commit, account, READ_NORMAL, &found, ret_is_fresh));
	/* An account that was not found may have been created in another home. */
	*ret_is_fresh &= found || !sites_are_several(commit->engine->sites);
	AUTO_LOCK(&account->lock);
	if (*ret_is_fresh)
		account->looked_ns = MAX_OF(account->looked_ns, now_ns);
	return NULL;
}

/* Too few replicas are left to tell what is the latest. Where nothing is decided by it, a head in
 * memory goes on to be shown if those that the read fallback asks know of nothing newer; it is not
 * taken for fresh by anybody else. Anything newer, or nothing in memory: *ret_is_shown false. */
static struct error *show_head(
	struct op *op, struct commit *commit, struct commit_account *account, bool *ret_is_shown)
{
	bool found;
	TRY(compare_state(op, commit, account, READ_RELAXED, &found, ret_is_shown));
	*ret_is_shown &= found;
	return NULL;
}

/* With the lock held. One look serves all that an operation reads: what it is told was true at some
 * moment since it began. */
static bool was_looked_at(const struct op *op, const struct commit_account *account)
{
	return account->looked_ns > op->begun_ns &&
	       clock_monotonic_ns() - account->looked_ns < LOOK_LASTS_NS;
}

/* With the lock held. Of many who ask at once (a folder that an office shares, and something has
 * come) one looks, and the next one for all who came after his look had begun. True: it is the
 * caller's turn; false: he has been told, or a look takes so long that he asks too. */
static bool await_look(const struct op *op, struct commit_account *account)
{
	while (account->looking_ns && !was_looked_at(op, account))
		if (!condition_wait_until(
			    &account->looked, &account->lock, account->looking_ns + AWAIT_LOOK_NS))
			return false;
	return !was_looked_at(op, account);
}

/* *ret_is_fresh: is the head in memory the latest there is? */
static struct error *look_once(
	struct op *op, struct commit *commit, struct commit_account *account, bool *ret_is_fresh)
{
	mutex_lock(&account->lock);
	bool is_looker = await_look(op, account);
	*ret_is_fresh = account->head.is_loaded && was_looked_at(op, account);
	if (is_looker)
		account->looking_ns = clock_monotonic_ns();
	mutex_unlock(&account->lock);
	if (*ret_is_fresh)
		return NULL;
	struct error *err = poll_head(op, commit, account, ret_is_fresh);
	if (is_looker) {
		AUTO_LOCK(&account->lock);
		account->looking_ns = 0;
		condition_broadcast(&account->looked);
	}
	return err;
}

/* For the leader, after `failure`. Returns it unless there is a copy to show. */
static struct error *fall_back_to_copy(
	struct op *op, struct commit *commit, struct commit_account *account, struct error *failure)
{
	bool has_copy;
	if (!failure || !error_is_outage(failure) || !commit->engine->sites || account->is_pinned ||
		!op_time_left_ns(op))
		return failure;
	struct error *err = account_reload_copy(op, commit, account, &has_copy);
	if (err && !error_is_outage(err))
		failure = op_wrap(op, failure, "the account's copy cannot be read either (%s)",
			error_chain(&op->arena, err));
	return has_copy ? NULL : failure;
}

/* `if_needed`: not if somebody has done so since the operation began, and a copy will do.
 * `failure`: why a poll has just failed, if it has. */
static struct error *reload_serially(struct op *op, struct commit *commit,
	struct commit_account *account, bool if_needed, struct error *failure)
{
	mutex_lock(&account->lock);
	account_lead(account);
	bool is_done = if_needed && account->head.is_loaded && was_looked_at(op, account) &&
		       !account->head.state.moved_to;
	mutex_unlock(&account->lock);
	struct error *err = is_done   ? NULL
			    : failure ? failure
				      : account_reload(op, commit, account);
	if (if_needed)
		err = fall_back_to_copy(op, commit, account, err);
	mutex_lock(&account->lock);
	account_release_leader(account);
	mutex_unlock(&account->lock);
	return err;
}

/* With the lock held: is the head a copy that need not be read again yet? */
static bool is_recent_copy(const struct commit *commit, const struct commit_account *account)
{
	struct sites *sites = commit->engine->sites;
	const struct head *head = &account->head;
	return head->epoch.site != sites_local(sites) && head->orders == sites_digest(sites) &&
	       !sites_get(sites, head->epoch.site).answers &&
	       !sites_is_lost(sites, head->epoch.site) &&
	       clock_monotonic_ns() - account->looked_ns < COPY_LASTS_NS;
}

/* With the lock held: may the head in memory be taken as it is? That there is no account is never
 * known: another node may have made it. */
static bool is_known(const struct op *op, const struct commit_account *account, bool as_known)
{
	if (op->accepts_cached_head)
		as_known |= clock_monotonic_ns() - account->looked_ns < KNOWN_LASTS_NS;
	return as_known && account->head.exists;
}

/* Loads the head if need be, and brings it up to date: where other nodes write too, asks them. */
static struct error *freshen(
	struct op *op, struct commit *commit, struct commit_account *account, bool as_known)
{
	mutex_lock(&account->lock);
	bool is_fresh = account->head.is_loaded;
	bool must_look = commit->engine->is_shared && !is_known(op, account, as_known) &&
			 !was_looked_at(op, account);
	if (account->head.is_copy)
		is_fresh = account->is_frozen || was_looked_at(op, account) ||
			   is_recent_copy(commit, account);
	else if (account->head.state.moved_to ||
		 account->head.orders != sites_digest(commit->engine->sites))
		is_fresh = false;
	must_look &= !account->head.is_copy;
	mutex_unlock(&account->lock);
	if (is_fresh && !must_look)
		return NULL;
	TRY(op_wait(op));
	struct error *err = is_fresh ? look_once(op, commit, account, &is_fresh) : NULL;
	bool is_shown = false;
	/* If this fails too, `err` is the better explanation. */
	if (engine_may_read_relaxed(op, err) && !show_head(op, commit, account, &is_shown) &&
		is_shown)
		return NULL;
	return is_fresh && !err ? NULL : reload_serially(op, commit, account, true, err);
}

static struct error *read_head(struct op *op, struct commit *commit, struct commit_account *account,
	bool as_known, struct error *(*read)(struct op *op, const struct head *head, void *context),
	void *context)
{
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		TRY(freshen(op, commit, account, as_known));
		AUTO_LOCK(&account->lock);
		if (!account->head.is_loaded)
			continue; /* forgotten meanwhile, by an uncertain commit */
		if (!account->head.exists)
			return op_fail(op, ERR_NOT_FOUND, "no such account");
		if (op->refuses_copies && account->head.is_copy && !account->is_pinned &&
			account->head.epoch.site != sites_local(commit->engine->sites))
			return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
		account->head.applied_here = epoch_equal(account->marked, account->head.epoch)
						     ? account->applied_pending
						     : 0;
		if (account->head.is_copy && !account->is_pinned)
			metric_add(&copy_reads, 1);
		return read(op, &account->head, context);
	}
	return op_fail(op, ERR_UNAVAILABLE, "the account cannot be read now");
}

struct error *commit_read(struct op *op, struct commit *commit, struct account_id id,
	struct error *(*read)(struct op *op, const struct head *head, void *context), void *context)
{
	struct commit_account *account = account_get(commit, id);
	struct error *err = read_head(op, commit, account, false, read, context);
	account_put(commit, account);
	return err;
}

static struct error *copy_state(struct op *op, const struct head *head, void *context)
{
	(void)op;
	struct account_static *state = context;
	*state = head->state;
	state->address = state->home = state->date_periods = state->merge = SLICE_NONE;
	state->kept_uidvalidities = SLICE_NONE;
	return NULL;
}

struct error *commit_read_state(struct op *op, struct commit *commit, struct account_id account,
	struct account_static *ret_state)
{
	return commit_read(op, commit, account, copy_state, ret_state);
}

struct error *commit_read_cached(struct op *op, struct commit *commit, struct account_id id,
	struct error *(*read)(struct op *op, const struct head *head, void *context), void *context)
{
	struct commit_account *account = account_get(commit, id);
	struct error *err = read_head(op, commit, account, true, read, context);
	account_put(commit, account);
	return err;
}

struct error *commit_read_serial(struct op *op, struct commit *commit, struct account_id id)
{
	struct commit_account *account = account_get(commit, id);
	struct error *err = reload_serially(op, commit, account, false, NULL);
	account_put(commit, account);
	return err;
}
