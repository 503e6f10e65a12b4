#pragma once

/* Shows and claims a mailbox's \Recent messages, as far as the user may. */

#include "users/access/access.h"

/* Refreshes this node's copy of the \Recent marker. Without `rereads`, a copy that the node already
 * has is kept. */
MUST_CHECK struct error *access_load_recent(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, uint32_t uidnext, bool rereads);

/* Returns the lowest UID that no session has claimed, according to this node's \Recent marker.
 * With `claims`, and unless the mailbox is open read-only, the snapshot's messages are no longer
 * recent to any other session. */
uint32_t access_take_recent(struct principal who, const struct access_mailbox *mailbox,
	const struct snapshot *snapshot, bool claims);

/* Counts the messages that no session has claimed. */
MUST_CHECK struct error *access_count_recent(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct mailbox_status *status,
	uint32_t *ret_count);
