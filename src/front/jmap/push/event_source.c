/* Writes changes as server-sent events (RFC 8620 section 7.3). */

#include "base/clock.h"
#include "front/jmap/push/states.h"
#include "front/jmap/push/stream.h"

#define LAST_CHUNK "0\r\n\r\n"

static void write_text(struct session *session, const char *text)
{
	if (session_protocol(session) == &push_events_protocol)
		buf_printf(session_output(session), "%zx\r\n%s\r\n", strlen(text), text);
	else
		buf_append(session_output(session), slice_from_cstr(text));
}

static enum step finish(struct session *session)
{
	buf_append(session_output(session), session_protocol(session)->say_shutdown);
	return STEP_CLOSE;
}

static enum step report(struct op *op, struct session *session)
{
	struct push_stream *stream = session_context(session);
	uint64_t interval_s = stream->ping_s ? stream->ping_s : PUSH_KEEPALIVE_S;
	const char *state;
	if (push_stream_has_expired(stream))
		return finish(session);
	json_auto_t *change = push_stream_poll(op, session, &state);
	if (change) {
		struct slice data = push_json_text(&op->arena, change);
		write_text(session,
			arena_printf(&op->arena, "event: state\nid: %s\ndata: " SLICE_FMT "\n\n",
				state, SLICE_ARG(data)));
		if (stream->closes_after_state)
			return finish(session);
	} else if (push_stream_is_quiet(stream, interval_s)) {
		const char *ping = arena_printf(&op->arena,
			"event: ping\ndata: {\"interval\":%u}\n\n", (unsigned)interval_s);
		write_text(session, stream->ping_s ? ping : ":\n");
		stream->sent_ns = clock_monotonic_ns();
	}
	push_stream_sleep(session, interval_s);
	return STEP_DONE;
}

/* The response head is sent at the end of this step, so a client that has received it misses no
 * later change. */
static enum step greet(struct op *op, struct session *session)
{
	if (!push_stream_sign_in(session))
		return STEP_CLOSE;
	push_stream_begin(session);
	return report(op, session);
}

/* The client has nothing to send. */
static struct frame feed(void *framer, unsigned mode, struct slice input)
{
	return (struct frame){.kind = FRAME_MORE};
}

#define EVENTS_PROTOCOL                                                           \
	.name = "jmap-events", .feed = feed, .max_input = KIB(1), .greet = greet, \
	.greet_lane = LANE_STORE, .woken = report, .woken_lane = LANE_STORE,      \
	.closed = push_stream_closed, .idle_timeout_ms = &push_idle_timeout_ms

const struct protocol push_events_protocol = {
	EVENTS_PROTOCOL, .say_shutdown = SLICE_INIT(LAST_CHUNK)};
const struct protocol push_events_http_1_0_protocol = {EVENTS_PROTOCOL};
