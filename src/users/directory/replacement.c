/* Switches a user's record to a new account, and removes the former account. */

#include "users/directory/replacement.h"

#include "base/clock.h"
#include "users/directory/account_private.h"
#include "users/directory/ldap/ldap_search.h"

struct replacing {
	struct account_id former, successor;
};

/* Switches the record to the new account. The password, the quota and the state stay as they
 * are. */
static struct error *change_over(struct op *op, void *row, bool found, void *context)
{
	const struct replacing *replacing = context;
	struct user *user = row;
	const struct user before = *user;
	if (!found || user->state == RECORD_DELETED)
		return op_fail(op, ERR_NOT_FOUND, "no such user");
	if (!uuid_equal(user->account_id, replacing->former.uuid) ||
		!uuid_is_nil(user->former_account))
		return op_fail(op, ERR_CONFLICT, "the account has just been replaced");

	user->account_id = replacing->successor.uuid;
	user->former_account = replacing->former.uuid;
	/* A user who was being removed stays disabled, because the removal may have ended
	 * protections such as two-step login. */
	if (user->state == USER_LEAVING)
		user->state = USER_DISABLED;
	user->may_forward = false;
	user->created_us = clock_realtime_us();
	user_succeed(user, &before);
	return NULL;
}

static struct error *change(struct op *op, struct accounts *accounts, struct slice name,
	struct error *(*edit)(struct op *op, void *row, bool found, void *context), void *context)
{
	struct user row;
	struct error *err = record_change(op, accounts,
		&(struct record_change){&user_table, name, &row, &row.revision, edit, context});
	recent_forget(&accounts->recipients);
	return err;
}

struct error *user_replace_account(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct account_id successor)
{
	struct user row;
	TRY(user_read(op, accounts, user->address, &row));
	TRY(user_make_account(
		op, accounts, successor, user->address, lives_on_old_server(row.move_state)));
	return change(op, accounts, user->address, change_over,
		&(struct replacing){user->account, successor});
}

static struct error *forget_former(struct op *op, void *row, bool found, void *context)
{
	struct user *user = row;
	if (uuid_equal(user->former_account, *(const struct uuid *)context))
		user->former_account = (struct uuid){0};
	return NULL;
}

struct error *user_remove_former_account(
	struct op *op, struct accounts *accounts, const struct user_info *user)
{
	struct account_id former = user->former_account;
	TRY(directory_list_name(op, accounts, DIRECTORY_USER, user->address, user->account));
	TRY(user_remove_account(op, accounts, former, user->address));
	TRY(ldap_binding_remove(op, accounts, former));
	return change(op, accounts, user->address, forget_former, &former.uuid);
}
