/* Creates, changes, removes and lists users. A user is one record, keyed by address and changed by
 * a CAS. Creating or removing a user also changes the account and the listing of names, and no
 * transaction spans these, so the order of the writes makes an interruption harmless. A creation
 * writes the record last, so no user lacks an account. A removal marks the record as leaving first
 * and as deleted last, so it can be repeated. The deleted record stays, which lets a later user of
 * the address be known as a successor. */

#include "users/directory/account_private.h"
#include "mail/store/account/setting_note.h"
#include "users/directory/ldap/ldap_search.h"
#include "users/directory/ldap/ldap_users.h"
#include "users/directory/login_terms.h"
#include "users/directory/overrides.h"
#include "users/directory/addresses/rewriting.h"

#include "base/clock.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/schema/feature_level.h"
#include "mail/maildrop/maildrop.h"
#include "mail/store/account/mover.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/tenants/tenants.h"

struct error *user_read(
	struct op *op, struct accounts *accounts, struct slice name, struct user *ret_user)
{
	struct slice encoded;
	bool found;
	TRY(record_read(op, accounts, &user_table, name, ret_user, &encoded, &found));
	if (!found)
		ret_user->state = RECORD_DELETED;
	return NULL;
}

bool user_is_from_ldap(const struct user *user)
{
	return user->state != RECORD_DELETED && slice_equal(user->password, LDAP_PASSWORD_MARK);
}

static struct error *find_user(struct op *op, struct accounts *accounts, struct slice address,
	bool asks_ldap, struct user *ret_user, struct slice *ret_name)
{
	struct address parsed;
	TRY(address_normalise(op, accounts, address, &parsed));
	*ret_name = parsed.text;
	TRY(user_read(op, accounts, parsed.text, ret_user));
	if (asks_ldap && ret_user->state == RECORD_DELETED)
		TRY(ldap_user_discover(op, accounts, parsed.text, ret_user));
	if (ret_user->state == RECORD_DELETED)
		return op_fail(op, ERR_NOT_FOUND, "no user " SLICE_FMT, SLICE_ARG(parsed.text));
	return NULL;
}

/* Replaces the deleted record of a renamed user with the current record, as long as the former
 * address leads only to that user. */
static struct error *follow_rename(
	struct op *op, struct accounts *accounts, struct user *inout_user, struct slice *inout_name)
{
	struct slice *targets;
	struct user current = {.state = RECORD_DELETED};
	size_t count;
	bool found;
	TRY(alias_find(op, accounts, *inout_name, &targets, &count, &found));
	if (found && count == 1)
		TRY(user_read(op, accounts, targets[0], &current));
	if (current.state == RECORD_DELETED || user_is_from_ldap(&current) ||
		!uuid_equal(current.account_id, inout_user->account_id))
		return op_fail(op, ERR_NOT_FOUND, "no user " SLICE_FMT, SLICE_ARG(*inout_name));
	*inout_user = current;
	*inout_name = targets[0];
	return NULL;
}

static struct error *read_login(
	struct op *op, struct accounts *accounts, struct slice user_name, struct login *ret_login)
{
	struct user user = {0};
	struct slice name = SLICE_NONE;
	struct error *err = find_user(op, accounts, user_name, false, &user, &name);
	bool is_former = err && err->kind == ERR_NOT_FOUND && user.was_renamed &&
			 account_config.former_address_logs_in;
	if (is_former)
		err = follow_rename(op, accounts, &user, &name);
	*ret_login = (struct login){.address = name};
	if (err && err->kind == ERR_INVALID)
		return op_fail(op, ERR_NOT_FOUND, "no such user");
	TRY(err);
	*ret_login = (struct login){.account.uuid = user.account_id,
		.address = name,
		.is_by_former_address = is_former,
		/* Only ldap_login_find() can tell whether an LDAP user may log in. */
		.is_enabled = user.state == RECORD_LIVE && !user_is_from_ldap(&user) &&
			      !lives_on_old_server(user.move_state),
		.password = user.password,
		.scram_salt = user.scram_salt,
		.scram_iterations = user.scram_iterations,
		.scram_stored_key = user.scram_stored_key,
		.scram_server_key = user.scram_server_key};
	return NULL;
}

struct error *account_find_login(
	struct op *op, struct accounts *accounts, struct slice user_name, struct login *ret_login)
{
	struct login_memo *memo = op->login_memo;
	if (!memo)
		return read_login(op, accounts, user_name, ret_login);
	if (!memo->name.len || !slice_equal(memo->name, user_name) ||
		error_is_temporary(memo->err)) {
		memo->name = user_name;
		memo->err = read_login(op, accounts, user_name, &memo->login);
	}
	*ret_login = memo->login;
	return memo->err;
}

struct making {
	struct account_id account;
	const struct new_user *user;
	bool is_away;
};

static void set_password(struct user *user, const struct password_record *password)
{
	user->password = password->password;
	user->scram_salt = password->scram_salt;
	user->scram_iterations = password->scram_iterations;
	user->scram_stored_key = password->scram_stored_key;
	user->scram_server_key = password->scram_server_key;
}

void user_retire(struct user *user)
{
	user->state = RECORD_DELETED;
	user->renamed_from = user->send_as = SLICE_NONE;
	set_password(user, &(struct password_record){0});
}

void user_succeed(struct user *user, const struct user *before)
{
	bool is_same = uuid_equal(user->account_id, before->account_id);
	bool has_predecessor = !uuid_is_nil(before->account_id);
	user->revision = before->revision;
	user->has_confirmed_rights = is_same && before->has_confirmed_rights;
	user->send_as = is_same ? before->send_as : SLICE_NONE;
	user->successor_since_us =
		has_predecessor && !is_same ? clock_realtime_us() : before->successor_since_us;
}

static struct error *make_user(struct op *op, void *row, bool found, void *context)
{
	struct making *making = context;
	struct user *user = row;
	if (found && user->state != RECORD_DELETED)
		return op_fail(op, ERR_EXISTS, "the user already exists");
	const struct user before = *user;
	*user = (struct user){.account_id = making->account.uuid,
		.state = making->user->is_disabled ? USER_DISABLED : RECORD_LIVE,
		.quota_bytes = making->user->quota.bytes,
		.quota_count = making->user->quota.count,
		.move_state = making->is_away ? LIVES_AWAY : LIVES_HERE,
		.created_us = clock_realtime_us()};
	user_succeed(user, &before);
	set_password(user, making->user->password);
	return NULL;
}

struct error *address_must_suit_user(struct op *op, const struct address *address)
{
	if (address->detail.len)
		return op_fail(op, ERR_INVALID, "a user's address must not contain +detail");
	if (slice_equal(address->local, SLICE("*")))
		return op_fail(op, ERR_INVALID,
			"* is the catch-all, and cannot be a user; make it an alias instead");
	return NULL;
}

struct error *user_make_account(struct op *op, struct accounts *accounts, struct account_id account,
	struct slice name, bool is_away)
{
	struct maildrops *drops = mail_store_maildrops(accounts->store);
	TRY(drops ? maildrop_create(op, drops, account, name)
		  : mail_store_make_account(op, accounts->store, account, name));
	return is_away ? account_lock(op, accounts->store, account) : NULL;
}

struct error *user_remove_account(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice name)
{
	struct maildrops *drops = mail_store_maildrops(accounts->store);
	return drops ? maildrop_remove(op, drops, account, name)
		     : mail_store_empty_account(op, accounts->store, account);
}

/* A concurrent request has created the user first. The listing must name the winner's account. */
static struct error *yield_to_winner(
	struct op *op, struct accounts *accounts, struct slice name, struct account_id account)
{
	struct user winner;
	TRY(user_read(op, accounts, name, &winner));
	if (winner.state == RECORD_DELETED || uuid_equal(winner.account_id, account.uuid))
		return NULL;
	TRY(directory_list_name(
		op, accounts, DIRECTORY_USER, name, (struct account_id){winner.account_id}));
	return user_remove_account(op, accounts, account, name);
}

static struct error *write_new_user(struct op *op, struct accounts *accounts,
	const struct record_change *change, struct account_id account)
{
	struct error *err = record_change(op, accounts, change);
	if (err && err->kind == ERR_EXISTS)
		TRY(yield_to_winner(op, accounts, change->name, account));
	return err;
}

struct error *user_add(struct op *op, struct accounts *accounts, const struct new_user *user,
	struct account_id *ret_account)
{
	struct address parsed;
	struct domain domain;
	struct user row;
	struct making making = {
		.account.uuid = ID_IS_NIL(user->account) ? uuid_v7() : user->account.uuid,
		.user = user};
	TRY(address_normalise(op, accounts, user->address, &parsed));
	TRY(address_must_suit_user(op, &parsed));
	TRY(domain_must_take_names(op, accounts, parsed.domain, &domain));
	enum alias_state alias;
	TRY(alias_find_state(op, accounts, parsed.text, &alias));
	if (alias == ALIAS_LIVE)
		return op_fail(op, ERR_EXISTS, "an alias with this address already exists");
	struct slice encoded;
	bool found;
	TRY(record_read(op, accounts, &user_table, parsed.text, &row, &encoded, &found));
	if (found && row.state != RECORD_DELETED)
		return op_fail(op, ERR_EXISTS, "the user already exists");
	/* LDAP users are exempt from the tenant's limit on users, because the operator decides who
	 * is in LDAP, and their mail must not bounce. */
	const bool is_limited = !slice_equal(user->password->password, LDAP_PASSWORD_MARK);
	if (is_limited)
		TRY(tenant_check_room(op, accounts, domain.tenant, 1));
	/* The emptied alias is removed only after the checks, so that a refused creation does not
	 * open a closed group. */
	if (alias == ALIAS_EMPTIED)
		TRY(alias_remove(op, accounts, parsed.text, &(struct user_references){0}));
	/* Create the account first: after a crash, an account without a user is harmless, but a
	 * user without an account is not. */
	making.is_away = domain.is_on_old_server;
	TRY(user_make_account(op, accounts, making.account, parsed.text, making.is_away));
	struct record_change change = {.table = &user_table,
		.name = parsed.text,
		.row = &row,
		.revision = &row.revision,
		.change = make_user,
		.context = &making};
	/* List the name first: a surplus name is skipped, but a missing one would hide the user. */
	TRY(directory_list_name(op, accounts, DIRECTORY_USER, parsed.text, making.account));
	TRY(write_new_user(op, accounts, &change, making.account));
	if (ret_account)
		*ret_account = making.account;
	/* The domain may have been removed meanwhile. This function writes the user and then reads
	 * the domain, and domain_begin_removal() does the reverse, so at least one of the two sees
	 * the other's write. The same holds for two new users who compete for the last free place
	 * under a tenant's limit. */
	struct error *err = domain_must_take_names(op, accounts, parsed.domain, &domain);
	if (!err && is_limited)
		err = tenant_check_room(op, accounts, domain.tenant, 0);
	if (!err || (err->kind != ERR_NOT_FOUND && err->kind != ERR_LIMIT))
		return NULL;
	TRY(user_delete(op, accounts, parsed.text, making.account));
	return err;
}

struct error *user_create(struct op *op, struct accounts *accounts, struct slice address,
	const struct password_record *password, struct account_id *ret_account)
{
	const struct new_user user = {.address = address, .password = password};
	return user_add(op, accounts, &user, ret_account);
}

struct editing {
	const struct password_record *password;
	const struct slice *replaced; /* the hash that the enabled user must have; NULL: any */
	const struct quota_limits *quota;
	const bool *enabled;
	bool locks, is_by_tenant;
	bool marks_as_left, marks_as_locked_down, revokes_shares, confirms_rights;
	bool leave;
	bool remove;
	bool is_last_step; /* this edit marks the record as deleted, which ends the removal */
	/* The account that the address must have. If this field is nil, any account matches, and is
	 * stored here. */
	struct account_id account;
	bool has_changed_quota; /* result: the edit has changed the quota */
};

static struct error *edit_user(struct op *op, void *row, bool found, void *context)
{
	struct editing *editing = context;
	struct user *user = row;
	bool is_another = !uuid_is_nil(editing->account.uuid) &&
			  !uuid_equal(editing->account.uuid, user->account_id);
	if (!found || user->state == RECORD_DELETED || is_another)
		return op_fail(op, ERR_NOT_FOUND, "no such user");
	if (editing->replaced &&
		(user->state != RECORD_LIVE || !slice_equal(user->password, *editing->replaced)))
		return op_fail(op, ERR_DENIED, "the user has changed in the meantime");
	if (editing->password)
		set_password(user, editing->password);
	if (editing->quota) {
		editing->has_changed_quota |= user->quota_bytes != editing->quota->bytes ||
					      user->quota_count != editing->quota->count;
		user->quota_bytes = editing->quota->bytes;
		user->quota_count = editing->quota->count;
	}
	if (editing->enabled && user->state == USER_LEAVING)
		return op_fail(op, ERR_INVALID, "the user is being removed");
	if (editing->is_by_tenant && user->is_locked)
		return op_fail(op, ERR_DENIED, "the provider has disabled this user");
	if (editing->enabled) {
		user->state = *editing->enabled ? RECORD_LIVE : USER_DISABLED;
		user->is_locked = !*editing->enabled && (user->is_locked || editing->locks);
	}
	if (editing->leave || editing->remove)
		user->state = USER_LEAVING;
	if (editing->is_last_step)
		user_retire(user);
	user->has_left = user->state == USER_DISABLED && (user->has_left || editing->marks_as_left);
	user->is_locked_down = user->state == USER_DISABLED &&
			       (user->is_locked_down || editing->marks_as_locked_down);
	if (editing->revokes_shares)
		user->shares_revoked_us = rows_version_above(user->shares_revoked_us);
	user->has_confirmed_rights |= editing->confirms_rights;
	editing->account.uuid = user->account_id;
	return NULL;
}

static struct error *override_user(
	struct op *op, struct accounts *accounts, struct slice name, struct editing *editing)
{
	struct user user;
	TRY(user_read(op, accounts, name, &user));
	TRY(edit_user(op, &user, true, editing));
	return override_write(op, accounts, name,
		editing->password ? OVERRIDE_PASSWORD : OVERRIDE_DISABLING, &user);
}

static struct error *write_edit(struct op *op, struct accounts *accounts, struct slice name,
	struct editing *editing, struct user *ret_row)
{
	struct error *err = record_change(op, accounts,
		&(struct record_change){
			&user_table, name, ret_row, &ret_row->revision, edit_user, editing});
	/* An override cannot compare the hash that it replaces, so a conditional change of password
	 * gets no override. */
	bool ends_access = (editing->password && !editing->replaced) ||
			   (editing->enabled && !*editing->enabled);
	if (err && (err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT) && ends_access &&
		overrides_are_allowed(accounts))
		err = override_user(op, accounts, name, editing);
	TRY(err);
	recent_forget(&accounts->quotas);
	recent_forget(&accounts->recipients);
	return NULL;
}

/* During a rename the account has two users, and each can log in, so the edit is applied to both.
 * Otherwise the other user would keep a stolen password, or undo the change when the rename is
 * repeated. */
static struct error *edit_other_name(
	struct op *op, struct accounts *accounts, struct slice name, struct editing *editing)
{
	struct slice other;
	TRY(user_find_other_name(op, accounts, name, &other));
	struct error *err =
		other.len ? write_edit(op, accounts, other, editing, &(struct user){0}) : NULL;
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

static struct error *change_user(
	struct op *op, struct accounts *accounts, struct slice address, struct editing *editing)
{
	USE_DISK_RESERVE_IF(op, editing->leave || editing->remove);
	struct address parsed;
	struct user row;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(write_edit(op, accounts, parsed.text, editing, &row));
	if (!editing->leave && !editing->remove)
		TRY(error_reclassify(
			edit_other_name(op, accounts, parsed.text, editing), ERR_UNCERTAIN));
	if (editing->password)
		account_note_setting(op, accounts->store, editing->account, "changed the password");
	if (editing->enabled)
		account_note_setting(op, accounts->store, editing->account, "%s the login",
			*editing->enabled ? "enabled" : "disabled");
	/* This commit also makes the quota warning compare the use with the new limits. */
	if (editing->has_changed_quota)
		account_note_setting(op, accounts->store, editing->account, "changed the quota");
	if (!editing->remove)
		return NULL;
	/* The record is deleted last. If a step fails, the user still exists as leaving, and the
	 * removal can be repeated. */
	TRY(user_remove_account(op, accounts, editing->account, parsed.text));
	TRY(overrides_delete(op, accounts, parsed.text, &row));
	struct error *err = forward_delete(op, accounts, parsed.text);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	TRY(ldap_binding_remove(op, accounts, editing->account));

	const uint64_t before_us = clock_realtime_us();
	editing->is_last_step = true;
	TRY(write_edit(op, accounts, parsed.text, editing, &row));
	return directory_unlist_name(op, accounts, DIRECTORY_USER, parsed.text, before_us);
}

/* Refuses to remove a leaver whose LDAP entry is still enabled, because only the leaver's record
 * stops a login with the entry's password. */
static struct error *refuse_while_in_ldap(
	struct op *op, struct accounts *accounts, struct slice address)
{
	struct ldap_match match = {0};
	struct user user;
	struct slice name;
	bool is_disabled = true;
	TRY(find_user(op, accounts, address, false, &user, &name));
	if (user.has_left && ldap_base_of(accounts, domain_of(name)))
		TRY(ldap_match_address(op, accounts, name, &match));
	if (match.is_user)
		TRY(ldap_user_is_disabled(op, accounts, match.record, &is_disabled));
	return is_disabled ? NULL
			   : op_fail(op, ERR_INVALID,
				     "the leaver could then log in again; first remove or disable "
				     "the LDAP entry");
}

struct error *user_leave(
	struct op *op, struct accounts *accounts, struct slice address, struct account_id account)
{
	struct editing editing = {.leave = true, .account = account};
	if (accounts->ldap)
		TRY(refuse_while_in_ldap(op, accounts, address));
	return change_user(op, accounts, address, &editing);
}

struct error *user_delete(
	struct op *op, struct accounts *accounts, struct slice address, struct account_id account)
{
	struct editing editing = {.remove = true, .account = account};
	return change_user(op, accounts, address, &editing);
}

/* A local password would let a user log in after being disabled in LDAP. A user who is handed over
 * to LDAP without an entry there would lose all new mail. The handover also binds the account to
 * that entry. */
static struct error *switch_password_source(
	struct op *op, struct accounts *accounts, struct slice address, bool wants_ldap)
{
	struct user user;
	struct slice name;
	struct ldap_match match = {0};
	TRY(find_user(op, accounts, address, false, &user, &name));
	if (wants_ldap || user_is_from_ldap(&user))
		TRY(ldap_match_address(op, accounts, name, &match));
	if (wants_ldap == match.is_user)
		return wants_ldap ? ldap_binding_set(op, accounts, name, match.record, &user)
				  : NULL;
	return op_fail(op, ERR_INVALID,
		wants_ldap ? "LDAP has no user with this address"
			   : "the user's password must be changed in LDAP");
}

struct error *user_set_password(struct op *op, struct accounts *accounts, struct slice address,
	const struct password_record *password)
{
	struct editing editing = {.password = password};
	bool wants_ldap = slice_equal(password->password, LDAP_PASSWORD_MARK);
	if (accounts->ldap || wants_ldap)
		TRY(switch_password_source(op, accounts, address, wants_ldap));
	return change_user(op, accounts, address, &editing);
}

struct error *user_replace_password(struct op *op, struct accounts *accounts,
	const struct user_info *before, const struct password_record *password)
{
	struct editing editing = {
		.password = password, .replaced = &before->password, .account = before->account};
	return change_user(op, accounts, before->address, &editing);
}

struct renewal {
	struct slice before;
	const struct password_record *password;
};

static struct error *renew_password(struct op *op, void *row, bool found, void *context)
{
	const struct renewal *renewal = context;
	struct user *user = row;
	if (!found || !slice_equal(user->password, renewal->before))
		return op_fail(op, ERR_CONFLICT, "the password was changed concurrently");
	set_password(user, renewal->password);
	return NULL;
}

struct error *user_renew_password(struct op *op, struct accounts *accounts,
	const struct login *login, const struct password_record *password)
{
	struct user row;
	struct renewal renewal = {.before = login->password, .password = password};
	struct record_change change = {.table = &user_table,
		.name = login->address,
		.row = &row,
		.revision = &row.revision,
		.change = renew_password,
		.context = &renewal};
	return record_change(op, accounts, &change);
}

struct error *user_set_quota(
	struct op *op, struct accounts *accounts, struct slice address, struct quota_limits quota)
{
	struct editing editing = {.quota = &quota};
	return change_user(op, accounts, address, &editing);
}

struct error *user_set_enabled(
	struct op *op, struct accounts *accounts, struct slice address, bool enabled)
{
	struct editing editing = {.enabled = &enabled};
	return change_user(op, accounts, address, &editing);
}

struct error *user_set_enabled_by(struct op *op, struct accounts *accounts, struct slice address,
	bool enabled, bool is_operator)
{
	struct slice tenant = SLICE_NONE;
	if (!is_operator)
		TRY(tenant_of(op, accounts, address, &tenant));
	struct editing editing = {
		.enabled = &enabled, .locks = is_operator, .is_by_tenant = tenant.len > 0};
	return change_user(op, accounts, address, &editing);
}

struct error *user_mark_as_left(struct op *op, struct accounts *accounts, struct slice address)
{
	struct editing editing = {.marks_as_left = true};
	return change_user(op, accounts, address, &editing);
}

struct error *user_mark_as_locked_down(
	struct op *op, struct accounts *accounts, struct slice address)
{
	struct editing editing = {.marks_as_locked_down = true};
	return features_allow(FEATURE_LEVEL_9) ? change_user(op, accounts, address, &editing)
					       : NULL;
}

struct error *user_mark_shares_as_revoked(
	struct op *op, struct accounts *accounts, struct slice address)
{
	struct editing editing = {.revokes_shares = true};
	return features_allow(FEATURE_LEVEL_9) ? change_user(op, accounts, address, &editing)
					       : NULL;
}

struct error *user_confirm_rights(struct op *op, struct accounts *accounts, struct slice address)
{
	return change_user(op, accounts, address, &(struct editing){.confirms_rights = true});
}

static struct error *retire_if_deleted(struct op *op, void *row, bool found, void *context)
{
	struct user *user = row;
	if (!found || user->state == RECORD_DELETED)
		user_retire(user);
	return NULL;
}

struct error *user_erase_remains(struct op *op, struct accounts *accounts, struct slice name)
{
	struct user row = {0};
	TRY(user_read(op, accounts, name, &row));
	if (row.state != RECORD_DELETED || !row.password.len)
		return NULL;
	TRY(overrides_delete(op, accounts, name, &row));
	return record_change(op, accounts,
		&(struct record_change){&user_table, name, &row, &row.revision, retire_if_deleted});
}

static void fill_info(struct slice name, const struct user *user, struct user_info *info)
{
	*info = (struct user_info){.address = name,
		.account.uuid = user->account_id,
		.is_enabled = user->state == RECORD_LIVE,
		.is_leaving = user->state == USER_LEAVING,
		.quota = {.bytes = user->quota_bytes, .count = user->quota_count},
		.created_us = user->created_us,
		.has_address_since_us = MAX_OF(user->created_us, user->renamed_us),
		.password = user->password,
		.successor_since_us = user->successor_since_us,
		.has_confirmed_rights = user->has_confirmed_rights,
		.is_locked = user->is_locked,
		.has_left = user->has_left,
		.is_locked_down = user->is_locked_down,
		.shares_revoked_us = user->shares_revoked_us,
		.former_account.uuid = user->former_account};
}

struct error *user_get(
	struct op *op, struct accounts *accounts, struct slice address, struct user_info *ret_user)
{
	struct user user;
	struct slice name;
	TRY(find_user(op, accounts, address, true, &user, &name));
	fill_info(name, &user, ret_user);
	return NULL;
}

struct listed_users {
	struct user_info *items;
	size_t count;
};

static struct error *list_user(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct listed_users *users = context;
	struct user row;
	struct slice encoded;
	bool found;
	struct error *err = record_read(op, accounts, &user_table, name, &row, &encoded, &found);
	if (engine_skip_damaged(op, &user_table, err))
		return NULL;
	TRY(err);
	*ret_taken = found && row.state != RECORD_DELETED;
	if (*ret_taken)
		fill_info(name, &row, &users->items[users->count++]);
	return NULL;
}

struct error *user_list(struct op *op, struct accounts *accounts, struct list_part *part,
	struct user_info **ret_users, size_t *ret_count)
{
	struct listed_users users = {
		.items = ARENA_ARRAY(&op->arena, struct user_info, part->limit + 1)};
	TRY(directory_each(op, accounts, DIRECTORY_USER, part, list_user, &users));
	*ret_users = users.items;
	*ret_count = users.count;
	return NULL;
}

static struct error *copy_address(struct op *op, const struct head *head, void *context)
{
	*(struct slice *)context = arena_dup(&op->arena, head->state.address);
	return NULL;
}

struct error *account_address(struct op *op, struct accounts *accounts, struct account_id account,
	struct slice *ret_address)
{
	struct maildrops *drops = mail_store_maildrops(accounts->store);
	if (drops)
		return maildrop_address(op, drops, account, ret_address);
	return commit_read(
		op, mail_store_commit(accounts->store), account, copy_address, ret_address);
}
