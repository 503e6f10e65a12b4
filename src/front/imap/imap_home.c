/* Handles a session whose account's home is unreachable, so that a read-only copy is served. The
 * client is told when the account is read-only and when it is writable again. The session is closed
 * if the copy is older than what the client has already seen. */

#include "base/log.h"
#include "front/imap/imap_private.h"

#define HOME_AWAY_TEXT "The account is read-only until its home data centre is reachable again"

struct error *imap_check_not_older(
	struct op *op, struct imap_session *session, struct mailbox_id id, struct snapshot *now)
{
	struct imap_seen *seen = &session->seen;
	const struct imap_seen next = {.mailbox = id,
		.uidvalidity = snapshot_uidvalidity(now),
		.uidnext = snapshot_uidnext(now),
		.modseq = snapshot_highest_modseq(now)};
	if (snapshot_is_deleted(now))
		return NULL;
	if (!ID_EQUAL(seen->mailbox, id) || seen->uidvalidity != next.uidvalidity ||
		(next.modseq >= seen->modseq && next.uidnext >= seen->uidnext)) {
		*seen = next;
		return NULL;
	}
	snapshot_unref(now);
	if (session->next_step != STEP_CLOSE)
		buf_append(session->out,
			SLICE("* BYE [UNAVAILABLE] Only an older copy of the mailbox is available; "
			      "try again later\r\n"));
	session->next_step = STEP_CLOSE;
	return op_fail(op, ERR_UNAVAILABLE, "the mailbox is older than the session has seen it");
}

struct error *imap_selected_snapshot(
	struct op *op, struct imap_session *session, struct snapshot **ret_now)
{
	const struct access_mailbox *selected = &session->selected;
	TRY(mailbox_snapshot(op, session->store, selected->owner, selected->id, ret_now));
	return imap_check_not_older(op, session, selected->id, *ret_now);
}

void imap_write_home_away(struct imap_session *session)
{
	buf_append(session->out, SLICE("* OK [UNAVAILABLE] " HOME_AWAY_TEXT "\r\n"));
}

void imap_notice_home(struct op *op, struct imap_session *session)
{
	if (session->state != IMAP_SELECTED || !session->selected.is_home_away)
		return;
	struct error *err = access_follow_home(op, imap_principal(session), &session->selected);
	if (err)
		log_warn(op, "imap-sync-failed", FIELD_ERROR(op, err));
	if (session->selected.is_home_away)
		return;
	buf_append(session->out, SLICE("* OK [READ-WRITE] The account is writable again\r\n"));
	imap_write_flag_lists(session, session->view->shown);
}

const char *imap_explain_refusal(struct op *op, struct imap_session *session,
	const struct imap_command *row, const struct error *err)
{
	struct principal who = imap_principal(session);
	bool is_for_selected = row->states == IMAP_SELECTED, is_away;
	if (err->kind != ERR_UNAVAILABLE || row->flags & IMAP_IS_READ_ONLY ||
		session->state == IMAP_NOT_AUTHED)
		return NULL;
	if (is_for_selected && session->selected.is_home_away)
		return HOME_AWAY_TEXT;
	/* Ask whether the home is unreachable. If that read fails too, the general error text is
	 * used. */
	if (!access_has_remote_homes(who) ||
		access_is_home_away(
			op, who, is_for_selected ? session->selected.owner : who.account, &is_away))
		return NULL;
	return is_away ? HOME_AWAY_TEXT : NULL;
}
