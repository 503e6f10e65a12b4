/* The routes that open and redeem a link. The caller has not logged in, so each route checks
 * everything again: the link, its user, and the right of its creator. Both routes use POST, because
 * mail scanners follow links. */

#include "admin/admin_login.h"
#include "admin/users/account_mail.h"
#include "admin/users/admin_invitations.h"
#include "admin/users/admin_totp.h"
#include "admin/users/admin_user_tokens.h"
#include "base/log.h"
#include "users/auth/link.h"
#include "users/auth/password.h"
#include "users/auth/password_login.h"
#include "users/auth/totp.h"
#include "users/directory/login_terms.h"

#define INVALID "this link has expired, or was used before; ask for a new one"

static const char *const kinds[] = {"invitation", "reset", "confirmation", NULL};

static const struct admin_field open_fields[] = {
	{"secret", ADMIN_TEXT, "The fragment of the link", 0, 1, 200}, {0}};
static const struct admin_field opened_fields[] = {
	{"kind", ADMIN_TEXT, "What the link is for", .choices = kinds},
	{"address", ADMIN_TEXT, "The user"},
	{"offer", ADMIN_OBJECT, "A TOTP key, for an invited user who has none", ADMIN_OPTIONAL,
		.fields = admin_totp_offer_fields},
	{"requires_two_step", ADMIN_BOOL, "Whether the user needs a TOTP key to log in"},
	{0},
};
static const struct admin_field redeem_fields[] = {
	{"secret", ADMIN_TEXT, "The fragment of the link", 0, 1, 200},
	{"password", ADMIN_TEXT, "The new password, unless the link confirms an address",
		ADMIN_OPTIONAL, 1, 1000},
	{"key", ADMIN_TEXT, "The TOTP key that was offered", ADMIN_OPTIONAL, 1, 100},
	{"code", ADMIN_TEXT, "Its current code", ADMIN_OPTIONAL, 6, 6},
	{0},
};

static struct error *is_still_allowed(
	struct admin_request *request, const struct opened_link *link, bool *ret_is)
{
	const struct user_info *user = &link->user;
	struct slice recovery;
	uint8_t rights;
	*ret_is = false;
	TRY(admin_find_rights(request, user, &rights));
	if (rights & ~link->row.rights)
		return NULL;
	TRY(admin_login_is_allowed(request,
		&(struct auth_identity){.account = user->account, .address = user->address},
		ret_is));
	if (!*ret_is || link->kind == LINK_CONFIRMATION)
		return NULL;
	if (link->kind == LINK_INVITATION)
		return admin_maker_may_change_user(request, &link->row, user->address, ret_is);

	TRY(recovery_address_get(
		&request->op, request->context->accounts, user->account, &recovery));
	*ret_is = slice_equal(recovery, link->row.sent_to);
	return NULL;
}

/* Every refusal looks the same, so that a former holder of the link learns nothing of the user. A
 * refusal does not count as a failed login: nobody can guess 256 bits, and a delay would hit every
 * client behind the same IP address. */
static struct error *find_link(struct admin_request *request, struct opened_link *ret_link)
{
	bool is_valid;
	TRY(link_open(&request->op, request->context->accounts, admin_text_field(request, "secret"),
		ret_link, &is_valid));
	if (is_valid)
		TRY(is_still_allowed(request, ret_link, &is_valid));
	return is_valid ? NULL : op_fail(&request->op, ERR_DENIED, INVALID);
}

/* Only an invitation can enrol a TOTP key, and no link replaces an existing key. A recovery address
 * therefore never stands in for the second factor. */
static struct error *find_enrolment(struct admin_request *request, const struct opened_link *link,
	bool *ret_may_enrol, bool *ret_is_required)
{
	struct accounts *accounts = request->context->accounts;
	bool has_key;
	TRY(totp_is_enabled(&request->op, accounts, link->user.account, &has_key));
	*ret_may_enrol = link->kind == LINK_INVITATION && !has_key;
	return second_factor_is_required(
		&request->op, accounts, link->user.address, ret_is_required);
}

static struct error *open_link(struct admin_request *request)
{
	struct opened_link link;
	bool may_enrol, is_required;
	TRY(find_link(request, &link));
	TRY(find_enrolment(request, &link, &may_enrol, &is_required));
	request->answer = json_pack("{s:s, s:o, s:o*, s:b}", "kind", kinds[link.kind], "address",
		admin_json_text(link.user.address), "offer",
		may_enrol ? admin_totp_offer(&request->op.arena, link.user.address) : NULL,
		"requires_two_step", is_required);
	return NULL;
}

/* *ret_key is empty if the user does not enrol. */
static struct error *check_key(
	struct admin_request *request, const struct opened_link *link, struct slice *ret_key)
{
	struct op *op = &request->op;
	bool may_enrol, is_required;
	*ret_key = SLICE_NONE;
	TRY(find_enrolment(request, link, &may_enrol, &is_required));
	if (!admin_text_field(request, "key").len)
		return may_enrol && is_required
			       ? op_fail(op, ERR_INVALID, "this account requires two-step login")
			       : NULL;
	if (!may_enrol)
		return op_fail(op, ERR_INVALID, "this link cannot set up two-step login");
	TRY(admin_totp_key_given(request, ret_key));
	return totp_check_offer(op, *ret_key, admin_text_field(request, "code"));
}

/* Storing the password invalidates the link, so all checks come first. If two requests use the link
 * at once, only one request can store its password, and only that request goes on to enrol a
 * key. */
static struct error *set_password(
	struct admin_request *request, const struct opened_link *link, struct slice recovery)
{
	struct op *op = &request->op;
	struct accounts *accounts = request->context->accounts;
	const struct user_info *user = &link->user;
	const struct slice password = admin_text_field(request, "password");
	struct password_record record;
	struct slice key;
	TRY(check_key(request, link, &key));
	TRY(admin_judge_password(request, user->address, password));
	TRY(password_make_new(op, password, &record));
	/* An invitation removes the recovery address, because it may replace a stolen password, and
	 * the intruder may have set that address. */
	if (link->kind == LINK_INVITATION)
		TRY(recovery_address_remove(op, accounts, user->account));
	TRY(user_replace_password(op, accounts, user, &record));

	struct error *ending = admin_end_sessions(request, user->account);
	struct error *err =
		key.len ? totp_enable(op, accounts, user->account, key,
				  admin_text_field(request, "code"), false, &request->pass)
			: NULL;
	account_mail_notify(request, user, recovery, "Your password was set with a link");
	if (link->kind == LINK_INVITATION && recovery.len)
		account_mail_notify(request, user, recovery, "Your recovery address was removed");
	if (err)
		return op_fail(op, ERR_UNCERTAIN,
			"the password is set, but two-step login is not: %s",
			error_chain(&op->arena, err));
	return ending;
}

/* The notice goes to the former recovery address, so that its owner learns of the replacement. */
static struct error *confirm_address(
	struct admin_request *request, const struct opened_link *link, struct slice former)
{
	struct op *op = &request->op;
	struct accounts *accounts = request->context->accounts;
	TRY(recovery_address_set(op, accounts, link->user.account, link->row.sent_to));
	account_mail_notify(request, &link->user, former.len ? former : link->row.sent_to,
		arena_printf(&op->arena, "Your recovery address is now " SLICE_FMT,
			SLICE_ARG(link->row.sent_to)));
	return link_remove(op, accounts, link->user.account, LINK_CONFIRMATION);
}

static struct error *redeem(struct admin_request *request)
{
	struct op *op = &request->op;
	struct opened_link link;
	struct slice recovery;
	TRY(find_link(request, &link));
	op->actor.name = link.user.address;
	TRY(recovery_address_get(op, request->context->accounts, link.user.account, &recovery));
	TRY((link.kind == LINK_CONFIRMATION ? confirm_address : set_password)(
		request, &link, recovery));
	log_info(op, "link-redeemed", FIELD_SLICE("user", link.user.address),
		FIELD_TEXT("kind", kinds[link.kind]), FIELD_TEXT("peer", request->peer.text));
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/link/open", ADMIN_OPEN, ADMIN_SCOPE_IS_OWN, 200, open_link, "Shows what a link is for, and changes nothing; only on the self-service listener", NULL, open_fields, opened_fields},
	{"POST", "v1/link/redeem", ADMIN_OPEN, ADMIN_SCOPE_IS_OWN, 204, redeem, "Uses a link up; only on the self-service listener", NULL, redeem_fields},
};
/* clang-format on */
const struct admin_routes admin_link_routes = ADMIN_ROUTES(routes);
