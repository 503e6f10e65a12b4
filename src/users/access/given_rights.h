#pragma once

/* Records the access that a user gives in other users' folders, so that a lockdown can revoke that
 * access. The owner's log is not enough, because an intruder can give up the rights that lead to
 * the owner's account. Any thread. */

#include "users/access/access.h"

/* Records a grant. Call this function before the ACL changes, so that no grant is left without a
 * record. */
MUST_CHECK struct error *given_rights_record(struct op *op, struct principal who,
	struct account_id owner, const struct mailbox_status *folder,
	const struct acl_change *change);
