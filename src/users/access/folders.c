/* Checks the rights for changes to the folder tree. */

#include "users/access/folders.h"
#include "users/access/whole_account.h"

static struct error *check_parent(struct op *op, struct principal who, struct access_name name,
	const struct mailbox_status *parent)
{
	unsigned rights;
	struct acl_user user;
	TRY(access_acl_user(op, who, name.owner, &user));
	TRY(acl_rights(op, parent->acl, user, &rights));
	if (rights & RIGHT_CREATE)
		return NULL;
	return rights & RIGHT_LOOKUP
		       ? op_fail(op, ERR_DENIED, "Permission to create mailboxes there is required")
		       : access_no_mailbox(op, name.shown);
}

/* Only the nearest existing parent counts, visible or not (RFC 4314 4). */
static struct error *check_create(struct op *op, struct principal who, struct access_name name)
{
	if (principal_owns(who, name.owner))
		return NULL;
	for (size_t at = name.path.len; at-- > 0;) {
		struct mailbox_status parent;
		if (AT(name.path, at) != '/')
			continue;
		struct error *err = mailbox_find(
			op, who.store, name.owner, slice_range(name.path, 0, at), &parent);
		if (!err)
			return check_parent(op, who, name, &parent);
		if (err->kind != ERR_NOT_FOUND)
			return err;
	}
	/* Without a parent, the principal needs a grant of the whole account. */
	const unsigned needed = RIGHT_WHOLE_ACCOUNT | RIGHT_CREATE;
	unsigned rights;
	TRY(access_account_rights(op, who, name.owner, &rights));
	return (rights & needed) == needed ? NULL : access_no_mailbox(op, name.shown);
}

struct error *access_create(struct op *op, struct principal who, struct access_name name,
	uint32_t special_use, struct mailbox_id *ret_id, bool *ret_use_is_denied)
{
	*ret_use_is_denied = false;
	TRY(check_create(op, who, name));
	*ret_use_is_denied = special_use && !principal_owns(who, name.owner);
	if (*ret_use_is_denied)
		return op_fail(
			op, ERR_DENIED, "Special-use attributes apply only to your own mailboxes");
	return mailbox_create(op, who.store, name.owner, name.path, special_use, ret_id);
}

struct error *access_delete(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct slice path)
{
	TRY(access_check(op, mailbox, ACCESS_DELETE));
	return mailbox_delete(op, who.store, mailbox->owner, path, &mailbox->id);
}

struct error *access_delete_empty(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct slice path)
{
	TRY(access_check(op, mailbox, ACCESS_DELETE));
	return mailbox_delete_empty(op, who.store, mailbox->owner, path, &mailbox->id);
}

struct error *access_rename(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct slice path, struct access_name to)
{
	TRY(access_check(op, mailbox, ACCESS_RENAME));
	TRY(check_create(op, who, to));
	if (!ID_EQUAL(mailbox->owner, to.owner))
		return op_fail(op, ERR_INVALID, "A mailbox cannot be moved to another account");
	return mailbox_rename(op, who.store, to.owner, path, &mailbox->id, to.path);
}

struct error *access_rename_children(
	struct op *op, struct principal who, struct access_name from, struct access_name to)
{
	/* A parent that exists only in its children's paths has no ACL, so only the owner has
	 * rights to it. */
	if (!principal_owns(who, from.owner))
		return access_no_mailbox(op, from.shown);
	if (!ID_EQUAL(from.owner, to.owner))
		return op_fail(op, ERR_INVALID, "A mailbox cannot be moved to another account");
	return mailbox_rename(op, who.store, to.owner, from.path, NULL, to.path);
}
