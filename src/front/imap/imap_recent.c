/* Decides which messages are \Recent to a session, and reports their number (RFC 3501 2.3.2). */

#include "users/access/recent.h"
#include "base/log.h"
#include "front/imap/imap_private.h"

void imap_recent_take(
	struct op *op, struct imap_session *session, const struct snapshot *now, uint32_t from_uid)
{
	const struct principal who = imap_principal(session);
	if (session->has_rev2)
		return;
	/* The \Recent marker is read again only when the mailbox is opened, so mail that arrives
	 * later costs no read. */
	struct error *err = access_load_recent(
		op, who, &session->selected, snapshot_uidnext(now), from_uid == 1);
	/* RFC 3501 2.3.2: where it cannot be determined, a message counts as recent. */
	if (err)
		log_info(op, "imap-recent-read-failed", FIELD_ERROR(op, err));
	uint32_t first = access_take_recent(who, &session->selected, now, true);
	imap_view_add_recent(session->view, MAX_OF(first, from_uid), snapshot_uidnext(now));
}

void imap_recent_write(struct imap_session *session, const struct snapshot *now, bool if_changed)
{
	struct imap_view *view = session->view;
	uint32_t count = imap_view_count_recent(view, now);
	if (session->has_rev2 || (if_changed && count == view->recent_reported))
		return;
	view->recent_reported = count;
	buf_printf(session->out, "* %u RECENT\r\n", count);
}

struct error *imap_recent_count(struct op *op, struct imap_session *session,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	uint32_t *ret_count)
{
	*ret_count = 0;
	if (session->has_rev2)
		return NULL;
	if (session->state != IMAP_SELECTED || !ID_EQUAL(session->selected.id, status->id))
		return access_count_recent(op, imap_principal(session), mailbox, status, ret_count);
	/* Count the session's own recent messages, and those that it is about to be notified of. */
	struct snapshot *now;
	const struct imap_view *view = session->view;
	TRY(mailbox_snapshot(op, session->store, mailbox->owner, status->id, &now));
	uint32_t first = access_take_recent(imap_principal(session), mailbox, now, false);
	first = MAX_OF(first, snapshot_uidnext(view->shown));
	*ret_count = imap_view_count_recent(view, now) + snapshot_count(now) -
		     snapshot_lower_bound(now, first);
	snapshot_unref(now);
	return NULL;
}
