#pragma once

/* Who may do what with a mailbox (RFC 4314). The account that it belongs to may do everything,
 * always; others what the mailbox's list says. Checks of rights are the front end's; that only who
 * may do so changes a list is seen to here, in the commit. */

#include "mail/store/mailbox.h"
#include "mail/model/acl.h"

enum acl_mode { ACL_REPLACE, ACL_ADD, ACL_REMOVE };

struct acl_change {
	struct account_id by; /* the owner, or somebody who has the right "a" */
	struct mailbox_id mailbox;
	struct acl_entry entry;
	enum acl_mode mode; /* no rights left: the entry goes */
	struct acl_groups by_groups;
};

/* ERR_DENIED: `by` may not. */
MUST_CHECK struct error *mailbox_change_acl(struct op *op, struct mail_store *store,
	struct account_id owner, const struct acl_change *change);

/* What somebody may do with a mailbox now. ERR_NOT_FOUND: it is gone. */
MUST_CHECK struct error *mailbox_rights(struct op *op, struct mail_store *store,
	struct account_id owner, struct mailbox_id mailbox, struct acl_user who,
	unsigned *ret_rights);

/* Accounts that have something for somebody (or, if `for_anyone`, for everybody), ascending, each
 * once. A listing: one that was added a moment ago may be missing, one that is told of may have
 * nothing any more. */
MUST_CHECK struct error *mailbox_sharers(struct op *op, struct mail_store *store,
	struct acl_user who, bool for_anyone, struct account_id **ret_owners, size_t *ret_count);

/* COPY and MOVE to another account, or to where not every flag may be set. The content is stored
 * anew: it is the receiving account's, and counted there. COPY is all or nothing. MOVE is a COPY
 * and an EXPUNGE of each hundred: a crash between them leaves some in both, and none in neither. */
struct copy_across {
	struct account_id from_account, to_account;
	struct mailbox_id from, to;
	const struct uid_set *uids;
	uint16_t flags; /* that may be set there */
	bool keeps_keywords;
	bool is_move;
	bool needs_all; /* a COPY: as mailbox_copy_all */
};
MUST_CHECK struct error *mailbox_copy_across(struct op *op, struct mail_store *store,
	const struct copy_across *copy, struct copy_result *ret_result);

MUST_CHECK struct error *expect_gift(
	struct op *op, struct mail_store *store, struct account_id grantee);
