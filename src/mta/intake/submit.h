#pragma once

/* Submits a message for a logged-in user. It passes the same checks and rules as in one
 * authenticated session on the submission port. Any thread. */

#include "mta/local/deliver.h"
#include "mta/tracking/record.h"

struct rules;

struct submit_service {
	const struct delivery_service *delivery;
	struct rules *rules; /* may be NULL */
};

enum submit_fault {
	SUBMIT_OTHER, /* see the error's kind; after ERR_UNCERTAIN the mail may still be sent */
	SUBMIT_BAD_PARAMETER,
	SUBMIT_BAD_SENDER,
	SUBMIT_BAD_AUTHOR,
	SUBMIT_BAD_CONTENT,
	SUBMIT_TOO_LARGE,
	SUBMIT_NO_RECIPIENTS,
	SUBMIT_TOO_MANY_RECIPIENTS,
	SUBMIT_BAD_RECIPIENTS,
	SUBMIT_REFUSED,  /* by a rule or a filter */
	SUBMIT_DEFERRED, /* by a rule, a filter or a rate limit */
};

struct submit_request {
	struct account_id account;
	struct slice login;          /* the account's address */
	struct slice client_address; /* empty: unknown */
	bool is_tls;
	bool is_jmap;
	struct slice content;
	/* The caller sets `sender` and each recipient's `given`, and for a tracked submission also
	 * `identity`, `email` and `thread`. The rest is a result. */
	struct submission_record record;
	bool is_tracked; /* store `record`, so that the user can follow the mail */

	/* Results after an error. With any fault but SUBMIT_OTHER, nothing is sent. */
	enum submit_fault fault;
	struct slice *bad_recipients;
	size_t bad_recipient_count;
};

/* The mail is durable when this returns NULL. `op` must serve no other mail, because the
 * operation's id becomes the mail's id. */
MUST_CHECK struct error *submit(
	struct op *op, const struct submit_service *service, struct submit_request *request);

/* The addresses in every field of this name, appended to `out` as slices. Words without a domain
 * are included, so that they can be reported. */
void submit_header_addresses(struct buf *out, struct slice content, const char *name);
