#pragma once

/* Sends the notices of rules, and has the code that they share with delivery reports. */

#include "base/buf.h"
#include "mta/local/deliver.h"
#include "mta/rules/rules.h"

/* Chooses one of our domains for mail from the server, so that the mail is signed and passes DMARC.
 * The order of preference is the domain of the recipient, of the sender, of the server's name, and
 * then the first domain. */
MUST_CHECK struct error *own_mail_domain(struct op *op, const struct delivery_service *service,
	struct slice recipient, struct slice sender, struct slice *ret_domain);

/* Writes a MIME part with the message or, without `is_whole`, with as much of its header as
 * outbound.max_returned_size allows. `flags`: enum queue_mail_flag. */
void own_mail_attach(struct buf *out, struct slice message, unsigned flags, bool is_whole);

/* The mail that notices are about. The caller sets the members before `sent`. */
struct notifier {
	const struct delivery_service *service;
	struct slice sender, received_by_us, content;
	struct uuid id;
	struct slice name;     /* stays the same when the work is repeated */
	bool is_about_results; /* results differ by recipient, so the sender gets each notice */
	struct slice *sent;
	size_t sent_count;
};

/* Sends one recipient's notices, except those already sent for another recipient. `flags` are the
 * mail's, and `parameters` are those of RCPT. A failure is logged, and stops no mail. */
void notifier_send(struct op *op, struct notifier *notifier, const struct rule_decision *decision,
	unsigned flags, struct slice parameters);
