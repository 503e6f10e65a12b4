#pragma once

/* One libmicrohttpd daemon and its thread. Handlers run on that thread, and must suspend the
 * connection for anything that waits. Paths and arguments reach the handlers still
 * percent-encoded. */

#include <microhttpd.h>

#include "base/sync.h"
#include "net/relay.h"

struct http_server_options {
	MHD_AccessHandlerCallback take; /* sets the request's state in its first call */
	MHD_RequestCompletedCallback end;
	void *context;
	size_t head_bytes;                /* for the request line and the headers */
	unsigned connections;             /* the maximum number of connections */
	unsigned connections_per_address; /* 0: only the net layer's own limit applies */
	bool is_behind_proxies;           /* net.proxies applies */
};

struct http_server {
	struct http_server_options options;
	struct relay relay;
	struct mutex lock;
	struct MHD_Daemon *daemon; /* under lock */
	bool is_accepting;         /* under lock */
	size_t requests;           /* under lock: requests begun and not completely answered */
	struct condition answered;
};

void http_server_init(struct http_server *server, const struct http_server_options *options);

/* Listens on the addresses, as net_listen() does. The server must outlive `net`. */
MUST_CHECK struct error *http_server_listen(struct op *op, struct http_server *server,
	struct net *net, const char *addresses, bool implicit_tls);

/* `listener` is a listening socket that the server takes over on success, or -1. */
MUST_CHECK struct error *http_server_start(struct op *op, struct http_server *server, int listener);

void http_server_stop_accepting(struct http_server *server);

/* Sends the responses to the requests that have begun, until the deadline at most, and closes all
 * connections. No connection may be suspended. */
void http_server_stop(struct http_server *server, uint64_t deadline_ns);

/* Call this after net_free(). */
void http_server_done(struct http_server *server);

/* The value of a request header; it has no pointer if the header is absent. */
struct slice http_header(struct MHD_Connection *connection, const char *name);

/* Is the request's Content-Type application/json? */
bool http_has_json(struct MHD_Connection *connection);

void http_find_peer(struct MHD_Connection *connection, struct peer_address *ret_peer);

/* The descriptor by which the relay knows the connection. */
int http_descriptor(struct MHD_Connection *connection);
