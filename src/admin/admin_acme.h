#pragma once

/* Answers a certificate authority's HTTP-01 challenges (RFC 8555 8.3) from the store that all nodes
 * share, because a challenge for a shared name may reach any node. */

#include "base/setting.h"
#include "net/net.h"
#include "storage/engine/engine.h"

struct acme_server;

extern const struct setting acme_settings[];

bool acme_is_served(void);

/* *ret_server is NULL without acme.listen, and must be freed also after an error. The other
 * functions accept NULL. */
MUST_CHECK struct error *acme_server_bind(
	struct op *op, struct net *net, struct acme_server **ret_server);
MUST_CHECK struct error *acme_server_start(
	struct op *op, struct acme_server *server, struct engine *engine);
void acme_server_stop(struct acme_server *server);

/* Call this function after net_free(). */
void acme_server_free(struct acme_server *server);
