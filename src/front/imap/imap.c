/* The IMAP settings and the command dispatcher. The dispatcher checks the session's state and its
 * rights to the selected mailbox, calls the command's handler, reports other sessions' changes, and
 * writes the tagged response. A handler with more to do is called again in a later step. NO tells a
 * client that nothing was done, so the session is closed instead if a failed command may have added
 * messages, or has committed a part of its changes. */

#include "front/imap/imap.h"

#include <stdlib.h>

#include "base/crash.h"
#include "users/access/sharing.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/metric.h"
#include "front/imap/imap_limit.h"
#include "front/imap/imap_live.h"
#include "front/imap/cmd/imap_metadata.h"
#include "front/imap/cmd/imap_notify.h"
#include "front/imap/imap_private.h"
#include "search/query/sort_blocks.h"
#include "net/session/handover.h"
#include "net/session/watch.h"
#include "front/imap/stale_copies.h"
#include "front/imap/imap_backlog.h"

METRIC_COUNTER(imap_commands, "imap_commands_total", "IMAP commands executed");
METRIC_COUNTER(imap_failures, "imap_failures_total", "IMAP commands answered with NO or BAD");

/* The largest value of imap.max_line. */
#define LINE_BYTES_MAX MIB(1)

static uint64_t idle_timeout_ms;
static uint64_t unknown_idle_timeout_ms;
static bool allows_stale_copies = true;

/* clang-format off */
const struct setting imap_settings[] = {
	{"imap.max_line", SETTING_BYTES, &imap_limits.line_bytes, .default_value = "64 KiB", .min = KIB(8), .max = LINE_BYTES_MAX, .reloadable = true,
		.help = "Maximum length of an IMAP command, excluding the message of an APPEND."},
	{"imap.risk_stale_mailboxes", SETTING_BOOL, &allows_stale_copies, .default_value = "no", .reloadable = true,
		.help = "Serve an account read-only from this data centre's copy while its home is unreachable. The copy may be older than what a client has seen, and clients such as mbsync then delete their copies of the newer mail. With no, IMAP answers [UNAVAILABLE]."},
	{"imap.max_message", SETTING_BYTES, &imap_limits.message_bytes, .default_value = "50 MiB", .min = KIB(64), .max = MIB(1024), .reloadable = true,
		.help = "Maximum message size for APPEND (APPENDLIMIT)."},
	{"imap.max_append", SETTING_BYTES, &imap_limits.append_bytes, .default_value = "100 MiB", .min = KIB(64), .max = MIB(4096), .reloadable = true,
		.help = "Maximum total size of one APPEND with several messages or parts."},
	{"imap.message_limit", SETTING_NUMBER, &imap_message_limit, .default_value = "0", .max = UINT32_MAX,
		.help = "Maximum messages per IMAP command, advertised as MESSAGELIMIT (RFC 9738). 0 means unlimited."},
	{"imap.progress_interval", SETTING_DURATION, &imap_progress_interval_ms, .default_value = "10 s", .min = 1, .max = 3600 * 1000, .reloadable = true,
		.help = "Interval between INPROGRESS responses during a long SEARCH, SORT, THREAD, COPY or MOVE."},
	{"imap.sort_cache", SETTING_BYTES, &sort_block_cache_bytes, .default_value = "32 MiB", .min = 0, .max = MIB(1048576),
		.help = "Size of the cache for sort and thread keys."},
	{"imap.metadata_value", SETTING_BYTES, &metadata_limits.value_bytes, .default_value = "8 KiB", .min = KIB(1), .max = KIB(64), .reloadable = true,
		.help = "Maximum size of one METADATA value."},
	{"imap.metadata_entries", SETTING_NUMBER, &metadata_limits.entries, .default_value = "100", .min = 10, .max = 1000, .reloadable = true,
		.help = "Maximum METADATA entries per mailbox, and per account outside its mailboxes."},
	{"imap.metadata_account", SETTING_BYTES, &metadata_limits.account_bytes, .default_value = "256 KiB", .min = KIB(16), .max = MIB(4), .reloadable = true,
		.help = "Maximum total METADATA per account. It is held in memory while the account is in use."},
	{"imap.admin_contact", SETTING_TEXT, &imap_server_admin, .default_value = "",
		.help = "URI for contacting the administrator, returned as the METADATA entry /shared/admin."},
	{"imap.comment", SETTING_TEXT, &imap_server_comment, .default_value = "",
		.help = "Text returned as the METADATA entry /shared/comment."},
	{"imap.hidden_capabilities", SETTING_WORDS, &imap_hidden_capabilities, .default_value = "UIDONLY", .reloadable = true, .check = imap_check_hidden_capabilities,
		.help = "Capabilities that CAPABILITY and ENABLE leave out, for clients that misuse them. Keep UIDONLY in the list, or Outlook gets no mail."},
	{"imap.separator", SETTING_CHOICE, &naming_config.separator, .default_value = "slash", .choices = (const char *const[]){"slash", "dot", NULL},
		.help = "The hierarchy separator that IMAP clients and Sieve scripts use in folder names."},
	{"imap.inbox_prefix", SETTING_BOOL, &naming_config.has_inbox_prefix, .default_value = "no",
		.help = "IMAP clients and Sieve scripts see a user's own folders below INBOX, as in INBOX.Sent."},
	{"imap.other_users", SETTING_TEXT, &sharing_config.other_users_root, .default_value = "Other Users",
		.help = "Namespace for mailboxes shared by other users. Empty disables sharing (ACL)."},
	{"imap.shared_account", SETTING_TEXT, &sharing_config.shared_account, .default_value = "",
		.help = "Address of an account whose mailboxes form the shared namespace and may be shared with anyone."},
	{"imap.shared_name", SETTING_TEXT, &sharing_config.shared_root, .default_value = "Shared",
		.help = "Namespace for the mailboxes of imap.shared_account."},
	{"imap.acl_anyone", SETTING_BOOL, &sharing_config.allows_anyone, .default_value = "no",
		.help = "Allow every user to share mailboxes with \"anyone\"."},
	{"imap.acl_within_domain", SETTING_BOOL, &sharing_config.is_within_domain, .default_value = "no",
		.help = "Confine sharing to the owner's domain, also for existing ACL entries and in JMAP. imap.shared_account is exempt."},
	{"imap.unauthenticate", SETTING_BOOL, &imap_unauthenticate_is_offered, .default_value = "yes",
		.help = "Allow UNAUTHENTICATE, so that one connection can serve several users in turn. Do not enable it behind a proxy that restricts who may log in."},
	{"imap.idle_timeout", SETTING_DURATION, &idle_timeout_ms, .default_value = "31 min", .min = 60 * 1000, .max = UINT64_C(24) * 3600 * 1000,
		.help = "Idle timeout after login. RFC 9051 requires at least 30 minutes."},
	{"imap.unknown_idle_timeout", SETTING_DURATION, &unknown_idle_timeout_ms, .default_value = "1 min", .min = 1000, .max = UINT64_C(3600) * 1000,
		.help = "Idle timeout before login."},
	{},
};
/* clang-format on */

void imap_account_changed(void *context, struct account_id account)
{
	watch_wake(ID_SLICE(account));
}

static struct imap_session *begin_step(struct session *session)
{
	struct imap_session *imap = session_state(session);
	imap->session = session;
	imap->out = session_output(session);
	imap->next_step = STEP_DONE;
	return imap;
}

bool imap_refuses_copies(void)
{
	return !allows_stale_copies;
}

static enum step greet(struct op *op, struct session *session)
{
	struct imap_session *imap = begin_step(session);
	struct imap_context *context = session_context(session);
	imap->store = context->store;
	imap->accounts = context->accounts;
	imap->search = context->search;
	imap->state = IMAP_NOT_AUTHED;
	buf_append(imap->out, SLICE("* OK [CAPABILITY "));
	imap_write_capabilities(imap);
	buf_append(imap->out, SLICE("] Holdfast ready\r\n"));
	return STEP_DONE;
}

/* Returns why the command cannot run now, or NULL. */
static const char *refusal(
	const struct imap_session *imap, const struct imap_command *row, unsigned flags)
{
	if (!row)
		return "Unknown command";
	if (flags & COMMAND_TOO_BIG)
		return "The command is too long";
	if (row->states & imap->state)
		return NULL;
	switch (imap->state) {
	case IMAP_NOT_AUTHED:
		return "Log in first";
	case IMAP_AUTHED:
		return row->states == IMAP_NOT_AUTHED ? "Already logged in"
						      : "Select a mailbox first";
	case IMAP_SELECTED:
	default:
		return row->states == IMAP_NOT_AUTHED ? "Already logged in"
						      : "Not allowed while a mailbox is selected";
	}
}

/* Reports other sessions' changes, after the command's own data and before its tagged response. */
static struct error *finish(
	struct op *op, struct imap_session *imap, const struct imap_command *row, bool is_uid)
{
	struct error *left =
		imap->notify && imap_notify_has_left(imap) ? imap_notify_report(op, imap) : NULL;
	/* The command has succeeded, so only log this. The changes are reported later. */
	if (left)
		log_warn(op, "imap-notify-failed", FIELD_ERROR(op, left));
	if (row->flags & IMAP_NO_UPDATE || imap->state == IMAP_NOT_AUTHED)
		return NULL;
	TRY(imap_metadata_report(op, imap));
	if (imap->state != IMAP_SELECTED || (imap->is_idle && imap_notify_silences_idle(imap)))
		return NULL;
	bool may_expunge = is_uid || !(row->flags & IMAP_KEEPS_SEQUENCE);
	TRY(imap_sync(op, imap, may_expunge));
	/* The command may have returned MODSEQs above those of changes that are not yet reported,
	 * so tell the client up to which MODSEQ it is current (RFC 7162 3.2). */
	if (imap->state == IMAP_SELECTED && imap->has_condstore &&
		(imap->view->is_behind || imap->view->flags_reported_to))
		imap_write_highest_modseq(imap, "Some changes are not yet reported");
	return NULL;
}

/* Responds to a failed command. NO to a FETCH tells a client that the message cannot be fetched.
 * That is true of a message that is damaged or needs too much memory. During an outage it is not,
 * so the session is closed instead. */
static void fail(struct op *op, struct imap_session *imap, const struct imap_command *row,
	const struct imap_args *args, const struct error *err)
{
	if (row->handler == imap_fetch && error_is_outage(err) && !memory_refusal(err)) {
		imap_write_outage(op, imap, err);
		imap->next_step = STEP_CLOSE;
	} else {
		imap_write_error(op, imap, args, err);
	}
}

static void answer(struct op *op, struct imap_session *imap, const struct imap_command *row,
	struct imap_args *args, struct error *err)
{
	bool leaves = row->flags & IMAP_ENDS_BY_ITSELF;
	if (err)
		args->no_text = imap_explain_refusal(op, imap, row, err);
	struct error *sync_err = args->is_bad ? NULL : finish(op, imap, row, args->is_uid);
	if (sync_err) {
		log_warn(op, "imap-sync-failed", FIELD_ERROR(op, sync_err));
		/* A failed update fails only a read-only command. Any other command has committed
		 * its change, and a client that got NO would repeat it and duplicate mail. An IDLE
		 * has begun regardless, and responds when it ends. */
		if (!err && !leaves && (row->flags & IMAP_IS_READ_ONLY))
			err = sync_err;
	}
	imap_limit_report(op, imap, args, !err);
	if (err) {
		metric_add(&imap_failures, 1);
		fail(op, imap, row, args, err);
	} else if (!leaves) {
		imap_write_ok(imap, args, row->name);
	}
}

/* A command that changes many messages gets a new deadline with each commit. */
struct renewal {
	struct op_progress watcher;
	struct op *op;
	struct session *session;
	bool has_progressed;
};

static void renew_deadline(struct op_progress *watcher, uint64_t done)
{
	struct renewal *renewal = (struct renewal *)watcher;
	renewal->has_progressed = true;
	if (!session_is_gone(renewal->session))
		renewal->op->deadline_ns = command_deadline_ns();
}

static enum step run(struct op *op, struct imap_session *imap, struct command *command,
	const struct imap_command *row, struct imap_args *args)
{
	args->wants_more = false;
	op->allows_stale_read = row->flags & IMAP_IS_READ_ONLY;
	op->accepts_cached_head = false;
	op->refuses_copies = imap_refuses_copies();
	struct renewal renewal = {{renew_deadline}, op, imap->session, false};
	op->watcher = &renewal.watcher;
	struct error *err = row->handler(op, imap, args);
	op->watcher = NULL;
	if (!err && args->wants_more) {
		command->cursor = args;
		if (row->flags & IMAP_TRIES_SIGN_IN)
			command->lane = LANE_AUTH;
		return STEP_MORE;
	}
	/* If the command may have changed something, the session is closed, because NO would mean
	 * "not done". Without a tagged response the client has to resynchronise. */
	const bool may_write = imap->state != IMAP_NOT_AUTHED && !(row->flags & IMAP_IS_READ_ONLY);
	const bool is_uncertain = may_write && err && err->kind == ERR_UNCERTAIN;
	const bool may_be_done = is_uncertain || (err && renewal.has_progressed &&
							 !(row->flags & IMAP_ADDS_MESSAGES));
	if (may_be_done) {
		metric_add(&imap_failures, 1);
		imap_write_uncertain(op, imap, err);
		return STEP_CLOSE;
	}
	answer(op, imap, row, args, err);
	return imap->next_step;
}

static void refuse(
	struct imap_session *imap, const struct imap_args *args, unsigned flags, const char *reason)
{
	metric_add(&imap_failures, 1);
	if (flags & IMAP_COMMAND_MESSAGE_TOO_BIG && imap->state != IMAP_NOT_AUTHED) {
		buf_append(imap->out, args->tag);
		buf_append(imap->out, SLICE(" NO [TOOBIG] The message is too large\r\n"));
		return;
	}
	imap_write_bad(imap, args->tag, reason);
}

/* RFC 9586 3: with UIDONLY, commands must name messages by UID. Plain EXPUNGE names none. */
static bool needs_uids(const struct imap_session *imap, const struct imap_command *row,
	const struct imap_args *args)
{
	return imap->has_uidonly && !args->is_uid && (row->flags & IMAP_HAS_UID_FORM) &&
	       row->handler != imap_expunge;
}

static enum step execute(struct op *op, struct session *session, struct command *command)
{
	struct imap_session *imap = begin_step(session);
	const struct imap_command *row = command->row;
	/* Inside a literal no error response can be sent, so the session is closed. The failure is
	 * logged. */
	if (imap->backlog && imap_backlog_send(op, imap))
		return STEP_CLOSE;
	if (imap->backlog)
		return STEP_MORE;
	if (command->cursor) {
		/* The rights may have changed since the previous step. */
		struct error *err = imap_refresh_rights(op, imap);
		if (imap->next_step == STEP_CLOSE)
			return STEP_CLOSE;
		if (!err)
			return run(op, imap, command, row, command->cursor);
		fail(op, imap, row, command->cursor, err);
		return imap->next_step;
	}

	metric_add(&imap_commands, 1);
	struct imap_args *args = ARENA_NEW(&op->arena, struct imap_args);
	struct slice name;
	if (!imap_args_begin(command->line, args, &name)) {
		imap_write_bad(imap, args->tag, "Expected a tag, a space and a command name");
		return STEP_DONE;
	}
	args->bodies = command->bodies;
	args->body_count = command->body_count;
	args->has_utf8 = imap_speaks_utf8(imap);
	args->has_fuzzy = search_has_words(imap->search);
	const char *reason = refusal(imap, row, command->flags);
	if (!reason && needs_uids(imap, row, args))
		reason = "[UIDREQUIRED] Use UIDs instead of sequence numbers";
	if (reason) {
		refuse(imap, args, command->flags, reason);
		return STEP_DONE;
	}
	crash_context.command = row->name.ptr;
	op->name = arena_printf(&op->arena, "imap " SLICE_FMT, SLICE_ARG(row->name));
	/* A command that deselects needs no rights, except CLOSE, which expunges. */
	bool leaves = (row->flags & IMAP_NO_UPDATE) && row->handler != imap_close;
	struct error *err = leaves ? NULL : imap_refresh_rights(op, imap);
	if (imap->next_step == STEP_CLOSE)
		return STEP_CLOSE;
	if (err) {
		fail(op, imap, row, args, err);
		return imap->next_step;
	}
	/* CLOSE skips this check: if the mailbox became writable here, a CLOSE that was sent for a
	 * read-only mailbox would expunge. */
	if (!(row->flags & IMAP_NO_UPDATE))
		imap_notice_home(op, imap);
	return run(op, imap, command, row, args);
}

/* The account has changed. A client in IDLE or with NOTIFY gets the update now, and others with
 * their next command. */
static enum step woken(struct op *op, struct session *session)
{
	struct imap_session *imap = begin_step(session);
	bool may_expunge;
	struct error *err = NULL;
	op->refuses_copies = imap_refuses_copies();
	bool tells_selected = imap_notify_reports_selected(imap, &may_expunge) ||
			      (imap->is_idle && !imap_notify_silences_idle(imap));
	if (tells_selected && imap->state == IMAP_SELECTED)
		err = imap_sync(op, imap, may_expunge || imap->is_idle);
	if (!err && imap->notify)
		err = imap_notify_report(op, imap);
	if (!err)
		err = imap_metadata_report(op, imap);
	if (err)
		log_warn(op, "imap-idle-sync-failed", FIELD_ERROR(op, err));
	return imap->next_step;
}

static void closed(struct op *op, struct session *session)
{
	struct imap_session *imap = session_state(session);
	imap_backlog_drop(imap);
	imap_live_end(imap);
	imap_view_free(imap->view);
	imap->view = NULL;
	imap_free_dialog(imap);
	imap_notify_free(imap->notify);
	imap->notify = NULL;
}

const struct protocol imap_protocol = {
	.name = "imap",
	.framer_size = sizeof(struct imap_framer),
	.state_size = sizeof(struct imap_session),
	.feed = imap_framer_feed,
	.spools_when_signed_in = true,
	.max_input = LINE_BYTES_MAX + KIB(64),
	.greet = greet,
	.greet_lane = LANE_QUICK,
	.execute = execute,
	.woken = woken,
	.woken_lane = LANE_STORE,
	.closed = closed,
	.say_busy = SLICE_INIT("* BYE [UNAVAILABLE] Too many connections\r\n"),
	.say_idle = SLICE_INIT("* BYE Idle timeout\r\n"),
	.say_shutdown = SLICE_INIT("* BYE [UNAVAILABLE] The server is stopping\r\n"),
	.say_expired = SLICE_INIT("* BYE [EXPIRED] The login has expired, log in again\r\n"),
	.say_disconnected = SLICE_INIT("* BYE Disconnected by the administrator\r\n"),
	.say_too_big = SLICE_INIT("* BYE The line is too long\r\n"),
	.idle_timeout_ms = &idle_timeout_ms,
	.unknown_idle_timeout_ms = &unknown_idle_timeout_ms,
};
