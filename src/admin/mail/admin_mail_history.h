#pragma once

/* Reads the accounts' journals to show what happened to messages after they were filed. */

#include "admin/admin_private.h"

struct filed_mail {
	struct account_id account;
	struct message_id message;
	uint64_t at_us;
	json_t *event; /* borrowed; its field "text" is extended */
};

/* Adds each mail's history to its event, and reorders `mails`. If a journal cannot be read, or not
 * in time, the request's warning is set. */
void admin_add_mail_history(struct admin_request *request, struct filed_mail *mails, size_t count);

/* Finds the id of the accepting operation, which our own Received field contains. */
bool received_names_operation(struct slice received, struct uuid *ret_operation);
