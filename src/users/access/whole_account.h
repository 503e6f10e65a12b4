#pragma once

/* Shares all present and future folders of an account, such as info@, with a user or a group. The
 * grant is an ordinary entry in each folder's ACL, and the entry of INBOX stands for the account.
 * So backups, failovers, renames and undo need no special handling for such grants. Any thread. */

#include "users/access/sharing.h"

/* Returns the rights of the level "read", "write" or "full". Any other level means "read". */
unsigned access_level_rights(struct slice level);
/* Returns the level of an entry: "read", "write", "full", "other" or "denied". */
const char *access_level_of(const struct acl_entry *entry);

/* Grants the whole account to `grantee`, a user or a group. If `rights` is 0, the grant is revoked.
 * After an error, repeat the call. */
MUST_CHECK struct error *access_share_account(
	struct op *op, struct principal owner, struct slice grantee, unsigned rights);

/* Returns the principal's rights on another account's INBOX, or 0 if the account has been
 * removed. */
MUST_CHECK struct error *access_account_rights(
	struct op *op, struct principal who, struct account_id owner, unsigned *ret_rights);

/* Lists the stored subscriptions, and the folders of wholly shared accounts that the user has not
 * unsubscribed from. The names are in ascending order, in the operation's arena. */
MUST_CHECK struct error *access_subscriptions(
	struct op *op, struct principal who, struct slice **ret_names, size_t *ret_count);

/* Like access_subscriptions(), but includes no wholly shared account other than `owner`. */
MUST_CHECK struct error *access_subscriptions_in(struct op *op, struct principal who,
	struct account_id owner, struct slice **ret_names, size_t *ret_count);

/* Like account_may_send_as(), but also allows the addresses of an account that lets the user send
 * for it. */
MUST_CHECK struct error *access_may_send_as(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_may);
