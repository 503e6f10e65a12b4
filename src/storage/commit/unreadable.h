#pragma once

/* Remembers the accounts that a long scan failed to read, so that it tries each once and not for
 * every item of the account. Only the last few are kept: if more fail, the store is down. */

#include "storage/schema/ids.h"

#define UNREADABLE_ACCOUNTS_MAX 16

/* The caller must zero this struct before use. */
struct unreadable_accounts {
	struct account_id accounts[UNREADABLE_ACCOUNTS_MAX];
	size_t count; /* total added; may exceed the array's size */
};

bool unreadable_has(const struct unreadable_accounts *unread, struct account_id account);

/* Returns false if the account was in the set already. */
bool unreadable_add(struct unreadable_accounts *unread, struct account_id account);
