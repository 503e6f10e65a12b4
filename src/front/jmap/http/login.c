/* Authenticates a request by its password or token. */

#include "users/activity/last_login.h"
#include "users/auth/login_policy.h"
#include "users/auth/oidc.h"
#include "users/auth/password_login.h"
#include "users/auth/login_share.h"
#include "users/auth/token.h"
#include "front/jmap/http/exchange.h"
#include "users/directory/tenants/tenants.h"

static void challenge(struct exchange *exchange, const char *detail)
{
	exchange_add_header(
		exchange, "WWW-Authenticate", "Basic realm=\"holdfast\", charset=\"UTF-8\"");
	exchange_add_header(exchange, "WWW-Authenticate", "Bearer realm=\"holdfast\"");
	exchange_refuse(exchange, MHD_HTTP_UNAUTHORIZED, detail);
}

static struct credentials find_credentials(struct exchange *exchange)
{
	struct credentials of_header = parse_authorization(
		&exchange->arena, slice_trim(http_header(exchange->connection, "Authorization")));
	if (!exchange->route->is_websocket)
		return of_header;
	struct slice ticket = exchange_argument(exchange, "ticket");
	if (ticket.len)
		return (struct credentials){CREDENTIALS_TICKET, .secret = ticket};
	struct credentials offered = parse_subprotocols(
		&exchange->arena, http_header(exchange->connection, "Sec-WebSocket-Protocol"));
	/* Basic credentials from a page of another origin are ignored. CORS does not cover
	 * WebSockets, and the browser may have added a remembered password. */
	bool is_ambient = exchange->is_foreign_page && of_header.kind == CREDENTIALS_BASIC;
	return offered.kind || is_ambient ? offered : of_header;
}

void exchange_read_credentials(struct exchange *exchange)
{
	bool is_private = exchange->is_tls || exchange->peer.is_loopback ||
			  slice_starts_with(jmap_public_url(), SLICE("https://"));
	exchange->credentials = find_credentials(exchange);
	if (!is_private)
		exchange_refuse(exchange, MHD_HTTP_FORBIDDEN, "logging in requires HTTPS");
	else if (!exchange->credentials.kind)
		challenge(exchange, "a password or a token is required");
}

static struct error *verify_bearer(struct op *op, const struct jmap_server *server,
	struct slice token, struct auth_identity *ret_identity, bool *ret_is_valid)
{
	enum oidc_verdict verdict;
	if (!server->auth->oidc || looks_like_user_token(token))
		return token_verify(op, server->service->accounts, server->auth, token,
			ret_identity, ret_is_valid);
	TRY(oidc_log_in(op, server->auth, token, ret_identity, &verdict));
	*ret_is_valid = verdict == OIDC_VALID;
	return NULL;
}

static struct error *verify(struct op *op, struct exchange *exchange, bool may_hash,
	struct auth_identity *ret_identity, enum password_verdict *ret_verdict)
{
	const struct credentials *given = &exchange->credentials;
	const struct password_attempt attempt = {.client_address = exchange->peer.text,
		.name = given->name,
		.password = given->secret,
		.cache_ms = jmap_config.login_cache_ms,
		.may_hash = may_hash};
	bool is_valid;
	if (given->kind == CREDENTIALS_BASIC)
		return password_log_in(
			op, exchange->server->auth, &attempt, ret_identity, ret_verdict);
	if (given->kind == CREDENTIALS_TICKET)
		TRY(exchange_verify_ticket(op, exchange, ret_identity, &is_valid));
	else
		TRY(verify_bearer(op, exchange->server, given->secret, ret_identity, &is_valid));
	*ret_verdict = is_valid ? PASSWORD_RIGHT : PASSWORD_WRONG;
	return NULL;
}

static enum login_protocol protocol_of(const struct exchange *exchange)
{
	return exchange->route->is_for_calendars ? LOGIN_BY_CALENDAR : LOGIN_BY_JMAP;
}

static void admit(struct op *op, struct exchange *exchange, const struct auth_identity *identity)
{
	const struct jmap_service *service = exchange->server->service;
	struct jmap_user *user = &exchange->user;
	user->who = (struct principal){identity->account, service->store, service->accounts};
	user->address = arena_dup(&exchange->arena, identity->address);
	user->peer = slice_from_cstr(exchange->peer.text);
	user->tenant = tenant_share_key(op, service->accounts, identity->address);
	user->is_tls = exchange->is_tls;
	user->auth = exchange->server->auth;
	user->credential = identity->credential;
	user->credential_name = arena_dup(&exchange->arena, identity->credential_name);
	exchange->login_expires_us = identity->expires_us;
	exchange->is_logged_in = true;
	last_login_record(&exchange->arena, identity->account, identity->credential,
		login_protocol_names[protocol_of(exchange)], exchange->peer.text);
}

/* A ticket is not checked against the login policy. It is at most a minute old, and its client
 * passed the policy to get it. */
static struct error *apply_policy(struct op *op, const struct exchange *exchange,
	const struct auth_identity *identity, enum password_verdict *inout_verdict,
	const char **ret_reason)
{
	const struct login_facts facts = {protocol_of(exchange), exchange->peer.text,
		exchange->is_tls, identity, .ret_reason = ret_reason};
	bool is_allowed = true;
	if (*inout_verdict == PASSWORD_RIGHT && exchange->credentials.kind != CREDENTIALS_TICKET)
		TRY(login_policy_allows(op, exchange->server->auth, facts, &is_allowed));
	if (!is_allowed)
		*inout_verdict = PASSWORD_WRONG;
	return NULL;
}

enum login_outcome exchange_log_in(struct exchange *exchange, bool may_hash)
{
	AUTO_OP(op, "jmap login");
	struct auth_identity identity;
	enum password_verdict verdict = PASSWORD_WRONG;
	const char *reason = "authentication failed";
	op.deadline_ns = command_deadline_ns();
	struct error *err = verify(&op, exchange, may_hash, &identity, &verdict);
	if (!err)
		err = apply_policy(&op, exchange, &identity, &verdict, &reason);
	if (err)
		exchange_fail(&op, exchange, err);
	else if (verdict == PASSWORD_RIGHT)
		admit(&op, exchange, &identity);
	else if (verdict == PASSWORD_LIMITED)
		exchange_refuse(exchange, MHD_HTTP_TOO_MANY_REQUESTS,
			"too many failed logins; try again later");
	login_share_count(&op, err, verdict == PASSWORD_RIGHT);
	if (err || verdict == PASSWORD_RIGHT || verdict == PASSWORD_LIMITED)
		return LOGIN_DONE;
	if (verdict == PASSWORD_NEEDS_HASH)
		return LOGIN_NEEDS_HASH;
	challenge(exchange, reason);
	return LOGIN_WRONG;
}
