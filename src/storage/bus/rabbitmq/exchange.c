/* Publishes over one blocking AMQP connection, with publisher confirms. */

#include "storage/bus/rabbitmq/exchange.h"

#include <stdlib.h>

#include "base/clock.h"
#include "storage/bus/rabbitmq/rabbitmq_private.h"

#define CHANNEL 1
#define SHORT_STRING_MAX 255

struct exchange {
	struct op op; /* its arena holds the address */
	struct exchange_address address;
	struct rabbitmq_options options;
	struct mutex lock;                  /* guards the fields below */
	amqp_connection_state_t connection; /* NULL: none */
	uint64_t used_ns;
};

bool exchange_is_url(struct slice url)
{
	return slice_starts_with(url, SLICE("amqp://")) ||
	       slice_starts_with(url, SLICE("amqps://"));
}

bool exchange_parse_url(struct arena *arena, struct slice url, struct exchange_address *ret_address)
{
	struct amqp_connection_info broker, named;
	const char *slash = url.len ? memrchr(url.ptr, '/', url.len) : NULL;
	size_t end = slash ? (size_t)(slash - url.ptr) : 0;
	if (end <= sizeof("amqp://") || slice_find_char(url, '@') < url.len)
		return false;
	/* amqp_parse_url() decodes in place, and knows only one path element, the vhost. So the
	 * exchange's name is parsed as the vhost of a second URL. */
	char *first = arena_cstr(arena, slice_range(url, 0, end));
	char *second = arena_printf(arena, "amqp://x" SLICE_FMT, SLICE_ARG(slice_from(url, end)));
	if (amqp_parse_url(first, &broker) != AMQP_STATUS_OK ||
		amqp_parse_url(second, &named) != AMQP_STATUS_OK)
		return false;
	*ret_address = (struct exchange_address){.uses_tls = broker.ssl,
		.host = broker.host,
		.vhost = *broker.vhost ? broker.vhost : "/",
		.name = named.vhost,
		.port = (uint16_t)broker.port};
	return *named.vhost && strlen(named.vhost) <= SHORT_STRING_MAX;
}

struct exchange *exchange_new(struct slice url, const char *ca_file, uint64_t timeout_ms)
{
	struct exchange *exchange = HEAP_NEW(struct exchange);
	op_init(&exchange->op, "exchange");
	mutex_init(&exchange->lock);
	if (!exchange_parse_url(&exchange->op.arena, url, &exchange->address))
		abort();
	exchange->options = (struct rabbitmq_options){.tls = exchange->address.uses_tls,
		.tls_ca = ca_file && *ca_file ? ca_file : NULL,
		.timeout_ms = timeout_ms,
		.heartbeat_ms = MAX_OF(timeout_ms, 2000)};
	return exchange;
}

static void disconnect(struct exchange *exchange)
{
	if (exchange->connection)
		amqp_destroy_connection(exchange->connection);
	exchange->connection = NULL;
}

void exchange_free(struct exchange *exchange)
{
	if (!exchange)
		return;
	disconnect(exchange);
	mutex_done(&exchange->lock);
	op_done(&exchange->op);
	free(exchange);
}

/* Connects with a heartbeat, because nothing else ends a write to a broker that has stopped
 * reading. */
static struct error *connect_to(struct op *op, struct exchange *exchange, const char *login)
{
	const struct rabbitmq_host host = {exchange->address.host, exchange->address.port};
	struct slice both = slice_from_cstr(login);
	size_t colon = slice_find_char(both, ':');
	amqp_connection_state_t connection = exchange->connection = amqp_new_connection();
	TRY(rabbitmq_open_socket(op, &exchange->options, &host, connection));
	TRY(rabbitmq_check_reply(op,
		amqp_login(connection, exchange->address.vhost, CHANNEL, AMQP_DEFAULT_FRAME_SIZE,
			(int)(exchange->options.heartbeat_ms / 1000), AMQP_SASL_METHOD_PLAIN,
			arena_cstr(&op->arena, slice_range(both, 0, colon)),
			arena_cstr(&op->arena, slice_from(both, colon + 1))),
		"logging in"));
	amqp_channel_open(connection, CHANNEL);
	TRY(rabbitmq_check_reply(op, amqp_get_rpc_reply(connection), "opening a channel"));
	amqp_confirm_select(connection, CHANNEL);
	return rabbitmq_check_reply(op, amqp_get_rpc_reply(connection), "asking for confirmations");
}

/* Waits for the broker's acknowledgement. The connection is closed after any other response, so an
 * acknowledgement is always for the current message. */
static struct error *await_confirmation(struct op *op, const struct exchange *exchange)
{
	uint64_t ms = exchange->options.timeout_ms;
	struct timeval timeout = {(time_t)(ms / 1000), (suseconds_t)(ms % 1000) * 1000};
	amqp_frame_t frame;
	TRY(rabbitmq_check_status(op,
		amqp_simple_wait_frame_noblock(exchange->connection, &frame, &timeout),
		"waiting for the confirmation"));
	switch (frame.frame_type == AMQP_FRAME_METHOD ? frame.payload.method.id : 0) {
	case AMQP_BASIC_ACK_METHOD:
		return NULL;
	case AMQP_BASIC_RETURN_METHOD:
		return op_fail(
			op, ERR_UNAVAILABLE, "no queue is bound to the exchange for this message");
	case AMQP_CHANNEL_CLOSE_METHOD:
	case AMQP_CONNECTION_CLOSE_METHOD:
		return rabbitmq_closed(op, &frame.payload.method);
	default:
		return op_fail(op, ERR_UNAVAILABLE, "the broker has not accepted the message");
	}
}

static amqp_bytes_t bytes_of(struct slice bytes)
{
	return (amqp_bytes_t){.len = bytes.len, .bytes = (void *)(uintptr_t)bytes.ptr};
}

static struct error *publish(struct op *op, struct exchange *exchange, const char *login,
	const struct exchange_message *message)
{
	const amqp_basic_properties_t properties = {._flags = AMQP_BASIC_CONTENT_TYPE_FLAG |
							      AMQP_BASIC_DELIVERY_MODE_FLAG |
							      AMQP_BASIC_MESSAGE_ID_FLAG,
		.content_type = amqp_cstring_bytes("application/json"),
		.delivery_mode = AMQP_DELIVERY_PERSISTENT,
		.message_id = amqp_cstring_bytes(message->id)};
	if (!exchange->connection)
		TRY(connect_to(op, exchange, login));
	amqp_maybe_release_buffers(exchange->connection);
	TRY(rabbitmq_check_status(op,
		amqp_basic_publish(exchange->connection, CHANNEL,
			amqp_cstring_bytes(exchange->address.name),
			bytes_of(slice_range(message->routing_key, 0, SHORT_STRING_MAX)), 1, 0,
			&properties, bytes_of(message->body)),
		"publishing"));
	return await_confirmation(op, exchange);
}

struct error *exchange_publish(struct op *op, struct exchange *exchange, const char *login,
	const struct exchange_message *message)
{
	AUTO_LOCK(&exchange->lock);
	/* The library sends no heartbeats between two calls, so the broker closes an idle
	 * connection. */
	if (clock_monotonic_ns() - exchange->used_ns > exchange->options.heartbeat_ms * NS_PER_MS)
		disconnect(exchange);
	struct error *err = publish(op, exchange, login, message);
	if (err)
		disconnect(exchange);
	exchange->used_ns = clock_monotonic_ns();
	return err;
}
