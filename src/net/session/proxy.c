/* Once started, a proxy lives on its session's reactor and replaces the connection's callbacks, so
 * no command is framed any more. The lease is renewed on demand: if data arrives after the lease
 * has run out, neither side is read while a worker asks `may_go_on`, which may block. An idle
 * session is checked from the connection's tick. Reading from one side also pauses while too much
 * waits for the other, which bounds the memory. */

#include "net/session/proxy.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>

#include "base/clock.h"
#include "base/metric.h"
#include "net/session/session_private.h"

METRIC_GAUGE(proxied, "sessions_proxied", "Sessions that are proxied to the old server");

/* One side is not read while this much waits for the other. */
#define HIGH_WATER KIB(256)

enum verdict { VERDICT_NONE, VERDICT_GO_ON, VERDICT_END };

struct proxy {
	struct proxy_terms terms;
	struct arena arena;
	struct session *session;
	struct bufferevent *server; /* NULL: not started, or closed */
	struct lane_task check;
	enum verdict verdict; /* under the session's lock */
	bool is_checking;
	uint64_t checked_ns; /* when the last check began */
	bool server_has_ended;
};

void session_prepare_proxy(struct session *session, const struct proxy_terms *terms)
{
	struct proxy *proxy = HEAP_NEW(struct proxy);
	*proxy = (struct proxy){.terms = *terms, .session = session};
	proxy->terms.unread = arena_dup(&proxy->arena, terms->unread);
	proxy->terms.capabilities = arena_dup(&proxy->arena, terms->capabilities);
	proxy->terms.user = arena_dup(&proxy->arena, terms->user);
	proxy_free(session);
	session->proxy = proxy;
}

const struct proxy_terms *session_proxy(const struct session *session)
{
	return session->proxy ? &session->proxy->terms : NULL;
}

void session_set_refusal(struct session *session, const char *reason)
{
	free(session->refusal);
	session->has_refusal = *reason;
	session->refusal = *reason ? heap_cstr(slice_from_cstr(reason)) : NULL;
}

const char *session_take_refusal(struct session *session, const char *usual)
{
	bool has_refusal = session->has_refusal;
	session->has_refusal = false;
	return has_refusal ? session->refusal : usual;
}

void proxy_free(struct session *session)
{
	struct proxy *proxy = session->proxy;
	if (!proxy)
		return;
	SSL_free(proxy->terms.ssl);
	if (proxy->terms.fd >= 0)
		close(proxy->terms.fd);
	arena_done(&proxy->arena);
	free(proxy);
	session->proxy = NULL;
}

/* ---- The lease ---- */

static void run_check(struct lane_task *task)
{
	struct proxy *proxy = (struct proxy *)((char *)task - offsetof(struct proxy, check));
	struct session *session = proxy->session;
	bool may_go_on = proxy->terms.may_go_on(proxy->terms.context, proxy->terms.user);
	{
		AUTO_LOCK_SESSION(session);
		proxy->verdict = may_go_on ? VERDICT_GO_ON : VERDICT_END;
		session_attend(session);
	}
	session_unref(session);
}

static void read_sides(struct proxy *proxy, bool reads_client, bool reads_server)
{
	connection_read(proxy->session->connection, reads_client && !proxy->session->input_ended);
	if (reads_server && !proxy->server_has_ended)
		bufferevent_enable(proxy->server, EV_READ);
	else
		bufferevent_disable(proxy->server, EV_READ);
}

/* Has a worker call `may_go_on`. Neither side is read meanwhile, so the buffered data is older than
 * the answer, however late that comes. */
static void begin_check(struct proxy *proxy)
{
	read_sides(proxy, false, false);
	proxy->is_checking = true;
	proxy->checked_ns = clock_monotonic_ns();
	proxy->check.run = run_check;
	session_ref(proxy->session);
	lane_submit(LANE_STORE, &proxy->check);
}

static bool is_older(const struct proxy *proxy, uint64_t ms)
{
	return !proxy->checked_ns || clock_monotonic_ns() - proxy->checked_ns >= ms * NS_PER_MS;
}

/* ---- Data ---- */

static void pass_data(struct proxy *proxy)
{
	struct connection *client = proxy->session->connection;
	struct evbuffer *replies = bufferevent_get_input(proxy->server);
	struct evbuffer *commands = bufferevent_get_output(proxy->server);
	struct slice input = connection_input(client);
	size_t length = evbuffer_get_length(replies);
	if (input.len && !proxy->server_has_ended)
		evbuffer_add(commands, input.ptr, input.len);
	connection_take(client, input.len);
	connection_write_static(client, proxy->terms.unread);
	proxy->terms.unread = SLICE("");
	if (length)
		connection_write_static(client, slice_of(evbuffer_pullup(replies, -1), length));
	evbuffer_drain(replies, length);
}

static void adjust(struct proxy *proxy)
{
	struct connection *client = proxy->session->connection;
	size_t unsent = evbuffer_get_length(bufferevent_get_output(proxy->server));
	read_sides(proxy, unsent < HIGH_WATER, connection_unsent(client) < HIGH_WATER);
	if (proxy->server_has_ended)
		connection_finish(client);
	else if (proxy->session->input_ended && !unsent)
		shutdown(proxy->terms.fd, SHUT_WR);
}

static void pump(struct proxy *proxy)
{
	if (proxy->is_checking)
		return;
	bool has_data = connection_input(proxy->session->connection).len ||
			proxy->terms.unread.len ||
			evbuffer_get_length(bufferevent_get_input(proxy->server));
	if (has_data && is_older(proxy, proxy->terms.lease_ms)) {
		begin_check(proxy);
		return;
	}
	if (has_data)
		pass_data(proxy);
	adjust(proxy);
}

/* ---- Events ---- */

static void on_server_ready(struct bufferevent *server, void *proxy)
{
	pump(proxy);
}

static void on_server_event(struct bufferevent *server, short what, void *context)
{
	struct proxy *proxy = context;
	proxy->server_has_ended |= (what & (BEV_EVENT_EOF | BEV_EVENT_ERROR)) != 0;
	pump(proxy);
}

static struct proxy *proxy_of(const struct connection *client)
{
	return ((struct session *)connection_user(client))->proxy;
}

static void on_client_ready(struct connection *client)
{
	pump(proxy_of(client));
}

static void on_client_ended(struct connection *client)
{
	proxy_of(client)->session->input_ended = true;
	pump(proxy_of(client));
}

static void on_tick(struct connection *client, uint64_t now_ns)
{
	struct proxy *proxy = proxy_of(client);
	if (!proxy->is_checking && is_older(proxy, proxy->terms.idle_ms))
		begin_check(proxy);
}

static void on_client_closed(struct connection *client)
{
	struct proxy *proxy = proxy_of(client);
	bufferevent_free(proxy->server);
	proxy->server = NULL;
	proxy->terms.ssl = NULL;
	proxy->terms.fd = -1;
	metric_add(&proxied, -1);
	session_on_closed(client);
}

static const struct net_events proxy_events = {.readable = on_client_ready,
	.written = on_client_ready,
	.ended = on_client_ended,
	.tick = on_tick,
	.closed = on_client_closed};

static void start(struct proxy *proxy)
{
	struct session *session = proxy->session;
	const int on = 1;
	setsockopt(proxy->terms.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(proxy->terms.fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	proxy->server = bufferevent_openssl_socket_new(reactor_base(session->reactor),
		proxy->terms.fd, proxy->terms.ssl, BUFFEREVENT_SSL_OPEN, BEV_OPT_CLOSE_ON_FREE);
	if (!proxy->server)
		abort(); /* out of memory */
	bufferevent_openssl_set_allow_dirty_shutdown(proxy->server, 1);
	bufferevent_setcb(proxy->server, on_server_ready, on_server_ready, on_server_event, proxy);
	bufferevent_enable(proxy->server, EV_WRITE);
	connection_set_events(session->connection, &proxy_events);
	metric_add(&proxied, 1);
}

static enum verdict take_verdict(struct proxy *proxy)
{
	AUTO_LOCK(&proxy->session->lock);
	enum verdict verdict = proxy->verdict;
	proxy->verdict = VERDICT_NONE;
	return verdict;
}

void proxy_attend(struct session *session)
{
	struct proxy *proxy = session->proxy;
	if (!proxy->server)
		start(proxy);
	enum verdict verdict = take_verdict(proxy);
	/* `is_checking` stays set, so nothing passes any more. The old server may hold a lock for
	 * the session, which it should not keep while the client lingers. */
	if (verdict == VERDICT_END) {
		shutdown(proxy->terms.fd, SHUT_RDWR);
		connection_finish(session->connection);
		return;
	}
	if (verdict == VERDICT_GO_ON) {
		proxy->is_checking = false;
		pass_data(proxy);
	}
	pump(proxy);
}
