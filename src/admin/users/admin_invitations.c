/* The routes with which an administrator invites users, and requires two-step login of them. */

#include "admin/users/admin_invitations.h"

#include "admin/admin_login.h"
#include "admin/users/account_mail.h"
#include "admin/users/admin_lifecycle.h"
#include "base/clock.h"
#include "mail/store/account/setting_note.h"
#include "users/auth/guessable.h"
#include "users/auth/link.h"
#include "users/directory/login_terms.h"
#include "users/directory/quota/quota_policy.h"

#define US_PER_DAY (86400 * US_PER_S)

static const struct admin_field new_fields[] = {
	{"address", ADMIN_TEXT, "The user, who is created if necessary", 0, 3, 320},
	{"to", ADMIN_TEXT, "Mail the link to this address, and do not return it", ADMIN_OPTIONAL, 3,
		320},
	{"days", ADMIN_NUMBER, "Days until it expires; default: 7", ADMIN_OPTIONAL, 1, 30},
	{0},
};
static const struct admin_field made_fields[] = {
	{"address", ADMIN_TEXT, "The normalised address"},
	{"new_user", ADMIN_BOOL, "Whether the user was created"},
	{"url", ADMIN_TEXT, "The link, unless it was mailed; it is shown only once",
		ADMIN_OPTIONAL},
	{"sent_to", ADMIN_TEXT, "Where it was mailed", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field two_step_fields[] = {
	{"required", ADMIN_BOOL, "Whether a password is refused without a code"}, {0}};

struct error *admin_judge_password(
	struct admin_request *request, struct slice address, struct slice password)
{
	if (!password.len || !password_is_guessable(&request->op, password, address))
		return NULL;
	if (request->is_self_service)
		return op_fail(&request->op, ERR_INVALID,
			"this password is easy to guess; use several unrelated words");
	request->warning = "this password is easy to guess";
	return NULL;
}

struct error *admin_invite(struct admin_request *request, const struct user_info *user,
	struct slice to, uint64_t days, const char **ret_url)
{
	struct op *op = &request->op;
	struct login login;
	struct user_link link = {.expires_us = clock_realtime_us() + days * US_PER_DAY,
		.sent_to = to,
		.maker_token = request->caller.token,
		.maker_account = request->caller.account.uuid};
	if (!user->is_enabled)
		return op_fail(op, ERR_INVALID, "the user is disabled; enable the user first");
	TRY(account_find_login(op, request->context->accounts, user->address, &login));
	if (!login.is_enabled)
		return op_fail(op, ERR_INVALID,
			"the user's password is kept in LDAP or on the old server; change it "
			"there");

	TRY(admin_find_rights(request, user, &link.rights));
	TRY(account_mail_make_link(request, user, LINK_INVITATION, link, ret_url));
	account_note_setting(op, request->context->store, user->account, "made an invitation");
	return NULL;
}

static struct error *add_without_password(
	struct admin_request *request, struct slice address, struct user_info *ret_user)
{
	struct op *op = &request->op;
	struct accounts *accounts = request->context->accounts;
	const struct password_record none = {0};
	struct new_user user = {.address = address, .password = &none};
	if (request->caller.domains.len)
		TRY(quota_cap_apply(op, accounts, address, &user.quota));
	TRY(user_add(op, accounts, &user, NULL));
	TRY(admin_read_back(op, user_get(op, accounts, address, ret_user)));
	admin_warn_of_predecessor(request, ret_user);
	return NULL;
}

static struct error *invite(struct admin_request *request)
{
	struct op *op = &request->op;
	const struct slice address = admin_text_field(request, "address");
	const uint64_t days = admin_number_field(request, "days");
	struct slice to = admin_text_field(request, "to");
	struct user_info user;
	const char *url;
	TRY(account_mail_require_links(request));
	if (to.len)
		TRY(account_mail_check_recipient(request, to, false, &to));

	struct error *err = user_get(op, request->context->accounts, address, &user);
	const bool is_new = err && err->kind == ERR_NOT_FOUND;
	TRY(is_new ? add_without_password(request, address, &user) : err);
	admin_made(request, "/v1/users/", user.address);
	TRY(admin_invite(request, &user, to, days ? days : INVITATION_DAYS, &url));
	request->answer = json_pack("{s:o, s:b, s:s*, s:o*}", "address",
		admin_json_text(user.address), "new_user", is_new, "url", url, "sent_to",
		to.len ? admin_json_text(to) : NULL);
	return NULL;
}

static struct error *revoke_invitation(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	return link_remove(&request->op, request->context->accounts, user.account, LINK_INVITATION);
}

static struct error *get_two_step(struct admin_request *request)
{
	struct domain_info domain;
	bool is_required;
	TRY(domain_get(&request->op, request->context->accounts, request->parts[2], &domain));
	TRY(domain_requires_two_step(
		&request->op, request->context->accounts, domain.name, &is_required));
	request->answer = json_pack("{s:b}", "required", is_required);
	return NULL;
}

static struct error *put_two_step(struct admin_request *request)
{
	return domain_require_two_step(&request->op, request->context->accounts, request->parts[2],
		json_is_true(json_object_get(request->body, "required")));
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/invitations", ADMIN_ADMIN, ADMIN_BODY_DOMAIN, 201, invite, "Makes a link with which a new or existing user chooses a password", NULL, new_fields, made_fields},
	{"DELETE", "v1/users/{address}/invitation", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, revoke_invitation, "Revokes a user's invitation"},
	{"GET", "v1/domains/{domain}/two-step", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_two_step, "Shows whether a domain requires two-step login", NULL, NULL, two_step_fields},
	{"PUT", "v1/domains/{domain}/two-step", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_two_step, "Sets whether a domain requires two-step login", NULL, two_step_fields},
};
/* clang-format on */
const struct admin_routes admin_invitation_routes = ADMIN_ROUTES(routes);
