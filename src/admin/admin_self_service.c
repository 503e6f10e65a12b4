/* Confines the users of the self-service listener to their own account. */

#include "admin/admin_self_service.h"

#include "users/directory/ldap/ldap_users.h"
#include "admin/admin_conditions.h"
#include "admin/admin_login.h"
#include "admin/users/account_mail.h"
#include "users/auth/link.h"

#define FIELDS_MAX 6

struct user_route {
	const char *method, *path;
	const char *fields[FIELDS_MAX]; /* the allowed fields of the body; all others are refused */
	bool needs_local_password;
	bool is_exclusive;  /* the admin listeners do not serve the route */
	const char *notice; /* what the user is told by mail afterwards */
};

/* The third segment of each path is the user's address, except in the first route and in the routes
 * that need no login. */
static const struct user_route user_routes[] = {
	{"GET", "v1/caller"},
	{"POST", "v1/forgot-password", {"address"}, .is_exclusive = true},
	{"POST", "v1/link/open", {"secret"}, .is_exclusive = true},
	{"POST", "v1/link/redeem", {"secret", "password", "key", "code"}, .is_exclusive = true},
	{"PUT", "v1/users/{address}/password", {"password"}, true,
		.notice = "Your password was changed"},
	{"GET", "v1/users/{address}/recovery-address", .needs_local_password = true},
	{"PUT", "v1/users/{address}/recovery-address", {"address"}, true, .is_exclusive = true},
	{"DELETE", "v1/users/{address}/recovery-address"},
	{"GET", "v1/users/{address}"},
	{"GET", "v1/users/{address}/quarantine"},
	{"POST", "v1/users/{address}/quarantine/{mail}/release"},
	{"GET", "v1/users/{address}/drop-list"},
	{"PUT", "v1/users/{address}/drop-list/{sender}"},
	{"DELETE", "v1/users/{address}/drop-list/{sender}"},
	{"GET", "v1/users/{address}/allow-list"},
	{"PUT", "v1/users/{address}/allow-list/{sender}"},
	{"DELETE", "v1/users/{address}/allow-list/{sender}"},
	{"GET", "v1/users/{address}/scheduled"},
	{"DELETE", "v1/users/{address}/scheduled/{mail}"},
	{"GET", "v1/users/{address}/throwaways"},
	{"POST", "v1/users/{address}/throwaways", {"note"}},
	{"DELETE", "v1/users/{address}/throwaways/{throwaway}"},
	{"GET", "v1/users/{address}/summary"},
	{"GET", "v1/users/{address}/totp"},
	{"POST", "v1/users/{address}/totp"},
	{"PUT", "v1/users/{address}/totp", {"key", "code"}},
	{"DELETE", "v1/users/{address}/totp"},
	{"POST", "v1/users/{address}/totp/recovery-codes"},
	{"GET", "v1/users/{address}/app-passwords"},
	{"POST", "v1/users/{address}/app-passwords", {"name", "days", "protocols"},
		.notice = "An app password was created"},
	{"DELETE", "v1/users/{address}/app-passwords/{app_password}"},
	{"POST", "v1/users/{address}/phones", {"name"},
		.notice = "An app password was created for a phone"},
	{"GET", "v1/users/{address}/vacation"},
	{"PUT", "v1/users/{address}/vacation",
		{"enabled", "from_us", "to_us", "subject", "text", "html"}},
	{"GET", "v1/users/{address}/forward"},
	{"PUT", "v1/users/{address}/forward", {"targets", "keep_copy"},
		.notice = "Your mail is now forwarded"},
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

struct error *self_service_admit(struct admin_request *request)
{
	const char *allow;
	struct auth_identity user = {0};
	const struct admin_route *found = admin_route_find(request, &allow);
	const struct user_route *route = user_route_of(found);
	if (!route)
		return op_fail(&request->op, ERR_NOT_FOUND, "no such path");
	if (found->role == ADMIN_OPEN)
		return admin_require_privacy(request);
	TRY(admin_log_in(request, &user));
	struct slice address = user.address;
	if (route != &user_routes[0] && !slice_equal(request->parts[2], address))
		return op_fail(
			&request->op, ERR_DENIED, "a user may only access their own account");
	/* The handlers treat the user as an administrator of the domain, for this one request. */
	request->caller = (struct admin_caller){.name = address,
		.role = ADMIN_ADMIN,
		.domains = slice_from(address, slice_find_char(address, '@') + 1)};
	return NULL;
}

bool self_service_is_exclusive(const struct admin_route *route)
{
	const struct user_route *listed = user_route_of(route);
	return listed && listed->is_exclusive;
}

struct error *self_service_run(struct admin_request *request)
{
	const struct user_route *route =
		request->is_self_service ? user_route_of(request->route) : NULL;
	struct user_info user;
	struct slice recovery;
	if (!route || !route->notice)
		return admin_run_conditionally(request);

	/* The user and the recovery address are read before the change, so that a failed read
	 * cannot leave a change without its notice. */
	TRY(admin_path_user(request, &user));
	TRY(recovery_address_get(
		&request->op, request->context->accounts, user.account, &recovery));
	struct error *err = admin_run_conditionally(request);
	if (!err || err->kind == ERR_UNCERTAIN)
		account_mail_notify(request, &user, recovery, route->notice);
	return err;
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
