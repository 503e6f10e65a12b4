/* The commands EXPUNGE and UID EXPUNGE. */

#include "users/access/messages.h"
#include "front/imap/imap_limit.h"
#include "mail/store/mailbox.h"

/* RFC 9738 3.1: only \Deleted messages count against the limit, and those beyond it stay. */
static struct error *limit_deleted(
	struct op *op, struct imap_session *session, struct imap_args *args, struct uid_set *uids)
{
	struct snapshot *now;
	struct uid_set deleted;
	struct uid_cursor cursor = {0};
	uint32_t uid, position;
	struct snapshot_message message;
	TRY(imap_selected_snapshot(op, session, &now));
	uid_set_init(&deleted, &op->arena);
	while (uid_cursor_next(uids, &cursor, &uid))
		if (snapshot_find(now, uid, &position, &message) && message.flags & FLAG_DELETED)
			uid_set_add(&deleted, uid);
	snapshot_unref(now);
	imap_limit_keep(op, args, &deleted);
	if (args->limited_to)
		*uids = deleted;
	return NULL;
}

/* EXPUNGE (RFC 9051 6.4.3) and UID EXPUNGE (6.4.9). The update that follows every command reports
 * the expunged messages. */
IMAP_HANDLER(imap_expunge)
{
	struct expunge_result result;
	struct uid_set uids = {0};
	if (args->is_uid) {
		struct imap_sequence messages;
		TRY(imap_space(op, args));
		TRY(imap_sequence(op, args, &messages));
		TRY(imap_view_uids(op, args, session->view, &messages, true, &uids));
	}
	TRY(imap_end(op, args));
	TRY(access_check(op, &session->selected, ACCESS_EXPUNGE));
	if (args->is_uid && imap_message_limit)
		TRY(limit_deleted(op, session, args, &uids));
	TRY(access_expunge(op, imap_principal(session), &session->selected,
		args->is_uid ? &uids : NULL, true, &result));
	if (imap_sync_done(op, session) && session->has_condstore && result.modseq)
		args->ok_code = slice_printf(&op->arena, "HIGHESTMODSEQ %llu",
			(unsigned long long)imap_view_modseq(session->view));
	return NULL;
}
