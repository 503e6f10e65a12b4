/* The steps of a move, in the order that makes each safe to interrupt:
 *
 *   claim    fences every earlier move of the account
 *   passes   copy while the user works
 *   hold     stops logins and relaying; one lease later no proxied client gets a reply
 *   last     therefore sees every change that a client was told of
 *   switch   one conditional write, valid only under that hold
 *   release  unlocks the account, and delivers the mail that waited */

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "users/directory/moving/old_server.h"
#include "mail/store/account/mover.h"
#include "mail/store/folders/uidvalidity.h"
#include "jobs/migrate/move/private.h"

#define PASSES_MAX 5
/* Once a pass has added fewer messages than this, the last pass will be short. */
#define QUIET_MESSAGES 200
#define DIFFERENCES_MAX 10000
#define LEASE_MARGIN_MS 250
/* Bytes of the report that are reserved for the line that says why a move has stopped. */
#define ERROR_ROOM 200
#define DIFFERENCES_ROOM KIB(3)
#define NOTES_MAX KIB(16)

/* ---- Differences ---- */

static void note_difference(void *context, struct slice line)
{
	struct mover *mover = context;
	if (hash_map_find(&mover->listed, line))
		return;
	if (mover->listed.count == DIFFERENCES_MAX) {
		mover->has_unlisted = true;
		return;
	}
	hash_map_put(&mover->listed, line, mover);
	buf_append(&mover->differences, line);
	buf_append_char(&mover->differences, '\n');
}

void move_note(struct op *op, struct mover *mover, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	const char *line = arena_vprintf(&op->arena, format, arguments);
	va_end(arguments);
	if (mover->notes.len < NOTES_MAX)
		buf_printf(&mover->notes, "%s\n", line);
}

static void begin_pass(struct mover *mover)
{
	source_close(&mover->source);
	hash_map_done(&mover->listed);
	mover->differences.len = mover->positions.len = mover->notes.len = 0;
	mover->has_unlisted = false;
}

/* Takes these lines out of mover->listed, and counts those that were there. */
static size_t strike_out(struct mover *mover, struct slice lines)
{
	struct slice line;
	size_t count = 0;
	while (slice_split(&lines, '\n', &line))
		count += hash_map_remove(&mover->listed, line) != NULL;
	return count;
}

static void record_findings(struct op *op, struct mover *mover)
{
	mover->record.differences = arena_dup(&op->arena, buf_as_slice(&mover->differences));
	mover->record.notes = arena_dup(&op->arena, buf_as_slice(&mover->notes));
	mover->record.was_cut_short = false;
}

static struct error *stop_at_differences(struct op *op, struct mover *mover)
{
	record_findings(op, mover);
	mover->has_stopped_at_differences = true;
	return op_fail(op, ERR_INVALID,
		mover->has_unlisted ? "the copy differs in too many ways to list and accept"
		: mover->is_dry
			? "a move would stop; correct that, or move with --accept"
			: "the copy differs; correct that, or repeat the move with --accept");
}

/* Adds the lines to the report, and returns whether all of them will be shown. */
static bool report_lines(struct op *op, struct mover *mover, struct slice lines,
	enum import_count what, struct import_report *report)
{
	struct slice address = mover->user.address, line;
	while (slice_split(&lines, '\n', &line) && line.len) {
		if (what == IMPORT_NOTES && mover->room < DIFFERENCES_ROOM + line.len)
			return false;
		import_note(op, report, what, SLICE_FMT ": " SLICE_FMT, SLICE_ARG(address),
			SLICE_ARG(line));
		mover->room -= MIN_OF(mover->room, address.len + line.len + strlen(": \n"));
	}
	return mover->room >= address.len + ERROR_ROOM;
}

/* Writes the outcome of a run that has not switched into the record and the report. */
static void conclude(
	struct op *op, struct mover *mover, const struct error *err, struct import_report *report)
{
	struct move_record *record = &mover->record;
	if (mover->has_stopped_at_differences)
		record->was_cut_short =
			!report_lines(op, mover, record->differences, IMPORT_DIFFERENCES, report);
	if (!err || mover->has_stopped_at_differences)
		report_lines(op, mover, record->notes, IMPORT_NOTES, report);
	record->is_running = false;
	record->error = slice_from_cstr(err ? error_chain(&op->arena, err) : "");
}

/* ---- Marks ---- */

static struct error *find_user(struct op *op, struct mover *mover, struct slice address)
{
	TRY(residence_get(op, mover->config.accounts, address, &mover->user));
	mover->config.account = mover->user.account;
	return mover->user.has_user ? move_record_read(op, mover->config.store, mover->user.account,
					      &mover->record)
				    : NULL;
}

static struct error *prepare_login(struct op *op, struct mover *mover, struct slice excluded)
{
	struct remote_login master;
	struct slice pattern;
	TRY(old_server_as_master(op, REMOTE_IMAP, mover->user.address, &master));
	mover->login = (struct import_request){.host = master.address.host,
		.port = master.address.port,
		.security = master.address.security,
		.user = master.user,
		.act_as = master.act_as,
		.password = master.password};
	while (slice_split(&excluded, '\n', &pattern) && pattern.len)
		*ARENA_PUSH(&op->arena, mover->login.patterns, mover->login.pattern_count) =
			slice_printf(&op->arena, "!" SLICE_FMT, SLICE_ARG(pattern));
	return old_server_ca(op, &mover->login.ca_pem);
}

struct error *move_open_source(struct op *op, struct mover *mover)
{
	struct error *err = source_open(op, &mover->source);
	if (!err || err->kind == ERR_UNAVAILABLE)
		old_server_note_login(err);
	if (!err && !mover->notes.len && imap_client_is_at_holdfast(mover->source.client))
		move_note(op, mover,
			"the old server is a Holdfast: two-step login, legal holds and forwards "
			"stay behind; holdfastctl store copy takes everything");
	return err;
}

static struct error *create_user(struct op *op, struct mover *mover, struct slice address)
{
	struct user_info info;
	/* user_get() also finds a user in LDAP. */
	struct error *err = user_get(op, mover->config.accounts, address, &info);
	if (err && err->kind == ERR_NOT_FOUND)
		err = user_create(
			op, mover->config.accounts, address, &(struct password_record){0}, NULL);
	TRY(err);
	return find_user(op, mover, address);
}

static struct error *mark(struct op *op, struct mover *mover, struct slice address)
{
	if (!mover->user.has_user)
		TRY(create_user(op, mover, address));
	if (mover->user.state == LIVES_FOLLOWED)
		return op_fail(op, ERR_INVALID, "the user has been moved already");
	if (mover->user.state != LIVES_HERE)
		return NULL;
	TRY(account_lock(op, mover->config.store, mover->user.account));
	return residence_change(op, mover->config.accounts, &mover->user, LIVES_HERE, LIVES_AWAY);
}

/* The claim comes first. An earlier move that holds the user after residence_change() can then no
 * longer store its record, and so cannot switch. */
static struct error *take_over(struct op *op, struct mover *mover)
{
	TRY(account_claim(op, mover->config.store, mover->user.account));
	return residence_change(op, mover->config.accounts, &mover->user, LIVES_AWAY, LIVES_AWAY);
}

/* Unmarking a user who was not moved renews the UIDVALIDITYs, because the old server may go on to
 * assign the UIDs that follow the copied ones. */
static struct error *unmark(struct op *op, struct mover *mover)
{
	const struct import_config *config = &mover->config;
	struct renewal renewal;
	if (lives_on_old_server(mover->user.state)) {
		OP_MODE(op, is_mover, true);
		TRY(take_over(op, mover));
		TRY(uidvalidity_renew(op, config->store, config->account, &renewal));
		TRY(record_erase(op, mover));
	}
	if (mover->user.state != LIVES_HERE)
		TRY(residence_change(op, config->accounts, &mover->user,
			mover->user.state == LIVES_FOLLOWED ? LIVES_FOLLOWED : LIVES_AWAY,
			LIVES_HERE));
	TRY(account_unlock(op, config->store, config->account));
	return lives_on_old_server(mover->user.state)
		       ? residence_release_mail(op, config->accounts, mover->user.address)
		       : NULL;
}

/* ---- Until the switch ---- */

static void log_phase(struct op *op, const struct mover *mover, const char *phase)
{
	log_info(op, "move-phase", FIELD_SLICE("user", mover->user.address),
		FIELD_TEXT("phase", phase));
}

static struct error *run_pass(struct op *op, struct mover *mover, struct slice accepted)
{
	struct arena_mark mark = arena_mark(&op->arena);
	begin_pass(mover);
	TRY(op_release(op, mark, mirror_pass(op, mover)));
	strike_out(mover, accepted);
	return NULL;
}

/* While the user works, a difference counts only if two passes in a row find it. */
static struct error *copy(struct op *op, struct mover *mover, struct slice accepted)
{
	struct slice earlier = SLICE("");
	for (int pass = 0; pass < PASSES_MAX; pass++) {
		uint64_t added = mover->report.counts[IMPORT_ADDED];
		TRY(run_pass(op, mover, accepted));
		if (!mover->listed.count &&
			mover->report.counts[IMPORT_ADDED] - added < QUIET_MESSAGES)
			break;
		/* A difference will probably stop the move, so the next pass also makes the checks
		 * of the last pass. The operator then sees all differences at once. */
		mover->looks_ahead |= mover->listed.count > 0;
		if (strike_out(mover, earlier))
			return stop_at_differences(op, mover);
		earlier = arena_dup(&op->arena, buf_as_slice(&mover->differences));
	}
	return NULL;
}

static struct error *switch_under_hold(
	struct op *op, struct mover *mover, struct slice accepted, uint64_t hold, uint64_t began_ns)
{
	struct move_record *record = &mover->record;
	log_phase(op, mover, "holding");
	clock_sleep_ns((RESIDENCE_LEASE_MS + LEASE_MARGIN_MS) * NS_PER_MS);
	log_phase(op, mover, "last-pass");
	mover->is_last = true;
	TRY(run_pass(op, mover, accepted));
	if (mover->listed.count || mover->has_unlisted)
		return stop_at_differences(op, mover);
	record->is_running = false;
	record_findings(op, mover);
	record->positions = arena_dup(&op->arena, buf_as_slice(&mover->positions));
	record->switched_us = clock_realtime_us();
	record->locked_out_ms = (clock_monotonic_ns() - began_ns) / NS_PER_MS;
	TRY(record_store(op, mover));
	log_phase(op, mover, "switching");
	return residence_end_hold(op, mover->config.accounts, &mover->user, hold, LIVES_FOLLOWED);
}

static void log_if_failed(struct op *op, const struct mover *mover, const struct error *err)
{
	if (err && err->kind != ERR_CANCELLED && err->kind != ERR_CONFLICT)
		log_warn(op, "move-not-tidied", FIELD_SLICE("user", mover->user.address),
			FIELD_ERROR(op, err));
}

static struct error *copy_and_switch(struct op *op, struct mover *mover, struct slice accepted)
{
	struct accounts *accounts = mover->config.accounts;
	uint64_t hold;
	log_phase(op, mover, "copying");
	TRY(copy(op, mover, accepted));
	uint64_t began_ns = clock_monotonic_ns();
	struct error *err = residence_hold(op, accounts, &mover->user, &hold);
	if (!err)
		err = switch_under_hold(op, mover, accepted, hold, began_ns);
	if (err) {
		log_if_failed(op, mover,
			residence_end_hold(op, accounts, &mover->user, hold, LIVES_AWAY));
		log_if_failed(op, mover, residence_release_mail(op, accounts, mover->user.address));
	}
	return err;
}

static struct error *copy_only(struct op *op, struct mover *mover)
{
	log_phase(op, mover, "copying");
	mover->looks_ahead = true;
	TRY(copy(op, mover, SLICE("")));
	record_findings(op, mover);
	return mover->differences.len ? stop_at_differences(op, mover) : NULL;
}

/* Returns the differences that --accept tolerates, which are those of the last run. A move of a
 * whole domain accepts none if that run could not show them all. For a single user, `move show`
 * lists them all. */
static struct slice accepted_by(
	const struct move_request *request, const struct move_record *record)
{
	bool accepts = request->order.action == MOVE_ACCEPT &&
		       !(request->is_of_domain && record->was_cut_short);
	return accepts ? record->differences : SLICE("");
}

static struct error *move(struct op *op, struct mover *mover, const struct move_request *request,
	struct import_report *report)
{
	struct move_record *record = &mover->record;
	struct accounts *accounts = mover->config.accounts;
	struct slice accepted = accepted_by(request, record);
	bool switches = request->order.action != MOVE_COPY;
	struct residence now;
	OP_MODE(op, is_mover, true);
	TRY(take_over(op, mover));
	if (mover->user.state == LIVES_HELD)
		TRY(residence_release_mail(op, accounts, mover->user.address));
	*record = (struct move_record){.is_running = true,
		.differences = record->differences,
		.excluded = request->order.excluded,
		.was_cut_short = record->was_cut_short};
	struct error *err = switches ? copy_and_switch(op, mover, accepted) : copy_only(op, mover);
	/* The switch may have happened although its write has failed. */
	if (switches && (!err || (!residence_get(op, accounts, mover->user.address, &now) &&
					 now.state == LIVES_FOLLOWED && record->switched_us))) {
		log_phase(op, mover, "switched");
		report_lines(op, mover, record->notes, IMPORT_NOTES, report);
		return NULL;
	}
	conclude(op, mover, err, report);
	if (!err)
		return record_store(op, mover);
	log_if_failed(op, mover, record_store(op, mover));
	return err;
}

/* Stores the report of a dry run, unless a move is running or has switched. Storing claims the
 * account, which would stop a running move. */
static struct error *store_dry_run(struct op *op, struct mover *mover)
{
	struct move_record before;
	struct residence now;
	TRY(move_record_read(op, mover->config.store, mover->config.account, &before));
	TRY(residence_get(op, mover->config.accounts, mover->user.address, &now));
	if (before.is_running || before.switched_us)
		return NULL;
	OP_MODE(op, is_mover, lives_on_old_server(now.state));
	if (op->is_mover)
		TRY(account_claim(op, mover->config.store, mover->config.account));
	return record_store(op, mover);
}

static struct error *dry_run(struct op *op, struct mover *mover, struct move_request *request,
	struct import_report *report)
{
	const struct import_config *config = &mover->config;
	struct slice address = mover->user.address;
	struct quota quota = {0};
	bool stays_here = false;
	if (mover->user.state == LIVES_HERE) {
		TRY(mailbox_quota(op, config->store, config->account, &quota));
		TRY(residence_domain_is_marked(op, config->accounts,
			slice_from(address, slice_find_char(address, '@') + 1), &stays_here));
	}
	request->is_skipped = request->is_of_domain && (stays_here || quota.used_count);
	if (request->is_skipped)
		return NULL;
	if (quota.used_count)
		return op_fail(op, ERR_INVALID, "the account has mail here, so it cannot be moved");
	mover->is_dry = mover->looks_ahead = true;
	mover->record = (struct move_record){0};
	struct error *err = run_pass(op, mover, SLICE(""));
	if (!err)
		record_findings(op, mover);
	if (!err && mover->differences.len)
		err = stop_at_differences(op, mover);
	conclude(op, mover, err, report);
	TRY(store_dry_run(op, mover));
	return err;
}

/* ---- After the switch ---- */

/* The queued mail is released twice, because a delivery attempt that was under way during the
 * switch defers its mail after the first release. */
static struct error *follow(
	struct op *op, struct mover *mover, bool has_switched, struct import_report *report)
{
	const struct import_config *config = &mover->config;
	TRY(account_unlock(op, config->store, config->account));
	if (has_switched)
		TRY(residence_release_mail(op, config->accounts, mover->user.address));
	begin_pass(mover);
	struct error *err = follow_pass(op, mover);
	if (has_switched)
		TRY(residence_release_mail(op, config->accounts, mover->user.address));
	if (err)
		return op_wrap(op, err, "the user lives here, but later mail cannot be fetched");
	if (has_switched)
		return NULL;
	/* Each pass retries the accepted differences, but reports them only as notes. */
	struct slice lines = buf_as_slice(&mover->differences), line;
	strike_out(mover, mover->record.differences);
	while (slice_split(&lines, '\n', &line) && line.len)
		report_lines(op, mover, line,
			hash_map_find(&mover->listed, line) ? IMPORT_DIFFERENCES : IMPORT_NOTES,
			report);
	return NULL;
}

/* ---- Actions ---- */

static bool applies(const struct mover *mover, const struct move_request *request)
{
	bool is_here = mover->user.state == LIVES_HERE;
	bool was_moved =
		mover->user.state == LIVES_FOLLOWED || (is_here && mover->record.switched_us);
	switch (request->order.action) {
	case MOVE_MARK:
		return !request->is_of_domain || !was_moved;
	case MOVE_RUN:
	case MOVE_ACCEPT:
		return !is_here || (!was_moved && !request->is_of_domain);
	case MOVE_COPY:
		return !was_moved && (!is_here || !request->is_of_domain);
	case MOVE_DRY_RUN:
		return !was_moved;
	case MOVE_FOLLOW:
		return mover->user.state == LIVES_FOLLOWED;
	case MOVE_FINISH:
		return !is_here;
	case MOVE_UNMARK:
		break;
	}
	return true;
}

static struct error *run_move(struct op *op, struct mover *mover,
	const struct move_request *request, struct import_report *report)
{
	if (mover->user.state != LIVES_FOLLOWED) {
		/* The old server must accept the login before the user is created, so that a
		 * mistyped address leaves no user behind. */
		if (mover->user.state == LIVES_HERE || !mover->user.has_user)
			TRY(move_open_source(op, mover));
		TRY(mark(op, mover, request->address));
		TRY(move(op, mover, request, report));
	}
	return request->order.action == MOVE_COPY ? NULL : follow(op, mover, true, report);
}

static struct error *finish(
	struct op *op, struct mover *mover, bool forces, struct import_report *report)
{
	uint64_t differences = report->counts[IMPORT_DIFFERENCES];
	if (mover->user.state != LIVES_FOLLOWED)
		return op_fail(op, ERR_INVALID, "the user still lives on the old server");
	TRY(follow(op, mover, false, report));
	if (forces)
		report->counts[IMPORT_DIFFERENCES] = differences;
	if (report->counts[IMPORT_DIFFERENCES] > differences)
		return op_fail(op, ERR_INVALID,
			"some mail is left on the old server; --force gives it up");
	return unmark(op, mover);
}

static struct error *act(struct op *op, struct mover *mover, struct move_request *request,
	struct import_report *report)
{
	TRY(find_user(op, mover, request->address));
	const enum move_action action = request->order.action;
	bool may_create = action == MOVE_MARK || action == MOVE_RUN || action == MOVE_COPY;
	if (!mover->user.has_user && !may_create)
		return op_fail(op, ERR_NOT_FOUND, "no such user");
	request->is_skipped = !applies(mover, request);
	if (request->is_skipped)
		return NULL;
	if (action == MOVE_UNMARK)
		return unmark(op, mover);
	if (action == MOVE_MARK) {
		struct error *err = mark(op, mover, request->address);
		request->is_skipped = request->is_of_domain && err && err->kind == ERR_INVALID;
		if (request->is_skipped)
			import_note(op, report, IMPORT_THERE, SLICE_FMT " stays here: %s",
				SLICE_ARG(request->address), err->message);
		return request->is_skipped ? NULL : err;
	}
	TRY(prepare_login(op, mover,
		mover->user.state == LIVES_FOLLOWED ? mover->record.excluded
						    : request->order.excluded));
	if (action == MOVE_DRY_RUN)
		return dry_run(op, mover, request, report);
	if (action == MOVE_FOLLOW)
		return follow(op, mover, false, report);
	return action == MOVE_FINISH ? finish(op, mover, request->order.forces, report)
				     : run_move(op, mover, request, report);
}

struct error *move_user(struct op *op, struct move_request *request, struct import_report *report)
{
	struct mover mover = {.config = request->config,
		.source = {.request = &mover.login,
			.config = {.goes_on = request->config.goes_on,
				.context = request->config.context}},
		.report = {.tell = note_difference, .context = &mover},
		.differences = buf_heap(),
		.room = request->room,
		.notes = buf_heap(),
		.positions = buf_heap()};
	const enum actor_kind kind = op->actor.kind;
	/* The server is the actor, because undo skips the server's changes and so cannot dismantle
	 * the copy. */
	op->actor.kind = ACTOR_SERVER;
	arena_init(&mover.source.arena);
	struct error *err = act(op, &mover, request, report);
	op->actor.kind = kind;
	request->has_stopped_at_differences = mover.has_stopped_at_differences;
	report->counts[IMPORT_ADDED] += mover.report.counts[IMPORT_ADDED];
	report->counts[IMPORT_BYTES] += mover.report.counts[IMPORT_BYTES];
	source_close(&mover.source);
	source_forget_password(&mover.source);
	arena_done(&mover.source.arena);
	hash_map_done(&mover.rebuilt);
	hash_map_free_values(&mover.settled, free);
	buf_done(&mover.notes);
	hash_map_done(&mover.listed);
	buf_done(&mover.differences);
	buf_done(&mover.positions);
	return err;
}
