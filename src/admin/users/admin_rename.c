/* The route that renames a user. */

#include "users/directory/ldap/ldap_users.h"
#include "users/directory/rename.h"
#include "admin/admin_login.h"
#include "admin/users/admin_lifecycle.h"
#include "admin/users/admin_user_tokens.h"
#include "users/directory/quota/quota_policy.h"

static const struct admin_field rename_fields[] = {{"to", ADMIN_TEXT, "The new address", 0, 3, 320},
	{"replace_unused", ADMIN_BOOL,
		"Replace a user with the new address who has never had mail, and take over that "
		"user's password",
		ADMIN_OPTIONAL},
	{0}};

static struct error *replace_unused(struct admin_request *request, const struct user_info *heir,
	struct slice address, struct quota_limits quota)
{
	struct op *op = &request->op;
	struct accounts *accounts = request->context->accounts;
	struct user_info user;
	struct error *err = user_get(op, accounts, address, &user);
	if (err)
		return err->kind == ERR_NOT_FOUND
			       ? user_rename(op, accounts, heir->address, address, quota)
			       : err;
	const bool is_from_ldap = slice_equal(user.password, LDAP_PASSWORD_MARK);

	/* The new address may already lead to the heir's own account: after an unfinished rename,
	 * or because the account has just followed its renamed LDAP entry. In the LDAP case, the
	 * alias for the old address must still be created. */
	if (ID_EQUAL(user.account, heir->account)) {
		err = user_rename(op, accounts, heir->address, address, quota);
		return err && err->kind == ERR_NOT_FOUND && is_from_ldap
			       ? alias_set(op, accounts, heir->address, &address, 1)
			       : err;
	}

	const struct lifecycle life = admin_lifecycle_of(request, &user);
	TRY(lifecycle_free_address(op, &life, heir->address));
	TRY(user_rename(op, accounts, heir->address, address, quota));
	/* Setting LDAP_PASSWORD_MARK binds the account to the LDAP entry that has the address
	 * now. */
	return is_from_ldap ? user_set_password(op, accounts, address,
				      &(struct password_record){LDAP_PASSWORD_MARK})
			    : NULL;
}

/* A rename into another domain grants the user's quota there, so that domain's cap applies. */
static struct error *find_capped_quota(struct admin_request *request, const struct user_info *user,
	const struct address *to, struct quota_limits *ret_quota)
{
	*ret_quota = (struct quota_limits){0};
	if (!request->caller.domains.len || slice_equal(domain_of_name(user->address), to->domain))
		return NULL;

	*ret_quota = user->quota;
	return quota_cap_apply(&request->op, request->context->accounts, to->text, ret_quota);
}

static struct error *end_sessions(struct admin_request *request, const struct user_info *user)
{
	const struct lifecycle life = admin_lifecycle_of(request, user);
	return lifecycle_end_shared_sessions(&request->op, &life);
}

/* Closes the sessions if the old address is already an alias for `to`. That completes a rename
 * which was interrupted after it had written the alias. */
static struct error *end_sessions_of_renamed(struct admin_request *request, struct slice to)
{
	struct alias_info alias;
	struct user_info user;
	TRY(alias_get(&request->op, request->context->accounts, request->parts[2], &alias));
	if (alias.target_count != 1 || !slice_equal(alias.targets[0], to))
		return NULL;
	TRY(user_get(&request->op, request->context->accounts, to, &user));
	return end_sessions(request, &user);
}

static struct error *rename_user(struct admin_request *request)
{
	struct op *op = &request->op;
	struct user_info user;
	struct address to;
	TRY(address_normalise(
		op, request->context->accounts, admin_text_field(request, "to"), &to));
	TRY(admin_may_see(request, to.text));
	TRY(admin_may_change_user(request, to.text));
	TRY(address_must_suit_user(op, &to));

	struct error *err = admin_path_user(request, &user);
	struct error *unended = err && err->kind == ERR_NOT_FOUND
					? end_sessions_of_renamed(request, to.text)
					: NULL;
	if (err)
		return unended && unended->kind != ERR_NOT_FOUND ? unended : err;

	struct quota_limits quota;
	TRY(find_capped_quota(request, &user, &to, &quota));
	err = json_is_true(json_object_get(request->body, "replace_unused"))
		      ? replace_unused(request, &user, to.text, quota)
		      : user_rename(op, request->context->accounts, user.address, to.text, quota);
	if (!err || err->kind == ERR_UNCERTAIN)
		unended = end_sessions(request, &user);
	TRY(err);
	admin_made(request, "/v1/users/", to.text);
	return unended;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/users/{address}/rename", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, rename_user, "Gives a user a new address; the old one becomes an alias", NULL, rename_fields},
};
/* clang-format on */
const struct admin_routes admin_rename_routes = ADMIN_ROUTES(routes);
