#pragma once

/* Keeps forwarded mail that its target has refused. A bounce alone is not enough, because it goes
 * to a sender who did nothing wrong, and whose address often has no reader. */

#include "mta/local/deliver.h"
#include "mta/queue/queue.h"
#include "mta/repository/repository.h"

/* Returns true if the delivery has failed, and a forward, a script or an alias had sent the mail.
 */
bool forward_has_failed(const struct queue_item *item, const struct queue_recipient *recipient);

/* Stores the mail in the mailbox of the user who forwards it, unless the mailbox has it, and
 * notifies that user at most once a day. If there is no such mailbox, or it is full, the mail goes
 * to REPOSITORY_FORWARDS. The call does nothing unless a recipient with `owes_report` has failed in
 * that way, and may be repeated. */
MUST_CHECK struct error *refused_forward_keep(struct op *op, const struct delivery_service *service,
	const struct queue_item *item, struct slice content);

/* Stores mail that an administrator deletes from the queue in the mailbox of the user who forwards
 * it, even if the mailbox is full. The call does nothing for other mail, and may be repeated. */
MUST_CHECK struct error *deleted_forward_keep(struct op *op, const struct delivery_service *service,
	const struct queue_item *item, struct slice content);

/* Describes the mail and its failed recipients that have `owes_report`, for a repository. */
MUST_CHECK struct error *failed_mail_describe(struct op *op, struct accounts *accounts,
	const struct queue_item *item, struct slice content, struct repository_mail *ret_mail);
