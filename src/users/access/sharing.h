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

/* Does the confinement of sharing keep this address from the owner's mailboxes? */
MUST_CHECK struct error *access_is_barred(struct op *op, struct principal who,
	struct account_id owner, struct slice address, bool *ret_is_barred);

/* Up to 1000 accounts that may share something with the principal; access_list tells what. */
MUST_CHECK struct error *access_sharers(
	struct op *op, struct principal who, struct account_id **ret_owners, size_t *ret_count);

/* What precedes the paths of the owner's mailboxes in the principal's hierarchy, and so in the
 * principal's subscriptions. Empty for the principal's own. */
MUST_CHECK struct error *access_name_prefix(
	struct op *op, struct principal who, struct account_id owner, struct slice *ret_prefix);

/* Finds the account and path behind a name in the principal's hierarchy, and its prefix as above.
 * ERR_NOT_FOUND: it is in a namespace, but names no other user. */
MUST_CHECK struct error *access_resolve_name(struct op *op, struct principal who, struct slice name,
	struct access_name *ret_name, struct slice *ret_prefix);

/* Renames the principal's own folders that a namespace hides, as path_unreserved says. `list` is a
 * current list of them. */
MUST_CHECK struct error *access_reveal_hidden(struct op *op, struct principal who,
	const struct mailbox_list *list, bool *ret_has_renamed);

/* Files a message for the principal into the shared folder with this name, which takes the right
 * `p` or `i`. The request's idempotency key counts for that folder alone. */
MUST_CHECK struct error *access_file_shared(struct op *op, struct principal who, struct slice name,
	bool creates, struct append_request request);

struct access_grantee {
	struct slice name; /* a user, "$" and a group, or "anyone" */
	bool is_negative;  /* the entry takes rights away */
};

/* These need ACCESS_ADMINISTER. `status` is the one that access_find returned with the mailbox. */

/* The first entry is the owner's. */
MUST_CHECK struct error *access_get_acl(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	struct acl *ret_acl);
/* The rights in the entry for exactly this name; 0: there is none. */
MUST_CHECK struct error *access_listed_rights(struct op *op, struct principal owner,
	const struct mailbox_status *status, struct slice name, unsigned *ret_rights);
/* Fails as access_change_acl would if the owner gave this name rights. The entry has none. */
MUST_CHECK struct error *access_check_grantee(struct op *op, struct principal owner,
	struct access_grantee grantee, struct acl_entry *ret_entry);
MUST_CHECK struct error *access_change_acl(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	struct access_grantee grantee, enum acl_mode mode, unsigned rights);

/* The rights that the grantee always has, and whether an entry can be made for the grantee. */
MUST_CHECK struct error *access_grantable(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct access_grantee grantee, unsigned *ret_always,
	bool *ret_is_possible);
