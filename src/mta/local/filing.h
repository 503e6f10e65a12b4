#pragma once

/* Files a message as the recipient's scripts decide, with all their actions in one commit. */

#include "mta/local/deliver.h"

struct filing {
	const struct delivery_service *service;
	const struct delivery_mail *mail;
	const struct delivery_recipient *recipient;
	const struct delivery_target *target;
	/* Appends the message with our trace fields. The request has no folder yet. */
	struct append_request request;
};

/* Sends the user's out-of-office reply, if one is due, and stores nothing. */
MUST_CHECK struct error *filing_reply(struct op *op, const struct filing *filing);

/* ERR_DENIED: a script has rejected the message, and the error has its reason. ERR_NOT_FOUND: the
 * account is gone. The result is that of the first copy; its UID is 0 if there is none. */
MUST_CHECK struct error *filing_run(struct op *op, const struct filing *filing,
	struct append_result *ret_result, struct delivery_result *ret_outcome);
