/* Starts libmicrohttpd and feeds it the connections of a relay. */

#include "front/http/server.h"

#include <arpa/inet.h>

#define SILENCE_S 60

static socklen_t address_of(const struct peer_address *peer, struct sockaddr_storage *ret_address)
{
	struct sockaddr_in *v4 = (struct sockaddr_in *)ret_address;
	struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)ret_address;
	*ret_address = (struct sockaddr_storage){0};
	if (inet_pton(AF_INET, peer->text, &v4->sin_addr) == 1) {
		v4->sin_family = AF_INET;
		v4->sin_port = htons(peer->port);
		return sizeof(*v4);
	}
	v6->sin6_family = AF_INET6;
	v6->sin6_port = htons(peer->port);
	(void)inet_pton(AF_INET6, peer->text, &v6->sin6_addr);
	return sizeof(*v6);
}

static bool take_client(void *context, int fd, const struct peer_address *peer)
{
	struct http_server *server = context;
	struct sockaddr_storage address;
	socklen_t len = address_of(peer, &address);
	AUTO_LOCK(&server->lock);
	if (!server->is_accepting)
		return false;
	/* The library owns the descriptor even if it refuses the connection. */
	(void)MHD_add_connection(server->daemon, fd, (struct sockaddr *)&address, len);
	return true;
}

void http_server_init(struct http_server *server, const struct http_server_options *options)
{
	*server = (struct http_server){.options = *options,
		.relay = {.take = take_client,
			.context = server,
			.is_behind_proxies = options->is_behind_proxies}};
	mutex_init(&server->lock);
	condition_init(&server->answered);
	relay_init(&server->relay);
}

struct error *http_server_listen(struct op *op, struct http_server *server, struct net *net,
	const char *addresses, bool implicit_tls)
{
	return relay_listen(op, net, addresses, implicit_tls, &server->relay);
}

/* The handlers decode paths themselves, because an encoded '/' is not a separator. */
static size_t leave_encoded(void *context, struct MHD_Connection *connection, char *text)
{
	return strlen(text);
}

static enum MHD_Result take_request(void *context, struct MHD_Connection *connection,
	const char *url, const char *method, const char *version, const char *upload,
	size_t *upload_len, void **state)
{
	struct http_server *server = context;
	if (!*state) {
		AUTO_LOCK(&server->lock);
		server->requests++;
	}
	return server->options.take(server->options.context, connection, url, method, version,
		upload, upload_len, state);
}

static void end_request(void *context, struct MHD_Connection *connection, void **state,
	enum MHD_RequestTerminationCode code)
{
	struct http_server *server = context;
	if (!*state)
		return;
	server->options.end(server->options.context, connection, state, code);
	AUTO_LOCK(&server->lock);
	if (!--server->requests)
		condition_broadcast(&server->answered);
}

struct error *http_server_start(struct op *op, struct http_server *server, int listener)
{
	const struct http_server_options *given = &server->options;
	struct MHD_OptionItem options[] = {
		{MHD_OPTION_CONNECTION_TIMEOUT, SILENCE_S, NULL},
		{MHD_OPTION_CONNECTION_LIMIT, given->connections, NULL},
		{MHD_OPTION_PER_IP_CONNECTION_LIMIT, given->connections_per_address, NULL},
		{MHD_OPTION_CONNECTION_MEMORY_LIMIT, (intptr_t)given->head_bytes, NULL},
		{MHD_OPTION_STRICT_FOR_CLIENT, 1, NULL},
		{MHD_OPTION_UNESCAPE_CALLBACK, (intptr_t)leave_encoded, NULL},
		{MHD_OPTION_NOTIFY_COMPLETED, (intptr_t)end_request, server},
		{listener < 0 ? MHD_OPTION_END : MHD_OPTION_LISTEN_SOCKET, listener, NULL},
		{MHD_OPTION_END, 0, NULL},
	};
	unsigned flags = MHD_USE_EPOLL_INTERNAL_THREAD | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ITC;
	if (listener < 0)
		flags |= MHD_USE_NO_LISTEN_SOCKET;
	AUTO_LOCK(&server->lock);
	server->daemon = MHD_start_daemon(flags, 0, NULL, NULL, take_request, server,
		MHD_OPTION_ARRAY, options, MHD_OPTION_END);
	server->is_accepting = server->daemon != NULL;
	return server->daemon ? NULL : op_fail(op, ERR_UNAVAILABLE, "cannot start the HTTP server");
}

void http_server_stop_accepting(struct http_server *server)
{
	AUTO_LOCK(&server->lock);
	server->is_accepting = false;
}

void http_server_stop(struct http_server *server, uint64_t deadline_ns)
{
	mutex_lock(&server->lock);
	server->is_accepting = false;
	while (server->requests &&
		condition_wait_until(&server->answered, &server->lock, deadline_ns))
		;
	struct MHD_Daemon *daemon = server->daemon;
	server->daemon = NULL;
	mutex_unlock(&server->lock);
	if (!daemon)
		return;
	MHD_stop_daemon(daemon);
	relay_drain(&server->relay, deadline_ns);
}

void http_server_done(struct http_server *server)
{
	relay_done(&server->relay);
	condition_done(&server->answered);
	mutex_done(&server->lock);
}

struct slice http_header(struct MHD_Connection *connection, const char *name)
{
	return slice_from_cstr(MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name));
}

bool http_has_json(struct MHD_Connection *connection)
{
	struct slice type = http_header(connection, "Content-Type");
	type = slice_trim(slice_range(type, 0, slice_find_char(type, ';')));
	return slice_equal_nocase(type, SLICE("application/json"));
}

/* Keeps the last X-Forwarded-For field, because a proxy may add its own after one that the client
 * has sent. */
static enum MHD_Result keep_last_forwarded(
	void *context, enum MHD_ValueKind kind, const char *name, const char *value)
{
	if (slice_equal_nocase(slice_from_cstr(name), SLICE("X-Forwarded-For")))
		*(struct slice *)context = slice_from_cstr(value);
	return MHD_YES;
}

void http_find_peer(struct MHD_Connection *connection, struct peer_address *ret_peer)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
	*ret_peer = (struct peer_address){0};
	if (info && info->client_addr)
		peer_address_from(info->client_addr, ret_peer);
	struct slice clients = SLICE_NONE;
	MHD_get_connection_values(connection, MHD_HEADER_KIND, keep_last_forwarded, &clients);
	peer_follow_web_server(ret_peer, clients, http_header(connection, "Holdfast-Secret"));
}

int http_descriptor(struct MHD_Connection *connection)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
	return info ? info->connect_fd : -1;
}
