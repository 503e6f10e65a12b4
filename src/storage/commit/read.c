#include "storage/commit/commit_private.h"

#include "base/clock.h"
#include "base/metric.h"

/* Gives readers an account's head. It polls or reloads the head if it may be stale, then runs the
 * reader's callback under account->lock. */

METRIC_COUNTER(copy_reads, "account_copy_reads_total",
	"Reads of an account from a copy, because its home did not answer");

#define ATTEMPTS 24
/* A long operation polls again once its last poll is this old. */
#define POLL_MAX_AGE_NS NS_PER_S
/* The age limit for op->accepts_cached_head. It bounds how long something deleted on another node
 * stays visible. */
#define CACHED_MAX_AGE_NS (60 * NS_PER_S)
/* Readers wait only this long for another's poll. Otherwise, with an unresponsive store, they would
 * time out one after another. */
#define AWAIT_POLL_NS (250 * NS_PER_MS)
/* How long a cached head copy is used before it is read again. A copy rarely changes while the
 * account's home is unreachable. */
#define COPY_MAX_AGE_NS (2 * NS_PER_S)

/* Reads the static row of the cached head's epoch. Sets *ret_has_all if the cached head has every
 * commit that the row shows. */
static struct error *compare_state(struct op *op, struct commit *commit,
	struct commit_account *account, enum read_level level, bool *ret_found, bool *ret_has_all)
{
	struct engine_row row;
	struct account_static state = {0};
	mutex_lock(&account->lock);
	const struct epoch epoch = account->head.epoch;
	/* A MODSEQ below the confirmed one makes the head count as stale, because only a serial
	 * read can tell whether commits were lost. */
	const uint64_t least =
		level == READ_NORMAL && commit->engine->sites ? account->confirmed : 0;
	mutex_unlock(&account->lock);
	ROUTE_HOME(op, commit->engine, epoch);
	TRY(engine_get(commit->engine, op, &account_table,
		key_epoch(&op->arena, account->owner, epoch), SLICE_NONE, level, ret_found, &row));
	if (*ret_found)
		TRY(row_decode(op, &account_static_row, row.value, &state));
	AUTO_LOCK(&account->lock);
	const struct head *head = &account->head;
	*ret_has_all = head->is_loaded && head->exists == *ret_found && !head->is_copy &&
		       epoch_equal(head->epoch, epoch) && head->state.modseq >= state.modseq &&
		       state.modseq >= least;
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
		account->current_as_of_ns = MAX_OF(account->current_as_of_ns, now_ns);
	return NULL;
}

/* For when too few replicas answer a normal poll. Polls at the relaxed level, and sets
 * *ret_is_shown if that finds nothing newer than the cached head. This operation, which allows
 * stale reads, may then use the head. The head is not marked as current for other operations. */
static struct error *poll_relaxed(
	struct op *op, struct commit *commit, struct commit_account *account, bool *ret_is_shown)
{
	bool found;
	TRY(compare_state(op, commit, account, READ_RELAXED, &found, ret_is_shown));
	*ret_is_shown &= found;
	return NULL;
}

/* Was the head confirmed as current after the operation began, and within the last second? One poll
 * then serves all the operation's reads. The caller holds account->lock. */
static bool was_polled(const struct op *op, const struct commit_account *account)
{
	return account->current_as_of_ns > op->begun_ns &&
	       clock_monotonic_ns() - account->current_as_of_ns < POLL_MAX_AGE_NS;
}

/* Lets concurrent readers share one poll of the account. A poll counts for an operation only if it
 * began after the operation did. Waits for a poll in progress, until 250 ms after its start.
 * Returns true if the caller must poll on behalf of the others. Returns false if a poll has covered
 * this operation, or if the wait timed out and the caller must poll for itself. The caller holds
 * account->lock. */
static bool await_poll(const struct op *op, struct commit_account *account)
{
	while (account->polling_ns && !was_polled(op, account))
		if (!condition_wait_until(
			    &account->polled, &account->lock, account->polling_ns + AWAIT_POLL_NS))
			return false;
	return !was_polled(op, account);
}

/* Polls the account, or shares another reader's poll. Sets *ret_is_fresh if the cached head is
 * current. */
static struct error *poll_shared(
	struct op *op, struct commit *commit, struct commit_account *account, bool *ret_is_fresh)
{
	mutex_lock(&account->lock);
	bool is_poller = await_poll(op, account);
	*ret_is_fresh = account->head.is_loaded && was_polled(op, account);
	if (is_poller)
		account->polling_ns = clock_monotonic_ns();
	mutex_unlock(&account->lock);
	if (*ret_is_fresh)
		return NULL;
	struct error *err = poll_head(op, commit, account, ret_is_fresh);
	if (is_poller) {
		AUTO_LOCK(&account->lock);
		account->polling_ns = 0;
		condition_broadcast(&account->polled);
	}
	return err;
}

/* Loads a read-only copy of the head after `failure`, if that is an outage. Returns `failure` if
 * there is no copy. The caller must be the account's leader. */
static struct error *fall_back_to_copy(
	struct op *op, struct commit *commit, struct commit_account *account, struct error *failure)
{
	bool has_copy;
	if (!failure || !error_is_outage(failure) || !commit->engine->sites || account->is_pinned ||
		account->has_gone_back || !op_time_left_ns(op))
		return failure;
	struct error *err = account_reload_copy(op, commit, account, &has_copy);
	if (err && !error_is_outage(err))
		failure = op_wrap(op, failure, "the account's copy cannot be read either (%s)",
			error_chain(&op->arena, err));
	return has_copy ? NULL : failure;
}

/* Takes leadership and reloads the head. With `if_needed`, it skips the reload if the head was
 * confirmed since the operation began, and may fall back to a copy. `failure` is the error of a
 * poll that has just failed, or NULL. */
static struct error *reload_serially(struct op *op, struct commit *commit,
	struct commit_account *account, bool if_needed, struct error *failure)
{
	mutex_lock(&account->lock);
	account_lead(account);
	bool is_done = if_needed && account->head.is_loaded && was_polled(op, account) &&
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

/* Is the head a copy that need not be read again yet? The caller holds account->lock. */
static bool is_recent_copy(const struct commit *commit, const struct commit_account *account)
{
	struct sites *sites = commit->engine->sites;
	const struct head *head = &account->head;
	return head->epoch.site != sites_local(sites) && head->orders == sites_digest(sites) &&
	       !sites_get(sites, head->epoch.site).answers &&
	       !sites_is_lost(sites, head->epoch.site) &&
	       clock_monotonic_ns() - account->current_as_of_ns < COPY_MAX_AGE_NS;
}

/* May the cached head be used without a poll? A cached "no such account" never may, because another
 * node may have created it. The caller holds account->lock. */
static bool may_use_cached(
	const struct op *op, const struct commit_account *account, bool accepts_cached)
{
	if (op->accepts_cached_head)
		accepts_cached |=
			clock_monotonic_ns() - account->current_as_of_ns < CACHED_MAX_AGE_NS;
	return accepts_cached && account->head.exists;
}

/* Loads the head if necessary. On a shared engine it also polls the store for other nodes' commits,
 * and reloads if there are any. */
static struct error *refresh_head(
	struct op *op, struct commit *commit, struct commit_account *account, bool accepts_cached)
{
	mutex_lock(&account->lock);
	bool is_fresh = account->head.is_loaded;
	bool must_poll = commit->engine->is_shared &&
			 !may_use_cached(op, account, accepts_cached) && !was_polled(op, account);
	if (account->head.is_copy)
		is_fresh = account->is_frozen || was_polled(op, account) ||
			   is_recent_copy(commit, account);
	else if (account->head.state.moved_to ||
		 account->head.orders != sites_digest(commit->engine->sites))
		is_fresh = false;
	must_poll &= !account->head.is_copy;
	mutex_unlock(&account->lock);
	if (is_fresh && !must_poll)
		return NULL;
	TRY(op_wait(op));
	struct error *err = is_fresh ? poll_shared(op, commit, account, &is_fresh) : NULL;
	bool is_shown = false;
	/* If the relaxed poll fails too, its error is dropped, because `err` is the better
	 * explanation. */
	if (engine_may_read_relaxed(op, err) && !poll_relaxed(op, commit, account, &is_shown) &&
		is_shown)
		return NULL;
	return is_fresh && !err ? NULL : reload_serially(op, commit, account, true, err);
}

static struct error *read_head(struct op *op, struct commit *commit, struct commit_account *account,
	bool accepts_cached,
	struct error *(*read)(struct op *op, const struct head *head, void *context), void *context)
{
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		TRY(refresh_head(op, commit, account, accepts_cached));
		AUTO_LOCK(&account->lock);
		if (!account->head.is_loaded)
			continue; /* the head was discarded, as after an uncertain commit */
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
