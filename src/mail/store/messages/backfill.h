#pragma once

/* Gives thread ids and rows in the date listing to the messages that were stored without them. */

#include "mail/store/mailbox.h"

struct backfill {
	/* Called for each page with its number of rows; may wait. False: stop with ERR_CANCELLED.
	 */
	bool (*pace)(void *context, size_t rows);
	void *pace_context;
	uint64_t assigned; /* result: the number of thread ids assigned, also after an error */
};

/* Runs while the account is in use, and may be repeated after any failure. It reads the content of
 * messages whose summary is old. On success the account has ACCOUNT_DATA_VERSION. */
MUST_CHECK struct error *mail_store_backfill(struct op *op, struct mail_store *store,
	struct account_id account, struct backfill *backfill);
