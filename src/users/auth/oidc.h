#pragma once

/* Logs in with an OAuth access token of the OpenID provider. An error means that the provider or
 * the directory could not be asked, and is a temporary failure. The reason for a refusal is logged.
 * Results are in the operation's arena. Any thread; a call may wait for the provider. */

#include "users/auth/backend.h"
#include "users/auth/oidc_claims.h"

#define OIDC_TOKEN_MAX KIB(16)

enum oidc_verdict { OIDC_INVALID, OIDC_LACKS_SCOPE, OIDC_VALID };

/* Logs in for access to mail. Requires backend->oidc. A user who is unknown or disabled makes the
 * token invalid. */
MUST_CHECK struct error *oidc_log_in(struct op *op, const struct auth_backend *backend,
	struct slice token, struct auth_identity *ret_identity, enum oidc_verdict *ret_verdict);

struct oidc_operator {
	bool is_valid;
	struct slice name; /* for the log */
	enum oidc_role role;
};

/* Validates a token for the admin API. The token's subject need not be a user of this server. */
MUST_CHECK struct error *oidc_find_operator(
	struct op *op, struct oidc *oidc, struct slice token, struct oidc_operator *ret_operator);

/* The JSON that tells a SASL client why it was refused (RFC 7628 3.2.2). */
struct slice oidc_error_challenge(struct op *op, const char *status);
