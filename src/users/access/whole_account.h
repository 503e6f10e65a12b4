#pragma once

/* Shares all present and future folders of an account, such as info@, with a user or a group. The
 * grant is an ordinary entry in each folder's ACL, and that of INBOX stands for the account. So
 * backups, failovers, renames and undo need to know nothing of it. Any thread. */

#include "users/access/sharing.h"

/* "read", "write" or "full"; anything else reads. */
unsigned access_level_rights(struct slice level);
/* One of these, "other" or "denied". */
const char *access_level_of(const struct acl_entry *entry);

/* `grantee` is a user or a group. No rights revoke. After an error, repeat the call. */
MUST_CHECK struct error *access_share_account(
	struct op *op, struct principal owner, struct slice grantee, unsigned rights);

/* The rights on another account's INBOX. None if it has been removed. */
MUST_CHECK struct error *access_account_rights(
	struct op *op, struct principal who, struct account_id owner, unsigned *ret_rights);

/* The stored subscriptions, and the folders of wholly shared accounts that the user has not
 * unsubscribed from. Ascending, in the operation's arena. */
MUST_CHECK struct error *access_subscriptions(
	struct op *op, struct principal who, struct slice **ret_names, size_t *ret_count);

/* The same, but of the wholly shared accounts only `owner`'s counts. */
MUST_CHECK struct error *access_subscriptions_in(struct op *op, struct principal who,
	struct account_id owner, struct slice **ret_names, size_t *ret_count);

/* As account_may_send_as, and also the addresses of an account that lets the user send for it. */
MUST_CHECK struct error *access_may_send_as(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_may);
