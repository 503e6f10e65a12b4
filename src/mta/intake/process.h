#pragma once

/* Takes a complete mail through the spam and virus filters, the rules of the data stage, and
 * delivery. Any thread. */

#include "mta/intake/hand_over.h"
#include "mta/repository/repository.h"
#include "mta/rules/rules.h"

struct processed_mail {
	struct rule_client client;
	const struct auth_results *auth; /* NULL: not checked yet */
	struct slice signed_content;     /* as received, for DKIM; empty: mail->content */
	/* After delivery_prepare(), so that a retry keeps its idempotency key whatever changes. */
	struct delivery_mail *mail;
	const struct delivery_recipient *recipients;
	size_t recipient_count;
	bool has_own_replies; /* each recipient gets one, as in LMTP */
};

/* Is there a rule or a filter for mail from this listener? If not, use delivery_hand_over(). */
bool rules_must_process(const struct rules *rules, struct slice listener);

/* `ret_results` has one item, or with `has_own_replies` one for each recipient. A result without an
 * error or a refusal means that each of its recipients has the mail, will get it, will be reported
 * to the sender, or was meant not to get it. */
void rules_process(struct op *op, struct rules *rules, const struct delivery_service *delivery,
	const struct processed_mail *request, struct delivery_result *ret_results);

/* Processes a mail from a repository again. NULL: it was delivered, discarded, bounced or stored
 * anew, and may be deleted. ERR_DENIED: a rule or a filter refuses it, and nobody has been told. */
MUST_CHECK struct error *rules_reprocess(struct op *op, struct rules *rules,
	const struct delivery_service *delivery, const struct repository_mail *stored);
