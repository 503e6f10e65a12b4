/* Decides who may be named in an access control list, and applies changes to the list. */

#include "users/access/sharing.h"

#include "users/access/given_rights.h"
#include "users/directory/addresses/groups.h"
#include "users/directory/tenants/tenants.h"

/* At most this many accounts that share with one user are listed. Sharing needs no consent, so
 * others could otherwise cause unlimited work for that user. */
#define SHARERS_MAX 1000

static const struct slice anyone = SLICE_INIT("anyone");

struct error *access_find_user(
	struct op *op, struct principal who, struct slice name, struct access_user *ret_user)
{
	struct user_info user;
	struct error *err = user_get(op, who.accounts, name, &user);
	if (err)
		return err->kind == ERR_INVALID ? op_fail(op, ERR_NOT_FOUND, "no such user") : err;
	*ret_user = (struct access_user){.account = user.account, .address = user.address};
	return NULL;
}

struct error *access_is_barred(struct op *op, struct principal who, struct account_id owner,
	struct slice address, bool *ret_is_barred)
{
	struct slice own, domain = slice_from(address, slice_find_char(address, '@'));
	*ret_is_barred = domain.len > 0;
	if (!*ret_is_barred)
		return NULL;
	struct error *err = account_address(op, who.accounts, owner, &own);
	if (err)
		return err->kind == ERR_NOT_FOUND || err->kind == ERR_CORRUPT ? NULL : err;
	TRY(tenants_differ(op, who.accounts, own, address, ret_is_barred));
	*ret_is_barred |= sharing_config.is_within_domain && !slice_ends_with(own, domain) &&
			  !slice_equal_nocase(own, slice_from_cstr(sharing_config.shared_account));
	return NULL;
}

struct error *access_sharers(
	struct op *op, struct principal who, struct account_id **ret_owners, size_t *ret_count)
{
	struct acl_user user = {.account = who.account};
	TRY(groups_of(op, who.accounts, who.account, &user.groups));
	TRY(mailbox_sharers(
		op, who.store, user, sharing_config.allows_anyone, ret_owners, ret_count));
	*ret_count = MIN_OF(*ret_count, SHARERS_MAX);
	return NULL;
}

static struct error *may_name_anyone(
	struct op *op, struct principal who, struct account_id owner, bool *ret_may)
{
	struct access_user shared;
	*ret_may = sharing_config.allows_anyone;
	if (*ret_may || !sharing_config.shared_account)
		return NULL;
	struct error *err =
		access_find_user(op, who, slice_from_cstr(sharing_config.shared_account), &shared);
	if (err && err->kind == ERR_NOT_FOUND)
		return NULL;
	*ret_may = !err && ID_EQUAL(shared.account, owner);
	return err;
}

static bool is_group_name(struct slice name)
{
	return slice_starts_with(name, SLICE("$"));
}

static struct error *unknown(struct op *op, struct slice name)
{
	return op_fail(op, ERR_INVALID, is_group_name(name) ? "Unknown group" : "Unknown user");
}

/* Finds the group that "$name" refers to. After ERR_NOT_FOUND, the name may still be that of a user
 * whose address begins with "$". */
static struct error *find_group(struct op *op, struct principal who, struct account_id owner,
	struct slice name, struct group *ret_group)
{
	struct slice address;
	if (!is_group_name(name))
		return op_fail(op, ERR_NOT_FOUND, "no such group");
	TRY(account_address(op, who.accounts, owner, &address));
	return group_find(op, who.accounts, slice_from(name, 1),
		slice_from(address, slice_find_char(address, '@') + 1), ret_group);
}

/* Looks the name up in the mailbox's own ACL, so that the entry of a deleted user or group can
 * still be removed. */
static struct error *find_former(struct op *op, const struct mailbox_status *status,
	struct slice name, struct acl_entry *entry)
{
	struct acl list;
	TRY(acl_read(op, status->acl, &list));
	for (size_t i = 0; i < list.count; i++)
		if (slice_equal_nocase(list.entries[i].name, name)) {
			entry->account = list.entries[i].account;
			entry->name = list.entries[i].name;
			return NULL;
		}
	return unknown(op, name);
}

static struct error *has_entry(
	struct op *op, const struct mailbox_status *status, struct account_id id, bool *ret_has)
{
	struct acl list;
	*ret_has = false;
	TRY(acl_read(op, status->acl, &list));
	for (size_t i = 0; i < list.count; i++)
		*ret_has |= ID_EQUAL(list.entries[i].account, id);
	return NULL;
}

static struct error *resolve_group(struct op *op, struct principal who, struct account_id owner,
	const struct mailbox_status *status, struct slice name, bool is_removal,
	struct acl_entry *entry)
{
	struct group group = {0};
	bool is_listed;
	TRY(find_group(op, who, owner, name, &group));
	entry->account = group.id;
	entry->name = slice_printf(&op->arena, "$" SLICE_FMT, SLICE_ARG(group.name));
	if (!is_removal)
		return group_register(op, who.accounts, &group);
	TRY(has_entry(op, status, group.id, &is_listed));
	/* The entry to remove may be that of an earlier group with this name. */
	struct error *err = is_listed ? NULL : find_former(op, status, name, entry);
	return err && err->kind != ERR_INVALID ? err : NULL;
}

static struct error *resolve(struct op *op, struct principal who, struct account_id owner,
	const struct mailbox_status *status, struct access_grantee grantee, bool is_removal,
	struct acl_entry *ret_entry)
{
	struct access_user user;
	*ret_entry = (struct acl_entry){.is_negative = grantee.is_negative};
	if (slice_equal_nocase(grantee.name, anyone)) {
		bool may = true;
		ret_entry->name = anyone;
		if (!is_removal && !grantee.is_negative)
			TRY(may_name_anyone(op, who, owner, &may));
		return may ? NULL : op_fail(op, ERR_DENIED, "Sharing with \"anyone\" is disabled");
	}
	struct error *err =
		resolve_group(op, who, owner, status, grantee.name, is_removal, ret_entry);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	err = access_find_user(op, who, grantee.name, &user);
	if (err && err->kind == ERR_NOT_FOUND)
		return is_removal ? find_former(op, status, grantee.name, ret_entry)
				  : unknown(op, grantee.name);
	TRY(err);
	if (ID_EQUAL(user.account, owner))
		return op_fail(op, ERR_DENIED, "The owner's rights cannot be changed");
	ret_entry->account = user.account;
	ret_entry->name = user.address;
	return NULL;
}

struct error *access_listed_rights(struct op *op, struct principal owner,
	const struct mailbox_status *status, struct slice name, unsigned *ret_rights)
{
	struct acl_entry wanted;
	struct acl list;
	*ret_rights = 0;
	TRY(resolve(
		op, owner, owner.account, status, (struct access_grantee){name}, true, &wanted));
	TRY(acl_read(op, status->acl, &list));
	for (size_t i = 0; i < list.count; i++)
		if (ID_EQUAL(list.entries[i].account, wanted.account) &&
			!list.entries[i].is_negative)
			*ret_rights = list.entries[i].rights;
	return NULL;
}

static struct error *resolve_allowed(struct op *op, struct principal who, struct account_id owner,
	const struct mailbox_status *status, struct access_grantee grantee, bool is_removal,
	struct acl_entry *ret_entry)
{
	TRY(resolve(op, who, owner, status, grantee, is_removal, ret_entry));
	/* The error must not reveal whether the other domain has such a user. */
	bool is_barred;
	TRY(access_is_barred(op, who, owner, ret_entry->name, &is_barred));
	bool is_listed = false;
	if (is_barred && is_removal)
		TRY(has_entry(op, status, ret_entry->account, &is_listed));
	return is_barred && !is_listed ? unknown(op, grantee.name) : NULL;
}

struct error *access_check_grantee(struct op *op, struct principal owner,
	struct access_grantee grantee, struct acl_entry *ret_entry)
{
	return resolve_allowed(
		op, owner, owner.account, &(struct mailbox_status){0}, grantee, false, ret_entry);
}

struct error *access_change_acl(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	struct access_grantee grantee, enum acl_mode mode, unsigned rights)
{
	struct acl_change change = {.by = who.account, .mailbox = mailbox->id, .mode = mode};
	TRY(access_check(op, mailbox, ACCESS_ADMINISTER));
	TRY(resolve_allowed(op, who, mailbox->owner, status, grantee, mode == ACL_REMOVE || !rights,
		&change.entry));
	struct acl_user user;
	TRY(access_acl_user(op, who, mailbox->owner, &user));
	change.by_groups = user.groups;
	change.entry.rights = rights;
	TRY(given_rights_record(op, who, mailbox->owner, status, &change));
	return mailbox_change_acl(op, who.store, mailbox->owner, &change);
}

struct error *access_get_acl(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	struct acl *ret_acl)
{
	struct acl stored;
	struct acl_entry owner = {.account = mailbox->owner, .rights = RIGHTS_ALL};
	TRY(access_check(op, mailbox, ACCESS_ADMINISTER));
	TRY(account_address(op, who.accounts, mailbox->owner, &owner.name));
	TRY(acl_read(op, status->acl, &stored));
	ret_acl->count = stored.count + 1;
	ret_acl->entries = ARENA_ARRAY(&op->arena, struct acl_entry, ret_acl->count);
	ret_acl->entries[0] = owner;
	for (size_t i = 0; i < stored.count; i++)
		ret_acl->entries[i + 1] = stored.entries[i];
	return NULL;
}

struct error *access_grantable(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct access_grantee grantee, unsigned *ret_always,
	bool *ret_is_possible)
{
	struct access_user user;
	*ret_always = 0;
	*ret_is_possible = true;
	TRY(access_check(op, mailbox, ACCESS_ADMINISTER));
	if (slice_equal_nocase(grantee.name, anyone))
		return grantee.is_negative
			       ? NULL
			       : may_name_anyone(op, who, mailbox->owner, ret_is_possible);
	struct group group = {0};
	bool is_barred = false;
	struct error *err = find_group(op, who, mailbox->owner, grantee.name, &group);
	if (!err)
		TRY(access_is_barred(op, who, mailbox->owner, group.name, &is_barred));
	if (!err || err->kind != ERR_NOT_FOUND)
		return is_barred ? unknown(op, grantee.name) : err;
	err = access_find_user(op, who, grantee.name, &user);
	if (err && err->kind == ERR_NOT_FOUND)
		return unknown(op, grantee.name);
	TRY(err);
	TRY(access_is_barred(op, who, mailbox->owner, user.address, &is_barred));
	if (is_barred)
		return unknown(op, grantee.name);
	*ret_is_possible = !ID_EQUAL(user.account, mailbox->owner);
	if (!*ret_is_possible && !grantee.is_negative)
		*ret_always = RIGHTS_ALL;
	return NULL;
}
