#pragma once

/* Talks to the OpenID provider: discovery, its public keys, and introspection (RFC 7662). Every
 * failure of the provider is ERR_UNAVAILABLE. Any thread; a call may wait for oidc.timeout. */

#include "users/auth/jwt.h"
#include "base/op.h"

struct oidc;

/* Opening sends no request, so the server can start while the provider is down. */
MUST_CHECK struct error *oidc_open(struct op *op, struct oidc **ret_oidc);
void oidc_close(struct oidc *oidc);

/* A URL is safe if it uses https, or http to a loopback address. */
bool oidc_url_is_safe(struct slice url);
const char *oidc_discovery_url(struct arena *arena);

/* Verifies a token's signature. The provider's keys are fetched if they are old or none of them
 * matches, at most once per oidc.retry_interval. */
MUST_CHECK struct error *oidc_verify_signature(
	struct op *op, struct oidc *oidc, const struct jwt *jwt, bool *ret_is_valid);

/* The caller owns *ret_claims. NULL: the token is not active. */
MUST_CHECK struct error *oidc_introspect(
	struct op *op, struct oidc *oidc, struct slice token, json_t **ret_claims);

/* Reads the userinfo endpoint with the token. The caller owns *ret_claims. NULL: the provider
 * refuses the token there. */
MUST_CHECK struct error *oidc_userinfo(
	struct op *op, struct oidc *oidc, struct slice token, json_t **ret_claims);

/* Checks on a new connection that the provider responds, unless the health check already reports it
 * as failing. */
MUST_CHECK struct error *oidc_probe(struct op *op);
