#pragma once

/* Erases an account's data that has been kept long enough. The account is identified by its id,
 * never by its address. */

#include "mail/store/store.h"

struct search;

struct erasure {
	uint64_t journal_entries;
	uint64_t other_rows;  /* number of other rows read */
	bool is_removed_user; /* the user was removed, and only the record of the removal is left */
};

/* Erases the account's old journal entries and dead threads, and the rest of a removed account once
 * its vault and journal are empty. Call it in the account's home. A legal hold keeps everything.
 * `search` may be NULL. */
MUST_CHECK struct error *erase_account(struct op *op, struct mail_store *store,
	struct search *search, struct account_id account, struct erasure *ret_erasure);
