#pragma once

/* Records in a user's log whom they have sent mail to, for the webhook event `sent`. */

#include "mta/local/deliver.h"

/* Does nothing unless the service records sent mail and the mail has a submitter. A failure is
 * logged, because the mail has been accepted already. */
void sent_notice_record(struct op *op, const struct delivery_service *service,
	const struct delivery_mail *mail, const struct delivery_recipient *recipients,
	size_t count);
