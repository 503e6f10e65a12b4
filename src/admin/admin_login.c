/* Logs users in to the web pages. A login checks the transport, the password, the login rules, the
 * right to use the console if that is needed, and the TOTP code last. A user without that right
 * gets the same response as for a wrong password. The file also keeps a restricted administrator
 * from gaining rights: a caller who may change a user can set that user's password, so such a
 * caller may not change a user who has more rights than the caller. */

#include "admin/admin_login.h"

#include "users/auth/delegation_index.h"
#include "users/auth/login_policy.h"
#include "users/auth/password_login.h"
#include "users/auth/rank.h"
#include "users/auth/settings.h"
#include "users/auth/token.h"
#include "users/auth/totp.h"
#include "base/clock.h"
#include "format/text/encoding.h"
#include "net/session/handover.h"
#include "users/directory/addresses/send_as.h"
#include "users/directory/tenants/tenants.h"

#define LOGIN_CACHE_MS 60000
#define CREDENTIALS_MAX 2048

/* Reads the credentials of HTTP Basic authentication (RFC 7617). */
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

/* Only the user's own password counts; the backend knows nothing of tokens and impersonation. An
 * app password is never passed to the backend, because a directory may lock the account after
 * failures. */
static struct error *verify(struct admin_request *request, struct slice name, struct slice password,
	struct auth_identity *ret_identity, enum password_verdict *ret_verdict)
{
	const struct auth_backend *auth = request->context->auth;
	struct password_attempt attempt = {
		request->peer.text, name, password, LOGIN_CACHE_MS, .checks_totp = true};
	*ret_verdict = PASSWORD_WRONG;
	if (looks_like_app_password(password))
		return NULL;
	TRY(password_log_in(&request->op, auth, &attempt, ret_identity, ret_verdict));
	attempt.may_hash = true;
	return *ret_verdict == PASSWORD_NEEDS_HASH
		       ? password_log_in(&request->op, auth, &attempt, ret_identity, ret_verdict)
		       : NULL;
}

/* On the admin listeners, a Basic challenge would make browsers keep the password. */
static struct error *challenge(struct admin_request *request, const char *why)
{
	request->status = MHD_HTTP_UNAUTHORIZED;
	request->challenge = request->is_self_service
				     ? "Basic realm=\"holdfast\", charset=\"UTF-8\""
				     : "Bearer realm=\"holdfast\"";
	return op_fail(&request->op, ERR_DENIED, "%s", why);
}

static struct error *refuse_guessing(struct admin_request *request)
{
	request->status = MHD_HTTP_TOO_MANY_REQUESTS;
	return op_fail(&request->op, ERR_DENIED, "too many failed logins; try again later");
}

static struct error *fail(struct admin_request *request, struct slice name, const char *why)
{
	request->hold_ms = login_failed(
		request->is_self_service ? "self-service" : "console", &request->peer, name, 1);
	return challenge(request, why);
}

static struct error *check_code(struct admin_request *request, const struct auth_identity *user)
{
	struct slice given = slice_trim(http_header(request->connection, ADMIN_CODE_HEADER));
	enum totp_verdict verdict;
	TRY(totp_verify(&request->op, request->context->accounts, user->account, given, &verdict,
		&request->pass));
	bool lacks_key = false;
	if (verdict == TOTP_NOT_ENABLED)
		TRY(second_factor_is_required(
			&request->op, request->context->accounts, user->address, &lacks_key));
	if (lacks_key)
		return op_fail(&request->op, ERR_DENIED,
			"a password needs a code here; ask an administrator to set up two-step "
			"login");
	if (verdict == TOTP_NOT_ENABLED && !request->is_self_service)
		return op_fail(&request->op, ERR_DENIED,
			"turn on two-step login on the self-service page first");
	if (verdict == TOTP_LIMITED)
		return refuse_guessing(request);
	if (verdict != TOTP_WRONG)
		return NULL;
	request->pass = "required";
	return given.len ? fail(request, user->address, "the code is wrong, or was used before")
			 : challenge(request, "enter the code from your authenticator app");
}

static bool is_listed(struct admin_request *request, enum server_right right, struct slice address)
{
	return server_right_is_listed(&request->op, request->context->accounts, right, address);
}

/* Refuses changes to a user whom the operator has disabled, because a tenant could otherwise remove
 * or rename the user, and add the address again. */
static struct error *refuse_if_locked(struct admin_request *request, struct slice address)
{
	struct slice tenant;
	struct user_info user = {0};
	TRY(tenant_of(&request->op, request->context->accounts, address, &tenant));
	struct error *err =
		tenant.len ? user_get(&request->op, request->context->accounts, address, &user)
			   : NULL;
	if (!err && user.is_locked)
		return op_fail(&request->op, ERR_DENIED, "the provider has disabled this user");
	return error_is_temporary(err) ? err : NULL;
}

static struct error *check_user(struct admin_request *request, struct slice name, bool changes)
{
	struct address address;
	if (request->is_self_service || !request->caller.domains.len ||
		address_normalise(&request->op, request->context->accounts, name, &address))
		return NULL;
	TRY(user_must_not_outrank(&request->op, request->context->accounts, address.text,
		request->caller.domains, request->caller.tenant.len != 0));
	return changes ? refuse_if_locked(request, address.text) : NULL;
}

struct error *admin_may_change_user(struct admin_request *request, struct slice name)
{
	return check_user(request, name, true);
}

struct error *admin_may_read_mail_of(struct admin_request *request, struct slice name)
{
	return check_user(request, name, false);
}

/* `ret_reason` is as in struct login_facts. */
static struct error *ask_policy(struct admin_request *request, const struct auth_identity *identity,
	bool *ret_is, const char **ret_reason)
{
	const struct login_facts facts = {
		request->is_self_service ? LOGIN_BY_SELF_SERVICE : LOGIN_BY_CONSOLE,
		request->peer.text, request->is_tls, identity, .ret_reason = ret_reason};
	*ret_is = true;
	return request->context->auth
		       ? login_policy_allows(&request->op, request->context->auth, facts, ret_is)
		       : NULL;
}

struct error *admin_login_is_allowed(
	struct admin_request *request, const struct auth_identity *identity, bool *ret_is)
{
	return ask_policy(request, identity, ret_is, NULL);
}

/* Reads the tenant of `address`, with exactly its domains. *ret_name is empty if the address has no
 * tenant. The cache is bypassed, because a domain may just have changed its tenant. */
static struct error *read_tenant(struct admin_request *request, struct slice address,
	struct slice *ret_name, struct tenant *ret_row)
{
	struct accounts *accounts = request->context->accounts;
	struct domain_info domain = {0};
	*ret_name = SLICE_NONE;
	*ret_row = (struct tenant){0};
	struct error *err = domain_get(&request->op, accounts, domain_of_name(address), &domain);
	if (err || !domain.tenant.len)
		return err && err->kind != ERR_NOT_FOUND && err->kind != ERR_INVALID ? err : NULL;
	*ret_name = domain.tenant;
	return tenant_get(&request->op, accounts, domain.tenant, ret_row);
}

/* Sets *ret_caller if the user may use the console, and otherwise leaves it without a role. */
static struct error *find_console_right(struct admin_request *request,
	const struct auth_identity *user, struct admin_caller *ret_caller)
{
	struct admin_caller caller = {.name = user->address,
		.role = ADMIN_ADMIN,
		.person = user->address,
		.account = user->account};
	if (!is_listed(request, SERVER_RIGHT_CONSOLE, user->address)) {
		struct tenant tenant;
		TRY(read_tenant(request, user->address, &caller.tenant, &tenant));
		caller.domains = tenant.domains;
		if (!tenant_has_administrator(&tenant, user->account))
			caller = (struct admin_caller){0};
	}
	*ret_caller = caller;
	return NULL;
}

struct error *admin_has_console_right(
	struct admin_request *request, const struct user_info *user, bool *ret_has)
{
	const struct auth_identity identity = {.account = user->account, .address = user->address};
	struct admin_caller caller;
	TRY(find_console_right(request, &identity, &caller));
	*ret_has = caller.role == ADMIN_ADMIN;
	return NULL;
}

struct error *admin_find_rights(
	struct admin_request *request, const struct user_info *user, uint8_t *ret_rights)
{
	struct slice name, *domains;
	struct tenant tenant;
	struct account_id *owners;
	size_t count, owner_count;
	TRY(read_tenant(request, user->address, &name, &tenant));
	TRY(delegation_index_list(
		&request->op, request->context->accounts, user->account, &owners, &owner_count));
	TRY(send_as_list(
		&request->op, request->context->accounts, user->address, &domains, &count));
	*ret_rights = (uint8_t)(is_listed(request, SERVER_RIGHT_CONSOLE, user->address) |
				is_listed(request, SERVER_RIGHT_IMPERSONATION, user->address) << 1 |
				tenant_has_administrator(&tenant, user->account) << 2 |
				(count > 0) << 3 | (owner_count > 0) << 4);
	return NULL;
}

static struct error *find_token_maker(
	struct admin_request *request, struct uuid id, struct admin_caller *ret_maker)
{
	struct admin_token_info *tokens;
	size_t count;
	TRY(admin_token_list(&request->op, request->tokens, &tokens, &count));
	for (size_t i = 0; i < count; i++) {
		const uint64_t expires_us = tokens[i].token.expires_us;
		if (uuid_equal(tokens[i].id, id) &&
			(!expires_us || clock_realtime_us() < expires_us))
			return admin_caller_of_token(request, tokens[i], ret_maker);
	}
	return NULL;
}

/* Sets *ret_maker if the user who created the link may still use the console, and has had the same
 * authenticator since before the link was made. A lockdown removes the authenticator, so an
 * intruder's links stay void after the user is enabled again. */
static struct error *find_user_maker(
	struct admin_request *request, const struct user_link *link, struct admin_caller *ret_maker)
{
	const struct auth_backend *auth = request->context->auth;
	const struct account_id account = {link->maker_account};
	struct auth_identity user;
	struct slice address;
	uint64_t since_us;
	bool may_log_in;
	TRY(account_address(&request->op, request->context->accounts, account, &address));
	TRY(auth->find_identity(&request->op, auth, address, &user, &may_log_in));
	TRY(totp_enabled_since(&request->op, request->context->accounts, account, &since_us));
	return may_log_in && ID_EQUAL(user.account, account) && since_us &&
			       since_us <= link->created_us
		       ? find_console_right(request, &user, ret_maker)
		       : NULL;
}

/* Checks whether `maker` may change the user at `address`, by running the usual checks with `maker`
 * as the request's caller. */
static struct error *check_as(
	struct admin_request *request, struct admin_caller maker, struct slice address)
{
	const struct admin_caller caller = request->caller;
	const bool is_self_service = request->is_self_service;
	request->caller = maker;
	request->is_self_service = false;
	struct error *err = admin_may_see(request, address);
	if (!err)
		err = admin_may_change_user(request, address);
	request->caller = caller;
	request->is_self_service = is_self_service;
	return err;
}

struct error *admin_maker_may_change_user(struct admin_request *request,
	const struct user_link *link, struct slice address, bool *ret_may)
{
	struct admin_caller maker = {0};
	struct error *err = NULL;
	if (!uuid_is_nil(link->maker_token))
		err = find_token_maker(request, link->maker_token, &maker);
	else if (!uuid_is_nil(link->maker_account))
		err = find_user_maker(request, link, &maker);
	else
		maker.role = ADMIN_ADMIN;
	if (!err)
		err = check_as(request, maker, address);
	*ret_may = !err && maker.role == ADMIN_ADMIN;
	return err && err->kind != ERR_DENIED && err->kind != ERR_NOT_FOUND ? err : NULL;
}

struct error *admin_require_privacy(struct admin_request *request)
{
	return request->is_tls || request->peer.is_loopback
		       ? NULL
		       : op_fail(&request->op, ERR_DENIED, "logging in requires HTTPS");
}

/* On the admin listeners, this function also sets *ret_caller. */
static struct error *log_in(struct admin_request *request, struct auth_identity *ret_identity,
	struct admin_caller *ret_caller)
{
	struct slice name, password;
	enum password_verdict verdict;
	TRY(admin_require_privacy(request));
	if (!read_credentials(request, &name, &password))
		return challenge(request, "an address and a password are required");
	TRY(verify(request, name, password, ret_identity, &verdict));
	if (verdict == PASSWORD_LIMITED)
		return refuse_guessing(request);

	bool is_allowed = false;
	const char *reason = "the address or the password is wrong";
	if (verdict == PASSWORD_RIGHT)
		TRY(ask_policy(request, ret_identity, &is_allowed, &reason));
	if (is_allowed && !request->is_self_service) {
		TRY(find_console_right(request, ret_identity, ret_caller));
		is_allowed = ret_caller->role == ADMIN_ADMIN;
	}
	return is_allowed ? check_code(request, ret_identity) : fail(request, name, reason);
}

struct error *admin_log_in(struct admin_request *request, struct auth_identity *ret_identity)
{
	return log_in(request, ret_identity, &(struct admin_caller){0});
}

/* If no user could log in to the console with a password, the listener tests no password. */
static struct error *takes_password(struct admin_request *request, bool *ret_takes)
{
	struct slice name, password;
	struct tenant tenant = {0};
	*ret_takes = slice_starts_with_nocase(
		http_header(request->connection, "Authorization"), SLICE("Basic "));
	if (!*ret_takes || admin_users)
		return NULL;
	if (read_credentials(request, &name, &password))
		TRY(tenant_terms_of(&request->op, request->context->accounts, name, &tenant));
	*ret_takes = tenant.administrators.len > 0;
	return NULL;
}

struct error *admin_log_in_administrator(struct admin_request *request)
{
	struct auth_identity user = {0};
	struct admin_caller caller = {0};
	bool is_taken, is_confirmed, has_right = true;
	TRY(takes_password(request, &is_taken));
	if (!is_taken)
		return NULL;

	TRY(log_in(request, &user, &caller));
	if (!caller.tenant.len)
		TRY(server_right_check(&request->op, request->context->accounts,
			SERVER_RIGHT_CONSOLE, user.address, &has_right));
	if (!has_right)
		return op_fail(&request->op, ERR_DENIED,
			"this address had another owner; an administrator must run holdfastctl "
			"user confirm-rights");

	/* The authenticator must be confirmed, because anyone who knows the mail password can enrol
	 * one. */
	TRY(totp_is_confirmed(
		&request->op, request->context->accounts, user.account, &is_confirmed));
	if (!is_confirmed)
		return op_fail(&request->op, ERR_DENIED,
			"your authenticator is not confirmed yet; give the server's administrator "
			"a "
			"code for holdfastctl totp confirm");
	request->caller = caller;
	return NULL;
}
