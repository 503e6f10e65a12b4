#pragma once

/* What reports and the notices of rules share, and the sending of those notices. */

#include "base/buf.h"
#include "mta/local/deliver.h"
#include "mta/rules/rules.h"

/* The server's mail comes from one of our domains, so that it is signed and passes DMARC: that of
 * the recipient, else of the sender, else of the server's name, else the first. */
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
	struct slice name;     /* the same when the work is repeated */
	bool is_about_results; /* which differ among the recipients, so the sender hears of each */
	struct slice *sent;
	size_t sent_count;
};

/* Sends those of one recipient's notices that have not gone out for another. `flags` are the
 * mail's, and `parameters` those of RCPT. A failure is logged, and stops no mail. */
void notifier_send(struct op *op, struct notifier *notifier, const struct rule_decision *decision,
	unsigned flags, struct slice parameters);
