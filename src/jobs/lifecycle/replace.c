/* Removes a user so that another account can have the address. */

#include "jobs/lifecycle/lifecycle.h"
#include "jobs/lifecycle/queued.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/follow.h"
#include "mta/limits/limits.h"
#include "users/auth/totp.h"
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

/* Copies what protects an account, except for what is in the user's record. */
static struct error *copy_protections(
	struct op *op, const struct lifecycle *life, struct account_id from, struct account_id to)
{
	struct engine *engine = mail_store_engine(life->store);
	const struct slice scope = slice_from_cstr(uuid_text(&op->arena, from.uuid));
	bool is_held;
	TRY(legal_hold_find(op, engine, &scope, 1, &is_held));
	if (is_held)
		TRY(legal_hold_set(
			op, engine, slice_from_cstr(uuid_text(&op->arena, to.uuid)), true));

	uint64_t limit;
	TRY(sending_limit_get(op, life->accounts, (struct limit_owner){from}, &limit));
	if (limit)
		TRY(sending_limit_set(op, life->accounts, (struct limit_owner){to}, limit));
	return totp_copy(op, life->accounts, from, to);
}

/* A login or a mail makes LDAP add the user too, without protections. That account then goes, and
 * its mail into the vault, as if it had come before the request. */
static struct error *add_again(
	struct op *op, const struct lifecycle *life, const struct new_user *user)
{
	struct lifecycle rival = *life;
	struct error *err = user_add(op, life->accounts, user, NULL);
	for (int tries = 0;
		tries < 10 && err && err->kind == ERR_EXISTS && is_from_ldap(&life->user);
		tries++) {
		TRY(user_get(op, life->accounts, user->address, &rival.user));
		TRY(remove_user(op, &rival));
		err = user_add(op, life->accounts, user, NULL);
	}
	return err || !life->user.has_left ? err
					   : user_mark_as_left(op, life->accounts, user->address);
}

struct error *lifecycle_start_afresh(struct op *op, const struct lifecycle *life)
{
	/* After a removal that was interrupted, the protections are no longer known. LDAP would add
	 * the user again without them, so that user comes back disabled. */
	struct password_record password = {LDAP_PASSWORD_MARK};
	const struct new_user user = {life->user.address, &password, life->user.quota,
		!life->user.is_enabled || life->user.is_leaving, life->user.is_locked,
		.is_replacement = true, .account.uuid = uuid_v7()};
	if (!is_from_ldap(&life->user) && life->user.is_leaving)
		return remove_user(op, life);
	if (!is_from_ldap(&life->user))
		TRY(read_password(op, life, &password));

	/* First, so that the new account is never without them. */
	TRY(copy_protections(op, life, life->user.account, user.account));
	TRY(remove_user(op, life));
	struct error *err = add_again(op, life, &user);
	return err ? op_wrap(op, err, "the user is removed, and could not be added again") : NULL;
}

static struct error *check_unused(struct op *op, const struct lifecycle *life, struct slice heir)
{
	struct mailbox_list folders = {0};
	struct alias_info forward;
	struct error *err = forward_get(op, life->accounts, life->user.address, &forward);
	if (!err && !life->user.is_leaving)
		return op_fail(op, ERR_EXISTS,
			"the user with the new address has a forward; set it after the rename");
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	if (!life->user.is_enabled && !life->user.is_leaving)
		return op_fail(op, ERR_EXISTS,
			"the user with the new address is disabled, and the rename would let that "
			"user's password log in again");
	struct user_info user;
	TRY(user_get(op, life->accounts, heir, &user));
	bool is_used = is_from_ldap(&life->user) && !is_from_ldap(&user);
	err = mailbox_list(op, life->store, life->user.account, &folders);
	if (err && (err->kind != ERR_NOT_FOUND || !life->user.is_leaving))
		return err;
	for (size_t i = 0; !err && i < folders.count; i++)
		is_used |= folders.items[i].uidnext > 1;
	return is_used ? op_fail(op, ERR_EXISTS,
				 "the user with the new address has had mail, or alone is from "
				 "LDAP")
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
	TRY(check_unused(op, life, heir));
	/* First, because a repeated call no longer finds the password. */
	if (!life->user.is_leaving && life->user.password.len && !is_from_ldap(&life->user)) {
		TRY(read_password(op, life, &password));
		TRY(user_set_password(op, life->accounts, heir, &password));
	}
	TRY(pass_on_quota(op, life, heir));
	return remove_user(op, &keeping);
}
