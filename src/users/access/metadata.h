#pragma once

/* Reads and changes metadata entries (RFC 5464) on behalf of a principal. Shared entries are stored
 * in the account of the mailbox's owner, and private entries in the principal's account. */

#include "users/access/access.h"

/* The metadata entries of the principal's account and of the owner's. Read the entries only through
 * access_metadata_of(). */
struct access_metadata {
	struct metadata_list of_user, of_owner;
};

/* Reads the entries that are needed for the principal's own mailboxes and for the server. */
MUST_CHECK struct error *access_metadata_read(
	struct op *op, struct principal who, struct access_metadata *ret_metadata);

/* Adapts a result of access_metadata_read() to the mailboxes of `owner`. */
MUST_CHECK struct error *access_metadata_read_owner(struct op *op, struct principal who,
	struct account_id owner, struct access_metadata *inout_metadata);

/* The entries of a mailbox (NULL: of the server) that the principal may see, private ones first. */
struct metadata_list access_metadata_of(struct arena *arena, const struct access_metadata *metadata,
	const struct access_mailbox *mailbox);

/* Changes entries of a mailbox, or of the server if `mailbox` is NULL. This function sets
 * change->mailbox and change->is_elsewhere. */
MUST_CHECK struct error *access_change_metadata(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct metadata_change *change);
