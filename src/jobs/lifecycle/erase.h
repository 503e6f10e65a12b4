#pragma once

/* Erases what has been kept long enough. It goes by the account's id, never by its address. */

#include "mail/store/store.h"

struct search;

struct erasure {
	uint64_t journal_entries;
	uint64_t other_rows;  /* number of other rows read */
	bool is_removed_user; /* and nothing but the record of that is left */
};

/* In the account's home: erases its old journal entries and dead threads, and the rest of a removed
 * account once its vault and journal are empty. A legal hold keeps everything. `search` may be
 * NULL. */
MUST_CHECK struct error *erase_account(struct op *op, struct mail_store *store,
	struct search *search, struct account_id account, struct erasure *ret_erasure);
