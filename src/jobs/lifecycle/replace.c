/* Removes a user so that another account can have the address. */

#include "jobs/lifecycle/lifecycle.h"
#include "jobs/lifecycle/queued.h"
#include "mail/store/follow.h"
#include "users/directory/ldap_users.h"
#include "users/directory/rename.h"
#include "users/directory/rewriting.h"

static struct error *read_password(
	struct op *op, const struct lifecycle *life, struct password_record *ret_password)
{
	struct login login;
	TRY(account_find_login(op, life->accounts, life->user.address, &login));
	*ret_password = (struct password_record){login.password, login.scram_salt,
		login.scram_iterations, login.scram_stored_key, login.scram_server_key};
	return NULL;
}

static struct error *remove_user(struct op *op, const struct lifecycle *life)
{
	struct user_references removed;
	struct queued_mail mail;
	return lifecycle_remove(op, life, &removed, &mail);
}

static bool is_from_ldap(const struct user_info *user)
{
	return slice_equal(user->password, LDAP_PASSWORD_MARK);
}

struct error *lifecycle_start_afresh(struct op *op, const struct lifecycle *life)
{
	struct password_record password;
	struct account_id account;
	const struct new_user user = {life->user.address, &password, life->user.quota,
		!life->user.is_enabled, life->user.is_locked, .is_replacement = true};
	/* LDAP adds the user again by itself. After a removal that was interrupted, the record no
	 * longer says whether the user was disabled. */
	const bool adds = !is_from_ldap(&life->user) && !life->user.is_leaving;
	if (adds)
		TRY(read_password(op, life, &password));
	TRY(remove_user(op, life));
	struct error *err = adds ? user_add(op, life->accounts, &user, &account) : NULL;
	return err ? op_wrap(op, err, "the user is removed, and could not be added again") : NULL;
}

static struct error *check_unused(struct op *op, const struct lifecycle *life)
{
	struct mailbox_list folders = {0};
	struct alias_info forward;
	struct error *err = forward_get(op, life->accounts, life->user.address, &forward);
	if (!err && !life->user.is_leaving)
		return op_fail(op, ERR_EXISTS,
			"the user with the new address has a forward; set it after the rename");
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	bool is_used = is_from_ldap(&life->user);
	err = mailbox_list(op, life->store, life->user.account, &folders);
	if (err && (err->kind != ERR_NOT_FOUND || !life->user.is_leaving))
		return err;
	for (size_t i = 0; !err && i < folders.count; i++)
		is_used |= folders.items[i].uidnext > 1;
	return is_used ? op_fail(op, ERR_EXISTS,
				 "the user with the new address has had mail, or is from LDAP")
		       : NULL;
}

/* As in James, the heir's own limits win. */
static struct error *pass_on_quota(struct op *op, const struct lifecycle *life, struct slice heir)
{
	const struct quota_limits given = life->user.quota;
	struct user_info user;
	if (life->user.is_leaving || !(given.bytes || given.count))
		return NULL;
	TRY(user_get(op, life->accounts, heir, &user));
	return user_set_quota(op, life->accounts, heir,
		(struct quota_limits){user.quota.bytes ? user.quota.bytes : given.bytes,
			user.quota.count ? user.quota.count : given.count});
}

struct error *lifecycle_make_way(struct op *op, const struct lifecycle *life, struct slice heir)
{
	struct lifecycle keeping = *life;
	struct password_record password;
	keeping.keeps_references = true;
	TRY(user_check_rename(op, life->accounts, heir, life->user.address));
	TRY(check_unused(op, life));
	/* First, because a repeated call no longer finds the password. */
	if (!life->user.is_leaving && life->user.password.len) {
		TRY(read_password(op, life, &password));
		TRY(user_set_password(op, life->accounts, heir, &password));
	}
	TRY(pass_on_quota(op, life, heir));
	return remove_user(op, &keeping);
}
