/* Finds the rights of a user, including those gained as a delegate, that a restricted administrator
 * lacks. */

#include "users/auth/rank.h"

#include "users/auth/delegation_index.h"
#include "users/auth/server_rights.h"
#include "users/directory/addresses/send_as.h"
#include "users/directory/tenants/tenants.h"

static struct error *refuse_if_tenant_administrator(
	struct op *op, struct accounts *accounts, struct slice address)
{
	struct slice name;
	struct tenant tenant = {0};
	struct user_info user;
	TRY(tenant_of(op, accounts, address, &name));
	if (name.len)
		TRY(tenant_read(op, accounts, name, &tenant));
	if (!tenant.administrators.len)
		return NULL;

	struct error *err = user_get(op, accounts, address, &user);
	if (!err && tenant_has_administrator(&tenant, user.account))
		return op_fail(op, ERR_DENIED,
			"a token for one domain cannot manage an administrator of the tenant");
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

static struct error *refuse_if_sends_for_others(
	struct op *op, struct accounts *accounts, struct slice address, struct slice own)
{
	struct slice *domains;
	size_t count;
	TRY(send_as_list(op, accounts, address, &domains, &count));
	for (size_t i = 0; i < count; i++)
		if (!domain_set_has(own, domains[i]))
			return op_fail(op, ERR_DENIED,
				"a token for one domain cannot manage a user who sends for "
				"another");
	return NULL;
}

static struct error *refuse_own_rights(struct op *op, struct accounts *accounts,
	struct slice address, struct slice domains, bool has_tenant)
{
	if (server_right_is_listed(op, accounts, SERVER_RIGHT_CONSOLE, address) ||
		server_right_is_listed(op, accounts, SERVER_RIGHT_IMPERSONATION, address))
		return op_fail(op, ERR_DENIED,
			"a token for one domain cannot manage an administrator of the server");
	if (!has_tenant)
		TRY(refuse_if_tenant_administrator(op, accounts, address));
	return refuse_if_sends_for_others(op, accounts, address, domains);
}

/* A user who is a delegate can read the owners' mail, so each owner's rights count as the user's.
 * A delegation from another tenant is ignored, because it opens no mailbox. */
static struct error *refuse_delegations(struct op *op, struct accounts *accounts,
	struct slice address, struct slice domains, bool has_tenant)
{
	struct user_info user;
	struct account_id *owners;
	size_t count;
	struct error *err = user_get(op, accounts, address, &user);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	TRY(delegation_index_list(op, accounts, user.account, &owners, &count));
	for (size_t i = 0; i < count; i++) {
		struct slice owner;
		bool is_foreign = false;
		err = account_address(op, accounts, owners[i], &owner);
		if (!err)
			err = tenants_differ_now(op, accounts, address, owner, &is_foreign);
		if (!err && !is_foreign)
			err = domain_set_has(domains, owner)
				      ? refuse_own_rights(op, accounts, owner, domains, has_tenant)
				      : op_fail(op, ERR_DENIED, "the account is in another domain");
		if (err && err->kind == ERR_DENIED)
			return op_fail(op, ERR_DENIED,
				"a token for one domain cannot manage the delegate of an "
				"administrator, or of a user in another domain");
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

struct error *user_must_not_outrank(struct op *op, struct accounts *accounts, struct slice address,
	struct slice domains, bool has_tenant)
{
	TRY(refuse_own_rights(op, accounts, address, domains, has_tenant));
	return refuse_delegations(op, accounts, address, domains, has_tenant);
}
