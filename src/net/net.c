/* Reactor 0 owns all listeners and accepts every connection. It reads a load balancer's PROXY
 * header first, so that the limit per address applies to the real client. An admitted connection
 * goes to the next reactor in turn, and stays there. Once the reactors run, other threads change a
 * listener only by posting a call to reactor 0 and waiting for it, so the listeners need no
 * lock. */

#include "net/net.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/event.h>
#include <event2/listener.h>
#include <openssl/crypto.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/secret_file.h"
#include "base/shortage.h"
#include "base/sync.h"
#include "net/endpoint.h"
#include "net/net_private.h"
#include "net/networks.h"
#include "net/proxy.h"
#include "net/unix_socket.h"

METRIC_COUNTER(accepted, "connections_accepted_total", "Client connections accepted");
METRIC_COUNTER(kept_out, "connections_kept_out_total", "Client connections refused at a limit");
METRIC_GAUGE_OPTIONAL(certificate_end, "certificate_end_seconds",
	"Expiry time of the certificate that expires first, in seconds since 1970");
METRIC_COUNTER(accept_failures, "accept_failures_total",
	"Failed accepts because no file descriptor was available");

HEALTH_SIGNAL(web_port, HEALTH_SERVICE, 1,
	"another program has the port of an HTTP listener, which is therefore off; move one of "
	"them, and restart",
	.traits = HEALTH_IS_LOCAL);

#define REACTORS_MAX 64
#define BACKLOG 1024

/* When descriptors have run out, accepting again at once would spin. */
#define ACCEPT_PAUSE_NS (100 * NS_PER_MS)

#define HEADER_WAIT_S 5

struct net_config net_config;

/* clang-format off */
static const char *const tls_versions[] = {"1.2", "1.3", NULL};

const struct setting net_settings[] = {
	{"server.name", SETTING_TEXT, &net_config.server_name, .default_value = "",
		.help = "Host name used in greetings and Received fields. Empty uses the system's host name."},
	{"net.reactors", SETTING_NUMBER, &net_config.reactors, .default_value = "2", .min = 1, .max = REACTORS_MAX,
		.help = "Number of network I/O threads."},
	{"net.max_connections", SETTING_NUMBER, &net_config.max_connections, .default_value = "20000", .min = 1, .max = 10000000, .reloadable = true,
		.help = "Maximum concurrent client connections over all protocols. The logins of one tenant get at most half of them."},
	{"net.max_connections_per_address", SETTING_NUMBER, &net_config.max_connections_per_address, .default_value = "200", .min = 1, .max = 10000000, .reloadable = true,
		.help = "Maximum concurrent connections from one address (for IPv6, one /64). IMAP, POP3, SMTP and ManageSieve sessions count only until they have logged in."},
	{"net.proxies", SETTING_LIST, &net_config.proxies, .default_value = "",
		.help = "Addresses or networks of load balancers, separated by commas. Their connections must begin with a PROXY header (version 1 or 2), except on admin.listen and admin.listen_tls."},
	{"net.web_servers", SETTING_LIST, &net_config.web_servers, .default_value = "",
		.help = "Addresses or networks of reverse proxies and webmail servers, separated by commas. They may name their client, with X-Forwarded-For or with x-originating-ip in IMAP's ID, and must limit its connections themselves."},
	{"net.web_server_secret_file", SETTING_SECRET_FILE, &net_config.web_server_secret_file, .default_value = "",
		.help = "File whose first line those servers must send with a client's address, in the header Holdfast-Secret or as x-holdfast-secret in IMAP's ID. It keeps other programs on their machines from naming a client. Empty requires none."},
	{"net.handshake_timeout", SETTING_DURATION, &net_config.handshake_timeout_ms, .default_value = "30 s", .min = 100, .max = 600000, .reloadable = true,
		.help = "TLS handshake timeout."},
	{"net.slow_reader_timeout", SETTING_DURATION, &net_config.slow_reader_timeout_ms, .default_value = "2 min", .min = 100, .max = 3600000, .reloadable = true,
		.help = "Disconnect a client that reads none of its pending output for this long."},
	{"tls.certificate", SETTING_TEXT, &net_config.tls_certificate, .default_value = "", .reloadable = true,
		.help = "File with the certificate and its chain (PEM). Empty disables TLS."},
	{"tls.key", SETTING_TEXT, &net_config.tls_key, .default_value = "", .reloadable = true,
		.help = "File with the certificate's private key (PEM)."},
	{"tls.more_certificates", SETTING_LIST, &net_config.tls_more_certificates, .default_value = "", .reloadable = true,
		.help = "Additional certificate:key file pairs, separated by commas, selected by SNI."},
	{"tls.check_interval", SETTING_DURATION, &net_config.tls_check_ms, .default_value = "1 min", .max = 86400000, .reloadable = true,
		.help = "How often the certificate, key, client CA and revocation files are checked for a change, and then loaded again. 0 loads them only at a reload."},
	{"tls.self_sign", SETTING_BOOL, &net_config.tls_self_sign, .default_value = "no",
		.help = "Create a self-signed certificate if the file is missing."},
	{"tls.min_version", SETTING_CHOICE, &net_config.tls_min_version, .default_value = "1.2", .choices = tls_versions, .reloadable = true,
		.help = "Minimum TLS version."},
	{"tls.ciphers", SETTING_TEXT, &net_config.tls_ciphers, .default_value = "", .reloadable = true,
		.help = "Cipher list for TLS 1.2 in OpenSSL's syntax. Empty uses the system's."},
	{"tls.ciphersuites", SETTING_TEXT, &net_config.tls_ciphersuites, .default_value = "", .reloadable = true,
		.help = "Cipher suites for TLS 1.3, separated by colons. Empty uses the system's."},
	{"tls.groups", SETTING_TEXT, &net_config.tls_groups, .default_value = "", .reloadable = true,
		.help = "Key exchange groups, separated by colons, such as X25519:P-256. Empty uses the system's."},
	{"tls.client_ports", SETTING_LIST, &net_config.tls_client_ports, .default_value = "", .reloadable = true,
		.help = "Listening ports on which TLS requires a client certificate, separated by commas."},
	{"tls.client_ca", SETTING_FILE, &net_config.tls_client_ca, .default_value = "", .reloadable = true,
		.help = "File with the CA certificates that client certificates must chain to (PEM)."},
	{"tls.client_crl", SETTING_FILE, &net_config.tls_client_crl, .default_value = "", .reloadable = true,
		.help = "File with the revocation lists of those CAs (PEM). Empty checks no revocation."},
	{},
};
/* clang-format on */

struct listener {
	struct net *net;
	struct listener *next;
	struct evconnlistener *native;
	struct reactor_task again;
	const struct net_events *events;
	void *argument;
	char *path; /* of a Unix socket; NULL for TCP */
	bool implicit_tls;
	bool is_for_logins, is_refusing;
};

/* A connection from a load balancer whose PROXY header has not arrived yet. Reactor 0's thread
 * only. */
struct awaited {
	struct awaited *next, **link;
	struct event *event;
	struct listener *listener;
	struct peer_address peer;
	int fd;
	uint64_t until_ns;
	size_t len; /* of the part of the header that has been read */
	char bytes[PROXY_HEADER_MAX];
};

struct net {
	struct reactor *reactors[REACTORS_MAX];
	struct connection_list *connections[REACTORS_MAX];
	size_t reactor_count;
	size_t next_reactor;        /* reactor 0's thread */
	struct listener *listeners; /* reactor 0's thread, once started */
	struct awaited *awaited;    /* reactor 0's thread, once started */
	struct unix_access unix_access;
	bool binds_for_logins, refuses_logins;
	int listen_errno; /* the result of apply_refusal */
	int64_t open;
	bool started;
	struct buf taken; /* the HTTP listen addresses that were in use already */

	struct mutex lock;
	struct tls *tls; /* under lock */
};

uint64_t net_max_connections(void)
{
	return net_config.max_connections;
}

const char *net_server_name(void)
{
	static char host[256];
	static struct mutex lock = MUTEX_INIT;
	if (net_config.server_name)
		return net_config.server_name;
	AUTO_LOCK(&lock);
	if (!host[0] && (gethostname(host, sizeof(host) - 1) != 0 || !host[0]))
		strcpy(host, "localhost");
	return host;
}

static void tell_end(const struct tls *tls)
{
	if (tls)
		metric_set(&certificate_end, (int64_t)(tls_end_us(tls) / US_PER_S));
}

struct error *net_new(struct op *op, struct net **ret_net)
{
	struct tls *tls;
	TRY(tls_open(op, &tls));
	struct net *net = HEAP_NEW(struct net);
	*net = (struct net){.tls = tls, .unix_access = {0600, (uid_t)-1, (gid_t)-1}};
	tell_end(tls);
	mutex_init(&net->lock);
	net->reactor_count = net_config.reactors ? (size_t)net_config.reactors : 1;
	for (size_t i = 0; i < net->reactor_count; i++) {
		net->reactors[i] = reactor_new((unsigned)i);
		net->connections[i] = connection_list_new(net->reactors[i]);
	}
	*ret_net = net;
	return NULL;
}

struct tls *net_tls(struct net *net)
{
	AUTO_LOCK(&net->lock);
	return tls_ref(net->tls);
}

bool net_has_certificate(struct net *net)
{
	AUTO_LOCK(&net->lock);
	return net->tls != NULL;
}

uint64_t net_certificate_end_us(struct net *net)
{
	AUTO_LOCK(&net->lock);
	return tls_near_end_us(net->tls);
}

struct error *net_reload_certificates(struct op *op, struct net *net)
{
	struct tls *fresh;
	TRY(tls_open(op, &fresh));
	if (!fresh && net_has_certificate(net))
		return op_fail(op, ERR_INVALID,
			"tls.certificate and tls.key are no longer set, but listeners require "
			"them");
	mutex_lock(&net->lock);
	struct tls *old = net->tls;
	net->tls = fresh;
	tell_end(fresh);
	mutex_unlock(&net->lock);
	tls_unref(old);
	return NULL;
}

struct connection_list *net_connections(struct net *net, struct reactor *reactor)
{
	for (size_t i = 0; i < net->reactor_count; i++)
		if (net->reactors[i] == reactor)
			return net->connections[i];
	return NULL;
}

void net_connection_gone(struct net *net, const struct peer_address *peer)
{
	__atomic_fetch_sub(&net->open, 1, __ATOMIC_RELAXED);
	if (peer)
		peer_disconnect(peer);
}

/* A flood must not fill the log. */
static void log_refusal(const struct peer_address *peer, const char *setting)
{
	static uint64_t last_s;
	uint64_t now_s = clock_monotonic_ns() / NS_PER_S;
	if (__atomic_exchange_n(&last_s, now_s, __ATOMIC_RELAXED) != now_s)
		log_info(NULL, "connection-limit-reached", FIELD_TEXT("peer", peer->text),
			FIELD_TEXT("limit", setting));
}

static bool is_web_server(const struct peer_address *peer)
{
	return networks_contain(slice_from_cstr(net_config.web_servers), peer->text);
}

static bool is_web_servers_secret(struct slice given)
{
	if (!net_config.web_server_secret_file)
		return true;
	AUTO_OP(op, "web-server");
	const char *secret = secret_file_last(&op.arena, net_config.web_server_secret_file, "");
	return given.len && given.len == strlen(secret) &&
	       CRYPTO_memcmp(given.ptr, secret, given.len) == 0;
}

void peer_follow_web_server(struct peer_address *peer, struct slice clients, struct slice secret)
{
	struct peer_address client;
	struct slice last = SLICE_NONE;
	/* The web server has added only the last address; the client could forge the others. */
	for (struct slice item; slice_split(&clients, ',', &item);)
		last = item;
	if (last.len && is_web_server(peer) && is_web_servers_secret(secret) &&
		peer_address_parse(slice_trim(last), &client))
		*peer = client;
}

static bool has_room(struct net *net, const struct peer_address *peer)
{
	if (__atomic_add_fetch(&net->open, 1, __ATOMIC_RELAXED) >
		(int64_t)net_config.max_connections) {
		log_refusal(peer, "net.max_connections");
		__atomic_fetch_sub(&net->open, 1, __ATOMIC_RELAXED);
		return false;
	}
	if (peer_connect(peer,
		    is_web_server(peer) ? UINT64_MAX : net_config.max_connections_per_address))
		return true;
	log_refusal(peer, "net.max_connections_per_address");
	__atomic_fetch_sub(&net->open, 1, __ATOMIC_RELAXED);
	return false;
}

static void keep_out(const struct listener *listener, int fd)
{
	metric_add(&kept_out, 1);
	struct slice say = listener->events->say_busy;
	if (!listener->implicit_tls && say.len)
		(void)!send(fd, say.ptr, say.len, MSG_DONTWAIT | MSG_NOSIGNAL);
	close(fd);
}

static void admit(const struct listener *listener, int fd, const struct peer_address *peer)
{
	struct net *net = listener->net;
	struct connection_origin origin = {.net = net,
		.events = listener->events,
		.argument = listener->argument,
		.implicit_tls = listener->implicit_tls,
		.fd = fd,
		.peer = *peer};
	if (!has_room(net, peer)) {
		keep_out(listener, fd);
		return;
	}
	metric_add(&accepted, 1);
	origin.reactor = net->reactors[net->next_reactor++ % net->reactor_count];
	connection_begin(&origin);
}

static void awaited_free(struct awaited *awaited)
{
	*awaited->link = awaited->next;
	if (awaited->next)
		awaited->next->link = awaited->link;
	event_free(awaited->event);
	free(awaited);
}

static void wait_for_bytes(struct awaited *awaited)
{
	uint64_t now_ns = clock_monotonic_ns();
	uint64_t left_us = (MAX_OF(awaited->until_ns, now_ns) - now_ns) / 1000;
	event_add(awaited->event, &(struct timeval){.tv_sec = (time_t)(left_us / US_PER_S),
					  .tv_usec = (suseconds_t)(left_us % US_PER_S)});
}

/* Reads only the PROXY header. The bytes after it stay in the socket, because they may begin a TLS
 * handshake. */
static void on_header(evutil_socket_t fd, short what, void *argument)
{
	struct awaited *awaited = argument;
	struct peer_address peer = awaited->peer;
	const struct listener *listener = awaited->listener;
	char *end = awaited->bytes + awaited->len;
	bool is_silent = !(what & EV_READ);
	ssize_t came = is_silent ? 0 : recv(fd, end, PROXY_HEADER_MAX - awaited->len, MSG_PEEK);
	struct slice bytes = slice_of(awaited->bytes, awaited->len + (size_t)MAX_OF(came, 0));
	size_t len = proxy_header(bytes, &peer);
	if (!len && came > 0 && proxy_header_is_partial(bytes) &&
		recv(fd, end, (size_t)came, 0) == came) {
		awaited->len = bytes.len;
		wait_for_bytes(awaited);
		return;
	}
	bool is_whole =
		len && recv(fd, end, len - awaited->len, 0) == (ssize_t)(len - awaited->len);
	awaited_free(awaited);
	if (is_whole) {
		admit(listener, fd, &peer);
		return;
	}
	/* A peer that closes without sending anything has only checked the port, and is not
	 * logged. */
	if (bytes.len || is_silent)
		log_warn(NULL, "proxy-header-missing", FIELD_TEXT("peer", peer.text));
	close(fd);
}

static void await_header(struct listener *listener, int fd, const struct peer_address *peer)
{
	struct net *net = listener->net;
	struct awaited *awaited = HEAP_NEW(struct awaited);
	*awaited = (struct awaited){.next = net->awaited,
		.link = &net->awaited,
		.listener = listener,
		.peer = *peer,
		.fd = fd,
		.until_ns = clock_monotonic_ns() + HEADER_WAIT_S * NS_PER_S};
	if (awaited->next)
		awaited->next->link = &awaited->next;
	net->awaited = awaited;
	awaited->event = event_new(reactor_base(net->reactors[0]), fd, EV_READ, on_header, awaited);
	if (!awaited->event)
		abort();
	wait_for_bytes(awaited);
}

static void on_accept(struct evconnlistener *native, evutil_socket_t fd, struct sockaddr *address,
	int address_len, void *argument)
{
	struct peer_address peer;
	peer_address_from(address, &peer);
	struct listener *listener = argument;
	if (!descriptor_is_spare(fd)) {
		log_refusal(&peer, "LimitNOFILE");
		keep_out(listener, fd);
		return;
	}

	if (!listener->events->is_asked_by_proxies &&
		networks_contain(slice_from_cstr(net_config.proxies), peer.text))
		await_header(listener, fd, &peer);
	else
		admit(listener, fd, &peer);
}

static void accept_again(struct reactor_task *task)
{
	struct listener *listener =
		(struct listener *)((char *)task - offsetof(struct listener, again));
	if (listener->native && !listener->is_refusing)
		evconnlistener_enable(listener->native);
}

static void on_accept_error(struct evconnlistener *native, void *argument)
{
	struct listener *listener = argument;
	metric_add(&accept_failures, 1);
	shortage_of_descriptors(errno);
	log_warn(NULL, "accept-failed", FIELD_TEXT("reason", strerror(errno)));
	evconnlistener_disable(native);
	listener->again.run = accept_again;
	reactor_post_later(listener->net->reactors[0], &listener->again, ACCEPT_PAUSE_NS);
}

static struct error *bind_endpoint(
	struct op *op, struct listener *listener, const struct endpoint *endpoint)
{
	struct net *net = listener->net;
	struct event_base *base = reactor_base(net->reactors[0]);
	unsigned flags = LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC | LEV_OPT_DISABLED;
	if (endpoint->path) {
		int fd = -1;
		TRY(unix_socket_listen(op, endpoint->path, &net->unix_access, &fd));
		listener->native = evconnlistener_new(base, on_accept, listener, flags, 0, fd);
		if (!listener->native)
			abort();
		listener->path = heap_cstr(slice_from_cstr(endpoint->path));
		return NULL;
	}
	flags |= LEV_OPT_REUSEABLE |
		 (endpoint->address.ss_family == AF_INET6 ? LEV_OPT_BIND_IPV6ONLY : 0);
	listener->native = evconnlistener_new_bind(base, on_accept, listener, flags, BACKLOG,
		(const struct sockaddr *)&endpoint->address, (int)endpoint->address_len);
	if (!listener->native)
		return op_fail(
			op, ERR_UNAVAILABLE, "listen on %s: %s", endpoint->text, strerror(errno));
	return NULL;
}

static struct error *listen_on(
	struct op *op, struct listener listener, const struct endpoint *endpoint)
{
	struct net *net = listener.net;
	struct listener *added = HEAP_NEW(struct listener);
	*added = listener;
	struct error *err = bind_endpoint(op, added, endpoint);
	if (err) {
		free(added);
		if (!listener.events->is_web || endpoint_try(endpoint) != EADDRINUSE)
			return err;
		log_warn(op, "web-port-taken", FIELD_ERROR(op, err));
		buf_printf(&net->taken, "%s%s", net->taken.len ? ", " : "", endpoint->text);
		health_raise(&web_port, arena_cstr(&op->arena, buf_as_slice(&net->taken)));
		return NULL;
	}
	evconnlistener_set_error_cb(added->native, on_accept_error);
	added->next = net->listeners;
	net->listeners = added;
	return NULL;
}

void net_set_unix_access(struct net *net, const struct unix_access *access)
{
	net->unix_access = *access;
}

void net_set_for_logins(struct net *net, bool is_for_logins)
{
	net->binds_for_logins = is_for_logins;
}

struct error *net_check_certificates(struct op *op, uint64_t *ret_end_us)
{
	struct tls *tls;
	TRY(tls_open(op, &tls));
	*ret_end_us = tls_near_end_us(tls);
	tls_unref(tls);
	return NULL;
}

struct error *net_check_proxies(struct op *op, const char *proxies)
{
	return networks_check_trusted(op, slice_from_cstr(proxies));
}

bool net_reaches_out(struct op *op, const char *addresses)
{
	struct endpoint *endpoints;
	size_t count;
	bool reaches_out = false;
	if (endpoints_resolve(op, addresses, &endpoints, &count))
		return false;
	for (size_t i = 0; i < count; i++) {
		struct peer_address at;
		peer_address_from((const struct sockaddr *)&endpoints[i].address, &at);
		reaches_out |= !at.is_loopback;
	}
	return reaches_out;
}

struct error *net_listen(struct op *op, struct net *net, const char *addresses, bool implicit_tls,
	const struct net_events *events, void *argument)
{
	struct listener listener = {.net = net,
		.events = events,
		.argument = argument,
		.implicit_tls = implicit_tls,
		.is_for_logins = net->binds_for_logins};
	struct endpoint *endpoints;
	size_t count;
	TRY(endpoints_resolve(op, addresses, &endpoints, &count));
	if (count && implicit_tls && !net->tls)
		return op_fail(op, ERR_INVALID, "listen on %s with TLS: tls.certificate is not set",
			endpoints[0].text);
	for (size_t i = 0; i < count; i++)
		TRY(listen_on(op, listener, &endpoints[i]));
	return NULL;
}

uint16_t net_last_port(const struct net *net)
{
	struct sockaddr_storage address;
	socklen_t len = sizeof(address);
	struct peer_address local = {0};
	if (net->listeners && getsockname(evconnlistener_get_fd(net->listeners->native),
				      (struct sockaddr *)&address, &len) == 0)
		peer_address_from((const struct sockaddr *)&address, &local);
	return local.port;
}

void net_start(struct net *net)
{
	for (struct listener *listener = net->listeners; listener; listener = listener->next)
		evconnlistener_enable(listener->native);
	for (size_t i = 0; i < net->reactor_count; i++)
		reactor_start(net->reactors[i]);
	net->started = true;
}

/* A call that runs on a reactor's thread while the caller waits. */
struct reactor_call {
	struct reactor_task task;
	void (*what)(struct net *net, size_t reactor);
	struct net *net;
	size_t reactor;
	struct mutex lock;
	struct condition done;
	bool is_done;
};

static void run_call(struct reactor_task *task)
{
	struct reactor_call *reactor_call =
		(struct reactor_call *)((char *)task - offsetof(struct reactor_call, task));
	reactor_call->what(reactor_call->net, reactor_call->reactor);
	AUTO_LOCK(&reactor_call->lock);
	reactor_call->is_done = true;
	condition_signal(&reactor_call->done);
}

static void run_there(struct net *net, size_t reactor, void (*what)(struct net *, size_t))
{
	struct reactor_call reactor_call = {
		.task.run = run_call, .what = what, .net = net, .reactor = reactor};
	mutex_init(&reactor_call.lock);
	condition_init(&reactor_call.done);
	reactor_post(net->reactors[reactor], &reactor_call.task);
	mutex_lock(&reactor_call.lock);
	while (!reactor_call.is_done)
		condition_wait(&reactor_call.done, &reactor_call.lock);
	mutex_unlock(&reactor_call.lock);
	condition_done(&reactor_call.done);
	mutex_done(&reactor_call.lock);
}

/* On Linux, shutdown() makes a socket stop listening without giving up its address. */
static void apply_refusal(struct net *net, size_t reactor)
{
	net->listen_errno = 0;
	for (struct listener *listener = net->listeners; listener; listener = listener->next) {
		if (!listener->is_for_logins || listener->is_refusing == net->refuses_logins)
			continue;
		const int fd = evconnlistener_get_fd(listener->native);
		if ((net->refuses_logins ? shutdown(fd, SHUT_RD) : listen(fd, BACKLOG)) != 0) {
			net->listen_errno = errno;
			continue;
		}
		listener->is_refusing = net->refuses_logins;
		if (listener->is_refusing)
			evconnlistener_disable(listener->native);
		else
			evconnlistener_enable(listener->native);
	}
}

struct error *net_refuse_logins(struct op *op, struct net *net, bool refuses)
{
	net->refuses_logins = refuses;
	run_there(net, 0, apply_refusal);
	if (!net->listen_errno)
		return NULL;
	return op_fail(op, ERR_UNAVAILABLE, "cannot %s listening for mail programs: %s",
		refuses ? "stop" : "resume", strerror(net->listen_errno));
}

static void close_listeners(struct net *net, size_t reactor)
{
	for (struct awaited *awaited = net->awaited, *next; awaited; awaited = next) {
		next = awaited->next;
		event_free(awaited->event);
		close(awaited->fd);
		free(awaited);
	}
	net->awaited = NULL;
	for (struct listener *listener = net->listeners; listener; listener = listener->next) {
		/* Without root this may be denied; the next start then replaces the socket. */
		if (listener->path)
			(void)unlink(listener->path);
		free(listener->path);
		listener->path = NULL;
		if (listener->native)
			evconnlistener_free(listener->native);
		listener->native = NULL;
	}
}

/* Connections that were just accepted may still be in the reactors' queues. Running this on each
 * reactor flushes them. */
static void flush_queue(struct net *net, size_t reactor)
{
}

void net_stop_accepting(struct net *net)
{
	if (!net->started)
		return;
	run_there(net, 0, close_listeners);
	for (size_t i = 0; i < net->reactor_count; i++)
		run_there(net, i, flush_queue);
}

static void close_all(struct net *net, size_t reactor)
{
	connection_list_close_all(net->connections[reactor]);
}

void net_stop(struct net *net)
{
	if (!net->started)
		return;
	net_stop_accepting(net);
	for (size_t i = 0; i < net->reactor_count; i++) {
		run_there(net, i, close_all);
		reactor_stop(net->reactors[i]);
	}
	net->started = false;
}

void net_free(struct net *net)
{
	if (!net)
		return;
	assert(!net->started);
	close_listeners(net, 0);
	while (net->listeners) {
		struct listener *listener = net->listeners;
		net->listeners = listener->next;
		free(listener);
	}
	for (size_t i = 0; i < net->reactor_count; i++) {
		connection_list_free(net->connections[i]);
		reactor_free(net->reactors[i]);
	}
	tls_unref(net->tls);
	buf_done(&net->taken);
	mutex_done(&net->lock);
	free(net);
}
