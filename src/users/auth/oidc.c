/* Validates an access token, and finds its user or its role. */

#include "users/auth/oidc.h"

#include <stdlib.h>

#include "base/json_text.h"
#include "users/auth/first_login.h"
#include "users/auth/login_name.h"
#include "users/auth/oidc_provider.h"
#include "users/auth/settings.h"
#include "users/auth/token.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "users/directory/account.h"

#define LOGGED_NAME_MAX 320

HEALTH_SIGNAL(tokens_health, HEALTH_LOGINS, 5,
	"the last access tokens for mail were all refused; compare the oidc settings with the "
	"provider's",
	.traits = HEALTH_IS_OUTAGE);

struct check {
	struct oidc *oidc;
	struct slice token;
	enum oidc_purpose purpose;
	json_t *claims;
	const char *problem; /* NULL: the token is valid so far */
	bool is_routine;     /* the problem does not suggest a wrong setting */
	struct slice user;
};

static void check_done(struct check *check)
{
	json_decref(check->claims);
}

#define AUTO_CHECK __attribute__((cleanup(check_done))) struct check

/* `header` is that of a JWT, or NULL for an introspection response. */
static void check_claims(struct check *check, const json_t *header)
{
	uint64_t now_us = clock_realtime_us(), expiry_us = oidc_claims_expiry_us(check->claims);
	check->problem = oidc_claims_problem(check->claims, check->purpose, header != NULL, now_us);
	if (!check->problem && oidc_claims_are_of_id_token(check->claims, header))
		check->problem = "it is an ID token, not an access token";
	check->is_routine = expiry_us && now_us >= expiry_us;
}

static struct error *by_signature(struct op *op, struct check *check)
{
	__attribute__((cleanup(jwt_done))) struct jwt jwt;
	bool is_valid;
	check->problem = jwt_parse(&op->arena, check->token, oidc_config.algorithms, &jwt);
	if (check->problem)
		return NULL;
	/* The claims come first, so that a token for another service causes no request. */
	check->claims = json_incref(jwt.claims);
	check_claims(check, jwt.header);
	if (check->problem)
		return NULL;
	TRY(oidc_verify_signature(op, check->oidc, &jwt, &is_valid));
	if (!is_valid)
		check->problem = "no key of the provider verifies its signature";
	return NULL;
}

static struct error *by_introspection(struct op *op, struct check *check)
{
	TRY(oidc_introspect(op, check->oidc, check->token, &check->claims));
	if (check->claims)
		check_claims(check, NULL);
	else
		check->problem = "the provider says that it is not active, or oidc.client_id is "
				 "not in its audience";
	return NULL;
}

/* Adds the claims from the userinfo endpoint. They name no audience, so they may only complete a
 * token that is already valid. */
static struct error *add_userinfo(struct op *op, struct check *check)
{
	json_auto_t *info = NULL;
	struct slice subject = json_member_slice(check->claims, "sub");
	TRY(oidc_userinfo(op, check->oidc, check->token, &info));
	if (!info) {
		check->problem = "the userinfo endpoint refuses it";
	} else if (!subject.len || !slice_equal(subject, json_member_slice(info, "sub"))) {
		check->problem = "the userinfo endpoint names another subject";
	} else {
		/* The address and its email_verified must come from one source. */
		if (!json_object_get(check->claims, "email"))
			json_object_del(check->claims, "email_verified");
		json_object_del(info, "exp");
		json_object_update_missing(check->claims, info);
	}
	return NULL;
}

/* Recognises Holdfast's own tokens and app passwords, which must never be sent to the provider. */
static bool is_own_secret(struct slice token)
{
	return looks_like_user_token(token) || looks_like_app_password(token) ||
	       slice_starts_with(token, SLICE(ADMIN_TOKEN_PREFIX));
}

static struct error *validate(struct op *op, struct check *check, bool *ret_lacks_scope)
{
	*ret_lacks_scope = false;
	if (!check->token.len || check->token.len > OIDC_TOKEN_MAX)
		check->problem = "it is empty or longer than 16 KiB";
	else if (is_own_secret(check->token))
		check->problem = "it is a token or app password of this server";
	check->is_routine = check->problem != NULL;
	if (!check->problem)
		TRY(oidc_config.validation == OIDC_BY_JWKS ? by_signature(op, check)
							   : by_introspection(op, check));
	if (check->problem)
		return NULL;
	*ret_lacks_scope = !oidc_claims_have_scope(check->claims, check->purpose);
	if (*ret_lacks_scope)
		check->problem = check->purpose == OIDC_FOR_MAIL
					 ? "it lacks a scope of oidc.scope"
					 : "it lacks a scope of oidc.admin_scope";
	else if (oidc_config.asks_userinfo &&
		 !oidc_claims_are_complete(check->claims, check->purpose))
		TRY(add_userinfo(op, check));
	check->user = arena_dup(&op->arena, oidc_claims_user(check->claims));
	return NULL;
}

static void log_refusal(struct op *op, const struct check *check)
{
	log_info(op, "oidc-token-refused", FIELD_TEXT("reason", check->problem),
		FIELD_SLICE("user", slice_range(check->user, 0, LOGGED_NAME_MAX)));
}

static bool has_plus(struct slice address)
{
	return slice_find_char(address, '+') < address.len;
}

/* Refuses a token that may have been issued while its address had another owner. */
static struct error *check_successor(
	struct op *op, struct accounts *accounts, struct check *check, struct slice address)
{
	struct user_info user;
	TRY(user_get(op, accounts, address, &user));
	const json_t *issued = json_object_get(check->claims, "iat");
	uint64_t since_s = user.successor_since_us / US_PER_S;
	if (since_s &&
		(issued ? json_number_value(issued) < (double)since_s : !user.has_confirmed_rights))
		check->problem = issued ? "it was issued when the address had another owner"
					: "it has no iat, and the address had another owner; run "
					  "holdfastctl user confirm-rights";
	return NULL;
}

static struct error *find_user(struct op *op, const struct auth_backend *backend,
	struct check *check, struct auth_identity *ret_identity)
{
	bool may_log_in;
	if (!check->user.len) {
		check->problem =
			oidc_claims_are_complete(check->claims, OIDC_FOR_MAIL)
				? "oidc.user_claim is empty or not verified (email_verified)"
				: "it lacks oidc.user_claim";
		return NULL;
	}
	check->user = login_name_qualify(op, check->user);
	TRY(backend->find_identity(op, backend, check->user, ret_identity, &may_log_in));
	if (!may_log_in && oidc_config.creates_users && backend->accounts) {
		struct error *err = first_login_create_user(op, backend->accounts, check->user);
		if (err && err->kind == ERR_LIMIT) {
			check->problem =
				"its user is unknown, and the tenant has no room for another";
			return NULL;
		}
		TRY(err);
		TRY(backend->find_identity(op, backend, check->user, ret_identity, &may_log_in));
	}
	/* The provider treats "ann+x" and "ann" as different people, so a token for "ann+x" must
	 * not open the account of "ann". */
	if (!may_log_in || ret_identity->is_by_former_address ||
		(has_plus(check->user) && !has_plus(ret_identity->address)))
		check->problem = "its user is unknown or disabled";
	return check->problem || !backend->accounts
		       ? NULL
		       : check_successor(op, backend->accounts, check, ret_identity->address);
}

struct error *oidc_log_in(struct op *op, const struct auth_backend *backend, struct slice token,
	struct auth_identity *ret_identity, enum oidc_verdict *ret_verdict)
{
	AUTO_CHECK check = {backend->oidc, token, OIDC_FOR_MAIL};
	bool lacks_scope;
	*ret_verdict = OIDC_INVALID;
	TRY(validate(op, &check, &lacks_scope));
	if (!check.problem)
		TRY(find_user(op, backend, &check, ret_identity));
	if (!check.is_routine)
		health_record(&tokens_health, op,
			check.problem ? op_fail(op, ERR_DENIED, "%s", check.problem) : NULL);
	if (check.problem) {
		*ret_verdict = lacks_scope ? OIDC_LACKS_SCOPE : OIDC_INVALID;
		log_refusal(op, &check);
		return NULL;
	}
	ret_identity->expires_us = oidc_claims_expiry_us(check.claims);
	ret_identity->kind = CREDENTIAL_OIDC;
	*ret_verdict = OIDC_VALID;
	return NULL;
}

struct error *oidc_find_operator(
	struct op *op, struct oidc *oidc, struct slice token, struct oidc_operator *ret_operator)
{
	AUTO_CHECK check = {oidc, token, OIDC_FOR_ADMIN};
	bool lacks_scope;
	*ret_operator = (struct oidc_operator){0};
	TRY(validate(op, &check, &lacks_scope));
	if (check.problem) {
		log_refusal(op, &check);
		return NULL;
	}
	struct slice name = check.user.len ? check.user : json_member_slice(check.claims, "sub");
	struct buf text = buf_in(&op->arena);
	buf_append(&text, SLICE("oidc:"));
	buf_append(&text, slice_range(name, 0, LOGGED_NAME_MAX));
	*ret_operator = (struct oidc_operator){.is_valid = true,
		.name = buf_as_slice(&text),
		.role = oidc_claims_role(check.claims)};
	return NULL;
}

struct slice oidc_error_challenge(struct op *op, const char *status)
{
	json_auto_t *challenge = json_pack("{s:s, s:s*, s:s}", "status", status, "scope",
		oidc_config.scope, "openid-configuration", oidc_discovery_url(&op->arena));
	char *text = json_dumps(challenge, JSON_COMPACT);
	struct slice copy = arena_dup(&op->arena, slice_from_cstr(text));
	free(text);
	return copy;
}
