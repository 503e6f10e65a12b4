#pragma once

/* Creates, deletes, renames and subscribes to mailboxes on behalf of a principal. The errors are
 * those of mail/store/mailbox.h, and ERR_DENIED. */

#include "users/access/access.h"

/* Creates a mailbox. In another user's account the principal needs the create right on the nearest
 * existing parent, and may set no special use: *ret_use_is_denied reports that refusal. */
MUST_CHECK struct error *access_create(struct op *op, struct principal who, struct access_name name,
	uint32_t special_use, struct mailbox_id *ret_id, bool *ret_use_is_denied);

/* Deletes a mailbox that was found at `path`. ERR_NOT_FOUND: the mailbox is no longer at that
 * path. */
MUST_CHECK struct error *access_delete(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct slice path);
MUST_CHECK struct error *access_delete_empty(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct slice path);
MUST_CHECK struct error *access_rename(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct slice path, struct access_name to);

/* Subscribes to a name, or unsubscribes. Subscriptions are stored in the principal's own
 * account. */
MUST_CHECK struct error *access_subscribe(
	struct op *op, struct principal who, struct slice name, bool subscribed);

/* Renames the mailboxes below a parent that was deleted and remains only as a name. */
MUST_CHECK struct error *access_rename_children(
	struct op *op, struct principal who, struct access_name from, struct access_name to);
