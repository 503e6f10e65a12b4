#pragma once

/* Talks to the OpenID provider: discovery, its public keys, and introspection (RFC 7662). Every
 * failure of the provider is ERR_UNAVAILABLE. Any thread; a call may wait for oidc.timeout. */

#include "users/auth/jwt.h"
#include "base/op.h"

struct oidc;

/* Sends nothing, so the server starts while the provider is down. */
MUST_CHECK struct error *oidc_open(struct op *op, struct oidc **ret_oidc);
void oidc_close(struct oidc *oidc);

/* https, or http on loopback. */
bool oidc_url_is_safe(struct slice url);
const char *oidc_discovery_url(struct arena *arena);

/* Fetches the keys if they are old or none fits, at most once per oidc.retry_interval. */
MUST_CHECK struct error *oidc_verify_signature(
	struct op *op, struct oidc *oidc, const struct jwt *jwt, bool *ret_is_valid);

/* The caller owns *ret_claims. NULL: the token is not active. */
MUST_CHECK struct error *oidc_introspect(
	struct op *op, struct oidc *oidc, struct slice token, json_t **ret_claims);

/* Reads the userinfo endpoint with the token. The caller owns *ret_claims. NULL: the provider
 * refuses the token there. */
MUST_CHECK struct error *oidc_userinfo(
	struct op *op, struct oidc *oidc, struct slice token, json_t **ret_claims);

/* Asks the provider on a new connection, unless health already reports it. */
MUST_CHECK struct error *oidc_probe(struct op *op);
