/* Authenticates the caller of an admin request. */

#include <openssl/crypto.h>
#include <sys/socket.h>

#include "users/auth/login_name.h"
#include "users/auth/oidc.h"
#include "users/auth/settings.h"
#include "users/auth/token.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "admin/admin_login.h"
#include "admin/admin_self_service.h"
#include "admin/users/admin_phone.h"
#include "users/auth/admin_token.h"
#include "users/directory/calendar_service.h"
#include "users/directory/tenants/tenants.h"

METRIC_COUNTER(refused, "admin_tokens_refused_total", "HTTP requests with an invalid token");

/* How often the delay after a wrong token can double. */
#define DOUBLINGS_MAX 6

static struct slice bearer(struct slice header)
{
	if (!slice_starts_with_nocase(header, SLICE("Bearer ")))
		return SLICE_NONE;
	return slice_trim(slice_from(header, strlen("Bearer ")));
}

static bool is_same(struct slice given, struct slice token)
{
	return token.len && given.len == token.len &&
	       CRYPTO_memcmp(given.ptr, token.ptr, token.len) == 0;
}

static struct admin_caller caller_of(const struct admin_token_info *info)
{
	return (struct admin_caller){.name = info->token.name,
		.role = (enum admin_role)MIN_OF(MAX_OF(info->token.role, ADMIN_READ), ADMIN_ADMIN),
		.domains = info->token.domain,
		.tenant = info->token.tenant,
		.person = info->token.maker,
		.account.uuid = info->token.maker_account,
		.token = info->id};
}

struct error *admin_caller_of_token(struct admin_request *request, struct admin_token_info info,
	struct admin_caller *ret_caller)
{
	if (info.token.tenant.len) {
		struct tenant tenant;
		TRY(tenant_get(
			&request->op, request->context->accounts, info.token.tenant, &tenant));
		info.token.domain = tenant.domains;
	}
	*ret_caller = caller_of(&info);
	return NULL;
}

static void refuse(struct admin_request *request)
{
	metric_add(&refused, 1);
	uint64_t failures = peer_failed(&request->peer);
	request->hold_ms = admin_failure_delay_ms()
			   << MIN_OF(failures ? failures - 1 : 0, DOUBLINGS_MAX);
	log_info(&request->op, "admin-token-refused", FIELD_TEXT("peer", request->peer.text));
}

static bool is_for_provider(const struct admin_request *request, struct slice token)
{
	const struct auth_backend *auth = request->context->auth;
	return auth && auth->oidc && oidc_config.role_claim &&
	       !slice_starts_with(token, SLICE(ADMIN_TOKEN_PREFIX));
}

static struct error *find_by_provider(struct admin_request *request, struct slice token)
{
	static const enum admin_role roles[] = {[OIDC_READ] = ADMIN_READ,
		[OIDC_OPERATE] = ADMIN_OPERATE,
		[OIDC_ADMIN] = ADMIN_ADMIN};
	struct oidc_operator found;
	TRY(oidc_find_operator(&request->op, request->context->auth->oidc, token, &found));
	if (!found.is_valid)
		refuse(request);
	else if (found.role == OIDC_NO_ROLE)
		return op_fail(
			&request->op, ERR_DENIED, "this token grants no role in the admin API");
	else
		request->caller = (struct admin_caller){
			.name = found.name, .role = roles[found.role], .person = found.name};
	return NULL;
}

static struct error *find_by_token(
	struct admin_request *request, struct slice given, struct slice file_token)
{
	struct admin_token_info info;
	if (is_same(given, file_token)) {
		request->caller = (struct admin_caller){.name = SLICE("admin.token_file"),
			.role = ADMIN_ADMIN,
			.person = SLICE("admin.token_file")};
		return NULL;
	}
	if (is_for_provider(request, given))
		return find_by_provider(request, given);
	struct error *err = admin_token_find(&request->op, request->tokens, given, &info);
	if (!err)
		err = admin_caller_of_token(request, info, &request->caller);
	if (!err || (err->kind != ERR_DENIED && err->kind != ERR_NOT_FOUND))
		return err;
	refuse(request);
	return NULL;
}

/* Applies the login rules. For the rules, an API token has the identity of its creator, and an
 * OpenID operator has the name that the provider gives. */
static struct error *apply_rules(struct admin_request *request, bool is_oidc)
{
	struct auth_identity identity = {.account = request->caller.account,
		.address = request->caller.person,
		.kind = is_oidc ? CREDENTIAL_OIDC : CREDENTIAL_TOKEN};
	bool is_allowed = false;
	if (slice_starts_with(identity.address, SLICE("oidc:")))
		identity.address = login_name_qualify(
			&request->op, slice_from(identity.address, strlen("oidc:")));
	struct error *err = admin_login_is_allowed(request, &identity, &is_allowed);
	if (err || !is_allowed)
		request->caller = (struct admin_caller){0};
	if (!err && !is_allowed)
		refuse(request);
	return err;
}

struct error *admin_find_caller(struct admin_request *request, struct slice file_token)
{
	struct slice given = bearer(slice_from_cstr(MHD_lookup_connection_value(
		request->connection, MHD_HEADER_KIND, "Authorization")));
	if (!given.len)
		return admin_log_in_administrator(request);
	TRY(find_by_token(request, given, file_token));
	return request->caller.role == ADMIN_OPEN
		       ? NULL
		       : apply_rules(request,
				 !is_same(given, file_token) && is_for_provider(request, given));
}

static const char *const role_names[] = {"read", "operate", "admin", "user", NULL};
static const struct admin_field caller_fields[] = {
	{"name", ADMIN_TEXT, "The token's name, or the user's address"},
	{"role", ADMIN_TEXT, "The token's role, or user on the self-service listener",
		.choices = role_names},
	{"domain", ADMIN_TEXT, "The domain that the caller is restricted to; null for all domains",
		ADMIN_NULLABLE},
	{"tenant", ADMIN_TEXT, "The tenant that the caller is restricted to instead",
		ADMIN_OPTIONAL},
	{"suspended", ADMIN_BOOL, "Present if the caller's tenant is suspended", ADMIN_OPTIONAL},
	{"calendars", ADMIN_BOOL, "Present on the self-service listener if the user has calendars",
		ADMIN_OPTIONAL},
	{"routes", ADMIN_TEXTS, "The routes that the caller may use, each as a method and a path"},
	{0},
};

static struct error *is_offered(
	struct admin_request *request, const struct admin_route *route, bool *ret_is_offered)
{
	const struct admin_caller *caller = &request->caller;
	*ret_is_offered = false;
	if (route == admin_phone_routes.rows && !admin_sets_up_phones(request->context))
		return NULL;
	if (request->is_self_service)
		return self_service_offers(request, route, ret_is_offered);
	*ret_is_offered = caller->role >= route->role && admin_scope_admits(route->scope, caller) &&
			  !self_service_is_exclusive(route);
	return NULL;
}

static struct error *get_caller(struct admin_request *request)
{
	const struct admin_caller *caller = &request->caller;
	const struct admin_route *route;
	json_t *list = json_array();
	request->answer = json_pack("{s:o, s:s, s:o, s:o}", "name", admin_json_text(caller->name),
		"role", request->is_self_service ? "user" : role_names[caller->role - ADMIN_READ],
		"domain",
		caller->domains.len && !caller->tenant.len ? admin_json_text(caller->domains)
							   : json_null(),
		"routes", list);
	if (caller->tenant.len)
		json_object_set_new(request->answer, "tenant", admin_json_text(caller->tenant));

	struct slice domains = caller->domains, domain;
	bool is_suspended = false;
	if (domain_set_next(&domains, &domain))
		TRY(tenant_is_suspended(
			&request->op, request->context->accounts, domain, &is_suspended));
	if (is_suspended)
		json_object_set_new(request->answer, "suspended", json_true());

	bool has_calendars = false;
	if (request->is_self_service)
		TRY(calendars_are_offered(
			&request->op, request->context->accounts, caller->name, &has_calendars));
	if (has_calendars)
		json_object_set_new(request->answer, "calendars", json_true());

	for (size_t i = 0; (route = admin_route_at(i)); i++) {
		bool may;
		TRY(is_offered(request, route, &may));
		if (may)
			json_array_append_new(
				list, json_sprintf("%s /%s", route->method, route->path));
	}
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/caller", ADMIN_READ, ADMIN_SCOPE_IS_OWN, 200, get_caller, "Shows who the caller is and which routes it may use", NULL, NULL, caller_fields},
};
/* clang-format on */
const struct admin_routes admin_caller_routes = ADMIN_ROUTES(routes);
