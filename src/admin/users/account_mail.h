#pragma once

/* Sends the mail that the server writes to a user about the account: links, and notices of
 * changes. */

#include "admin/admin_private.h"
#include "storage/schema/user_link.h"

/* Checks the address to which a link is to be mailed. ERR_INVALID: the address cannot be used. */
MUST_CHECK struct error *account_mail_check_recipient(struct admin_request *request,
	struct slice given, bool must_be_outside, struct slice *ret_address);

/* ERR_INVALID: no link can be made, because of a setting or the feature level. */
MUST_CHECK struct error *account_mail_require_links(struct admin_request *request);

/* Stores the link. If link.sent_to is set, the link is mailed to that address and *ret_url is NULL,
 * so that nobody else sees the link. */
MUST_CHECK struct error *account_mail_make_link(struct admin_request *request,
	const struct user_info *user, enum link_kind kind, struct user_link link,
	const char **ret_url);

/* Notifies the user of a change, such as "Your password was changed". The notice goes straight into
 * the INBOX, and to `recovery` unless that address is empty. The change is already made, so a
 * failure is logged and becomes the request's warning. */
void account_mail_notify(struct admin_request *request, const struct user_info *user,
	struct slice recovery, const char *change);
