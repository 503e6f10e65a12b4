#pragma once

/* Decides which mail the sending actions of a script produce. */

#include "mta/limits/counter.h"
#include "mta/local/filing.h"
#include "mta/local/outgoing.h"
#include "format/sieve/sieve.h"

/* Does the script store the message in a mailbox? Only then may the outbox drop a redirect because
 * a simultaneous delivery has already sent it. Otherwise the caller records the redirects as sent
 * after the commit. */
bool sieve_result_stores(const struct sieve_result *result);

/* Appends a struct outgoing to `list` for each mail to send. ERR_DENIED: the message is rejected in
 * the SMTP session or by a bounce. ERR_INVALID: an action cannot be carried out. */
MUST_CHECK struct error *sieve_sending_plan(struct op *op, const struct filing *filing,
	const struct sieve_result *result, struct buf *list);

struct sieve_admission {
	bool is_withheld; /* a redirect to another domain was withheld */
	bool is_over_limit;
	uint64_t charged[SENT_KIND_COUNT];
	struct tenant_charge tenant_charge;
};

/* Charges redirects and notifications to the user's daily limits. Recipients in other domains are
 * taken out if they exceed those limits, if the user is disabled, or if the action redirects junk
 * or forged mail. A message whose redirect is withheld is kept. */
MUST_CHECK struct error *sieve_sending_admit(struct op *op, const struct filing *filing,
	struct sieve_result *result, struct sieve_admission *admission);
/* Takes back the charges of a delivery that has sent nothing after all. */
void sieve_sending_refund(
	struct op *op, const struct filing *filing, struct sieve_admission *admission);
