#pragma once

/* Compares the claims of an access token with the oidc settings. Pure. */

#include "users/auth/jwt.h"

enum oidc_purpose { OIDC_FOR_MAIL, OIDC_FOR_ADMIN };

/* Returns the reason why the token is refused, or NULL. A JWT must have "iss" and "exp"; an
 * introspection response may omit them (RFC 7662 2.2). */
const char *oidc_claims_problem(
	const json_t *claims, enum oidc_purpose purpose, bool is_jwt, uint64_t now_us);

/* Returns the time from which the token is no longer accepted, or 0 if the claims give none. */
uint64_t oidc_claims_expiry_us(const json_t *claims);

/* `header` is that of a JWT, or NULL for an introspection response. */
bool oidc_claims_are_of_id_token(const json_t *claims, const json_t *header);

bool oidc_claims_have_scope(const json_t *claims, enum oidc_purpose purpose);

/* Returns whether the claims name the user and, for the admin API, the roles. */
bool oidc_claims_are_complete(const json_t *claims, enum oidc_purpose purpose);

/* Returns the user's name, borrowed from the claims. The result is empty if the claim is missing,
 * or is an address that is marked unverified. */
struct slice oidc_claims_user(const json_t *claims);

enum oidc_role { OIDC_NO_ROLE, OIDC_READ, OIDC_OPERATE, OIDC_ADMIN };

/* Returns the highest role that the token grants. */
enum oidc_role oidc_claims_role(const json_t *claims);
