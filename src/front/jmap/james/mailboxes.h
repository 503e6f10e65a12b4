#pragma once

/* The Mailbox properties that Apache James adds: namespace and rights for sharing, and quotas. */

#include "front/jmap/mail/mailboxes.h"

#define JAMES_MAILBOX_PROPERTIES "namespace rights quotas"

/* Adds the properties whose capability the request uses, or that the call names in `properties`. */
MUST_CHECK struct error *james_mailboxes_extend(
	struct jmap_call *call, const struct jmap_mailboxes *list);

/* Takes "sharedWith" and "rights", and the paths below them, out of a patch or a new Mailbox.
 * *ret_changes maps each grantee to the new rights as a number, and is NULL if there are none.
 * `mailbox` is NULL for a new Mailbox. The call checks the form and the permission, and changes
 * nothing. */
MUST_CHECK struct error *james_rights_take(struct jmap_call *call,
	const struct jmap_mailbox *mailbox, json_t *patch, json_t **ret_changes);

/* Applies the changes with one commit for each grantee. Sets *inout_has_committed after the
 * first. */
MUST_CHECK struct error *james_rights_apply(struct jmap_call *call,
	const struct jmap_mailbox *mailbox, json_t *changes, bool *inout_has_committed);
