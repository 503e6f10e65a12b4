#pragma once

/* Keeps the copies that the calendar service makes of each user's data. As rows of the store, they
 * are backed up, encrypted, held and erased with the user's mail. Any thread. */

#include "mail/store/store.h"
#include "storage/schema/calendar_copy.h"

#define CALENDAR_COPIES_KEPT 14

struct calendar_copies {
	struct calendar_copy *items; /* the newest first, in the operation's arena */
	size_t count;
	bool is_erased; /* the account's data was erased; false for an unknown account */
};

/* Lists the newest 1,000 copies. */
MUST_CHECK struct error *calendar_copies_list(struct op *op, struct mail_store *store,
	struct account_id account, struct calendar_copies *ret_copies);

MUST_CHECK struct error *calendar_copy_read(struct op *op, struct mail_store *store,
	struct account_id account, struct calendar_copy copy, struct slice *ret_content);

/* Adds a copy, and deletes the copies beyond CALENDAR_COPIES_KEPT unless the account is on legal
 * hold. */
MUST_CHECK struct error *calendar_copy_add(
	struct op *op, struct mail_store *store, struct account_id account, struct slice content);

/* Replaces the account's copies, if it has any, by a record of the erasure. */
MUST_CHECK struct error *calendar_copies_erase(
	struct op *op, struct mail_store *store, struct account_id account);
