/* One user's turn in the import of a domain. It counts the user's messages or imports them, and
 * stores the progress after each step. An error ends the turn, so that another user gets the
 * thread. */

#include "base/clock.h"
#include "jobs/migrate/domain/private.h"
#include "mail/store/content/room.h"
#include "users/directory/accounts.h"

/* The wait before a retry equals the time since the first error, within these bounds. */
#define RETRY_FIRST_US (US_PER_S / 5)
#define RETRY_MAX_US (30 * US_PER_S)
#define THROTTLED_FIRST_US (2 * US_PER_S)
/* Google's daily limit ends within a day, so throttling that lasts longer has another cause. */
#define THROTTLED_GIVE_UP_US (3 * 86400 * US_PER_S)

/* A turn yields to another domain's import that has no turn only after it has run this many times
 * as long as its longest step. The reason is that every new turn must list the account again, which
 * is the slowest step. */
#define SLICE_FACTOR 10
#define SLICE_MIN_NS (10 * NS_PER_S)

struct work {
	struct domain_import *import;
	struct domain_user *user;
	/* A copy of the stored progress; its row's `cursor` and `trouble` are not valid. */
	struct user_progress progress;
	struct buf cursor;
	struct importing *importing;
	struct arena arena; /* holds the findings of one step */
	struct import_finding *findings;
	size_t finding_count;
	uint64_t longest_step_ns;
	bool has_advanced;
};

/* ---- What the import calls ---- */

static bool goes_on(void *context)
{
	return !((struct work *)context)->import->is_stopping;
}

/* Waits until the rate limit allows these messages. Only the task's own thread may call the rate
 * limiter, so the turn passes the number to that thread (see domain_import_step). */
static bool pace(void *context, size_t messages)
{
	struct domain_import *import = ((struct work *)context)->import;
	AUTO_LOCK(&import->lock);
	const uint64_t own = import->asked += messages;
	condition_broadcast(&import->changed);
	while (import->paced < own && !import->is_stopping)
		condition_wait(&import->changed, &import->lock);
	return !import->is_stopping;
}

static struct error *get_token(
	struct op *op, void *context, bool is_refused, struct slice *ret_token)
{
	const struct work *work = context;
	return credentials_token(
		op, work->import->credentials, work->user->who.old_name, is_refused, ret_token);
}

static struct error *log_in_as(
	struct op *op, struct domain_import *import, const struct domain_user *user)
{
	struct work work = {import, &(struct domain_user){user->who}};
	const struct import_request request = credentials_request(import->credentials, &user->who);
	struct importing *importing =
		importing_new(&(struct import_config){.goes_on = goes_on,
				      .context = &work,
				      .get_token = request.is_oauth ? get_token : NULL,
				      .waits_out_throttling = true},
			&request);
	struct error *err = importing_log_in(op, importing);
	importing_free(importing);
	return err;
}

static enum other_logins try_other_logins(struct op *op, void *context)
{
	const struct work *work = context;
	struct domain_import *import = work->import;
	enum other_logins result = OTHERS_UNKNOWN;
	for (size_t i = 0; i < ARRAY_SIZE(import->admitted) && result != OTHERS_ADMITTED; i++) {
		mutex_lock(&import->lock);
		const struct domain_user *other = import->admitted[i];
		mutex_unlock(&import->lock);
		if (other && other != work->user)
			result = log_in_as(op, import, other) ? OTHERS_REFUSED : OTHERS_ADMITTED;
	}
	return result;
}

static void note_finding(void *context, const struct import_finding *finding)
{
	struct work *work = context;
	struct import_finding copy = *finding;
	copy.folder = arena_dup(&work->arena, finding->folder);
	copy.reason = arena_dup(&work->arena, finding->reason);
	*ARENA_PUSH(&work->arena, work->findings, work->finding_count) = copy;
}

static void drop_findings(struct work *work)
{
	arena_done(&work->arena);
	work->findings = NULL;
	work->finding_count = 0;
}

/* ---- Progress ---- */

static void publish(struct work *work)
{
	AUTO_LOCK(&work->import->lock);
	work->user->summary = user_summary_of(&work->progress);
	if (work->has_advanced)
		domain_import_note_login(work->import, work->user);
}

static struct error *store(struct op *op, struct work *work, struct user_progress *progress)
{
	progress->row.old_name = work->user->who.old_name;
	progress->row.host = work->import->plan.source.host;
	progress->row.cursor = buf_as_slice(&work->cursor);
	TRY(user_progress_put(op, mail_store_engine(work->import->config.store),
		work->user->who.account, progress, work->findings, work->finding_count));
	work->progress = *progress;
	publish(work);
	return NULL;
}

static uint64_t troubled_for_us(const struct import_progress *row)
{
	const uint64_t now_us = clock_realtime_us();
	return row->troubled_since_us ? now_us - MIN_OF(now_us, row->troubled_since_us) : 0;
}

static struct error *begin(struct op *op, struct work *work)
{
	struct domain_import *import = work->import;
	const struct import_progress *row = &work->progress.row;
	bool is_found;
	TRY(user_progress_get(op, mail_store_engine(import->config.store), work->user->who.account,
		&is_found, &work->progress));
	if (!is_found || !uuid_equal(row->run, import->plan.run))
		return op_fail(op, ERR_NOT_FOUND,
			"the user has been removed, or is part of another import");
	buf_append(&work->cursor, row->cursor);
	publish(work);

	const struct import_request request =
		credentials_request(import->credentials, &work->user->who);
	work->importing = importing_new(
		&(struct import_config){.store = import->config.store,
			.accounts = import->config.accounts,
			.account = request.account,
			.only_compares = import->plan.only_compares,
			.syncs = !import->plan.only_compares,
			.goes_on = goes_on,
			.pace = pace,
			.context = work,
			.get_token = request.is_oauth ? get_token : NULL,
			.large_messages = &import->large_messages,
			.waits_out_throttling = true,
			.names_unchosen = true,
			.old_names = &import->old_names,
			.try_other_logins = try_other_logins,
			.has_logged_in = row->state == USER_COUNTED,
			.has_served = &import->has_served,
			.failed_for_ms = row->is_throttled ? 0 : troubled_for_us(row) / 1000},
		&request);
	return NULL;
}

/* ---- Steps ---- */

static bool is_temporary(const struct error *err)
{
	return err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT ||
	       err->kind == ERR_UNCERTAIN || err->kind == ERR_CONFLICT;
}

/* Fails if the user was removed or renamed. Another account that now has the address must not get
 * this mail. */
static struct error *require_user(struct op *op, struct work *work)
{
	struct user_info user;
	struct error *err =
		user_get(op, work->import->config.accounts, work->user->who.address, &user);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	if (err || user.is_leaving || !ID_EQUAL(user.account, work->user->who.account))
		return op_fail(op, ERR_NOT_FOUND, "the user has been removed or renamed");
	return NULL;
}

static struct error *copy_some(
	struct op *op, struct work *work, struct user_progress *next, bool *ret_has_advanced)
{
	struct import_report report = {.list = note_finding, .context = work};
	const struct slice before = arena_dup(&op->arena, buf_as_slice(&work->cursor));
	bool has_more;
	if (!work->import->plan.only_compares)
		TRY(mail_store_require_room(op, work->import->config.store, 0));
	TRY(importing_step(op, work->importing, &work->cursor, &report, &has_more));

	for (size_t i = 0; i < IMPORT_COUNTS; i++)
		next->counts[i] += report.counts[i];
	*ret_has_advanced =
		!has_more || (before.len && !slice_equal(before, buf_as_slice(&work->cursor)));
	if (!has_more) {
		next->row.state = USER_DONE;
		next->row.is_partial = report.is_partial;
		next->row.total = next->counts[IMPORT_MESSAGES];
	}
	return NULL;
}

/* Stores the outcome of an error: a later attempt, or the end of the user's import. */
static struct error *store_trouble(struct op *op, struct work *work, const struct error *err)
{
	const struct imap_throttle throttle = importing_throttle(work->importing);
	struct user_progress next = work->progress;
	struct import_progress *row = &next.row;
	drop_findings(work);
	if (!row->troubled_since_us || row->is_throttled != throttle.is_hit)
		row->troubled_since_us = clock_realtime_us();
	row->is_throttled = throttle.is_hit;
	row->trouble = slice_from_cstr(error_chain(&op->arena, err));

	const uint64_t lasted_us = troubled_for_us(row);
	uint64_t wait_us = MIN_OF(MAX_OF(lasted_us, RETRY_FIRST_US), RETRY_MAX_US);
	if (throttle.is_hit)
		wait_us = throttle.wait_ms
				  ? throttle.wait_ms * 1000
				  : MIN_OF(MAX_OF(lasted_us, THROTTLED_FIRST_US), THROTTLED_MAX_US);
	row->retry_us = clock_realtime_us() + wait_us;
	if (!is_temporary(err) || (throttle.is_hit && lasted_us > THROTTLED_GIVE_UP_US)) {
		row->state = USER_FAILED;
		row->retry_us = 0;
		next.counts[IMPORT_FAILED]++;
		note_finding(work, &(struct import_finding){IMPORT_FAILED, .reason = row->trouble});
	}
	return store(op, work, &next);
}

static void note_refusal(struct work *work, const struct error *err)
{
	struct domain_import *import = work->import;
	AUTO_LOCK(&import->lock);
	if (!import->refusals++)
		import->first_refusal = heap_cstr(slice_from_cstr(err->message));
}

/* Runs one step and stores its outcome, which may be a failure. An error means that the outcome
 * could not be stored. */
static struct error *step(struct op *op, struct work *work, bool *ret_more)
{
	struct user_progress next = work->progress;
	const bool counts = next.row.state == USER_UNCOUNTED;
	bool has_advanced = counts;
	*ret_more = false;
	drop_findings(work);
	TRY(require_user(op, work));
	struct error *err = counts ? importing_count(op, work->importing, &next.row.total)
				   : copy_some(op, work, &next, &has_advanced);
	if (err && work->import->is_stopping)
		return NULL;
	if (err && err->kind == ERR_DENIED)
		note_refusal(work, err);
	/* Check again, because the rows of a user who was removed during the step must not be
	 * written back. */
	TRY(require_user(op, work));
	if (err)
		return store_trouble(op, work, err);

	if (counts)
		next.row.state = USER_COUNTED;
	work->has_advanced |= has_advanced;
	if (has_advanced)
		next.row.troubled_since_us = 0;
	next.row.trouble = SLICE_NONE;
	next.row.retry_us = 0;
	/* All users are counted before any is imported, so that the total is known early. */
	*ret_more = !counts && next.row.state != USER_DONE;
	return store(op, work, &next);
}

/* Records in memory an error that could not be stored. The next turn resumes from the stored
 * progress. */
static void note_unstored(struct work *work, const struct error *err)
{
	struct user_summary *summary = &work->user->summary;
	AUTO_LOCK(&work->import->lock);
	summary->retry_us = is_temporary(err) ? clock_realtime_us() + US_PER_S : 0;
	if (is_temporary(err))
		return;
	summary->state = USER_FAILED;
	summary->counts[IMPORT_FAILED]++;
	work->user->fault = heap_cstr(slice_from_cstr(err->message));
}

static bool yields(struct work *work, uint64_t turn_began_ns, uint64_t step_began_ns)
{
	const uint64_t now_ns = clock_monotonic_ns();
	work->longest_step_ns = MAX_OF(work->longest_step_ns, now_ns - step_began_ns);
	const bool has_lasted =
		now_ns - turn_began_ns > MAX_OF(SLICE_MIN_NS, work->longest_step_ns * SLICE_FACTOR);
	return work->has_advanced && import_pool_yield_turn(&work->import->share, has_lasted);
}

void *user_turn_run(void *argument)
{
	struct turn *turn = argument;
	struct work work = {turn->import, turn->user, .cursor = buf_heap()};
	const uint64_t began_ns = clock_monotonic_ns();
	bool has_yielded = false;
	for (bool has_more = true; has_more && !has_yielded && !work.import->is_stopping;) {
		const uint64_t step_began_ns = clock_monotonic_ns();
		AUTO_OP(op, "task");
		op.actor = work.import->actor;
		struct error *err =
			work.importing ? step(&op, &work, &has_more) : begin(&op, &work);
		if (err)
			note_unstored(&work, err);
		has_more &= !err && !user_import_has_ended(work.progress.row.state);
		has_yielded = has_more && yields(&work, began_ns, step_began_ns);
	}
	importing_free(work.importing);
	drop_findings(&work);
	buf_done(&work.cursor);
	if (!has_yielded)
		import_pool_end_turn(&work.import->share);

	AUTO_LOCK(&work.import->lock);
	turn->has_ended = true;
	condition_broadcast(&work.import->changed);
	return NULL;
}
