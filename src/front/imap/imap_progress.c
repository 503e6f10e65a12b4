/* Divides long commands into steps, and sends their progress responses (RFC 9585). */

#include "base/clock.h"
#include "format/imap/imap_string.h"
#include "front/imap/imap_private.h"

uint64_t imap_progress_interval_ms;

void imap_progress_begin(struct imap_progress *progress)
{
	progress->told_ns = clock_monotonic_ns();
}

/* A half-closed client gets progress responses this often, because only writing reveals that it is
 * gone. */
#define HUNG_UP_INTERVAL_NS (NS_PER_S / 4)

static bool is_due(
	struct imap_session *session, const struct imap_progress *progress, uint64_t now_ns)
{
	uint64_t silent_ns = now_ns - progress->told_ns;
	return silent_ns >= imap_progress_interval_ms * NS_PER_MS ||
	       (silent_ns >= HUNG_UP_INTERVAL_NS && session_has_hung_up(session->session));
}

struct error *imap_progress_check(struct op *op, struct imap_session *session)
{
	if (session_is_gone(session->session))
		return op_fail(op, ERR_CANCELLED, "The client disconnected");
	if (session_is_left(session->session))
		return op_fail(op, ERR_CANCELLED, "Cancelled by LOGOUT");
	return NULL;
}

void imap_progress_begin_step(struct imap_progress *progress)
{
	progress->until_ns = clock_monotonic_ns() + IMAP_STEP_NS;
}

bool imap_progress_ends_step(struct imap_session *session, const struct imap_progress *progress)
{
	uint64_t now_ns = clock_monotonic_ns();
	return now_ns >= progress->until_ns || is_due(session, progress, now_ns);
}

static bool pace_ends_step(const struct query_pace *pace)
{
	const struct imap_pace *imap = (const struct imap_pace *)pace;
	return imap_progress_ends_step(imap->session, imap->progress);
}

static struct error *pace_check(struct op *op, const struct query_pace *pace)
{
	return imap_progress_check(op, ((const struct imap_pace *)pace)->session);
}

struct imap_pace imap_pace_begin(struct imap_session *session, struct imap_progress *progress)
{
	imap_progress_begin_step(progress);
	return (struct imap_pace){{pace_ends_step, pace_check}, session, progress};
}

void imap_progress_report(struct imap_session *session, const struct imap_args *args,
	struct imap_progress *progress, uint64_t done, uint64_t goal)
{
	uint64_t now_ns = clock_monotonic_ns();
	if (!is_due(session, progress, now_ns))
		return;
	progress->told_ns = now_ns;
	buf_append(session->out, SLICE("* OK [INPROGRESS ("));
	/* RFC 9585 4: a tag with ']' would end the response code. */
	if (slice_find_char(args->tag, ']') < args->tag.len)
		buf_append(session->out, SLICE("NIL"));
	else
		imap_print_string(session->out, args->tag);
	if (goal)
		buf_printf(session->out, " %llu %llu)] In progress\r\n", (unsigned long long)done,
			(unsigned long long)goal);
	else
		buf_append(session->out, SLICE(" NIL NIL)] In progress\r\n"));
}
