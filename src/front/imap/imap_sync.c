/* Tells a client what has changed in its selected mailbox. No events are queued for a session. Its
 * view is the snapshot that the client knows; an update compares that with the current snapshot,
 * writes the differences, and moves the view. Expunges are written first, because they are numbered
 * by the old view. While a command forbids them, the view normally stays where it is, and the other
 * changes wait too. */

#include "base/log.h"
#include "format/imap/imap_string.h"
#include "front/imap/imap_live.h"
#include "front/imap/cmd/imap_notify.h"
#include "front/imap/imap_private.h"
#include "mail/store/messages/keywords.h"

static const struct {
	uint16_t flag;
	struct slice name;
} flag_names[] = {
	{FLAG_ANSWERED, SLICE_INIT("\\Answered")},
	{FLAG_FLAGGED, SLICE_INIT("\\Flagged")},
	{FLAG_DELETED, SLICE_INIT("\\Deleted")},
	{FLAG_SEEN, SLICE_INIT("\\Seen")},
	{FLAG_DRAFT, SLICE_INIT("\\Draft")},
};

static void write_word(struct buf *out, struct slice word, bool *first)
{
	if (!*first)
		buf_append_char(out, ' ');
	*first = false;
	buf_append(out, word);
}

void imap_write_flags(struct imap_session *session, const struct snapshot *snapshot,
	const struct snapshot_message *message)
{
	struct buf *out = session->out;
	bool first = true;
	buf_append(out, SLICE("FLAGS ("));
	for (size_t i = 0; i < ARRAY_SIZE(flag_names); i++)
		if (message->flags & flag_names[i].flag)
			write_word(out, flag_names[i].name, &first);
	if (uid_set_contains(&session->view->recent, message->uid))
		write_word(out, SLICE("\\Recent"), &first);
	const struct keyword_set *keywords = snapshot_keywords(snapshot, message);
	const struct keyword_names *names = snapshot_keyword_names(snapshot);
	if (!keywords || keyword_set_is_empty(keywords)) {
		buf_append_char(out, ')');
		return;
	}
	for (unsigned bit = 0; bit < names->count; bit++)
		if (keyword_set_has(keywords, bit))
			write_word(out, names->names[bit], &first);
	buf_append_char(out, ')');
}

void imap_write_fetch_start(struct imap_session *session, uint32_t sequence, uint32_t uid)
{
	struct buf *out = session->out;
	buf_append(out, SLICE("* "));
	buf_decimal(out, session->has_uidonly ? uid : sequence);
	buf_append(out, session->has_uidonly ? SLICE(" UIDFETCH (") : SLICE(" FETCH ("));
}

void imap_write_uid(struct imap_session *session, uint32_t uid)
{
	buf_append(session->out, SLICE("UID "));
	buf_decimal(session->out, uid);
}

void imap_write_modseq(struct imap_session *session, uint64_t modseq)
{
	buf_append(session->out, SLICE("MODSEQ ("));
	buf_decimal(session->out, modseq);
	buf_append_char(session->out, ')');
}

void imap_write_flag_fetch(struct imap_session *session, const struct snapshot *snapshot,
	uint32_t sequence, const struct snapshot_message *message, bool with_uid)
{
	struct buf *out = session->out;
	imap_write_fetch_start(session, sequence, message->uid);
	if (imap_names_uid(session, with_uid)) {
		imap_write_uid(session, message->uid);
		buf_append_char(out, ' ');
	}
	imap_write_flags(session, snapshot, message);
	if (session->has_condstore) {
		buf_append_char(out, ' ');
		imap_write_modseq(session, message->modseq);
	}
	buf_append(out, SLICE(")\r\n"));
}

void imap_write_uid_set(struct imap_session *session, const struct uid_set *uids)
{
	uid_set_print(uids, session->out);
}

static void write_expunges(struct imap_session *session, const struct uid_set *expunged)
{
	if (uid_set_is_empty(expunged))
		return;
	if (session->has_qresync || session->has_uidonly) {
		buf_append(session->out, SLICE("* VANISHED "));
		imap_write_uid_set(session, expunged);
		buf_append(session->out, SLICE("\r\n"));
		return;
	}
	/* Highest first, so that an expunge does not shift the numbers still to be reported. */
	for (size_t i = expunged->count; i-- > 0;) {
		const struct uid_range *range = &expunged->ranges[i];
		for (uint32_t uid = range->last; uid && uid >= range->first; uid--)
			buf_printf(session->out, "* %u EXPUNGE\r\n",
				imap_view_sequence(session->view, uid));
	}
}

static void write_counts(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct snapshot_difference *difference)
{
	if (!uid_set_is_empty(&difference->added)) {
		imap_recent_take(op, session, now, difference->added.ranges[0].first);
		buf_printf(session->out, "* %u EXISTS\r\n", snapshot_count(now));
		imap_recent_write(session, now, false);
	} else if (!uid_set_is_empty(&difference->expunged)) {
		imap_recent_write(session, now, true);
	}
}

static void hold_back(
	struct imap_view *view, const struct uid_set *changed, const struct uid_set *told)
{
	struct uid_cursor cursor = {0};
	uint32_t uid;
	while (!view->flags_reported_to && uid_cursor_next(changed, &cursor, &uid))
		if (!told || !uid_set_contains(told, uid))
			view->flags_reported_to = snapshot_highest_modseq(view->shown);
}

void imap_report_held_back(struct imap_session *session)
{
	const struct snapshot *shown = session->view->shown;
	uint64_t from = session->view->flags_reported_to;
	session->view->flags_reported_to = 0;
	for (uint32_t i = 0; from && i < snapshot_count(shown); i++) {
		struct snapshot_message message = snapshot_at(shown, i);
		if (message.modseq > from)
			imap_write_flag_fetch(session, shown, i + 1, &message, true);
	}
}

static void write_changed(struct imap_session *session, const struct snapshot *now,
	const struct uid_set *changed, const struct uid_set *told)
{
	struct uid_cursor cursor = {0};
	uint32_t uid;
	if (session->unwanted_events & NOTIFY_FLAG_CHANGE) {
		hold_back(session->view, changed, told);
		return;
	}
	while (uid_cursor_next(changed, &cursor, &uid)) {
		uint32_t position;
		struct snapshot_message message;
		if ((told && uid_set_contains(told, uid)) ||
			!snapshot_find(now, uid, &position, &message))
			continue;
		/* RFC 5465 5.1: with NOTIFY, include the UID. */
		imap_write_flag_fetch(
			session, now, position + 1, &message, session->notify != NULL);
	}
}

/* Ends the session, because the mailbox was deleted (RFC 2180 3.3), or a takeover replaced it by
 * one with a new id. */
static struct error *leave_deleted(struct imap_session *session)
{
	buf_append(session->out, SLICE("* BYE The selected mailbox was deleted or replaced\r\n"));
	imap_leave_mailbox(session);
	session->next_step = STEP_CLOSE;
	return NULL;
}

static bool is_renewed(const struct imap_session *session, const struct snapshot *now)
{
	return snapshot_uidvalidity(now) != snapshot_uidvalidity(session->view->shown);
}

/* UIDs must not change during a session (RFC 9051 2.3.1.1), so the client has to select again. */
static struct error *leave_renewed(struct imap_session *session)
{
	buf_append(session->out,
		SLICE("* BYE The UIDVALIDITY of the selected mailbox has changed\r\n"));
	imap_leave_mailbox(session);
	session->next_step = STEP_CLOSE;
	return NULL;
}

static void tell(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct snapshot_difference *difference, const struct uid_set *told)
{
	imap_announce_keywords(session, now);
	imap_live_expunged(op, session, &difference->expunged);
	write_expunges(session, &difference->expunged);
	write_counts(op, session, now, difference);
	imap_notify_added(op, session, now, &difference->added);
	write_changed(session, now, &difference->changed, told);
	imap_live_changed(op, session, now, difference);
}

/* RFC 5465 6.2: with SELECTED-DELAYED, only the expunges are deferred. */
static void report_all_but_expunges(struct op *op, struct imap_session *session,
	const struct snapshot *now, struct snapshot_difference *difference,
	const struct uid_set *told)
{
	struct imap_view *view = session->view;
	if (uid_set_is_empty(&difference->added) && uid_set_is_empty(&difference->changed))
		return;
	struct snapshot *mixed = snapshot_with_expunged(now, view->shown, &difference->expunged);
	uid_set_init(&difference->expunged, &op->arena);
	tell(op, session, mixed, difference, told);
	imap_view_move(view, mixed);
	if (session->has_condstore)
		imap_write_highest_modseq(session, "An expunge is not yet reported");
}

void imap_sync_to(struct op *op, struct imap_session *session, struct snapshot *takes,
	bool may_expunge, const struct uid_set *told)
{
	struct imap_view *view = session->view;
	struct snapshot_difference difference;
	/* If the UIDVALIDITY has changed, the view stays as it is, and the next imap_sync() ends
	 * the session. */
	if (is_renewed(session, takes)) {
		view->is_behind = true;
		snapshot_unref(takes);
		return;
	}
	if (takes == view->shown) {
		view->is_behind = false;
		snapshot_unref(takes);
		return;
	}
	snapshot_diff(&op->arena, view->shown, takes, &difference);
	view->is_behind = !may_expunge && !uid_set_is_empty(&difference.expunged);
	if (!view->is_behind) {
		tell(op, session, takes, &difference, told);
		imap_view_move(view, takes);
		return;
	}
	/* An expunge must wait. The other changes wait with it, because the view moves as a whole,
	 * unless NOTIFY with SELECTED-DELAYED asks for them now. */
	bool tells_expunges;
	if (imap_notify_reports_selected(session, &tells_expunges) && !tells_expunges)
		report_all_but_expunges(op, session, takes, &difference, told);
	snapshot_unref(takes);
}

struct error *imap_sync(struct op *op, struct imap_session *session, bool may_expunge)
{
	struct snapshot *now;
	TRY(imap_refresh_rights(op, session));
	if (session->state != IMAP_SELECTED)
		return NULL;
	struct error *err = imap_selected_snapshot(op, session, &now);
	if (err && err->kind == ERR_NOT_FOUND)
		return leave_deleted(session);
	if (err)
		return err;
	if (snapshot_is_deleted(now)) {
		snapshot_unref(now);
		return leave_deleted(session);
	}
	if (is_renewed(session, now)) {
		snapshot_unref(now);
		return leave_renewed(session);
	}
	imap_sync_to(op, session, now, may_expunge, NULL);
	return NULL;
}

bool imap_sync_done(struct op *op, struct imap_session *session)
{
	struct error *err = imap_sync(op, session, true);
	if (err)
		log_warn(op, "imap-sync-failed", FIELD_ERROR(op, err));
	return !err && session->state == IMAP_SELECTED;
}
