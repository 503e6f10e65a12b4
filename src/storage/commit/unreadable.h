#pragma once

/* The accounts that a long walk could not read: each is tried once, and not for everything that is
 * its own. The last ones only: a store that has lost more is down. */

#include "storage/schema/ids.h"

#define UNREADABLE_ACCOUNTS_MAX 16

/* Starts zeroed. */
struct unreadable_accounts {
	struct account_id accounts[UNREADABLE_ACCOUNTS_MAX];
	size_t count; /* that were noted: more than there is room for, maybe */
};

bool unreadable_has(const struct unreadable_accounts *unread, struct account_id account);

/* False: it was noted before. */
bool unreadable_add(struct unreadable_accounts *unread, struct account_id account);
