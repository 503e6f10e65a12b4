#pragma once

/* Records in a user's log whom they have sent mail to, for the webhook event `sent`. */

#include "mta/local/deliver.h"

/* Does nothing unless the service records sent mail and the mail has a submitter. */
MUST_CHECK struct error *sent_notice_record(struct op *op, const struct delivery_service *service,
	const struct delivery_mail *mail, const struct delivery_recipient *recipients,
	size_t count);
