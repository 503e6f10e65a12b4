/* Runs the steps of an undo in order, and builds its report. */

#include "mail/undo/undo.h"

#include <stdarg.h>

#include "base/clock.h"
#include "base/time_text.h"
#include "mail/store/account/mover.h"
#include "mail/undo/actors.h"
#include "mail/undo/internal.h"

const char *const undo_count_names[] = {
	"restored", "moved", "flags", "folders", "rights", "kept", "lost", "withheld", NULL};
const char *const undo_line_names[] = {"change", "grant", "kept", "lost", NULL};

void undo_add_line(struct undoing *u, enum undo_line_kind kind, const char *format, ...)
{
	struct undo_report *report = u->report;
	if (report->lines_of[kind]++ >= UNDO_LINES_MAX && kind != LINE_GRANT)
		return;
	va_list arguments;
	va_start(arguments, format);
	const char *text = arena_vprintf(report->arena, format, arguments);
	va_end(arguments);
	*ARENA_PUSH(report->arena, report->lines, report->line_count) =
		(struct undo_line){kind, text};
}

static const char *time_text(struct arena *arena, uint64_t at_us)
{
	return time_text_utc(arena, "%Y-%m-%d %H:%M:%S UTC", (int64_t)(at_us / US_PER_S));
}

void undo_add_kept(struct op *op, struct undoing *u, const char *what, const struct author *later)
{
	u->report->counts[UNDO_KEPT]++;
	undo_add_line(u, LINE_KEPT, "%s: changed later, at %s, by %s", what,
		time_text(&op->arena, later->modseq), actor_text(&op->arena, &later->actor));
}

struct error *undo_go_on(struct op *op, struct undoing *u, size_t rows)
{
	const struct undo_request *request = u->history.request;
	if (request->pace && !request->pace(request->pace_context, rows))
		return op_fail(op, ERR_CANCELLED, "the task is stopping");
	return u->is_preview ? NULL : history_catch_up(op, &u->history);
}

static void report_limits(struct op *op, struct undoing *u)
{
	const struct history *history = &u->history;
	u->report->counts[UNDO_LOST] += (history->known_from != 0) + history->unrecorded;
	if (history->known_from)
		undo_add_line(u, LINE_LOST, "the log does not have every change from before %s",
			time_text(&op->arena, history->known_from));
	if (history->unrecorded)
		undo_add_line(u, LINE_LOST,
			"an earlier release made %s without recording the actor or the former "
			"state",
			count_text(&op->arena, history->unrecorded, "change"));
}

static struct error *run(struct op *op, struct undoing *u)
{
	report_limits(op, u);
	const char *code = undo_grant_code(op, u);
	if (code)
		u->report->grant_code = arena_printf(u->report->arena, "%s", code);
	TRY(undo_folders(op, u));
	TRY(undo_revoke_rights(op, u));
	TRY(undo_messages(op, u));
	/* The confirmation code still applies here, because later changes can only shorten the list
	 * of grants that it stands for. */
	return undo_grant_rights(
		op, u, code && slice_equal(u->history.request->grant_code, slice_from_cstr(code)));
}

static struct error *load_and_run(struct op *op, struct mail_store *store,
	struct account_id account, const struct undo_request *request, struct undoing *u)
{
	TRY(account_require_unlocked(op, store, account));
	struct error *err = history_load(op, store, account, request, &u->history);
	if (!err)
		err = run(op, u);
	history_done(&u->history);
	return err;
}

struct error *account_undo_preview(struct op *op, struct mail_store *store,
	struct account_id account, const struct undo_request *request, struct undo_report *report)
{
	AUTO_OP(preview, "undo preview");
	struct undoing u = {.report = report, .is_preview = true};
	preview.deadline_ns = op->deadline_ns;
	return op_error_copy(op, load_and_run(&preview, store, account, request, &u));
}

struct error *account_undo(struct op *op, struct mail_store *store, struct account_id account,
	const struct undo_request *request, struct undo_report *report)
{
	AUTO_OP(undo, "undo");
	struct undoing u = {.report = report};
	undo.actor = (struct actor){.kind = ACTOR_UNDO, .name = op->actor.name};
	return op_error_copy(op, load_and_run(&undo, store, account, request, &u));
}
