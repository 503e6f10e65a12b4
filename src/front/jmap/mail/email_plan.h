#pragma once

/* Plans changes to Emails as the steps of one commit. Steps of the same kind are merged, so that
 * one commit can change many Emails. */

#include "front/jmap/mail/keywords.h"
#include "mail/store/transaction.h"

struct email_plan {
	struct jmap_call *call;
	const struct catalog *catalog;
	struct mail_step *steps;
	struct uid_set *uids; /* the UIDs of each step */
	size_t count;
	bool is_too_large;
};

void email_plan_init(
	struct email_plan *plan, struct jmap_call *call, const struct catalog *catalog);

/* Both functions fail with a SetError. */
MUST_CHECK struct error *email_plan_update(struct email_plan *plan, const char *id, json_t *patch);
MUST_CHECK struct error *email_plan_destroy(struct email_plan *plan, const char *id);

/* Puts the steps in the order in which they must run. */
MUST_CHECK struct error *email_plan_finish(
	struct email_plan *plan, struct mail_transaction *transaction);

/* Checks the mailboxIds of an Email, and returns them with creation ids resolved. */
MUST_CHECK struct error *jmap_mailbox_ids_read(
	struct jmap_call *call, json_t *given, json_t **ret_set);

/* Fails with invalidProperties unless the mailbox exists and the user may know that. */
MUST_CHECK struct error *jmap_mailbox_id_check(
	struct jmap_call *call, const char *id, struct mailbox_id *ret_id);
