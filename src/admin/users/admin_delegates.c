/* Grants, lists and revokes the right to log in as another user. */

#include "users/auth/delegation.h"
#include "admin/users/admin_user_tokens.h"

static const struct admin_field delegate_fields[] = {
	{"address", ADMIN_TEXT, "A user who may log in as this user"},
	{"created_us", ADMIN_TIME, "Time of the grant"},
	{0},
};
static const struct admin_field list_fields[] = {
	{"delegates", ADMIN_LIST, "Sorted by address", .fields = delegate_fields}, {0}};

static struct error *list_delegates(struct admin_request *request)
{
	struct account_id owner;
	struct delegate_info *delegates;
	size_t count;
	TRY(admin_find_account(request, request->parts[2], &owner));
	TRY(delegation_list(&request->op, request->context->accounts, owner, &delegates, &count));
	json_t *list = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(list,
			json_pack("{s:o, s:I}", "address", admin_json_text(delegates[i].address),
				"created_us", (json_int_t)delegates[i].created_us));
	request->answer = json_pack("{s:o}", "delegates", list);
	return NULL;
}

static struct error *find_both(struct admin_request *request, struct account_id *ret_owner,
	struct account_id *ret_delegate)
{
	TRY(admin_may_see(request, request->parts[4]));
	TRY(admin_find_account(request, request->parts[2], ret_owner));
	return admin_find_account(request, request->parts[4], ret_delegate);
}

static struct error *grant(struct admin_request *request)
{
	struct account_id owner, delegate;
	TRY(find_both(request, &owner, &delegate));
	return delegation_grant(&request->op, request->context->accounts, owner, delegate);
}

static struct error *revoke_delegate(struct admin_request *request)
{
	struct account_id owner, delegate;
	TRY(find_both(request, &owner, &delegate));
	struct error *err =
		delegation_revoke(&request->op, request->context->accounts, owner, delegate);
	/* The sessions are also ended after ERR_NOT_FOUND, because an earlier request may have
	 * deleted the delegation and then failed to end them. */
	if (!err || err->kind == ERR_UNCERTAIN || err->kind == ERR_NOT_FOUND)
		TRY(admin_end_sessions(request, delegate));
	return err;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/delegates", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_delegates, "Lists the users who may log in as a user", NULL, NULL, list_fields},
	{"PUT", "v1/users/{address}/delegates/{delegate}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, grant, "Lets the delegate log in as the user"},
	{"DELETE", "v1/users/{address}/delegates/{delegate}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, revoke_delegate, "Revokes a delegation and closes the delegate's sessions"},
};
/* clang-format on */
const struct admin_routes admin_delegate_routes = ADMIN_ROUTES(routes);
