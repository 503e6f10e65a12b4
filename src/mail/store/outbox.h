#pragma once

/* An account's outbox: mail that a commit has promised to send. An entry is an intent, written by a
 * MAIL_SEND step. The node that commits it queues the mail and removes the entry. If that node does
 * not, the applier gives the entry to the finisher. */

#include "base/clock.h"
#include "mail/store/store.h"

/* The node that has claimed an entry must have queued its mail within this time. */
#define OUTBOX_CLAIM_US (30 * US_PER_S)

struct outbox_entry {
	struct uuid id;
	struct blob_id content; /* held content, which the store does not interpret */
	/* The queue id of the latest claim, which contains the claim's time. */
	struct uuid queue_id;
};

typedef struct error *(*outbox_finisher)(
	struct op *op, void *context, struct account_id account, const struct outbox_entry *entry);

/* Sets the finisher, or removes it if `finish` is NULL. It waits for a call of the finisher that is
 * in progress. */
void outbox_set_finisher(struct mail_store *store, outbox_finisher finish, void *context);

/* Gives the entry a new queue id. ERR_NOT_FOUND: another node has claimed or removed it. */
MUST_CHECK struct error *outbox_claim(struct op *op, struct mail_store *store,
	struct account_id account, struct outbox_entry *inout_entry);

/* Removes the entries, and releases their content. */
MUST_CHECK struct error *outbox_remove(struct op *op, struct mail_store *store,
	struct account_id account, const struct outbox_entry *entries, size_t count);

MUST_CHECK struct error *outbox_is_empty(
	struct op *op, struct mail_store *store, struct account_id account, bool *ret_is_empty);
