#pragma once

/* Creates invitations, for the invitation routes and for the import of a user sheet. */

#include "admin/admin_private.h"

#define INVITATION_DAYS 7

/* Invites a user, whom the caller must be allowed to change. `to` is empty, or has been checked
 * with account_mail_check_recipient(). *ret_url is NULL for a link that was mailed. */
MUST_CHECK struct error *admin_invite(struct admin_request *request, const struct user_info *user,
	struct slice to, uint64_t days, const char **ret_url);

/* Refuses a guessable password on the self-service listener. An administrator who sets such a
 * password only gets a warning. */
MUST_CHECK struct error *admin_judge_password(
	struct admin_request *request, struct slice address, struct slice password);
