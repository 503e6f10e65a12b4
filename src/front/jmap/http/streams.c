/* Checks the requests that open an EventSource or a WebSocket, and hands their connections over to
 * push sessions. */

#include <openssl/sha.h>

#include "format/text/encoding.h"
#include "front/jmap/core/json.h"
#include "front/jmap/http/exchange.h"
#include "front/jmap/push/states.h"
#include "front/jmap/push/stream.h"

#define PING_MAX_S 600
#define EVENT_ID_MAX 255
#define WEBSOCKET_KEY_BYTES 16
#define WEBSOCKET_GUID "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

/* The session writes the response, which starts with this status line. */
static void hand_over(struct exchange *exchange, struct push_stream *stream, const char *status)
{
	struct buf head = buf_in(&exchange->arena);
	buf_printf(&head, "HTTP/1.1 %s\r\n", status);
	for (size_t i = 0; i < exchange->header_count; i++)
		buf_printf(
			&head, "%s: %s\r\n", exchange->headers[i].name, exchange->headers[i].value);
	stream->head = heap_cstr(buf_as_slice(&head));
	stream->begun_ns = exchange->arrived_ns;
	stream->expires_us = exchange->login_expires_us;
	stream->mechanism = exchange->credentials.kind == CREDENTIALS_BASIC ? "Basic" : "Bearer";
	exchange->is_handed_over = true;
	if (!relay_hand_over(&exchange->server->http.relay, http_descriptor(exchange->connection),
		    (struct relay_successor){push_stream_adopt, stream}))
		push_stream_free(stream);
}

/* ---- EventSource ---- */

/* Returns NULL for all types. */
static json_t *parse_types(struct slice text)
{
	struct slice name;
	if (!text.len || slice_equal(text, SLICE("*")))
		return NULL;
	json_t *types = json_array();
	while (slice_split(&text, ',', &name))
		jmap_add(types, jmap_text(slice_trim(name)));
	return types;
}

struct error *exchange_open_events(struct op *op, struct exchange *exchange)
{
	json_auto_t *types = parse_types(exchange_argument(exchange, "types"));
	struct slice close_after = exchange_argument(exchange, "closeafter");
	struct slice ping = exchange_argument(exchange, "ping");
	struct slice last_id = slice_trim(http_header(exchange->connection, "Last-Event-ID"));
	bool closes = slice_equal(close_after, SLICE("state"));
	uint64_t ping_s = 0;
	if (!push_is_type_list(types))
		return op_fail(op, ERR_INVALID, "types must be * or a list of type names");
	if (close_after.len && !closes && !slice_equal(close_after, SLICE("no")))
		return op_fail(op, ERR_INVALID, "closeafter must be state or no");
	if (ping.len && !slice_parse_u64(ping, &ping_s))
		return op_fail(op, ERR_INVALID, "ping must be a number of seconds");
	struct push_stream *stream = push_stream_new(
		exchange->is_http_1_0 ? &push_events_http_1_0_protocol : &push_events_protocol,
		exchange->server->service, &exchange->user);
	stream->types = json_incref(types);
	stream->closes_after_state = closes;
	stream->ping_s = MIN_OF(ping_s, (uint64_t)PING_MAX_S);
	if (last_id.len)
		stream->resumed = heap_cstr(slice_range(last_id, 0, EVENT_ID_MAX));
	exchange_add_header(exchange, "Content-Type", "text/event-stream");
	exchange_add_header(exchange, "Cache-Control", "no-store");
	exchange_add_header(exchange, "X-Accel-Buffering", "no"); /* for nginx */
	exchange_add_header(exchange, "Connection", "close");
	if (!exchange->is_http_1_0)
		exchange_add_header(exchange, "Transfer-Encoding", "chunked");
	hand_over(exchange, stream, "200 OK");
	return NULL;
}

/* ---- WebSocket (RFC 6455 section 4.2) ---- */

static struct slice websocket_key(struct exchange *exchange)
{
	return slice_trim(http_header(exchange->connection, "Sec-WebSocket-Key"));
}

void exchange_check_websocket(struct exchange *exchange)
{
	struct MHD_Connection *connection = exchange->connection;
	struct slice key;
	if (exchange->is_http_1_0 ||
		!list_has(http_header(connection, "Upgrade"), SLICE("websocket")) ||
		!list_has(http_header(connection, "Connection"), SLICE("Upgrade")) ||
		!list_has(http_header(connection, "Sec-WebSocket-Version"), SLICE("13"))) {
		exchange_add_header(exchange, "Sec-WebSocket-Version", "13");
		exchange_refuse(exchange, MHD_HTTP_BAD_REQUEST,
			"this path requires a WebSocket handshake of version 13");
	} else if (!base64_decode(&exchange->arena, websocket_key(exchange), &key) ||
		   key.len != WEBSOCKET_KEY_BYTES) {
		exchange_refuse(exchange, MHD_HTTP_BAD_REQUEST, "invalid Sec-WebSocket-Key");
	} else if (!list_has(http_header(connection, "Sec-WebSocket-Protocol"), SLICE("jmap"))) {
		exchange_refuse(exchange, MHD_HTTP_BAD_REQUEST, "the subprotocol jmap is required");
	}
}

struct error *exchange_open_websocket(struct op *op, struct exchange *exchange)
{
	uint8_t digest[SHA_DIGEST_LENGTH];
	struct slice key = websocket_key(exchange);
	const char *text = arena_printf(&op->arena, SLICE_FMT WEBSOCKET_GUID, SLICE_ARG(key));
	if (!SHA1((const uint8_t *)text, strlen(text), digest))
		return op_fail(op, ERR_INTERNAL, "OpenSSL has no SHA-1");
	struct buf accept = buf_in(&exchange->arena);
	base64_encode(&accept, slice_of(digest, sizeof(digest)));
	buf_append_char(&accept, '\0');
	exchange_add_header(exchange, "Upgrade", "websocket");
	exchange_add_header(exchange, "Connection", "Upgrade");
	exchange_add_header(exchange, "Sec-WebSocket-Accept", accept.ptr);
	exchange_add_header(exchange, "Sec-WebSocket-Protocol", "jmap");
	hand_over(exchange,
		push_stream_new(
			&push_websocket_protocol, exchange->server->service, &exchange->user),
		"101 Switching Protocols");
	return NULL;
}
