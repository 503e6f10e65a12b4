#pragma once

/* The operations of mail/store as steps of one commit, for transaction.c. Each plans at most
 * CHUNK_OF_MESSAGES messages. */

#include "mail/store/internal.h"
#include "mail/store/transaction.h"

struct step_scope {
	struct mail_store *store;
	struct commit_plan *plan;
	struct mailbox_id mailbox;
	const struct uid_set *uids;
	bool *rows_are_behind; /* see commit_with_repair() */
};

MUST_CHECK struct error *plan_flags_step(
	struct op *op, const struct step_scope *scope, struct mail_step *step);
MUST_CHECK struct error *plan_copy_step(
	struct op *op, const struct step_scope *scope, struct mail_step *step);
MUST_CHECK struct error *plan_expunge_step(
	struct op *op, const struct step_scope *scope, struct mail_step *step);

MUST_CHECK struct error *plan_folder_step(
	struct op *op, struct commit_plan *plan, const struct mail_step *step);
void plan_send_step(
	struct op *op, struct mail_store *store, struct commit_plan *plan, struct mail_step *step);

/* A commit that appends messages, with a plan function that the caller supplies. append.c stores
 * their content, checks the idempotency key, and cleans up after a failure. */
struct append;
struct append_plan {
	/* The first request supplies the account and the idempotency key, even if it is unused. */
	const struct append_request *requests;
	size_t count;
	struct error *(*plan)(
		struct op *op, struct commit_plan *plan, struct append *append, void *context);
	void *context;
	const bool *rows_are_behind;
};
MUST_CHECK struct error *append_with_plan(struct op *op, struct mail_store *store,
	const struct append_plan *own, bool *ret_was_done_before);

/* Plans the append of request `index`. */
MUST_CHECK struct error *plan_append_step(struct op *op, struct commit_plan *plan,
	struct append *append, size_t index, struct append_result *ret_result);

/* A plan that may delete messages calls this first. The vault is ordered and read by MODSEQ, so if
 * the node's clock is behind, this raises the MODSEQ of the deletions to the time of
 * clock_guarded_us(). */
void plan_date_deletions(struct commit_plan *plan);
