/* The commands COPY and MOVE. */

#include "users/access/messages.h"
#include "front/imap/imap_limit.h"
#include "mail/store/mailbox.h"

struct copy_args {
	struct uid_set uids;
	struct slice path;
};

static struct error *parse_copy(struct op *op, struct imap_session *session, struct imap_args *args,
	struct copy_args *ret_copy)
{
	struct imap_sequence messages;
	TRY(imap_space(op, args));
	TRY(imap_sequence(op, args, &messages));
	TRY(imap_space(op, args));
	TRY(imap_mailbox(op, args, &ret_copy->path));
	TRY(imap_end(op, args));
	return imap_view_uids(op, args, session->view, &messages, args->is_uid, &ret_copy->uids);
}

static void print_numbers(struct op *op, struct buf *out, const uint32_t *numbers, size_t count)
{
	struct uid_set set;
	uid_set_init(&set, &op->arena);
	for (size_t i = 0; i < count; i++)
		uid_set_add(&set, numbers[i]);
	uid_set_print(&set, out);
}

/* Returns "COPYUID validity from to". Both sets ascend, so their n-th members correspond. */
static struct slice copyuid(struct op *op, const struct copy_result *result)
{
	struct buf code = buf_in(&op->arena);
	buf_printf(&code, "COPYUID %u ", result->uidvalidity);
	print_numbers(op, &code, result->from, result->count);
	buf_append_char(&code, ' ');
	print_numbers(op, &code, result->to, result->count);
	return buf_as_slice(&code);
}

static struct error *find_target(struct op *op, struct imap_session *session,
	struct imap_args *args, struct slice path, struct imap_found *ret_target)
{
	struct error *err = imap_find(op, session, path, ACCESS_APPEND, ret_target);
	if (err && err->kind == ERR_NOT_FOUND)
		args->no_code = SLICE("TRYCREATE");
	return err;
}

/* RFC 4315 3: no COPYUID for a client that may not select the target. */
static bool may_know_uids(const struct imap_found *target)
{
	return access_allows(&target->access, ACCESS_READ);
}

/* Sends progress responses during a long COPY or MOVE, which runs as a single step. */
struct reporter {
	struct op_progress watcher, *outer;
	struct imap_session *session;
	const struct imap_args *args;
	struct imap_progress progress;
	uint64_t goal;
};

static void report_progress(struct op_progress *watcher, uint64_t done)
{
	struct reporter *reporter = (struct reporter *)watcher;
	struct imap_session *session = reporter->session;
	reporter->outer->part_done(reporter->outer, done);
	imap_progress_report(session, reporter->args, &reporter->progress, done, reporter->goal);
	session_flush(session->session);
}

static struct error *copy_or_move(struct op *op, struct imap_session *session,
	const struct imap_args *args, const struct uid_set *uids, const struct imap_found *target,
	enum access_copy_kind kind, struct copy_result *result)
{
	struct reporter reporter = {.watcher.part_done = report_progress,
		.outer = op->watcher,
		.session = session,
		.args = args,
		.goal = uid_set_size(uids)};
	imap_progress_begin(&reporter.progress);
	op->watcher = &reporter.watcher;
	struct error *err = access_copy(op, imap_principal(session), &session->selected, uids,
		&target->access, kind, result);
	op->watcher = reporter.outer;
	return err;
}

static struct error *note_quota(struct imap_args *args, struct error *err)
{
	if (err && err->kind == ERR_LIMIT)
		args->no_code = SLICE("OVERQUOTA");
	return err;
}

static struct error *check_all(
	struct op *op, struct imap_args *args, const struct copy_args *copy, size_t done)
{
	if (args->is_uid || done == uid_set_size(&copy->uids))
		return NULL;
	args->no_code = SLICE("EXPUNGEISSUED");
	return op_fail(op, ERR_NOT_FOUND, "Some of the messages no longer exist");
}

/* COPY (RFC 9051 6.4.7) */
IMAP_HANDLER(imap_copy)
{
	struct copy_args copy;
	struct imap_found target;
	struct copy_result result = {0};
	TRY(parse_copy(op, session, args, &copy));
	TRY(find_target(op, session, args, copy.path, &target));
	if (uid_set_is_empty(&copy.uids))
		return NULL;
	TRY(imap_limit_check(op, args, uid_set_size(&copy.uids), &copy.uids));
	/* With sequence numbers, all messages are copied or none (RFC 9051 6.4.7). With UIDs, a
	 * message that is gone is skipped. */
	enum access_copy_kind kind = args->is_uid ? ACCESS_COPY_EXISTING : ACCESS_COPY_ALL;
	struct error *err = copy_or_move(op, session, args, &copy.uids, &target, kind, &result);
	if (result.is_refused)
		args->no_code = SLICE("EXPUNGEISSUED");
	TRY(note_quota(args, err));
	if (result.count && may_know_uids(&target))
		args->ok_code = copyuid(op, &result);
	return NULL;
}

/* RFC 6851 4.4: HIGHESTMODSEQ follows the EXPUNGE responses, also after a partial move. */
static void report_modseq(struct op *op, struct imap_session *session)
{
	if (session->has_condstore && imap_sync_done(op, session))
		imap_write_highest_modseq(session, "Moved");
}

/* MOVE (RFC 9051 6.4.8): COPYUID comes untagged, before the EXPUNGE lines (RFC 6851 4.3). */
IMAP_HANDLER(imap_move)
{
	struct copy_args copy;
	struct imap_found target;
	struct copy_result result = {0};
	TRY(parse_copy(op, session, args, &copy));
	TRY(access_check(op, &session->selected, ACCESS_REMOVE));
	TRY(find_target(op, session, args, copy.path, &target));
	if (uid_set_is_empty(&copy.uids))
		return NULL;
	imap_limit_keep(op, args, &copy.uids);
	struct error *err =
		copy_or_move(op, session, args, &copy.uids, &target, ACCESS_MOVE, &result);
	/* Report the messages that have moved, even if the rest failed. */
	if (result.count && may_know_uids(&target)) {
		struct slice code = copyuid(op, &result);
		buf_printf(session->out, "* OK [" SLICE_FMT "] Moved\r\n", SLICE_ARG(code));
	}
	if (result.count)
		report_modseq(op, session);
	/* A partial move counts as uncertain, because NO would tell the client that no message has
	 * moved. */
	if (err && result.count)
		return error_reclassify(err, ERR_UNCERTAIN);
	TRY(note_quota(args, err));
	return check_all(op, args, &copy, result.count);
}
