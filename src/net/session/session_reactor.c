/* The half of a session that runs on the reactor's thread. It feeds input to the protocol's framer,
 * and queues the commands for the worker threads. Framing pauses at the limits on pipelining and on
 * the command rate. In the other direction, it writes the workers' output, and starts TLS or
 * compression or closes the connection when they ask. A periodic tick handles idle timeouts and
 * expired logins. */

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "net/session/framer_guard.h"
#include "net/session/session_private.h"

METRIC_COUNTER(commands_framed, "commands_total", "Commands received");
METRIC_COUNTER(throttled, "commands_throttled_total",
	"Times a session was throttled by the command rate limit");
METRIC_COUNTER(idle_closed, "sessions_idle_closed_total", "Sessions closed by an idle timeout");

/* ---- From input to commands ---- */

struct framing {
	bool may_frame;
	bool all_answered;
	unsigned mode;
};

static struct framing framing_now(struct session *session)
{
	AUTO_LOCK(&session->lock);
	return (struct framing){
		.may_frame = session->greeted && !session->closing && !session->pipeline_ended &&
			     !session->held && !session->securing && !session->compressing &&
			     !session->ending_compression && !session->draining &&
			     !session->is_proxied &&
			     session->queued_count < session_config.pipeline_commands &&
			     session->queued_bytes < session_config.pipeline_bytes &&
			     session->commands_this_second < session_config.commands_per_second,
		.all_answered =
			!session->busy && !session->current && !session->first && !session->chunks,
		.mode = session->mode,
	};
}

static struct queued *framing_get(struct session *session)
{
	if (!session->framing) {
		session->framing = HEAP_NEW(struct queued);
		*session->framing = (struct queued){.line = buf_heap()};
	}
	return session->framing;
}

static struct spool *body_get(struct session *session)
{
	struct queued *queued = framing_get(session);
	if (queued->open_body)
		return queued->open_body;
	struct command *command = &queued->command;
	queued->open_body = spool_new();
	*HEAP_PUSH(command->bodies, command->body_count) =
		(struct command_body){.line_offset = queued->line.len, .spool = queued->open_body};
	return queued->open_body;
}

static size_t weight(const struct queued *queued)
{
	size_t bytes = sizeof(*queued) + queued->line.capacity;
	for (size_t i = 0; i < queued->command.body_count; i++)
		bytes += (size_t)spool_size(queued->command.bodies[i].spool);
	return bytes;
}

/* A logout that follows a command sooner than this was pipelined with it, and the client expects
 * both responses. */
#define LEAVES_AFTER_NS NS_PER_S

static void queue_command(struct session *session, const struct frame *frame,
	const struct framing *now, bool has_input)
{
	struct queued *queued = framing_get(session);
	session->framing = NULL;
	buf_append(&queued->line, frame->bytes);
	queued->open_body = NULL;
	queued->command.line = buf_as_slice(&queued->line);
	queued->command.lane = frame->lane;
	queued->command.flags = frame->flags;
	queued->command.row = frame->row;
	queued->command.mode = now->mode;
	queued->bytes = weight(queued);
	uint64_t now_ns = clock_monotonic_ns();
	bool is_late = !session->was_barred && now_ns - session->last_command_ns >= LEAVES_AFTER_NS;
	session->was_barred = false;
	session->last_command_ns = now_ns;
	session->commands_this_second++;
	metric_add(&commands_framed, 1);
	if (session->commands_this_second == session_config.commands_per_second)
		metric_add(&throttled, 1);

	AUTO_LOCK(&session->lock);
	*session->last = queued;
	session->last = &queued->next;
	session->queued_count++;
	session->queued_bytes += queued->bytes;
	session->is_left = (frame->flags & COMMAND_LEAVES) && is_late;
	session->has_input = has_input;
	/* The handler of an expected line chooses the mode for the next one, so framing must wait
	 * for it. */
	if (frame->flags & COMMAND_ENDS_PIPELINE || now->mode)
		session->pipeline_ended = true;
}

static void end_with(struct session *session, struct slice words)
{
	AUTO_LOCK_SESSION(session);
	if (session->closing)
		return;
	/* Omit the words if a response is partly sent, because the client would take them for part
	 * of it. */
	session->last_words = session->current && session->unsent ? SLICE_NONE : words;
	session->closing = true;
	session_schedule(session);
	session_attend(session);
}

/* Reading `signed_in` without the lock is safe: a login ends the pipeline, so nothing is framed
 * while it runs. */
static void add_to_body(struct session *session, struct slice bytes)
{
	struct spool *body = body_get(session);
	if (session->signed_in || !session->protocol->spools_when_signed_in)
		spool_append(body, bytes);
}

/* Frames once. False: no progress is possible now. */
static bool frame_once(struct session *session)
{
	struct framing now = framing_now(session);
	session->was_barred |= !now.may_frame;
	if (!session->connection || !now.may_frame)
		return false;
	if (session->say.len) {
		if (!now.all_answered)
			return false;
		connection_write_static(session->connection, session->say);
		session->say = SLICE_NONE;
	}
	struct slice input = connection_input(session->connection);
	struct frame frame;
	if (!framer_guard_feed(session->protocol, session->framer, now.mode, input, &frame)) {
		/* The framer is not used again, because a closing session frames nothing. */
		queued_free(session->framing);
		session->framing = NULL;
		end_with(session, SLICE_NONE);
		return false;
	}

	switch (frame.kind) {
	case FRAME_MORE:
		if (input.len >= session->protocol->max_input)
			end_with(session, session->protocol->say_too_big);
		return connection_unpack(session->connection);
	case FRAME_SAY:
		session->say = frame.say;
		break;
	case FRAME_TEXT:
		buf_append(&framing_get(session)->line, frame.bytes);
		break;
	case FRAME_BODY:
		add_to_body(session, frame.bytes);
		break;
	case FRAME_END_BODY:
		body_get(session);
		session->framing->open_body = NULL;
		break;
	case FRAME_COMMAND:
		queue_command(session, &frame, &now, input.len > frame.taken);
		break;
	}
	connection_take(session->connection, frame.taken);
	return true;
}

/* Compressed input can expand a thousandfold, so yield to other connections after this many
 * frames. */
#define COMPRESSED_FRAMES_MAX 64

/* Frames all available commands before any is scheduled. Otherwise a worker would finish the first
 * before the second is queued, and be woken for each. True: there may be more. */
static bool cut_input(struct session *session)
{
	unsigned count = 0;
	bool has_more = true;
	while (has_more && count < COMPRESSED_FRAMES_MAX) {
		has_more = frame_once(session);
		count += has_more && connection_is_compressed(session->connection);
	}
	return has_more;
}

static void hand_on(struct session *session, bool has_more)
{
	{
		AUTO_LOCK_SESSION(session);
		session_schedule(session);
		if (has_more)
			session_attend(session);
	}
	if (!session->connection)
		return;
	if (has_more) {
		connection_read(session->connection, false);
		return;
	}
	session->input_ended |= connection_is_broken(session->connection);
	struct framing now = framing_now(session);
	bool is_reading = now.may_frame && !session->input_ended;
	/* Part of a command has arrived: as `framing`, or as an incomplete line. */
	if (is_reading && (session->framing || connection_input(session->connection).len))
		connection_acknowledge(session->connection);
	connection_read(session->connection, is_reading);
	if (session->input_ended && now.all_answered && now.may_frame)
		connection_finish(session->connection);
}

static void frame_all(struct session *session)
{
	hand_on(session, cut_input(session));
}

/* ---- From responses to output ---- */

struct orders {
	bool is_logged_in;
	struct chunk *chunks;
	struct slice last_words;
	bool finish, secure, compress, end_compression, proxy;
	bool is_revoked, is_cut;
};

static struct orders take_orders(struct session *session)
{
	AUTO_LOCK(&session->lock);
	session->attention_posted = false;
	struct orders orders = {.is_logged_in = session->idle_is_known,
		.is_revoked = session->disconnected,
		.is_cut = session->is_cut};
	if (session->held)
		return orders;
	orders.chunks = session->chunks;
	session->chunks = NULL;
	session->chunks_last = &session->chunks;
	orders.finish = session->closed || session->disconnected;
	orders.secure = session->securing;
	orders.compress = session->compressing;
	orders.end_compression = session->ending_compression;
	session->compressing = session->ending_compression = false;
	orders.proxy = session->is_proxied;
	/* A proxied session gets no last words, which might land in the middle of the other
	 * server's reply. */
	orders.last_words = orders.proxy ? SLICE_NONE : session->last_words;
	session->last_words = SLICE_NONE;
	return orders;
}

static void recount_unsent(struct session *session)
{
	size_t unsent = session->connection ? connection_unsent(session->connection) : 0;
	AUTO_LOCK_SESSION(session);
	for (const struct chunk *chunk = session->chunks; chunk; chunk = chunk->next)
		unsent += chunk->len;
	session->unsent = unsent;
	session_schedule(session);
}

static void write_chunks(struct session *session, struct chunk *chunks)
{
	while (chunks) {
		struct chunk *next = chunks->next;
		if (session->connection)
			connection_write(session->connection, chunks->bytes, chunks->len);
		else
			free(chunks->bytes);
		free(chunks);
		chunks = next;
	}
}

static void hold_is_over(struct reactor_task *task)
{
	struct session *session =
		(struct session *)((char *)task - offsetof(struct session, hold_over));
	{
		AUTO_LOCK_SESSION(session);
		session->held = false;
		session_schedule(session);
		session_attend(session);
	}
	session_unref(session);
}

static void begin_hold(struct session *session)
{
	uint64_t hold_ms;
	{
		AUTO_LOCK(&session->lock);
		hold_ms = session->held ? session->held_ms : 0;
		session->held_ms = 0;
	}
	if (!hold_ms)
		return;
	session_ref(session);
	session->hold_over.run = hold_is_over;
	reactor_post_later(session->reactor, &session->hold_over, hold_ms * NS_PER_MS);
}

/* A revoked session gets its last words only between two responses, and only if the client has
 * taken all earlier output. Otherwise they would follow megabytes of mail. */
static bool must_reset(struct session *session, const struct orders *orders)
{
	if (!orders->is_revoked || !session->connection || session->knows_revocation)
		return false;
	session->knows_revocation = true;
	return orders->is_cut || orders->chunks || connection_is_backed_up(session->connection);
}

static void follow_orders(struct session *session)
{
	struct orders orders = take_orders(session);
	/* This must come after take_orders has cleared attention_posted, so that a response which
	 * is delayed from now on posts `attention` again. */
	begin_hold(session);
	if (must_reset(session, &orders))
		connection_abort(session->connection);
	if (session->connection)
		connection_set_logged_in(session->connection, orders.is_logged_in);
	write_chunks(session, orders.chunks);
	if (!session->connection)
		return;
	if (orders.compress)
		connection_compress(session->connection);
	if (orders.end_compression)
		connection_end_compression(session->connection);
	if (orders.last_words.len)
		connection_write_static(session->connection, orders.last_words);
	recount_unsent(session);
	session->last_active_ns = clock_monotonic_ns();
	if (orders.finish)
		connection_finish(session->connection);
	else if (orders.proxy)
		proxy_attend(session);
	else if (!orders.secure)
		frame_all(session);
	else if (!connection_start_tls(session->connection))
		connection_close(session->connection);
}

void session_attended(struct reactor_task *task)
{
	struct session *session =
		(struct session *)((char *)task - offsetof(struct session, attention));
	follow_orders(session);
	session_unref(session);
}

/* ---- Connection events ---- */

struct session_listener {
	struct net_events events; /* must be first: the listener is found by its address */
	const struct protocol *protocol;
	void *context;
	struct session_listener *next;
};

static void note_tls(struct session *session)
{
	const struct connection *connection = session->connection;
	session->tls_version = connection_tls_version(connection);
	session->tls_cipher = connection_tls_cipher(connection);
	struct slice binding = connection_channel_binding(connection);
	session->binding_size = binding.len;
	if (binding.len)
		COPY_BYTES(session->binding, sizeof(session->binding), binding);
}

static void begin_session(struct connection *connection, const struct protocol *protocol,
	void *context, uint64_t begun_ns)
{
	struct session *session = session_new(connection, protocol, context, begun_ns);
	connection_set_user(connection, session);
	session->last_active_ns = session->second_began_ns = clock_monotonic_ns();
	AUTO_LOCK_SESSION(session);
	note_tls(session);
	session_schedule(session);
}

static void on_opened(struct connection *connection, void *argument)
{
	const struct session_listener *listener = argument;
	begin_session(connection, listener->protocol, listener->context, clock_monotonic_ns());
}

static void on_secured(struct connection *connection)
{
	struct session *session = connection_user(connection);
	if (session->tls_version)
		return; /* implicit TLS: the session has just begun */
	/* Discard all state from before the handshake, which was not authenticated. */
	memset(session->framer, 0, session->protocol->framer_size);
	queued_free(session->framing);
	session->framing = NULL;
	session->say = SLICE_NONE;
	{
		AUTO_LOCK_SESSION(session);
		note_tls(session);
		session->securing = false;
		session->greets_again = session->protocol->greet_after_tls != NULL;
		session->greeted &= !session->greets_again;
		session_schedule(session);
	}
	frame_all(session);
}

static void on_readable(struct connection *connection)
{
	struct session *session = connection_user(connection);
	session->last_active_ns = clock_monotonic_ns();
	bool has_more = cut_input(session);
	if (session_run_short(session))
		follow_orders(session);
	else
		hand_on(session, has_more);
}

static void on_written(struct connection *connection)
{
	recount_unsent(connection_user(connection));
}

static void on_ended(struct connection *connection)
{
	struct session *session = connection_user(connection);
	session->input_ended = true;
	frame_all(session);
}

static bool is_silent(struct session *session, uint64_t now_ns)
{
	AUTO_LOCK(&session->lock);
	if (session->busy || session->current || session->first || session->held ||
		session->closing)
		return false;
	const uint64_t *timeout_ms = session->protocol->idle_timeout_ms;
	if (!session->idle_is_known && session->protocol->unknown_idle_timeout_ms)
		timeout_ms = session->protocol->unknown_idle_timeout_ms;
	return now_ns - session->last_active_ns > *timeout_ms * NS_PER_MS;
}

/* While a command runs, reading may be paused before the end of the input, so ask the socket. */
static void note_hang_up(struct session *session)
{
	AUTO_LOCK(&session->lock);
	if (session->current && !session->hung_up)
		session->hung_up = socket_has_hung_up(session->descriptor);
}

static bool take_due_wake(struct session *session, uint64_t now_ns)
{
	AUTO_LOCK(&session->lock);
	bool is_due = session->wake_ns && session->wake_ns <= now_ns;
	if (is_due)
		session->wake_ns = 0;
	return is_due;
}

/* The command that is arriving or running at the expiry finishes first, so that a short-lived token
 * cannot cut off an upload or a download. */
static void end_if_expired(struct session *session, uint64_t now_ns)
{
	AUTO_LOCK_SESSION(session);
	if (!session->idle_is_known || !session->login_expires_us || session->draining)
		return;
	const uint64_t now_us = clock_realtime_us();
	if (now_us < session->login_expires_us)
		return;
	const uint64_t since_command_us =
		(now_ns - MIN_OF(session->last_command_ns, now_ns)) / 1000;
	if (session->framing && now_us - since_command_us <= session->login_expires_us)
		return;
	session->draining = session->has_expired = true;
	session_schedule(session);
}

static void on_tick(struct connection *connection, uint64_t now_ns)
{
	struct session *session = connection_user(connection);
	note_hang_up(session);
	end_if_expired(session, now_ns);
	if (take_due_wake(session, now_ns))
		session_wake(session);
	if (is_silent(session, now_ns)) {
		metric_add(&idle_closed, 1);
		end_with(session, session->protocol->say_idle);
		return;
	}
	if (now_ns - session->second_began_ns < NS_PER_S)
		return;
	bool was_throttled = session->commands_this_second >= session_config.commands_per_second;
	session->second_began_ns = now_ns;
	session->commands_this_second = 0;
	if (was_throttled)
		frame_all(session);
}

void session_on_closed(struct connection *connection)
{
	struct session *session = connection_user(connection);
	session->connection = NULL;
	{
		AUTO_LOCK_SESSION(session);
		session->gone = session->closing = true;
		session->held = session->securing = false;
		session_schedule(session);
	}
	session_unref(session);
}

static const struct net_events session_events = {.opened = on_opened,
	.secured = on_secured,
	.readable = on_readable,
	.written = on_written,
	.ended = on_ended,
	.tick = on_tick,
	.closed = session_on_closed};

void session_adopt(struct connection *connection, const struct protocol *protocol, void *context,
	uint64_t begun_ns)
{
	connection_read(connection, false);
	connection_set_events(connection, &session_events);
	begin_session(connection, protocol, context, begun_ns);
}

static struct session_listener *listeners;

struct error *session_listen(struct op *op, struct net *net, const struct protocol *protocol,
	const char *addresses, bool implicit_tls, void *context)
{
	struct session_listener *listener = HEAP_NEW(struct session_listener);
	*listener = (struct session_listener){.events = session_events,
		.protocol = protocol,
		.context = context,
		.next = listeners};
	listener->events.say_busy = protocol->say_busy;
	listeners = listener; /* never freed, because connections point to it */
	return net_listen(op, net, addresses, implicit_tls, &listener->events, listener);
}
