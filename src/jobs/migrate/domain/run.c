/* Schedules the import of a domain. A turn is a thread that imports one user (turn.c), and at most
 * plan.at_once turns run at a time. The task's own thread runs this file: it starts a turn for each
 * user who is due, applies the task's rate limit for all turns, and adds up the users' progress. */

#include <stdlib.h>

#include "base/clock.h"
#include "jobs/migrate/domain/private.h"
#include "users/directory/accounts.h"

#define USERS_PER_PAGE 500
#define STEP_NS (500 * NS_PER_MS)
#define POOL_POLL_NS (50 * NS_PER_MS)
/* The import stops after this many refused logins if no login has succeeded. Wrong credentials fail
 * for every user, and the source may then block this host or the master user. */
#define REFUSALS_MAX 10

struct user_summary user_summary_of(const struct user_progress *progress)
{
	struct user_summary summary = {
		progress->row.state, progress->row.total, progress->row.retry_us};
	for (size_t i = 0; i < IMPORT_COUNTS; i++)
		summary.counts[i] = progress->counts[i];
	return summary;
}

void domain_import_note_login(struct domain_import *import, const struct domain_user *user)
{
	const struct domain_user *next = user;
	for (size_t i = 0; i < ARRAY_SIZE(import->admitted); i++) {
		const struct domain_user *displaced = import->admitted[i];
		import->admitted[i] = next;
		if (displaced == user)
			break;
		next = displaced;
	}
}

/* ---- Opening ---- */

/* Adds a user's name at the source to import->old_names. A name that several users have maps to the
 * nil account. */
static void note_old_name(
	struct op *op, struct domain_import *import, struct slice name, struct account_id account)
{
	struct account_id *kept = ARENA_NEW(&import->arena, struct account_id);
	if (!hash_map_put(&import->old_names, lower_ascii(op, name), kept))
		*kept = account;
}

/* Adds the user to the import if the user's progress belongs to this run. The old names of users of
 * earlier runs are kept too, because an ACL may name them. */
static struct error *load_user(
	struct op *op, struct domain_import *import, const struct user_info *user)
{
	struct user_progress progress;
	bool is_found;
	TRY(user_progress_get(
		op, mail_store_engine(import->config.store), user->account, &is_found, &progress));
	if (progress.row.state != USER_SKIPPED &&
		slice_equal_nocase(progress.row.host, import->plan.source.host))
		note_old_name(op, import, progress.row.old_name, user->account);
	if (!is_found || !uuid_equal(progress.row.run, import->plan.run) ||
		import->user_count == import->plan.user_count)
		return NULL;
	import->users[import->user_count++] = (struct domain_user){
		{arena_dup(&import->arena, user->address),
			arena_dup(&import->arena, progress.row.old_name), user->account},
		user_summary_of(&progress)};
	if (progress.row.state == USER_COUNTED || progress.row.state == USER_DONE)
		domain_import_note_login(import, &import->users[import->user_count - 1]);
	if (progress.counts[IMPORT_ADDED])
		import->has_served = true;
	return NULL;
}

static struct error *load_users(struct op *op, struct domain_import *import)
{
	struct list_part part = {.domain = import->config.domain, .limit = USERS_PER_PAGE};
	import->users =
		ARENA_ARRAY(&import->arena, struct domain_user, import->plan.user_count + 1);
	do {
		struct arena_mark mark = arena_mark(&op->arena);
		struct user_info *users;
		size_t count;
		TRY(user_list(op, import->config.accounts, &part, &users, &count));
		for (size_t i = 0; i < count; i++)
			TRY(load_user(op, import, &users[i]));
		part.after = arena_dup(&import->arena, part.last);
		arena_release(&op->arena, mark);
	} while (part.has_more);
	return NULL;
}

struct error *domain_import_open(struct op *op, const struct domain_import_config *config,
	const struct domain_plan *plan, struct slice secret, struct domain_import **ret_import)
{
	struct domain_import *import = HEAP_NEW(struct domain_import);
	struct arena *arena = &import->arena;
	arena_init(arena);
	mutex_init(&import->lock);
	mutex_init(&import->large_messages);
	condition_init(&import->changed);
	import_pool_join(&import->share);
	import->config = *config;
	import->config.domain = arena_dup(arena, config->domain);
	import->actor = (struct actor){.kind = op->actor.kind,
		.name = arena_dup(arena, op->actor.name),
		.credential = arena_dup(arena, op->actor.credential)};
	/* Encoding and decoding makes a deep copy. */
	if (!domain_plan_decode(arena, domain_plan_encode(&op->arena, plan), &import->plan))
		abort();
	import->credentials = credentials_new(&import->plan, secret, &import->is_stopping);

	struct error *err = load_users(op, import);
	if (err)
		domain_import_close(import);
	else
		*ret_import = import;
	return err;
}

void domain_import_close(struct domain_import *import)
{
	if (!import)
		return;
	mutex_lock(&import->lock);
	import->is_stopping = true;
	condition_broadcast(&import->changed);
	mutex_unlock(&import->lock);
	for (size_t i = 0; i < import->plan.at_once; i++)
		if (import->turns[i].user)
			thread_join(import->turns[i].thread);

	for (size_t i = 0; i < import->user_count; i++)
		free(import->users[i].fault);
	import_pool_leave(&import->share);
	hash_map_done(&import->old_names);
	free(import->first_refusal);
	credentials_free(import->credentials);
	condition_done(&import->changed);
	mutex_done(&import->large_messages);
	mutex_done(&import->lock);
	arena_done(&import->arena);
	free(import);
}

/* ---- Turns. The caller holds the lock. ---- */

/* Returns the next user to get a turn, or NULL. Users whose messages are not counted yet come
 * first, so that the total is known early. A user who waits for a retry is skipped, unless the wait
 * exceeds THROTTLED_MAX_US, because such a time comes from a clock that has since been
 * corrected. */
static struct domain_user *next_user(struct domain_import *import)
{
	const uint64_t now_us = clock_realtime_us();
	struct domain_user *due = NULL;
	for (struct domain_user *one = import->users; one < import->users + import->user_count;
		one++) {
		const uint64_t retry_us = one->summary.retry_us;
		if (one->has_turn || user_import_has_ended(one->summary.state) ||
			(retry_us > now_us && retry_us - now_us <= THROTTLED_MAX_US))
			continue;
		if (one->summary.state == USER_UNCOUNTED)
			return one;
		due = due ? due : one;
	}
	return due;
}

static bool is_locked_out(const struct domain_import *import)
{
	return !import->admitted[0] && import->refusals >= REFUSALS_MAX;
}

static void start_turn(struct domain_import *import, struct turn *turn)
{
	struct domain_user *user = next_user(import);
	import->awaits_turn = user && !import_pool_take_turn(&import->share);
	if (!user || import->awaits_turn)
		return;

	*turn = (struct turn){import, user};
	user->has_turn = thread_try_start(&turn->thread, "task-import", user_turn_run, turn);
	if (!user->has_turn) {
		turn->user = NULL;
		import_pool_end_turn(&import->share);
	}
}

/* Joins the threads of the turns that have ended, and starts new turns in the free slots. Returns
 * false if every user's import has ended. */
static bool give_turns(struct domain_import *import)
{
	import->awaits_turn = false;
	for (struct turn *turn = import->turns; turn < import->turns + import->plan.at_once;
		turn++) {
		if (turn->has_ended) {
			thread_join(turn->thread);
			turn->user->has_turn = false;
			*turn = (struct turn){0};
		}
		if (!turn->user && !import->awaits_turn && !is_locked_out(import))
			start_turn(import, turn);
	}

	for (size_t i = 0; i < import->user_count; i++)
		if (import->users[i].has_turn ||
			!user_import_has_ended(import->users[i].summary.state))
			return true;
	return false;
}

/* ---- Steps ---- */

/* Starts turns, and then waits until a turn calls pace() or ends, or until `until_ns`.
 * *ret_messages is the number of processed messages that the rate limit has not yet allowed. */
static struct error *attend(struct op *op, struct domain_import *import, uint64_t until_ns,
	uint64_t *ret_messages, bool *ret_more)
{
	AUTO_LOCK(&import->lock);
	*ret_more = give_turns(import);
	if (is_locked_out(import))
		return op_fail(op, ERR_DENIED, "the source has refused the first %d logins: %s",
			REFUSALS_MAX, import->first_refusal);
	if (import->awaits_turn)
		until_ns = clock_monotonic_ns() + POOL_POLL_NS;
	if (*ret_more && import->asked == import->paced)
		condition_wait_until(&import->changed, &import->lock, until_ns);
	*ret_messages = import->asked - import->paced;
	return NULL;
}

struct error *domain_import_step(struct op *op, struct domain_import *import, bool *ret_more)
{
	const uint64_t until_ns = clock_monotonic_ns() + STEP_NS;
	do {
		uint64_t messages = 0;
		TRY(attend(op, import, until_ns, &messages, ret_more));
		if (!import->config.pace(import->config.context, messages))
			return op_fail(op, ERR_CANCELLED, "the task is stopping");
		AUTO_LOCK(&import->lock);
		import->paced += messages;
		condition_broadcast(&import->changed);
	} while (*ret_more && clock_monotonic_ns() < until_ns);
	return NULL;
}

/* A user who has been removed or taken into another import since the plan was made counts as
 * failed. */
struct domain_totals domain_import_totals(struct domain_import *import)
{
	const uint64_t missing = import->plan.user_count - import->user_count;
	struct domain_totals totals = {
		.users_failed = missing, .is_idle = true, .counts[IMPORT_FAILED] = missing};
	AUTO_LOCK(&import->lock);
	for (size_t i = 0; i < import->user_count; i++) {
		const struct user_summary *one = &import->users[i].summary;
		const uint64_t messages = one->counts[IMPORT_MESSAGES];
		totals.is_idle &= !import->users[i].has_turn;
		totals.users_done += one->state == USER_DONE;
		totals.users_failed += one->state == USER_FAILED;
		totals.users_waiting += one->retry_us != 0;
		totals.last_retry_us = MAX_OF(totals.last_retry_us, one->retry_us);
		totals.total += one->state == USER_FAILED ? messages : MAX_OF(one->total, messages);
		for (size_t k = 0; k < IMPORT_COUNTS; k++)
			totals.counts[k] += one->counts[k];
	}
	return totals;
}

void domain_import_tell(struct op *op, const struct domain_import *import,
	void (*tell)(void *context, struct slice line), void *context)
{
	if (import->user_count < import->plan.user_count)
		tell(context, slice_printf(&op->arena,
				      "users who were removed meanwhile, or are part of another "
				      "import: %zu",
				      import->plan.user_count - import->user_count));
	for (const struct domain_user *one = import->users;
		one < import->users + import->user_count; one++) {
		const uint64_t *counts = one->summary.counts;
		const char *why = one->summary.state == USER_FAILED
					  ? "the import has stopped; see holdfastctl import report"
				  : counts[IMPORT_FAILED]
					  ? "not everything has come; see holdfastctl import report"
				  : counts[IMPORT_DIFFERENCES]
					  ? "there are differences; see holdfastctl import report"
					  : NULL;
		if (why)
			tell(context, slice_printf(&op->arena, SLICE_FMT ": %s",
					      SLICE_ARG(one->who.address),
					      one->fault ? one->fault : why));
	}
}
