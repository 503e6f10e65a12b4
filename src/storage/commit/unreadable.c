#include "storage/commit/unreadable.h"

bool unreadable_has(const struct unreadable_accounts *unread, struct account_id account)
{
	for (size_t i = 0; i < MIN_OF(unread->count, UNREADABLE_ACCOUNTS_MAX); i++)
		if (ID_EQUAL(unread->accounts[i], account))
			return true;
	return false;
}

bool unreadable_add(struct unreadable_accounts *unread, struct account_id account)
{
	if (unreadable_has(unread, account))
		return false;
	unread->accounts[unread->count++ % UNREADABLE_ACCOUNTS_MAX] = account;
	return true;
}
