/* Serves requests and push over a WebSocket (RFC 8887). wslay handles the frames. */

#include <stdlib.h>
#include <wslay/wslay.h>

#include "base/clock.h"
#include "front/jmap/core/json.h"
#include "front/jmap/http/slots.h"
#include "front/jmap/push/capabilities.h"
#include "front/jmap/push/states.h"
#include "front/jmap/push/stream.h"

#define PIECE_MAX KIB(64)
#define PUSH_STATE_MAX 255

struct websocket {
	wslay_event_context_ptr frames;
	struct slice input; /* what wslay has not read of the current command */
	bool is_in_text;    /* the current frame is part of a text message */
	bool is_too_large;  /* the current message is being skipped */
	bool is_closing;
	struct buf message;
	json_t *waiting; /* whole messages as raw strings; null stands for one that was too large */
	bool pushes;
};

/* ---- Frames ---- */

static ssize_t read_input(
	wslay_event_context_ptr frames, uint8_t *bytes, size_t len, int flags, void *session)
{
	struct websocket *socket = session_state(session);
	len = MIN_OF(len, socket->input.len);
	if (!len) {
		wslay_event_set_error(frames, WSLAY_ERR_WOULDBLOCK);
		return -1;
	}
	memcpy(bytes, SPAN(socket->input, 0, len), len);
	socket->input = slice_from(socket->input, len);
	return (ssize_t)len;
}

static ssize_t write_output(
	wslay_event_context_ptr frames, const uint8_t *bytes, size_t len, int flags, void *session)
{
	buf_append(session_output(session), slice_of(bytes, len));
	return (ssize_t)len;
}

static void close_with(struct websocket *socket, uint16_t code)
{
	/* The call fails if a close frame is already queued. */
	(void)wslay_event_queue_close(socket->frames, code, NULL, 0);
	socket->is_closing = true;
}

static void begin_frame(wslay_event_context_ptr frames,
	const struct wslay_event_on_frame_recv_start_arg *frame, void *session)
{
	struct websocket *socket = session_state(session);
	if (frame->opcode == WSLAY_BINARY_FRAME)
		close_with(socket, WSLAY_CODE_UNSUPPORTED_DATA);
	socket->is_in_text = !wslay_is_ctrl_frame(frame->opcode) && !socket->is_too_large;
	if (!socket->is_in_text ||
		frame->payload_length <= jmap_limits.request_bytes - socket->message.len)
		return;
	socket->is_too_large = true;
	socket->is_in_text = false;
	jmap_add(socket->waiting, json_null());
}

static void take_piece(wslay_event_context_ptr frames,
	const struct wslay_event_on_frame_recv_chunk_arg *piece, void *session)
{
	struct websocket *socket = session_state(session);
	if (socket->is_in_text)
		buf_append(&socket->message, slice_of(piece->data, piece->data_length));
}

static void end_message(wslay_event_context_ptr frames,
	const struct wslay_event_on_msg_recv_arg *message, void *session)
{
	struct websocket *socket = session_state(session);
	if (wslay_is_ctrl_frame(message->opcode))
		return;
	if (!socket->is_too_large && !socket->is_closing)
		jmap_add(socket->waiting,
			json_stringn_nocheck(socket->message.len ? socket->message.ptr : "",
				socket->message.len));
	buf_done(&socket->message);
	socket->message = buf_heap();
	socket->is_too_large = false;
}

static void send_message(struct op *op, struct websocket *socket, uint8_t opcode, json_t *value)
{
	struct slice text = value ? push_json_text(&op->arena, value) : SLICE("");
	const struct wslay_event_msg message = {opcode, (const uint8_t *)text.ptr, text.len};
	if (wslay_event_queue_msg(socket->frames, &message) != 0)
		socket->is_closing = true;
}

static enum step flush(struct session *session)
{
	struct websocket *socket = session_state(session);
	if (wslay_event_send(socket->frames) != 0 || socket->is_closing ||
		!wslay_event_want_read(socket->frames))
		return STEP_CLOSE;
	push_stream_sleep(session, PUSH_KEEPALIVE_S);
	return STEP_DONE;
}

/* ---- Messages ---- */

static void push_changes(struct op *op, struct session *session)
{
	const char *state;
	json_auto_t *change = push_stream_poll(op, session, &state);
	if (!change)
		return;
	jmap_put(change, "pushState", json_string(state));
	send_message(op, session_state(session), WSLAY_TEXT_FRAME, change);
}

static struct jmap_reply enable_push(struct op *op, struct session *session, json_t *message)
{
	struct websocket *socket = session_state(session);
	struct push_stream *stream = session_context(session);
	json_t *types = jmap_member(message, "dataTypes");
	json_t *state = jmap_member(message, "pushState");
	if (!push_is_type_list(types) || (state && !json_is_string(state)))
		return jmap_problem("notRequest", NULL,
			"dataTypes must be an array of type names, and pushState a string");
	push_stream_reset(session);
	stream->types = json_incref(types);
	if (state)
		stream->resumed = heap_cstr(slice_range(json_slice(state), 0, PUSH_STATE_MAX));
	socket->pushes = true;
	push_changes(op, session);
	return (struct jmap_reply){0};
}

static struct jmap_reply run_request(
	struct op *op, const struct push_stream *stream, json_t *request)
{
	json_t *id = jmap_member(request, "id");
	if (id && !json_is_string(id))
		return jmap_problem("notRequest", NULL, "id must be a string");
	if (!jmap_slot_take(JMAP_SLOT_REQUEST, stream->user.who.account))
		return jmap_too_many(JMAP_SLOT_REQUEST);
	struct jmap_reply reply = jmap_run(op, stream->service, &stream->user, request);
	jmap_slot_release(JMAP_SLOT_REQUEST, stream->user.who.account);
	return reply;
}

/* Runs one message from the client. If the result has no body, nothing is sent. */
static struct jmap_reply dispatch(struct op *op, struct session *session, json_t *message)
{
	struct websocket *socket = session_state(session);
	struct slice type = json_slice(json_object_get(message, "@type"));
	if (slice_equal(type, SLICE("Request")))
		return run_request(op, session_context(session), message);
	if (slice_equal(type, SLICE("WebSocketPushEnable")))
		return enable_push(op, session, message);
	if (!slice_equal(type, SLICE("WebSocketPushDisable")))
		return jmap_problem("notRequest", NULL,
			"@type must be Request, WebSocketPushEnable or WebSocketPushDisable");
	socket->pushes = false;
	push_stream_reset(session);
	return (struct jmap_reply){0};
}

static void serve_message(struct session *session, const json_t *text)
{
	AUTO_OP(op, "jmap");
	op.deadline_ns = command_deadline_ns();
	struct jmap_reply reply = json_is_null(text) ? jmap_too_large(JMAP_SLOT_REQUEST)
						     : jmap_parse(json_slice(text));
	json_auto_t *message = reply.status == 200 ? reply.body : NULL;
	if (message)
		reply = dispatch(&op, session, message);
	if (!reply.body)
		return;
	json_t *id = json_object_get(message, "id");
	jmap_put(reply.body, "@type",
		json_string(reply.status == 200 ? "Response" : "RequestError"));
	if (json_is_string(id))
		json_object_set(reply.body, "requestId", id);
	else if (reply.status != 200)
		jmap_put(reply.body, "requestId", json_null());
	send_message(&op, session_state(session), WSLAY_TEXT_FRAME, reply.body);
	json_decref(reply.body);
}

/* ---- Steps ---- */

static enum step greet(struct op *op, struct session *session)
{
	static const struct wslay_event_callbacks callbacks = {.recv_callback = read_input,
		.send_callback = write_output,
		.on_frame_recv_start_callback = begin_frame,
		.on_frame_recv_chunk_callback = take_piece,
		.on_msg_recv_callback = end_message};
	struct websocket *socket = session_state(session);
	if (!push_stream_sign_in(session) ||
		wslay_event_context_server_init(&socket->frames, &callbacks, session) != 0)
		return STEP_CLOSE;
	wslay_event_config_set_no_buffering(socket->frames, 1);
	socket->waiting = json_array();
	push_stream_begin(session);
	return flush(session);
}

static bool sends_mail(const json_t *text)
{
	json_auto_t *message = json_is_string(text) ? jmap_parse(json_slice(text)).body : NULL;
	return jmap_sends_mail(message);
}

/* A command is a piece of the byte stream. Each step serves one message of it, so that a client
 * that does not read gets no more responses. */
static enum step execute(struct op *op, struct session *session, struct command *command)
{
	struct websocket *socket = session_state(session);
	if (!command->cursor) {
		command->cursor = socket;
		socket->input = command->line;
		socket->is_closing |= wslay_event_recv(socket->frames) != 0;
	}
	if (push_stream_has_expired(session_context(session)) || session_is_gone(session))
		close_with(socket, WSLAY_CODE_GOING_AWAY);
	if (json_array_size(socket->waiting) && !socket->is_closing) {
		const json_t *text = json_array_get(socket->waiting, 0);
		if (command->lane != LANE_DELIVER && sends_mail(text)) {
			command->lane = LANE_DELIVER;
			return STEP_MORE;
		}
		serve_message(session, text);
		json_array_remove(socket->waiting, 0);
	}
	enum step step = flush(session);
	return step == STEP_DONE && json_array_size(socket->waiting) ? STEP_MORE : step;
}

static enum step woken(struct op *op, struct session *session)
{
	struct websocket *socket = session_state(session);
	struct push_stream *stream = session_context(session);
	if (push_stream_has_expired(stream))
		close_with(socket, WSLAY_CODE_GOING_AWAY);
	else if (socket->pushes)
		push_changes(op, session);
	if (push_stream_is_quiet(stream, PUSH_KEEPALIVE_S)) {
		send_message(op, socket, WSLAY_PING, NULL);
		stream->sent_ns = clock_monotonic_ns();
	}
	return flush(session);
}

static void closed(struct op *op, struct session *session)
{
	struct websocket *socket = session_state(session);
	if (socket->frames)
		wslay_event_context_free(socket->frames);
	buf_done(&socket->message);
	json_decref(socket->waiting);
	push_stream_closed(op, session);
}

static struct frame feed(void *framer, unsigned mode, struct slice input)
{
	input = slice_range(input, 0, PIECE_MAX);
	return (struct frame){.kind = input.len ? FRAME_COMMAND : FRAME_MORE,
		.taken = input.len,
		.bytes = input,
		.lane = LANE_BULK};
}

const struct protocol push_websocket_protocol = {
	.name = "jmap-websocket",
	.state_size = sizeof(struct websocket),
	.feed = feed,
	.max_input = PIECE_MAX,
	.greet = greet,
	.greet_lane = LANE_QUICK,
	.execute = execute,
	.woken = woken,
	.woken_lane = LANE_STORE,
	.closed = closed,
	.say_shutdown = SLICE_INIT("\x88\x02\x03\xe9"), /* a close frame: 1001, going away */
	.idle_timeout_ms = &push_idle_timeout_ms,
};

static json_t *describe(const struct jmap_user *user)
{
	struct slice rest = slice_from(user->base_url, strlen("http"));
	return json_pack("{s:o, s:b}", "url",
		json_sprintf("ws" SLICE_FMT "/jmap/ws", SLICE_ARG(rest)), "supportsPush", true);
}

/* Twake Mail looks for both capabilities in the account. */
static json_t *describe_account(const struct jmap_user *user, bool is_own)
{
	return describe(user);
}

const struct jmap_capability jmap_websocket_capability = {.uri = "urn:ietf:params:jmap:websocket",
	.describe = describe,
	.describe_account = describe_account};

static json_t *describe_tickets(const struct jmap_user *user)
{
	return json_pack("{s:o}", "generationEndpoint",
		json_sprintf(SLICE_FMT "/jmap/ws/ticket", SLICE_ARG(user->base_url)));
}

static json_t *describe_tickets_of_account(const struct jmap_user *user, bool is_own)
{
	return describe_tickets(user);
}

const struct jmap_capability jmap_ticket_capability = {.uri = "com:linagora:params:jmap:ws:ticket",
	.describe = describe_tickets,
	.describe_account = describe_tickets_of_account};
