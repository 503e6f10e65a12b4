#pragma once

/* Serves JMAP over HTTP. */

#include "users/auth/backend.h"
#include "front/jmap/jmap.h"
#include "net/net.h"
#include "front/http/document.h"

struct jmap_server;

/* Binds the addresses of jmap.listen and jmap.listen_tls, and serves nothing yet. Free the server
 * even after an error. */
MUST_CHECK struct error *jmap_server_bind(struct op *op, struct net *net,
	const struct http_document *documents, struct jmap_server **ret_server);

/* Call this after lanes_start() and before net_start(). Borrows the service and the backend. */
MUST_CHECK struct error *jmap_server_start(struct op *op, struct jmap_server *server,
	const struct jmap_service *service, const struct auth_backend *auth);

/* Finishes the running requests, and closes the server. Call this before lanes_stop(). `server` may
 * be NULL. */
void jmap_server_stop(struct jmap_server *server);

/* Call this after net_free(). `server` may be NULL. */
void jmap_server_free(struct jmap_server *server);
