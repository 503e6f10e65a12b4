#pragma once

/* Mailbox ACLs (RFC 4314). The owning account always has all rights; other users have those that
 * the mailbox's ACL grants. The front ends check rights, except the right to change an ACL, which
 * is checked here, inside the commit. */

#include "mail/store/mailbox.h"
#include "mail/model/acl.h"

enum acl_mode { ACL_REPLACE, ACL_ADD, ACL_REMOVE };

struct acl_change {
	struct account_id by; /* the owner, or a user with the right "a" */
	struct mailbox_id mailbox;
	struct acl_entry entry;
	enum acl_mode mode; /* an entry with no rights left is removed */
	struct acl_groups by_groups;
};

/* ERR_DENIED: `by` is not allowed to change the ACL. */
MUST_CHECK struct error *mailbox_change_acl(struct op *op, struct mail_store *store,
	struct account_id owner, const struct acl_change *change);

/* Returns a user's current rights on a mailbox. ERR_NOT_FOUND: the mailbox no longer exists. */
MUST_CHECK struct error *mailbox_rights(struct op *op, struct mail_store *store,
	struct account_id owner, struct mailbox_id mailbox, struct acl_user who,
	unsigned *ret_rights);

/* Lists the accounts that share a mailbox with `who` (with `for_anyone`, also those that share with
 * everyone), sorted and without duplicates. The index may lag: a new grant may be missing, and a
 * revoked one may still be listed. */
MUST_CHECK struct error *mailbox_sharers(struct op *op, struct mail_store *store,
	struct acl_user who, bool for_anyone, struct account_id **ret_owners, size_t *ret_count);

/* COPY and MOVE to another account, or to a mailbox in which some flags may not be set. The content
 * is stored again, and counts towards the target account's quota. COPY is all or nothing. MOVE
 * copies and then expunges up to 100 messages at a time, so a crash can leave a message in both
 * mailboxes, but never in neither. */
struct copy_across {
	struct account_id from_account, to_account;
	struct mailbox_id from, to;
	const struct uid_set *uids;
	uint16_t flags; /* the flags that may be set in the target */
	bool keeps_keywords;
	bool is_move;
	bool needs_all; /* for COPY: behave as mailbox_copy_all() */
};
MUST_CHECK struct error *mailbox_copy_across(struct op *op, struct mail_store *store,
	const struct copy_across *copy, struct copy_result *ret_result);

MUST_CHECK struct error *acl_prepare_grantee(
	struct op *op, struct mail_store *store, struct account_id grantee);
