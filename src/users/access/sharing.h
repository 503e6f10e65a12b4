#pragma once

/* Reads and changes access control lists on behalf of a principal, and finds the users involved. */

#include "users/access/access.h"
#include "mail/store/folders/namespaces.h"

struct access_user {
	struct account_id account;
	struct slice address;
};

/* ERR_NOT_FOUND: there is no such user. */
MUST_CHECK struct error *access_find_user(
	struct op *op, struct principal who, struct slice name, struct access_user *ret_user);

/* Checks whether the limits on sharing between tenants and domains bar `address` from the owner's
 * mailboxes. */
MUST_CHECK struct error *access_is_barred(struct op *op, struct principal who,
	struct account_id owner, struct slice address, bool *ret_is_barred);

/* Lists up to 1000 accounts that may be sharing mailboxes with the principal; access_list() finds
 * the mailboxes. */
MUST_CHECK struct error *access_sharers(
	struct op *op, struct principal who, struct account_id **ret_owners, size_t *ret_count);

/* Returns the prefix that the owner's mailboxes have in the principal's hierarchy, and so in the
 * principal's subscriptions. The principal's own mailboxes have an empty prefix. */
MUST_CHECK struct error *access_name_prefix(
	struct op *op, struct principal who, struct account_id owner, struct slice *ret_prefix);

/* Finds the account and path for a name in the principal's hierarchy, and the prefix that
 * access_name_prefix() gives. ERR_NOT_FOUND: the name is in a namespace, but names no other
 * user. */
MUST_CHECK struct error *access_resolve_name(struct op *op, struct principal who, struct slice name,
	struct access_name *ret_name, struct slice *ret_prefix);

/* Renames the principal's own folders that a namespace hides, to the names that path_unreserved()
 * gives. `list` is a current list of the principal's folders. */
MUST_CHECK struct error *access_reveal_hidden(struct op *op, struct principal who,
	const struct mailbox_list *list, bool *ret_has_renamed);

/* Files a message for the principal into the shared folder with this name, which requires the right
 * `p` or `i`. The request's idempotency key applies to that folder alone. */
MUST_CHECK struct error *access_file_shared(struct op *op, struct principal who, struct slice name,
	bool creates, struct append_request request);

struct access_grantee {
	struct slice name; /* a user, "$" and a group, or "anyone" */
	bool is_negative;  /* the entry takes rights away */
};

/* The following functions need ACCESS_ADMINISTER. `status` is the status that access_find()
 * returned with the mailbox. */

/* Reads the mailbox's ACL, whose first entry is the owner's. */
MUST_CHECK struct error *access_get_acl(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	struct acl *ret_acl);
/* Returns the rights in the ACL entry for exactly this name, or 0 if there is no such entry. */
MUST_CHECK struct error *access_listed_rights(struct op *op, struct principal owner,
	const struct mailbox_status *status, struct slice name, unsigned *ret_rights);
/* Fails as access_change_acl() would if the owner gave rights to this grantee. *ret_entry has no
 * rights set. */
MUST_CHECK struct error *access_check_grantee(struct op *op, struct principal owner,
	struct access_grantee grantee, struct acl_entry *ret_entry);
MUST_CHECK struct error *access_change_acl(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	struct access_grantee grantee, enum acl_mode mode, unsigned rights);

/* The rights that the grantee always has, and whether an entry can be made for the grantee. */
MUST_CHECK struct error *access_grantable(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct access_grantee grantee, unsigned *ret_always,
	bool *ret_is_possible);
