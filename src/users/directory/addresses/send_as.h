#pragma once

/* Stores the right of an application's login to send as any address of certain domains. The right
 * gives no access to mail. It ends when the login is renamed or gets another account, and when the
 * login's domain or the named domain is removed or changes tenant. Any thread. */

#include "users/directory/account.h"

#define SEND_AS_DOMAINS_MAX 100

/* Replaces the user's domains; an empty list ends the right. ERR_INVALID: a domain belongs to
 * another tenant. */
MUST_CHECK struct error *send_as_set(struct op *op, struct accounts *accounts,
	const struct user_info *user, const struct slice *domains, size_t count);

/* Lists the domains for which the right still holds. `address` is normalised. */
MUST_CHECK struct error *send_as_list(struct op *op, struct accounts *accounts,
	struct slice address, struct slice **ret_domains, size_t *ret_count);

/* Says whether the account is enabled, and may send as any address of the domain of `sender`. */
MUST_CHECK struct error *send_as_allows(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice sender, bool *ret_may);
