#include "net/relay.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>

#include "base/shortage.h"
#include "net/connection.h"

/* Above this much unsent data in one direction, reading from the other side pauses. */
#define HIGH_WATER KIB(64)
#define LOW_WATER KIB(16)

struct relayed {
	struct connection *connection;
	struct bufferevent *inner; /* our end of the socket pair */
	bool client_ended;
	bool inside_is_deaf; /* the library has stopped reading its end */
	struct relay *relay;
	int given_fd; /* the library's end; -1: none yet */
	bool is_tls;
	bool is_finished;                 /* no longer counted in the relay's `unfinished` */
	struct relay_successor successor; /* under the relay's lock */
};

static struct slice stream_key(const int *fd)
{
	return slice_of(fd, sizeof(*fd));
}

static void mark_finished(struct relayed *relayed)
{
	struct relay *relay = relayed->relay;
	if (relayed->is_finished)
		return;
	relayed->is_finished = true;
	AUTO_LOCK(&relay->lock);
	if (!--relay->unfinished)
		condition_broadcast(&relay->finished);
}

/* Frees the stream, and returns its successor if it has one. The map entry is checked before its
 * removal, because a newer stream may have reused the descriptor's number. */
static struct relay_successor release(struct relayed *relayed)
{
	struct relay *relay = relayed->relay;
	mark_finished(relayed);
	mutex_lock(&relay->lock);
	if (hash_map_find(&relay->streams, stream_key(&relayed->given_fd)) == relayed)
		hash_map_remove(&relay->streams, stream_key(&relayed->given_fd));
	struct relay_successor successor = relayed->successor;
	mutex_unlock(&relay->lock);
	if (relayed->inner)
		bufferevent_free(relayed->inner);
	free(relayed);
	return successor;
}

static bool has_successor(struct relayed *relayed)
{
	AUTO_LOCK(&relayed->relay->lock);
	return relayed->successor.take != NULL;
}

static size_t unsent_inside(const struct relayed *relayed)
{
	return evbuffer_get_length(bufferevent_get_output(relayed->inner));
}

static void end_inside(struct relayed *relayed)
{
	if (relayed->client_ended && !unsent_inside(relayed))
		shutdown(bufferevent_getfd(relayed->inner), SHUT_WR);
}

/* ---- From the library to the client ---- */

static void on_inner_read(struct bufferevent *inner, void *argument)
{
	struct relayed *relayed = argument;
	struct evbuffer *input = bufferevent_get_input(inner);
	size_t len = evbuffer_get_length(input);
	char *bytes = heap_realloc(NULL, len ? len : 1);
	evbuffer_remove(input, bytes, len);
	connection_write(relayed->connection, bytes, len);
	if (connection_unsent(relayed->connection) > HIGH_WATER)
		bufferevent_disable(inner, EV_READ);
}

static void on_inner_write(struct bufferevent *inner, void *argument)
{
	struct relayed *relayed = argument;
	if (!relayed->client_ended)
		connection_read(relayed->connection, true);
	end_inside(relayed);
}

static void on_inner_event(struct bufferevent *inner, short what, void *argument)
{
	struct relayed *relayed = argument;
	if (!(what & (BEV_EVENT_EOF | BEV_EVENT_ERROR)))
		return;
	/* The library has stopped reading, but it may have responded before the end of the request.
	 * Keep relaying that response. */
	if (what & BEV_EVENT_WRITING) {
		relayed->inside_is_deaf = true;
		return;
	}
	struct connection *connection = relayed->connection;
	bufferevent_disable(inner, EV_READ | EV_WRITE);
	if (relayed->client_ended || !has_successor(relayed)) {
		if (!connection_unsent(connection))
			mark_finished(relayed);
		connection_finish(connection);
		return;
	}
	struct relay_successor successor = release(relayed);
	successor.take(successor.context, connection);
}

/* ---- From the client to the library ---- */

static bool open_inside(struct relayed *relayed, struct relay *relay)
{
	int ends[2];
	if (!spare_socket_pair(SOCK_STREAM | SOCK_NONBLOCK, ends))
		return false;
	struct event_base *base = reactor_base(connection_reactor(relayed->connection));
	relayed->inner = bufferevent_socket_new(base, ends[0], BEV_OPT_CLOSE_ON_FREE);
	if (!relayed->inner) {
		close(ends[0]);
		close(ends[1]);
		return false;
	}
	relayed->given_fd = ends[1];
	mutex_lock(&relay->lock);
	hash_map_put(&relay->streams, stream_key(&relayed->given_fd), relayed);
	mutex_unlock(&relay->lock);
	if (relay->take(relay->context, ends[1], connection_peer(relayed->connection)))
		return true;
	close(ends[1]);
	return false;
}

static void on_opened(struct connection *connection, void *argument)
{
	struct relayed *relayed = HEAP_NEW(struct relayed);
	*relayed = (struct relayed){.connection = connection,
		.relay = argument,
		.given_fd = -1,
		.is_tls = connection_tls_version(connection) != NULL};
	mutex_lock(&relayed->relay->lock);
	relayed->relay->unfinished++;
	mutex_unlock(&relayed->relay->lock);
	connection_set_user(connection, relayed);
	if (!open_inside(relayed, argument)) {
		connection_close(connection);
		return;
	}
	bufferevent_setwatermark(relayed->inner, EV_WRITE, LOW_WATER, 0);
	bufferevent_setcb(relayed->inner, on_inner_read, on_inner_write, on_inner_event, relayed);
	bufferevent_enable(relayed->inner, EV_READ | EV_WRITE);
	connection_read(connection, true);
}

static void on_readable(struct connection *connection)
{
	struct relayed *relayed = connection_user(connection);
	struct slice input = connection_input(connection);
	if (!relayed->inside_is_deaf)
		bufferevent_write(relayed->inner, input.ptr, input.len);
	connection_take(connection, input.len);
	if (unsent_inside(relayed) > HIGH_WATER)
		connection_read(connection, false);
}

static void on_written(struct connection *connection)
{
	struct relayed *relayed = connection_user(connection);
	bufferevent_enable(relayed->inner, EV_READ);
}

static void on_ended(struct connection *connection)
{
	struct relayed *relayed = connection_user(connection);
	relayed->client_ended = true;
	end_inside(relayed);
}

/* Nothing to do: the library that gets the descriptor has its own timeouts. */
static void on_tick(struct connection *connection, uint64_t now_ns)
{
}

static void on_secured(struct connection *connection)
{
}

static void on_closed(struct connection *connection)
{
	struct relay_successor successor = release(connection_user(connection));
	if (successor.take)
		successor.take(successor.context, NULL);
}

#define EVENTS                                                                          \
	.opened = on_opened, .secured = on_secured, .readable = on_readable,            \
	.written = on_written, .ended = on_ended, .tick = on_tick, .closed = on_closed, \
	.is_web = true

static const struct net_events direct_events = {EVENTS, .is_asked_by_proxies = true};
static const struct net_events proxied_events = {EVENTS};

void relay_init(struct relay *relay)
{
	mutex_init(&relay->lock);
	condition_init(&relay->finished);
	hash_map_init(&relay->streams);
}

void relay_done(struct relay *relay)
{
	hash_map_done(&relay->streams);
	condition_done(&relay->finished);
	mutex_done(&relay->lock);
}

struct error *relay_listen(struct op *op, struct net *net, const char *addresses, bool implicit_tls,
	struct relay *relay)
{
	return net_listen(op, net, addresses, implicit_tls,
		relay->is_behind_proxies ? &proxied_events : &direct_events, relay);
}

void relay_drain(struct relay *relay, uint64_t deadline_ns)
{
	AUTO_LOCK(&relay->lock);
	while (relay->unfinished &&
		condition_wait_until(&relay->finished, &relay->lock, deadline_ns))
		;
}

bool relay_is_tls(struct relay *relay, int fd)
{
	AUTO_LOCK(&relay->lock);
	const struct relayed *relayed = hash_map_find(&relay->streams, stream_key(&fd));
	return relayed && relayed->is_tls;
}

bool relay_hand_over(struct relay *relay, int fd, struct relay_successor successor)
{
	AUTO_LOCK(&relay->lock);
	struct relayed *relayed = hash_map_find(&relay->streams, stream_key(&fd));
	if (relayed)
		relayed->successor = successor;
	return relayed != NULL;
}
