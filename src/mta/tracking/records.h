#pragma once

/* An account's recent submissions. The user's cancellation and the queue's release of a delayed
 * mail both change its record, so exactly one of them succeeds. Any thread. */

#include "mta/tracking/record.h"

#define SUBMISSIONS_DOCUMENT SLICE("submissions")

struct submission_list {
	struct submission_record *items; /* accepted, and not destroyed */
	size_t count;
	struct blob_id version;
	struct journal journal;
};

MUST_CHECK struct error *submissions_read(struct op *op, struct mail_store *store,
	struct account_id account, struct submission_list *ret_list);

/* Returns ERR_NOT_FOUND for an unknown id. A record whose acceptance could not be stored is found
 * too. */
MUST_CHECK struct error *submission_get(struct op *op, struct mail_store *store,
	struct account_id account, struct uuid id, struct submission_record *ret_record);

/* ERR_NOT_FOUND: the id is unknown. ERR_DENIED: it is too late to cancel. `queue` may be NULL. */
MUST_CHECK struct error *submission_cancel(struct op *op, struct mail_store *store,
	struct queue *queue, struct account_id account, struct uuid id);

/* Removes the record, which does not affect its mail. ERR_NOT_FOUND: the id is unknown. */
MUST_CHECK struct error *submission_destroy(
	struct op *op, struct mail_store *store, struct account_id account, struct uuid id);

/* ---- For submit.c ---- */

/* Stores the record before its mail is handed over, and expires old ones. ERR_LIMIT: too many are
 * unfinished. */
MUST_CHECK struct error *submission_begin(struct op *op, struct mail_store *store,
	struct account_id account, const struct submission_record *record);

/* Marks the record as accepted, and adds the targets and the `undo` of `record` to what the queue
 * has reported meanwhile. `record` is updated to the stored result. */
MUST_CHECK struct error *submission_confirm(struct op *op, struct mail_store *store,
	struct account_id account, struct submission_record *record);

/* ---- For the queue's carrier; see struct queue_carrier ---- */

MUST_CHECK struct error *submission_check_cancelled(struct op *op, struct mail_store *store,
	const struct queue_item *item, bool is_due, bool *ret_is_cancelled);
MUST_CHECK struct error *submission_track(
	struct op *op, struct mail_store *store, const struct queue_item *item);
