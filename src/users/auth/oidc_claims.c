/* Reads the claims of an access token. */

#include "users/auth/oidc_claims.h"

#include "base/json_text.h"
#include "users/auth/settings.h"
#include "base/clock.h"

/* This leeway allows for a difference between the provider's clock and ours. */
#define LEEWAY_S 30
#define LATEST_S 1e11

/* Finds the claim with exactly this name, or else follows the name as a path through objects, as in
 * "realm_access.roles". */
static const json_t *find_claim(const json_t *claims, const char *name)
{
	struct slice rest = slice_from_cstr(name), part;
	const json_t *value = json_object_get(claims, name);
	if (value || !name)
		return value;
	value = claims;
	while (slice_split(&rest, '.', &part))
		value = json_object_getn(value, part.ptr, part.len);
	return value;
}

/* Returns whether the claim is the string `wanted`, or an array that contains that string. */
static bool holds(const json_t *claim, struct slice wanted)
{
	if (!wanted.len)
		return false;
	for (size_t i = 0; i < json_array_size(claim); i++)
		if (slice_equal(json_slice(json_array_get(claim, i)), wanted))
			return true;
	return slice_equal(json_slice(claim), wanted);
}

/* Like holds(), but also accepts a string that has `wanted` among its space-separated words. */
static bool holds_word(const json_t *claim, struct slice wanted)
{
	struct slice rest = json_slice(claim), word;
	while (slice_split(&rest, ' ', &word))
		if (word.len && slice_equal(word, wanted))
			return true;
	return holds(claim, wanted);
}

static bool has_audience(const json_t *claims, const char *audiences)
{
	struct slice rest = slice_from_cstr(audiences), audience;
	while (login_list_next(&rest, &audience))
		if (holds(json_object_get(claims, "aud"), audience))
			return true;
	return false;
}

uint64_t oidc_claims_expiry_us(const json_t *claims)
{
	const json_t *expiry = json_object_get(claims, "exp");
	double seconds = json_number_value(expiry);
	if (!expiry)
		return 0;
	return seconds > 0 ? ((uint64_t)MIN_OF(seconds, LATEST_S) + LEEWAY_S) * US_PER_S : 1;
}

const char *oidc_claims_problem(
	const json_t *claims, enum oidc_purpose purpose, bool is_jwt, uint64_t now_us)
{
	const json_t *issuer = json_object_get(claims, "iss");
	const json_t *start = json_object_get(claims, "nbf");
	uint64_t expiry_us = oidc_claims_expiry_us(claims);
	if ((is_jwt || issuer) &&
		!slice_equal(json_slice(issuer), slice_from_cstr(oidc_config.issuer)))
		return "its issuer is not oidc.issuer";
	bool is_own = purpose == OIDC_FOR_ADMIN && oidc_config.admin_audience;
	if (!has_audience(claims, is_own ? oidc_config.admin_audience : oidc_config.audience))
		return is_own ? "its audience is not in oidc.admin_audience"
			      : "its audience is not in oidc.audience";
	if (is_jwt && !expiry_us)
		return "it has no expiry time";
	if (expiry_us && now_us >= expiry_us)
		return "it has expired";
	if (start && (!json_is_number(start) ||
			     json_number_value(start) > (double)now_us / US_PER_S + LEEWAY_S))
		return "it is not valid yet";
	/* A token with "cnf" is not valid without a proof of possession (RFC 7800). */
	return json_object_get(claims, "cnf") ? "it is bound to a key of the client" : NULL;
}

static bool has_any(const json_t *claims, const char *names)
{
	struct slice rest = slice_from_cstr(names), name;
	while (slice_split(&rest, ' ', &name))
		if (json_object_getn(claims, name.ptr, name.len))
			return true;
	return false;
}

/* Keycloak names the kind of token in "typ", and Cognito in "token_use". Otherwise the claims of
 * OpenID Connect Core section 2 mark an ID token. Some providers copy those claims into access
 * tokens, but an access token also has a scope, the type of RFC 9068, or authentik's "uid". */
bool oidc_claims_are_of_id_token(const json_t *claims, const json_t *header)
{
	const struct slice kind = json_member_slice(claims, "typ");
	if (slice_equal_nocase(kind, SLICE("ID")) ||
		holds(json_object_get(claims, "token_use"), SLICE("id")))
		return true;
	const bool is_for_access =
		!header || slice_equal_nocase(kind, SLICE("Bearer")) ||
		slice_ends_with(json_member_slice(header, "typ"), SLICE("at+jwt")) ||
		has_any(claims, "scope scp uid");
	return !is_for_access && has_any(claims, "nonce at_hash c_hash auth_time");
}

bool oidc_claims_have_scope(const json_t *claims, enum oidc_purpose purpose)
{
	struct slice rest = slice_from_cstr(
		purpose == OIDC_FOR_ADMIN ? oidc_config.admin_scope : oidc_config.scope);
	struct slice scope;
	while (slice_split(&rest, ' ', &scope))
		if (scope.len && !holds_word(json_object_get(claims, "scope"), scope) &&
			!holds_word(json_object_get(claims, "scp"), scope))
			return false;
	return true;
}

bool oidc_claims_are_complete(const json_t *claims, enum oidc_purpose purpose)
{
	return find_claim(claims, oidc_config.user_claim) &&
	       (purpose == OIDC_FOR_MAIL || find_claim(claims, oidc_config.role_claim));
}

struct slice oidc_claims_user(const json_t *claims)
{
	const json_t *verified = json_object_get(claims, "email_verified");
	bool is_unverified = verified && !json_is_true(verified) && !holds(verified, SLICE("true"));
	if (is_unverified && oidc_config.requires_verified_email &&
		strcmp(oidc_config.user_claim, "email") == 0)
		return SLICE_NONE;
	return json_slice(find_claim(claims, oidc_config.user_claim));
}

enum oidc_role oidc_claims_role(const json_t *claims)
{
	const json_t *roles = find_claim(claims, oidc_config.role_claim);
	if (holds(roles, slice_from_cstr(oidc_config.admin_role)))
		return OIDC_ADMIN;
	if (holds(roles, slice_from_cstr(oidc_config.operate_role)))
		return OIDC_OPERATE;
	return holds(roles, slice_from_cstr(oidc_config.read_role)) ? OIDC_READ : OIDC_NO_ROLE;
}
