/* The IDLE command (RFC 2177). */

#include "front/imap/cmd/imap_notify.h"
#include "front/imap/imap_private.h"
#include "net/session/watch.h"
#include "front/imap/stale_copies.h"

static void end_idle(struct imap_session *session)
{
	if (!session->notify)
		session_unwatch(session->session, ID_SLICE(session->account));
	session->is_idle = false;
}

static enum step idle_done(struct op *op, struct session *session, struct command *command)
{
	struct imap_session *imap = session_state(session);
	struct imap_args args = {.tag = imap->dialog_tag};
	imap->out = session_output(session);
	imap->next_step = STEP_DONE;
	op->name = "imap IDLE";
	op->refuses_copies = imap_refuses_copies();
	end_idle(imap);
	struct error *err = NULL;
	if (imap->state == IMAP_SELECTED && !imap_notify_silences_idle(imap))
		err = imap_sync(op, imap, true);
	if (err)
		imap_write_error(op, imap, &args, err);
	else if (slice_equal_nocase(slice_trim(command->line), SLICE("DONE")))
		imap_write_ok(imap, &args, SLICE("IDLE"));
	else
		imap_write_bad(imap, args.tag, "Expected DONE");
	imap_free_dialog(imap);
	return imap->next_step;
}

/* The `woken` step sends updates until the client sends DONE. */
IMAP_HANDLER(imap_idle)
{
	TRY(imap_end(op, args));
	imap_free_dialog(session);
	session->dialog_tag = slice_of(heap_cstr(args->tag), args->tag.len);
	session->is_idle = true;
	buf_append(session->out, SLICE("+ idling\r\n"));
	/* Subscribe before the update that follows this step, so that no change falls between the
	 * two. */
	session_watch(session->session, ID_SLICE(session->account));
	session_expect(session->session, IMAP_MODE_LINE, LANE_STORE, idle_done);
	return NULL;
}
