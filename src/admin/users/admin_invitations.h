#pragma once

/* Invitations, for their routes and for the import of a sheet. */

#include "admin/admin_private.h"

#define INVITATION_DAYS 7

/* The user must be one whom the caller may change. `to` is empty, or has been checked with
 * account_mail_check_recipient(). *ret_url is NULL for a link that was mailed. */
MUST_CHECK struct error *admin_invite(struct admin_request *request, const struct user_info *user,
	struct slice to, uint64_t days, const char **ret_url);

/* Refuses a guessable password on the self-service listener, and warns an administrator of it. */
MUST_CHECK struct error *admin_judge_password(
	struct admin_request *request, struct slice address, struct slice password);
