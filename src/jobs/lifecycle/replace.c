/* Gives a user's address to another account: an empty one, or that of a renamed user. */

#include "jobs/lifecycle/lifecycle.h"
#include "jobs/lifecycle/queued.h"
#include "jobs/lifecycle/removed.h"
#include "jobs/lifecycle/ways.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/follow.h"
#include "mta/limits/limits.h"
#include "storage/engine/reserve.h"
#include "users/auth/link.h"
#include "users/auth/totp.h"
#include "users/directory/ldap/ldap_users.h"
#include "users/directory/rename.h"
#include "users/directory/replacement.h"
#include "users/directory/addresses/rewriting.h"
#include "users/scripts/quota.h"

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
	TRY(sieve_quota_get(op, life->store, from, &limit));
	if (limit != SIEVE_QUOTA_UNSET)
		TRY(sieve_quota_set(op, life->store, to, limit));
	return totp_copy(op, life->accounts, from, to);
}

/* Ends whatever refers to the address, and any access that must not survive the replacement if the
 * request then fails. */
static struct error *detach_account(struct op *op, const struct lifecycle *life)
{
	const struct user_info *user = &life->user;
	struct error *err = ways_end(op, life, ON_REMOVAL, 1U << WAY_TOTP, &(struct procedure){0});
	if (err && err->kind != ERR_CORRUPT)
		return err;
	TRY(user_remove_references(
		op, life->accounts, user->address, user->account, &(struct user_references){0}));
	err = forward_delete(op, life->accounts, user->address);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

struct error *lifecycle_start_afresh(struct op *op, const struct lifecycle *life)
{
	USE_DISK_RESERVE(op);
	const struct user_info *user = &life->user;
	struct lifecycle after = *life;
	after.user.account.uuid = uuid_v7();
	after.user.former_account = user->account;
	TRY(user_must_be_sole_name(op, life->accounts, user->address, user->account));
	TRY(lifecycle_finish_replacement(op, life));

	TRY(detach_account(op, life));
	/* The protections are copied first, so that the new account is never without them. */
	TRY(copy_protections(op, life, user->account, after.user.account));
	/* The mail of the former account stays its tenant's, like that of a removed user. */
	TRY(removed_user_record(op, life));
	TRY(user_replace_account(op, life->accounts, user, after.user.account));
	return lifecycle_finish_replacement(op, &after);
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

struct error *lifecycle_free_address(struct op *op, const struct lifecycle *life, struct slice heir)
{
	struct lifecycle keeping = *life;
	struct password_record password;
	keeping.keeps_references = true;
	TRY(check_unused(op, life, heir));
	TRY(user_reserve_address(op, life->accounts, heir, life->user.address));
	/* The password is copied before the removal, because a repeated call would no longer find
	 * it. */
	if (!life->user.is_leaving && life->user.password.len && !is_from_ldap(&life->user)) {
		TRY(read_password(op, life, &password));
		TRY(user_set_password(op, life->accounts, heir, &password));
		struct user_info renamed;
		TRY(user_get(op, life->accounts, heir, &renamed));
		TRY(links_remove_all(op, life->accounts, renamed.account));
	}
	TRY(pass_on_quota(op, life, heir));
	return remove_user(op, &keeping);
}
