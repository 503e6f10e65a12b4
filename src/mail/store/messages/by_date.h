#pragma once

/* Lists the messages of all folders of an account by INTERNALDATE. */

#include "storage/commit/commit.h"
#include "mail/store/mailbox.h"
#include "storage/schema/listing.h"

/* One copy of a message. The copies of a message are adjacent in the listing. */
struct dated_message {
	struct date_key key;
	struct uuid thread_id;
};

struct date_query {
	const struct date_key *after; /* the last key of the previous page; NULL: the first page */
	size_t limit;                 /* at least 1 */
	bool is_ascending;            /* false: the newest first */
};

struct date_page {
	struct dated_message *items;
	size_t count;     /* below the limit only at the end of the listing */
	bool is_complete; /* false: old messages are missing until the upgrade task has run */
};

/* The page reflects every change that was acknowledged before the call. It does not check rights.
 */
MUST_CHECK struct error *messages_by_date(struct op *op, struct mail_store *store,
	struct account_id account, const struct date_query *query, struct date_page *ret_page);

/* As messages_by_date(), for the messages that have exactly one of these dates, the newest first.
 * It reads at most `limit` stored rows for each date. */
MUST_CHECK struct error *messages_at_dates(struct op *op, struct mail_store *store,
	struct account_id account, const uint64_t *dates_us, size_t count, size_t limit,
	struct date_page *ret_page);

/* For plans that add a message to the date listing. The account's static row holds the set of
 * periods in use, so that readers need not probe for partitions. */
MUST_CHECK struct error *plan_date_period(
	struct op *op, struct commit_plan *plan, uint64_t date_us);
