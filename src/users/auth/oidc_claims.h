#pragma once

/* Compares the claims of an access token with the oidc settings. Pure. */

#include "users/auth/jwt.h"

enum oidc_purpose { OIDC_FOR_MAIL, OIDC_FOR_ADMIN };

/* NULL, or why the token is refused. A JWT must have "iss" and "exp"; an introspection response
 * may omit them (RFC 7662 2.2). */
const char *oidc_claims_problem(
	const json_t *claims, enum oidc_purpose purpose, bool is_jwt, uint64_t now_us);

/* When the token stops being accepted; 0: it does not say. */
uint64_t oidc_claims_expiry_us(const json_t *claims);

/* `header` is that of a JWT, or NULL for an introspection response. */
bool oidc_claims_are_of_id_token(const json_t *claims, const json_t *header);

bool oidc_claims_have_scope(const json_t *claims, enum oidc_purpose purpose);

/* Has it the claim that names the user, and for the admin API also that of the roles? */
bool oidc_claims_are_complete(const json_t *claims, enum oidc_purpose purpose);

/* Borrows from the claims. Empty: there is none, or it is an address that is marked unverified. */
struct slice oidc_claims_user(const json_t *claims);

enum oidc_role { OIDC_NO_ROLE, OIDC_READ, OIDC_OPERATE, OIDC_ADMIN };

/* The highest that the token grants. */
enum oidc_role oidc_claims_role(const json_t *claims);
