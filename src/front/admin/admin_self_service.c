/* Authenticates users on the self-service listener, and confines them to their own account. */

#include "front/admin/admin_self_service.h"

#include "auth/password_login.h"
#include "auth/token.h"
#include "directory/ldap_users.h"
#include "format/text/encoding.h"
#include "session/handover.h"

/* Every request carries the password, so that no node has to keep a session. */
#define LOGIN_CACHE_MS 60000
#define CREDENTIALS_MAX 2048
#define FIELDS_MAX 6

struct user_route {
	const char *method, *path;
	const char *fields[FIELDS_MAX]; /* of the body; all others are refused */
	bool needs_local_password;
};

/* Except in the first, the third part of the path is the user's address. */
static const struct user_route user_routes[] = {
	{"GET", "v1/caller"},
	{"PUT", "v1/users/{address}/password", {"password"}, true},
	{"GET", "v1/users/{address}/app-passwords"},
	{"POST", "v1/users/{address}/app-passwords", {"name", "days"}},
	{"DELETE", "v1/users/{address}/app-passwords/{app_password}"},
	{"GET", "v1/users/{address}/vacation"},
	{"PUT", "v1/users/{address}/vacation",
		{"enabled", "from_us", "to_us", "subject", "text", "html"}},
	{"GET", "v1/users/{address}/forward"},
	{"PUT", "v1/users/{address}/forward", {"targets", "keep_copy"}},
	{"DELETE", "v1/users/{address}/forward"},
	{"GET", "v1/users/{account}/journal"},
	{"GET", "v1/users/{address}/undo"},
	{"POST", "v1/users/{address}/undo",
		{"since_us", "until_us", "by", "mailbox", "grant_code"}},
	{"GET", "v1/users/{address}/undo/{task}"},
	{"GET", "v1/users/{account}/vault"},
	{"POST", "v1/users/{account}/vault/{message}/restore", {"mailbox"}},
};

static const struct user_route *user_route_of(const struct admin_route *route)
{
	for (size_t i = 0; route && i < ARRAY_SIZE(user_routes); i++)
		if (strcmp(user_routes[i].method, route->method) == 0 &&
			strcmp(user_routes[i].path, route->path) == 0)
			return &user_routes[i];
	return NULL;
}

/* RFC 7617 */
static bool read_credentials(
	struct admin_request *request, struct slice *ret_name, struct slice *ret_password)
{
	struct slice header = http_header(request->connection, "Authorization"), pair;
	if (header.len > CREDENTIALS_MAX || !slice_starts_with_nocase(header, SLICE("Basic ")) ||
		!base64_decode(&request->op.arena, slice_trim(slice_from(header, strlen("Basic "))),
			&pair))
		return false;
	size_t colon = slice_find_char(pair, ':');
	if (!colon || colon + 1 >= pair.len || slice_find_char(pair, '\0') < pair.len)
		return false;
	*ret_name = slice_range(pair, 0, colon);
	*ret_password = slice_from(pair, colon + 1);
	return true;
}

/* Only the user's own password counts. The backend knows nothing of tokens and impersonation. An
 * app password is kept from it, because a directory may lock the account after failures. */
static struct error *verify(struct admin_request *request, struct slice name, struct slice password,
	struct auth_identity *ret_identity, enum password_verdict *ret_verdict)
{
	const struct auth_backend *auth = request->context->auth;
	struct password_attempt attempt = {request->peer.text, name, password, LOGIN_CACHE_MS};
	*ret_verdict = PASSWORD_WRONG;
	if (looks_like_app_password(password))
		return NULL;
	TRY(password_log_in(&request->op, auth, &attempt, ret_identity, ret_verdict));
	attempt.may_hash = true;
	return *ret_verdict == PASSWORD_NEEDS_HASH
		       ? password_log_in(&request->op, auth, &attempt, ret_identity, ret_verdict)
		       : NULL;
}

static struct error *challenge(struct admin_request *request, const char *why)
{
	request->status = MHD_HTTP_UNAUTHORIZED;
	request->challenge = "Basic realm=\"holdfast\", charset=\"UTF-8\"";
	return op_fail(&request->op, ERR_DENIED, "%s", why);
}

static struct error *log_in(struct admin_request *request, struct slice *ret_address)
{
	struct op *op = &request->op;
	struct slice name, password;
	struct auth_identity identity;
	enum password_verdict verdict;
	if (!request->is_tls && !request->peer.is_loopback)
		return op_fail(op, ERR_DENIED, "logging in requires HTTPS");
	if (!read_credentials(request, &name, &password))
		return challenge(request, "an address and a password are required");
	TRY(verify(request, name, password, &identity, &verdict));
	if (verdict == PASSWORD_LIMITED) {
		request->status = MHD_HTTP_TOO_MANY_REQUESTS;
		return op_fail(op, ERR_DENIED, "too many failed logins; try again later");
	}
	if (verdict != PASSWORD_RIGHT) {
		request->hold_ms = login_failed("self-service", &request->peer, name, 1);
		return challenge(request, "the address or the password is wrong");
	}
	*ret_address = identity.address;
	return NULL;
}

struct error *self_service_admit(struct admin_request *request)
{
	const char *allow;
	struct slice address = SLICE_NONE;
	const struct user_route *route = user_route_of(admin_route_find(request, &allow));
	if (!route)
		return op_fail(&request->op, ERR_NOT_FOUND, "no such path");
	TRY(log_in(request, &address));
	if (route != &user_routes[0] && !slice_equal(request->parts[2], address))
		return op_fail(
			&request->op, ERR_DENIED, "a user may only access their own account");
	/* The handlers treat the user as an administrator of the domain, for this one request. */
	request->caller = (struct admin_caller){.name = address,
		.role = ADMIN_ADMIN,
		.domain = slice_from(address, slice_find_char(address, '@') + 1)};
	return NULL;
}

static bool has_field(const struct user_route *route, const char *name)
{
	for (size_t i = 0; i < FIELDS_MAX && route->fields[i]; i++)
		if (strcmp(route->fields[i], name) == 0)
			return true;
	return false;
}

struct error *self_service_check_body(struct admin_request *request)
{
	if (!request->is_self_service)
		return NULL;
	const struct user_route *route = user_route_of(request->route);
	for (void *at = json_object_iter(request->body); at;
		at = json_object_iter_next(request->body, at))
		if (!has_field(route, json_object_iter_key(at)))
			return op_fail(&request->op, ERR_DENIED,
				"only an administrator may use \"%s\"", json_object_iter_key(at));
	return NULL;
}

struct error *self_service_offers(
	struct admin_request *request, const struct admin_route *route, bool *ret_is_offered)
{
	struct accounts *accounts = request->context->accounts;
	const struct user_route *listed = user_route_of(route);
	struct ldap_login login = {0};
	if (listed && listed->needs_local_password && accounts_have_ldap(accounts))
		TRY(ldap_login_find(&request->op, accounts, request->caller.name, &login));
	*ret_is_offered = listed && !login.is_found;
	return NULL;
}
