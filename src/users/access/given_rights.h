#pragma once

/* Records the access that a user gives in other users' folders, so that a lockdown can take it
 * back. The owner's log would not do, because a thief can give up the rights that lead to it. Any
 * thread. */

#include "users/access/access.h"

/* Call it before the change, so that no grant is left without a record. */
MUST_CHECK struct error *given_rights_record(struct op *op, struct principal who,
	struct account_id owner, const struct mailbox_status *folder,
	const struct acl_change *change);
