#pragma once

/* Storage use per domain, for reports. Quotas never depend on it: they are enforced from the
 * account's head, during the commit. */

#include "base/setting.h"
#include "events/consumer/consumer.h"
#include "storage/schema/consumer.h"

extern const struct setting usage_settings[];

/* Returns the setting usage.count. */
bool usage_is_wanted(void);

/* The consumer `usage`. Borrows the store. */
void usage_consumer(struct mail_store *store, struct consumer *ret_consumer);

/* Records the account's current use. The row is versioned by MODSEQ, so a duplicate or delayed
 * event does no harm. Writes nothing if the account does not exist. */
MUST_CHECK struct error *usage_note(
	struct op *op, struct mail_store *store, struct account_id account);

/* Rewrites the row with a newer version, so that it also replaces a damaged row of the current
 * MODSEQ. Increments *inout_fixed if the row was wrong. */
MUST_CHECK struct error *usage_renew(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *inout_fixed);

struct usage_total {
	uint64_t accounts; /* accounts that hold any mail */
	uint64_t messages;
	uint64_t bytes;
};

typedef void (*usage_visitor)(void *context, struct account_id account, const struct usage *usage);

/* Visits the recorded use of each account of a domain. The visitor must not use the op's arena. */
MUST_CHECK struct error *usage_each(struct op *op, struct mail_store *store, struct slice domain,
	usage_visitor visit, void *context);

/* Deletes the row of an account under an address that it no longer has. */
MUST_CHECK struct error *usage_forget(
	struct op *op, struct mail_store *store, struct account_id account, struct slice address);

/* Adds up the rows of a domain's accounts. */
MUST_CHECK struct error *usage_of_domain(struct op *op, struct mail_store *store,
	struct slice domain, struct usage_total *ret_total);

/* Usage is recorded under the domain, so it has to follow a rename. */
MUST_CHECK struct error *usage_follow_rename(struct op *op, struct mail_store *store,
	struct account_id account, struct slice former_address);
