/* Decides which quotas a principal may read and set. */

#include "users/access/quota.h"

#include "users/directory/quota/quota_policy.h"

/* Finds the user of a quota root: "" is the principal's own root, and any other root is an address.
 * *ret_may tells whether the principal may set the quota. ERR_NOT_FOUND also hides a root that the
 * principal may not see. */
static struct error *find_root(struct op *op, struct principal who, struct slice root,
	struct user_info *ret_user, bool *ret_may)
{
	struct slice address = root;
	if (!root.len)
		TRY(account_address(op, who.accounts, who.account, &address));
	struct error *err = account_may_set_quota(op, who.accounts, who.account, address, ret_may);
	if (!err)
		err = user_get(op, who.accounts, address, ret_user);
	bool is_known = !err && (*ret_may || principal_owns(who, ret_user->account));
	if (is_known || (err && err->kind != ERR_NOT_FOUND && err->kind != ERR_INVALID))
		return err;
	return op_fail(op, ERR_NOT_FOUND, "Unknown quota root");
}

struct error *access_find_quota_root(struct op *op, struct principal who, struct slice address,
	struct access_quota_root *ret_root)
{
	struct user_info user = {.account = who.account, .address = SLICE("")};
	bool may_set;
	if (address.len)
		TRY(find_root(op, who, address, &user, &may_set));
	*ret_root = (struct access_quota_root){.account = user.account, .address = user.address};
	return NULL;
}

struct error *access_quota_root_of(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct access_quota_root *ret_root)
{
	TRY(access_check(op, mailbox, ACCESS_READ));
	*ret_root = (struct access_quota_root){.account = mailbox->owner, .address = SLICE("")};
	return principal_owns(who, mailbox->owner)
		       ? NULL
		       : account_address(op, who.accounts, mailbox->owner, &ret_root->address);
}

struct error *access_quota(struct op *op, struct principal who,
	const struct access_quota_root *root, struct quota *ret_quota)
{
	return mailbox_quota(op, who.store, root->account, ret_quota);
}

struct error *access_set_quota(struct op *op, struct principal who, struct slice address,
	struct quota_limits limits, struct access_quota_root *ret_root)
{
	struct user_info user;
	bool may_set = false;
	struct error *err = find_root(op, who, address, &user, &may_set);
	if (!may_set && (!err || err->kind == ERR_NOT_FOUND))
		return op_fail(op, ERR_DENIED, "Permission to set this quota is required");
	TRY(err);
	*ret_root = (struct access_quota_root){.account = user.account, .address = user.address};
	TRY(quota_cap_apply(op, who.accounts, user.address, &limits));
	return user_set_quota(op, who.accounts, user.address, limits);
}
