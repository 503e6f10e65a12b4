/* Grants a whole account, and decides who may send for it. */

#include "users/access/whole_account.h"

#include "mail/store/store.h"
#include "storage/engine/rows.h"
#include "storage/schema/delegation.h"
#include "users/directory/accounts.h"
#include "users/directory/addresses/groups.h"
#include "users/directory/addresses/own_address.h"
#include "users/directory/tenants/tenants.h"

#define RIGHTS_TO_SEE (RIGHT_LOOKUP | RIGHT_READ)

unsigned access_level_rights(struct slice level)
{
	if (slice_equal(level, SLICE("full")))
		return RIGHTS_ALL;
	if (slice_equal(level, SLICE("write")))
		return RIGHTS_TO_SEE | RIGHTS_OF_FLAGS | RIGHT_INSERT | RIGHT_EXPUNGE;
	return RIGHTS_TO_SEE | RIGHT_SEEN;
}

const char *access_level_of(const struct acl_entry *entry)
{
	if (entry->is_negative)
		return "denied";
	if (entry->rights & RIGHT_ADMIN)
		return "full";
	if ((entry->rights & RIGHTS_TO_SEE) != RIGHTS_TO_SEE)
		return "other";
	return entry->rights & RIGHTS_ALL & ~(RIGHTS_TO_SEE | RIGHT_SEEN) ? "write" : "read";
}

static struct error *share_folder(struct op *op, struct principal owner,
	const struct mailbox_status *folder, struct slice grantee, unsigned rights)
{
	const struct access_mailbox mailbox = {owner.account, folder->id, RIGHTS_ALL};
	return access_change_acl(
		op, owner, &mailbox, folder, (struct access_grantee){grantee}, ACL_REPLACE, rights);
}

/* An ACL names a group with a leading "$", which an operator need not know. */
static struct error *acl_name_of(struct op *op, struct principal owner, struct slice *inout_name)
{
	struct access_user user;
	if (slice_starts_with(*inout_name, SLICE("$")))
		return NULL;
	struct error *err = access_find_user(op, owner, *inout_name, &user);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	*inout_name = slice_printf(&op->arena, "$" SLICE_FMT, SLICE_ARG(*inout_name));
	return NULL;
}

/* Refuses an alias that leads to a single user, because the grant would pass to the next person who
 * gets that address. */
static struct error *refuse_personal_alias(struct op *op, struct principal owner, struct slice name)
{
	struct account_id person = {0};
	TRY(address_find_owner(op, owner.accounts, name, &person));
	if (ID_IS_NIL(person))
		return NULL;
	return op_fail(op, ERR_INVALID,
		SLICE_FMT " leads to one user; name that user, or write $" SLICE_FMT
			  " for whoever it leads to",
		SLICE_ARG(name), SLICE_ARG(name));
}

/* Sets the grantee's rights on every folder but INBOX. With `keeps_exceptions`, a folder changes
 * only if its entry comes from an earlier grant of the whole account. */
static struct error *share_other_folders(struct op *op, struct principal owner, struct slice name,
	unsigned rights, bool keeps_exceptions)
{
	struct mailbox_list folders;
	TRY(mailbox_list(op, owner.store, owner.account, &folders));
	for (size_t i = 0; i < folders.count; i++) {
		const struct mailbox_status *folder = &folders.items[i];
		struct arena_mark mark = arena_mark(&op->arena);
		unsigned listed;
		if (slice_equal(folder->path, SLICE("INBOX")))
			continue;
		struct error *err = access_listed_rights(op, owner, folder, name, &listed);
		if (!err && listed != rights && (!keeps_exceptions || listed & RIGHT_WHOLE_ACCOUNT))
			err = share_folder(op, owner, folder, name, rights);
		err = op_release(op, mark, err);
		/* When a deleted group's grant is revoked, a folder whose ACL does not name that
		 * group fails with ERR_INVALID, which is ignored. */
		if (err && err->kind != ERR_NOT_FOUND && (rights || err->kind != ERR_INVALID))
			return op_wrap(op, err, "the folder " SLICE_FMT, SLICE_ARG(folder->path));
	}
	return NULL;
}

/* Sets the grantee's rights on all folders. A new grant writes the entry of INBOX after the others,
 * because that entry marks the grant as complete. A final pass then finds the folders that were
 * created before they could inherit the entry. */
static struct error *share_all_folders(
	struct op *op, struct principal owner, struct slice name, unsigned rights)
{
	const unsigned of_folders = rights & ~RIGHT_SEND_AS;
	struct mailbox_status inbox;
	unsigned before;
	TRY(mailbox_find(op, owner.store, owner.account, SLICE("INBOX"), &inbox));
	TRY(access_listed_rights(op, owner, &inbox, name, &before));
	const bool is_change = rights && before & RIGHT_WHOLE_ACCOUNT;
	if (rights && !is_change)
		TRY(share_other_folders(op, owner, name, of_folders, false));
	TRY(share_folder(op, owner, &inbox, name, rights));
	return share_other_folders(op, owner, name, of_folders, is_change);
}

struct error *access_share_account(
	struct op *op, struct principal owner, struct slice grantee, unsigned rights)
{
	if (mail_store_maildrops(owner.store))
		return op_fail(op, ERR_INVALID, "a maildrop cannot be shared");
	if (rights)
		rights |= RIGHT_WHOLE_ACCOUNT;
	struct slice name = grantee;
	TRY(acl_name_of(op, owner, &name));
	if (rights && name.len != grantee.len && slice_find_char(grantee, '@') < grantee.len)
		TRY(refuse_personal_alias(op, owner, grantee));
	struct error *err = share_all_folders(op, owner, name, rights);
	if (err && err->kind == ERR_INVALID)
		return op_fail(op, ERR_INVALID,
			SLICE_FMT " is no user or group that this mailbox can be shared with",
			SLICE_ARG(grantee));
	return err;
}

struct error *access_account_rights(
	struct op *op, struct principal who, struct account_id owner, unsigned *ret_rights)
{
	struct mailbox_status inbox;
	struct acl_user user;
	*ret_rights = 0;
	if (mail_store_maildrops(who.store))
		return NULL;
	struct error *err = mailbox_find(op, who.store, owner, SLICE("INBOX"), &inbox);
	if (err || !inbox.acl.len)
		return err && err->kind != ERR_NOT_FOUND ? err : NULL;
	TRY(access_acl_user(op, who, owner, &user));
	return acl_rights(op, inbox.acl, user, ret_rights);
}

/* A delegate may do only what the owner may, so disabling the owner also stops the delegate from
 * sending. */
static struct error *sends_as_delegate(struct op *op, struct principal who, struct account_id owner,
	struct slice address, bool *ret_may)
{
	struct delegation row;
	TRY(rows_get(mail_store_engine(who.store), op, &delegation_table, ID_SLICE(owner),
		key_id_row(&op->arena, 0, who.account.uuid), &delegation_row, ret_may, &row));
	return *ret_may ? account_may_send_as(op, who.accounts, owner, address, ret_may) : NULL;
}

struct error *access_may_send_as(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_may)
{
	const struct principal who = {account, accounts_store(accounts), accounts};
	/* The read right is required too, so that a negative entry can exclude one member of a
	 * group. */
	const unsigned needed = RIGHT_SEND_AS | RIGHT_READ;
	struct account_id owner = {0};
	struct slice own;
	unsigned rights;
	TRY(account_may_send_as(op, accounts, account, address, ret_may));
	if (!*ret_may)
		TRY(address_find_owner(op, accounts, address, &owner));
	if (ID_IS_NIL(owner) || principal_owns(who, owner))
		return NULL;
	TRY(access_account_rights(op, who, owner, &rights));
	bool is_granted = (rights & needed) == needed;
	if (is_granted)
		TRY(account_could_send_as(op, accounts, owner, address, &is_granted));
	if (!is_granted && account_config.delegate_sends_as_owner)
		TRY(sends_as_delegate(op, who, owner, address, &is_granted));
	if (!is_granted)
		return NULL;
	/* A disabled user may not send for another account. */
	TRY(account_address(op, accounts, account, &own));
	bool is_foreign;
	TRY(tenants_differ(op, accounts, own, address, &is_foreign));
	if (is_foreign)
		return NULL;
	return account_may_send_as(op, accounts, account, own, ret_may);
}
